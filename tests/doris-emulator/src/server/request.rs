//! What a Stream Load request asks for.
//!
//! Headers and messages: Apache Doris at commit 82bd980a6a, `be/src/http/action/stream_load.cpp`
//! and `http_common.h`. A header that changes what is loaded and that the emulator does not know is
//! refused, never ignored.

use std::hash::{BuildHasher, Hasher, RandomState};

use super::auth::Credentials;
use super::listen::Head;
use super::tap::Framing;
use crate::options::{Dialect, Settings};
use crate::rows::{DELETE_SIGN, Layout, Rules, offset};
use crate::types::{CsvShape, RowFormat};

/// Headers that Doris knows and the emulator does not, unless they say `false`.
const NOT_EMULATED: [&str; 13] = [
    "where",
    "jsonpaths",
    "json_root",
    "fuzzy_parse",
    "partial_update_new_key_behavior",
    "delete",
    "partitions",
    "temporary_partitions",
    "skip_lines",
    "trim_double_quotes",
    "num_as_string",
    "sql",
    "token",
];

/// A checked load request.
#[derive(Debug)]
pub(crate) struct LoadRequest {
    pub(crate) db: String,
    pub(crate) table: String,
    pub(crate) label: String,
    pub(crate) two_phase: bool,
    pub(crate) credentials: Credentials,
    pub(crate) format: RowFormat,
    pub(crate) is_gzip: bool,
    pub(crate) layout: Layout,
    pub(crate) rules: Rules,
    pub(crate) max_filter_ratio: f64,
    pub(crate) timeout_s: Option<u64>,
}

impl LoadRequest {
    /// What the reply repeats even when the rest cannot be read: label, comment and whether
    /// two-phase commit is asked for. The value must be exactly `true`.
    pub(crate) fn echo(head: &Head, dialect: Dialect) -> (String, String, bool) {
        let label = if loses_its_label(head, dialect) {
            None
        } else {
            head.header("label")
        };
        let label = label.map_or_else(random_label, str::to_owned);
        let comment = head.header("comment").unwrap_or_default().to_owned();
        (
            label,
            comment,
            head.header("two_phase_commit") == Some("true"),
        )
    }

    /// Reads the head in the order of Doris's checks; the error is the `Message` of the reply.
    pub(crate) fn read(
        head: &Head,
        db: &str,
        table: &str,
        settings: &Settings,
    ) -> Result<Self, String> {
        let (label, _, two_phase) = Self::echo(head, settings.dialect);
        check_group_commit(head, two_phase)?;
        let credentials = Credentials::of(&head.headers)
            .ok_or("[NOT_AUTHORIZED]no valid Basic authorization".to_owned())?;
        let (format, layout) = read_format(head, settings)?;
        let format = match (flag(head, "partial_columns")?, format, read_columns(head)?) {
            (_, format, _) if head.header("unique_key_update_mode").is_some() => {
                read_update_mode(head, &format, settings.dialect)?
            }
            (Some(true), RowFormat::Json, columns) if !columns.is_empty() => {
                RowFormat::Partial(columns)
            }
            (Some(true), ..) => {
                return Err(not_emulated(
                    "the header partial_columns, but for JSON with columns",
                ));
            }
            (_, format, _) => format,
        };
        check_framing(head.framing, &layout, settings)?;
        let merge = head
            .header("merge_type")
            .filter(|value| !value.eq_ignore_ascii_case("APPEND"));
        let unknown = NOT_EMULATED
            .iter()
            .find(|name| head.header(name).is_some_and(|value| value != "false"));
        if let Some(name) = merge.map(|_| &"merge_type").or(unknown) {
            return Err(not_emulated(&format!("the header {name}")));
        }
        Ok(Self {
            db: db.to_owned(),
            table: table.to_owned(),
            label,
            two_phase,
            credentials,
            is_gzip: is_gzip(head, &format, settings.dialect)?,
            format,
            layout,
            rules: read_rules(head, settings)?,
            max_filter_ratio: number(head, "max_filter_ratio")?.unwrap_or(0.0),
            timeout_s: number(head, "timeout")?,
        })
    }
}

