//! Doris's replies. Nearly all come with HTTP status 200, so the body alone says what happened, in
//! one of three dialects:
//!
//! * a load: `{"TxnId": 1, "Status": "Success", …}` (BE, `stream_load_context.cpp`, `to_json`)
//! * two-phase commit, and a front end's refusal: `{"status": "…", "msg": "…"}` (BE,
//!   `stream_load_2pc.cpp`; FE, `RestBaseResult`)
//! * other calls of a front end, and its refusal of credentials:
//!   `{"code": 0, "msg": "…", "data": …}` (FE, `ResponseEntityBuilder`)
//!
//! A reply counts as success only if the expected field has the exact expected value.

use serde::Deserialize;
use serde_json::Value;
use weir_sdk::http::Response;

use crate::client::messages::sanitize;

/// A parsed reply, successful or not.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DorisReply {
    /// The result of a load, from a back end.
    Load(Box<DorisLoadReply>),
    /// A reply with the fields `status` and `msg`: the result of a commit or an abort, or a front
    /// end's refusal.
    Short { status: String, msg: String },
    /// A front end's reply with the fields `code`, `msg` and `data`. Code 0 means success.
    Entity { code: i64, msg: String, data: Value },
    /// Not one of Doris's JSON replies: a proxy's page, a route that the server does not have, an
    /// HTTP error.
    Other { http_status: u16, text: String },
}

/// A back end's reply to a load. Fields that a version of Doris leaves out are empty or zero, which
/// never reads as success.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct DorisLoadReply {
    /// The id of the load's transaction, or -1 if none began.
    pub(crate) txn_id: i64,
    pub(crate) label: String,
    /// Whether the load used two-phase commit. If it did, this is the string "true".
    pub(crate) two_phase_commit: String,
    /// The load's outcome: `Success`, `Publish Timeout`, `Label Already Exists` or `Fail`.
    pub(crate) status: String,
    /// The state of the earlier load with the same label, if `status` is `Label Already Exists`.
    pub(crate) existing_job_status: String,
    pub(crate) message: String,
    pub(crate) number_total_rows: u64,
    pub(crate) number_filtered_rows: u64,
    /// The number of valid rows that Doris skipped because of the `where` header or an immutable
    /// partition. They count toward the total, but not as filtered.
    pub(crate) number_unselected_rows: u64,
    /// The URL of the list of invalid rows.
    #[serde(rename = "ErrorURL")]
    pub(crate) error_url: String,
    /// The error for the first invalid row, since Doris 4.0. It quotes the whole row, however long,
    /// and is the last field of the reply.
    pub(crate) first_error_msg: String,
}

/// Explains an empty HTTP 403 from a back end (BE `http_handler_with_auth.cpp`).
const ALL_HTTP_AUTH: &str = "a backend (BE) with `enable_all_http_auth = true` requires a user \
                             with the LOAD privilege on everything (`GRANT LOAD_PRIV ON *.*.*`)";

/// The JSON key of [`DorisLoadReply::first_error_msg`], with its quotes. This text cannot occur
/// inside a JSON string, where the quotes would be escaped.
const FIRST_ERROR: &str = "\"FirstErrorMsg\"";

impl DorisReply {
    /// Parses a response. An unrecognized response becomes [`DorisReply::Other`].
    pub(crate) fn of(response: &Response) -> Self {
        let text = String::from_utf8_lossy(&response.body);
        let other = || Self::Other {
            http_status: response.status,
            text: sanitize(&text),
        };
        if response.status != 200 {
            return other();
        }
        let json = serde_json::from_str(&text)
            .ok()
            .or_else(|| without_first_error(&text));
        let json: Value = json.unwrap_or_default();
        if json.get("Status").is_some() {
            return serde_json::from_value(json).map_or_else(|_| other(), Self::Load);
        }
        let field = |name| json.get(name).cloned().unwrap_or_default();
        let msg = text_of(&field("msg"));
        match (field("status"), field("code").as_i64()) {
            (Value::String(status), _) => Self::Short { status, msg },
            (_, Some(code)) => Self::Entity {
                code,
                msg,
                data: field("data"),
            },
            _ => other(),
        }
    }

    /// The reply as one sanitized line of text, for an error message.
    pub(crate) fn summary(&self) -> String {
        match self {
            Self::Load(load) => sanitize(&format!("{} {}", load.status, load.message)),
            Self::Short { status, msg } => sanitize(&format!("{status} {msg}")),
            Self::Entity { code, msg, data } => {
                sanitize(&format!("{code} {msg} {}", text_of(data)))
            }
            Self::Other {
                http_status: 403,
                text,
            } if text.is_empty() => format!("HTTP 403 with an empty body: {ALL_HTTP_AUTH}"),
            Self::Other { http_status, text } => sanitize(&format!("HTTP {http_status} {text}")),
        }
    }
}

/// Parses a reply that was truncated because its last field, a row, exceeds the reply limit (BE
/// `stream_load_context.cpp`, `to_json`).
fn without_first_error(text: &str) -> Option<Value> {
    let (fields, _) = text.split_once(FIRST_ERROR)?;
    serde_json::from_str(&format!("{}}}", fields.trim_end().strip_suffix(',')?)).ok()
}

fn text_of(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// State of a label's latest transaction, as `GET /api/{db}/get_load_state` names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LabelState {
    Prepare,
    Precommitted,
    /// The transaction is committed, and its rows are not visible yet.
    Committed,
    Visible,
    Aborted,
    /// Doris knows no transaction with the label: it was never used, or has been forgotten.
    Unknown,
}