/// Reads the header `unique_key_update_mode`, which Doris has since version 3.1.
fn read_update_mode(
    head: &Head,
    format: &RowFormat,
    dialect: Dialect,
) -> Result<RowFormat, String> {
    if head.header("unique_key_update_mode") != Some("UPDATE_FLEXIBLE_COLUMNS")
        || !dialect.is_newest()
    {
        return Err(not_emulated(
            "the header unique_key_update_mode, but for flexible updates",
        ));
    }
    if *format != RowFormat::Json {
        return Err(
            "[INVALID_ARGUMENT]flexible partial update only support json format as input \
                    file currently"
                .to_owned(),
        );
    }
    let excluded = ["columns", "hidden_columns", "function_column.sequence_col"];
    match excluded.iter().find(|name| head.header(name).is_some()) {
        Some(name) => Err(format!(
            "[INVALID_ARGUMENT]Don't support flexible partial update when '{name}' is specified"
        )),
        None => Ok(RowFormat::Partial(Vec::new())),
    }
}

/// Group commit takes the label of a chunked load, in the two-phase case too. Since 4.1
/// (apache/doris#61242) that is every chunked load without `off_mode`, since the table could ask
/// for group commit.
fn loses_its_label(head: &Head, dialect: Dialect) -> bool {
    let may_be_grouped = match head.header("group_commit") {
        Some(mode) => !mode.eq_ignore_ascii_case("off_mode"),
        None => dialect == Dialect::V4_1,
    };
    head.framing.chunked && may_be_grouped
}

fn is_gzip(head: &Head, format: &RowFormat, dialect: Dialect) -> Result<bool, String> {
    match head.header("compress_type") {
        None => Ok(false),
        // Until apache/doris#48990.
        Some(_) if !matches!(format, RowFormat::Csv(_)) && !dialect.is_newest() => {
            Err("[INTERNAL_ERROR]compress data of JSON format is not supported.".to_owned())
        }
        Some(name) if name.eq_ignore_ascii_case("gz") => Ok(true),
        Some(name) => Err(not_emulated(&format!(
            "the header compress_type with {name}"
        ))),
    }
}

fn not_emulated(what: &str) -> String {
    format!("[NOT_IMPLEMENTED_ERROR]doris-emulator does not emulate {what}")
}

fn check_group_commit(head: &Head, two_phase: bool) -> Result<(), String> {
    let Some(mode) = head.header("group_commit") else {
        return Ok(());
    };
    let known = ["async_mode", "sync_mode", "off_mode"];
    if !known.iter().any(|known| mode.eq_ignore_ascii_case(known)) {
        return Err(format!("[INVALID_ARGUMENT]{GROUP_COMMIT_MODES}"));
    }
    match mode.eq_ignore_ascii_case("off_mode") || two_phase {
        true => Ok(()),
        false if head.header("label").is_some() && !head.framing.chunked => {
            Err("[INTERNAL_ERROR]label and group_commit can't be set at the same time".to_owned())
        }
        false => Err(not_emulated("group commit")),
    }
}

/// What FE and BE say about another value of the `group_commit` header.
pub(crate) const GROUP_COMMIT_MODES: &str =
    "Header `group_commit` can only be `sync_mode`, `async_mode` or `off_mode`.";

fn check_framing(framing: Framing, layout: &Layout, settings: &Settings) -> Result<(), String> {
    let length = match (framing.content_length, framing.chunked) {
        (Some(_), true) => {
            return Err(
                "[INVALID_ARGUMENT]please do not set both content_length and transfer-encoding"
                    .to_owned(),
            );
        }
        (None, false) => {
            return Err("[INVALID_ARGUMENT]content_length is empty and \
                        transfer-encoding!=chunked, please set content_length or \
                        transfer-encoding=chunked"
                .to_owned());
        }
        (None, true) => return Ok(()),
        (Some(length), false) => length,
    };
    // Both numbers are bytes, whatever the sentence says.
    let too_long = |what: &str, limit: u64, name: &str| {
        format!(
            "[E-217]{what} size {length} exceed BE's conf `{name}` {limit}. increase it if you \
             are sure this load is reasonable"
        )
    };
    let document = matches!(layout, Layout::Document { .. });
    if document && length > settings.streaming_load_json_max_bytes {
        return Err(too_long(
            "json body",
            settings.streaming_load_json_max_bytes,
            "streaming_load_json_max_mb",
        ));
    }
    if length > settings.streaming_load_max_bytes {
        return Err(too_long(
            "body",
            settings.streaming_load_max_bytes,
            "streaming_load_max_mb",
        ));
    }
    Ok(())
}

fn read_rules(head: &Head, settings: &Settings) -> Result<Rules, String> {
    let columns = read_columns(head)?;
    // Doris ignores `hidden_columns` when `columns` names a field.
    let hidden = head.header("hidden_columns").filter(|_| columns.is_empty());
    let mut hidden = hidden
        .into_iter()
        .flat_map(|list| list.split(','))
        .chain(columns.iter().map(String::as_str))
        .map(str::trim);
    if hidden
        .clone()
        .any(|name| name.starts_with("__DORIS_") && name != DELETE_SIGN)
    {
        return Err(not_emulated("hidden columns other than the delete sign"));
    }
    let (reads_delete_sign, names_sequence) = (
        hidden.any(|name| name == DELETE_SIGN) || head.header("unique_key_update_mode").is_some(),
        head.header("function_column.sequence_col").is_some(),
    );
    // Before apache/doris#56365, a load did not use the cluster's zone.
    let default = if matches!(settings.dialect, Dialect::V4_1 | Dialect::Cloud) {
        &settings.time_zone
    } else {
        "Asia/Shanghai"
    };
    let zone = head
        .header("timezone")
        .or(head.header("time_zone"))
        .unwrap_or(default);
    let is_old = !settings.dialect.is_newest();
    // Before June 2025, a named zone had its offset of January 1970.
    let zone = if is_old && zone == "Europe/Berlin" {
        "+01:00"
    } else {
        zone
    };
    let zone = offset(zone).ok_or_else(|| not_emulated(&format!("the time zone {zone}")))?;
    let string_bytes = settings
        .string_type_length_soft_limit_bytes
        .unwrap_or(if is_old { 1 << 20 } else { 10 << 20 });
    Ok(Rules {
        strict: flag(head, "strict_mode")?.unwrap_or(false),
        zone,
        columns,
        reads_delete_sign,
        string_bytes,
        names_sequence,
        is_old,
        reads_escaped_quotes: matches!(settings.dialect, Dialect::V4_1 | Dialect::Cloud),
    })
}

fn read_format(head: &Head, settings: &Settings) -> Result<(RowFormat, Layout), String> {
    let format = head.header("format").unwrap_or("CSV").to_ascii_uppercase();
    match format.as_str() {
        "CSV" => read_csv(head, settings),
        "JSON" => read_json(head, settings),
        "CSV_WITH_NAMES"
        | "CSV_WITH_NAMES_AND_TYPES"
        | "PARQUET"
        | "ORC"
        | "ARROW"
        | "HIVE_TEXT"
        | "WAL" => Err(not_emulated(&format!("the format {format}"))),
        _ => Err(format!(
            "[E-1101]unknown data format, format={}",
            head.header("format").unwrap_or_default()
        )),
    }
}

fn read_csv(head: &Head, settings: &Settings) -> Result<(RowFormat, Layout), String> {
    let separator =
        |name: &str, default: &str| unescape(head.header(name).unwrap_or(default), name);
    // The values are taken as they are: a header value cannot carry blanks at its ends, so these
    // come escaped.
    let column_separator = separator("column_separator", "\\t")?;
    let delimiter = separator("line_delimiter", "\\n")?;
    let character = |name: &str| match head.header(name).map(str::as_bytes) {
        None => Ok(None),
        Some([byte]) => Ok(Some(*byte)),
        Some(_) => Err(format!("[INVALID_ARGUMENT]{name} must be single-char")),
    };
    let (enclose, escape) = (character("enclose")?, character("escape")?);
    let columns = read_columns(head)?;
    let old_quotes = !settings.dialect.is_newest();
    let empty_as_null = flag(head, "empty_field_as_null")?.unwrap_or(false);
    let shape = CsvShape {
        column_separator,
        enclose,
        escape,
        old_quotes,
        empty_as_null,
        columns,
    };
    let quoted = enclose.map(|_| shape.clone());
    Ok((RowFormat::Csv(shape), Layout::Lines { delimiter, quoted }))
}