impl LabelState {
    /// Parses the name of a state. Returns `None` for a name that Doris's source code does not
    /// have.
    pub(crate) fn parse(word: &str) -> Option<Self> {
        Some(match word {
            "PREPARE" => Self::Prepare,
            "PRECOMMITTED" => Self::Precommitted,
            "COMMITTED" => Self::Committed,
            "VISIBLE" => Self::Visible,
            "ABORTED" => Self::Aborted,
            "UNKNOWN" => Self::Unknown,
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::panic, reason = "a panic is a failed test")]
    use super::*;

    fn of(body: &str) -> DorisReply {
        DorisReply::of(&Response {
            status: 200,
            location: None,
            body: body.as_bytes().to_vec(),
        })
    }

    #[test]
    fn a_load_with_the_fields_of_the_documented_sample() {
        let DorisReply::Load(load) = of(r#"{
            "TxnId": 18036, "Label": "55c8ffc9-1c40-4d51-b75e-f2265b3602ef", "TwoPhaseCommit": "true", "Status": "Success",
            "Message": "OK", "NumberTotalRows": 100, "NumberLoadedRows": 100, "NumberFilteredRows": 0, "NumberUnselectedRows": 0,
            "LoadBytes": 1031, "LoadTimeMs": 77, "BeginTxnTimeMs": 1, "StreamLoadPutTimeMs": 1, "ReadDataTimeMs": 0,
            "WriteDataTimeMs": 58, "CommitAndPublishTimeMs": 0
        }"#) else {
            panic!("not a load")
        };
        assert_eq!(
            (
                load.txn_id,
                load.number_total_rows,
                load.two_phase_commit.as_str()
            ),
            (18_036, 100, "true")
        );
    }

    #[test]
    fn a_load_with_an_error_url_and_a_first_error() {
        let DorisReply::Load(load) = of(
            r#"{"TxnId": 3, "Status": "Fail", "Message": "[DATA_QUALITY_ERROR]too many filtered rows",
            "ErrorURL": "http://be:8040/api/_load_error_log?file=x", "FirstErrorMsg": "no partition"}"#,
        ) else {
            panic!("not a load")
        };
        assert_eq!(load.error_url, "http://be:8040/api/_load_error_log?file=x");
        assert_eq!(load.first_error_msg, "no partition");
    }

    #[test]
    fn a_load_whose_first_error_is_cut_off() {
        let fields = r#"{"TxnId": 3, "Label": "l", "Status": "Fail", "Message": "[DATA_QUALITY_ERROR]too many \"FirstErrorMsg\" rows",
            "NumberFilteredRows": 1, "ErrorURL": "http://be:8040/api/_load_error_log?file=x""#;
        for end in [
            r#", "FirstErrorMsg": "no partition. Src line: {\"a\": \"xxx"#,
            ",\n    \"FirstErrorMsg\": \"x\\",
            r#", "FirstErrorMsg""#,
        ] {
            let DorisReply::Load(load) = of(&format!("{fields}{end}")) else {
                panic!("not a load: {end}")
            };
            assert_eq!(
                (
                    load.status.as_str(),
                    load.number_filtered_rows,
                    load.first_error_msg.as_str()
                ),
                ("Fail", 1, "")
            );
            assert_eq!(load.error_url, "http://be:8040/api/_load_error_log?file=x");
        }
        assert!(
            matches!(of(fields), DorisReply::Other { .. }),
            "a reply that was cut elsewhere is none"
        );
    }

    #[test]
    fn group_commit_leaves_no_two_phase_commit() {
        let DorisReply::Load(load) =
            of(r#"{"TxnId": 3, "Label": "x", "GroupCommit": true, "Status": "Success"}"#)
        else {
            panic!("not a load")
        };
        assert_eq!(load.two_phase_commit, "");
    }

    #[test]
    fn the_other_dialects() {
        assert_eq!(
            of(r#"{"status":"FAILED","msg":"There is no 100-continue header"}"#),
            DorisReply::Short {
                status: "FAILED".into(),
                msg: "There is no 100-continue header".into()
            }
        );
        assert_eq!(
            of(
                "{\n    \"status\": \"Success\",\n    \"msg\": \"transaction [18036] commit \
                 successfully.\"\n}"
            ),
            DorisReply::Short {
                status: "Success".into(),
                msg: "transaction [18036] commit successfully.".into()
            }
        );
        assert_eq!(
            of(
                r#"{"msg":"Unauthorized","code":401,"data":"Access denied for user 'u@1.2.3.4'","count":0}"#
            ),
            DorisReply::Entity {
                code: 401,
                msg: "Unauthorized".into(),
                data: "Access denied for user 'u@1.2.3.4'".into()
            }
        );
        assert_eq!(
            of(r#"{"msg":"success","code":0,"data":"VISIBLE","count":0}"#),
            DorisReply::Entity {
                code: 0,
                msg: "success".into(),
                data: "VISIBLE".into()
            }
        );
    }

    #[test]
    fn what_is_no_reply_of_doris() {
        for body in [
            "",
            "Not Found",
            "<html>",
            "[]",
            "null",
            "{}",
            r#"{"Status": 3}"#,
            r#"{"status": 1}"#,
            r#"{"TxnId": 4}"#,
        ] {
            assert!(
                matches!(
                    of(body),
                    DorisReply::Other {
                        http_status: 200,
                        ..
                    }
                ),
                "{body}"
            );
        }
        let response = Response {
            status: 503,
            location: None,
            body: br#"{"Status": "Success"}"#.to_vec(),
        };
        assert!(matches!(
            DorisReply::of(&response),
            DorisReply::Other {
                http_status: 503,
                ..
            }
        ));
    }

    #[test]
    fn states() {
        assert_eq!(
            LabelState::parse("PRECOMMITTED"),
            Some(LabelState::Precommitted)
        );
        assert_eq!(LabelState::parse("visible"), None);
    }
}