fn read_json(head: &Head, settings: &Settings) -> Result<(RowFormat, Layout), String> {
    let by_line = flag(head, "read_json_by_line")?;
    let strip = flag(head, "strip_outer_array")?;
    let layout = match (by_line, strip) {
        (Some(true), Some(true)) => {
            return Err(not_emulated(
                "read_json_by_line together with strip_outer_array",
            ));
        }
        (Some(true), _) => true,
        // The default of the newest versions only.
        (None, None) => settings.dialect.is_newest(),
        _ => false,
    };
    let layout = match layout {
        true => Layout::Lines {
            delimiter: b"\n".to_vec(),
            quoted: None,
        },
        false => Layout::Document {
            strip_outer_array: strip.unwrap_or(false),
        },
    };
    Ok((RowFormat::Json, layout))
}

/// A plain list of names, those in backquotes whatever they hold; expressions are not emulated.
fn read_columns(head: &Head) -> Result<Vec<String>, String> {
    let mut rest = head.header("columns").unwrap_or_default().trim();
    let mut names = Vec::new();
    while !rest.is_empty() {
        let quoted = rest.strip_prefix('`').and_then(|rest| rest.split_once('`'));
        let (name, behind) =
            quoted.unwrap_or_else(|| rest.split_at(rest.find(',').unwrap_or(rest.len())));
        let is_plain = quoted.is_some()
            || !name.trim().is_empty() && !name.trim().contains(['=', '(', ')', ' ']);
        let next = behind.trim_start().strip_prefix(',').map(str::trim_start);
        if !is_plain || next.is_none() && !behind.trim().is_empty() {
            return Err(not_emulated("expressions in the header columns"));
        }
        names.push(name.trim().to_owned());
        rest = next.unwrap_or_default();
    }
    Ok(names)
}

/// `\x01` is hexadecimal, also for several bytes; `\t`, `\n`, `\r` and `\\` are what they look
/// like.
fn unescape(text: &str, name: &str) -> Result<Vec<u8>, String> {
    if let Some(digits) = text
        .strip_prefix("\\x")
        .or_else(|| text.strip_prefix("\\X"))
    {
        let bytes = data_encoding::HEXLOWER_PERMISSIVE.decode(digits.replace("\\x", "").as_bytes());
        let bytes = bytes.ok().filter(|bytes| !bytes.is_empty());
        return bytes.ok_or_else(|| format!("[ANALYSIS_ERROR]Invalid {name}: {text}"));
    }
    let text = text
        .replace("\\t", "\t")
        .replace("\\n", "\n")
        .replace("\\r", "\r")
        .replace("\\\\", "\\");
    Ok(text.into_bytes())
}

fn flag(head: &Head, name: &str) -> Result<Option<bool>, String> {
    match head.header(name).map(str::to_ascii_lowercase).as_deref() {
        None => Ok(None),
        Some("true") => Ok(Some(true)),
        Some("false") => Ok(Some(false)),
        Some(_) => Err(format!(
            "[INVALID_ARGUMENT]Invalid {name} format. Must be bool type"
        )),
    }
}

fn number<T: std::str::FromStr>(head: &Head, name: &str) -> Result<Option<T>, String> {
    let parse = |text: &str| {
        text.parse()
            .map_err(|_| format!("[INVALID_ARGUMENT]Invalid {name} format, {text}"))
    };
    head.header(name).map(parse).transpose()
}

/// A label as the BE makes it for a load without one: a random UUID.
pub(crate) fn random_label() -> String {
    let random = || RandomState::new().build_hasher().finish();
    let hex = format!("{:016x}{:016x}", random(), random());
    let part = |from, to| hex.get(from..to).unwrap_or_default();
    [
        part(0, 8),
        part(8, 12),
        part(12, 16),
        part(16, 20),
        part(20, 32),
    ]
    .join("-")
}
