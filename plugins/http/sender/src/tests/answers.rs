use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use weir_sdk::ErrorKind::{BadData, Refused, Unavailable};
use weir_sdk::error::Cause::{PartlyStored, StoredNothing};
use weir_sdk::http::Answer;
use weir_sdk::{Error, Format, config};

use super::{open, setup};
use crate::clickhouse;
use crate::config::Config;

fn answer(status: u16, headers: &[(&str, &str)], body: &str) -> Answer {
    let headers = headers
        .iter()
        .map(|&(name, value)| (name.into(), value.into()))
        .collect();
    Answer {
        status,
        headers,
        body: body.into(),
        is_cut: false,
    }
}

fn failure(keys: &Value, answer: &Answer) -> Option<Error> {
    open(keys).unwrap().0.judge(answer).err()
}

#[test]
fn only_an_accepted_status_is_success() {
    for (keys, statuses, kind) in [
        (json!({}), &[200, 201, 202, 204][..], None),
        (json!({}), &[400, 413, 415, 422], Some(BadData)),
        (
            json!({}),
            &[408, 409, 425, 429, 500, 503],
            Some(Unavailable),
        ),
        (
            json!({}),
            &[301, 302, 304, 307, 401, 403, 404, 410, 501, 505],
            Some(Refused),
        ),
        (json!({ "accept": ["2xx", 422] }), &[200, 422], None),
        (json!({ "accept": [201] }), &[200], Some(Refused)),
        (json!({ "reject": [207, 500] }), &[207, 500], Some(BadData)),
        (json!({ "reject": [] }), &[400], Some(Refused)),
    ] {
        for &status in statuses {
            let found = failure(&keys, &answer(status, &[], ""))
                .map(|error| (error.kind, error.target_code().to_owned()));
            assert_eq!(found, kind.map(|kind| (kind, status.to_string())), "{keys}");
        }
    }
}

#[test]
fn a_message_has_the_start_of_the_answer_on_one_line() {
    let said = |answer: Answer| failure(&json!({}), &answer).unwrap().message;
    assert_eq!(
        said(answer(400, &[], " no\r\n\tprice\u{1b} ")),
        "https://api.example.com:443 answered 400: no price"
    );
    assert_eq!(
        said(answer(500, &[], &"é".repeat(9999))).chars().count(),
        501
    );
    let moved = said(answer(
        308,
        &[("Location", "https://new.example.com/x?sig=other")],
        "",
    ));
    assert!(
        moved.contains("which is at https://new.example.com:443 ") && !moved.contains("sig"),
        "{moved}"
    );
}

#[test]
fn retry_after_is_seconds_or_a_date_on_the_clock_of_the_server() {
    let wait = |headers: &[(&str, &str)]| {
        failure(&json!({}), &answer(429, headers, ""))
            .unwrap()
            .retry_after_ms
    };
    let seconds = [
        "2",
        " 0.25 ",
        "-1",
        "soon",
        "NaN",
        "99999999999999999999999",
    ];
    assert_eq!(
        seconds.map(|text| wait(&[("Retry-After", text)])),
        [2000, 250, 0, 0, 0, u32::MAX]
    );
    let date = ("Date", "Sun, 06 Nov 1994 08:49:37 GMT");
    let dates = [
        "Sun, 06 Nov 1994 08:49:40 GMT",
        "Sunday, 06-Nov-94 08:50:37 GMT",
        "Sun, 06 Nov 1994 08:49:00 GMT",
    ];
    assert_eq!(
        dates.map(|text| wait(&[date, ("Retry-After", text)])),
        [3000, 60_000, 0]
    );
    let tomorrow = httpdate::fmt_http_date(SystemTime::now() + Duration::from_secs(86_400));
    assert!((80_000_000..=86_400_000).contains(&wait(&[("Retry-After", &tomorrow)])));
}

#[test]
fn an_answer_that_quotes_the_request_shows_no_secret() {
    let keys = json!({
        "url": "https://a/hooks/orders/T01ab/QwertyUiop?sig=Zx%2Fc9vb&on=1",
        "headers": { "Authorization": "Basic bWU6aHVudGVy", "X-Key": "pl0k/mijn+uhb7==", "X-Pin": "77", "Content-Type": "text/csv" },
    });
    for (said, shown) in [
        (
            "no /hooks/orders/T01ab/QwertyUiop?sig=Zx%2Fc9vb&on=1",
            "no ***?sig=***&on=1",
        ),
        (
            r"\/hooks\/orders\/t01ab\/qwertyuiop sig Zx/c9vb",
            r"\/hooks\/orders\/***\/*** sig ***",
        ),
        ("Basic bWU6aHVudGVy is me:hunter", "*** is ***:***"),
        ("key pl0k%2Fmijn%2Buhb7%3D%3D", "key ***%2F***%2B***%3D%3D"),
        (
            "pin 77 in row 1770 of table orders, text/csv",
            "pin *** in row 1770 of table orders, text/csv",
        ),
    ] {
        assert_eq!(
            failure(&keys, &answer(500, &[], said)).unwrap().message,
            format!("https://a:443 answered 500: {shown}")
        );
    }
    let at_the_cut = failure(
        &keys,
        &answer(500, &[], &format!("{} QwertyUiop", "x".repeat(465))),
    )
    .unwrap()
    .message;
    assert!(at_the_cut.ends_with("x ***"), "{at_the_cut}");
    let login = failure(
        &json!({ "url": "http://me:hunter@a" }),
        &answer(500, &[], "bWU6aHVudGVy hunter"),
    )
    .unwrap()
    .message;
    assert!(login.ends_with(": *** ***"), "{login}");
}

#[test]
fn an_exception_of_clickhouse_is_judged_by_its_code_whatever_the_status() {
    for (code, text, kind, stored_nothing) in [
        (
            "241",
            "memory limit exceeded (at row 7)",
            Unavailable,
            false,
        ),
        ("27", "cannot parse (at row 7)", BadData, true),
        (
            "469",
            "a constraint, while pushing to view v",
            BadData,
            false,
        ),
        ("60", "no such table", Refused, true),
    ] {
        for status in [200, 400, 500] {
            let error = failure(
                &json!({ "split": true }),
                &answer(status, &[("X-ClickHouse-Exception-Code", code)], text),
            )
            .unwrap();
            assert_eq!(
                (error.kind, error.known_cause() == Some(StoredNothing)),
                (kind, stored_nothing),
                "{error:?}"
            );
        }
    }
}

#[test]
fn a_config_that_may_lose_or_repeat_records_is_refused() {
    let token = json!({ "query": "insert_deduplication_token" });
    let safe = "http://a/?async_insert=0&deduplicate_blocks_in_dependent_materialized_views=1&\
                input_format_skip_unknown_fields=0";
    for (mut keys, refusal) in [
        (
            json!({}),
            Some("`keys_kept: 24h`, or set `accept_duplicates: true`"),
        ),
        (json!({ "keys_kept": "1h" }), None),
        (
            json!({ "keys_kept": "1h", "method": "PUT" }),
            Some("`put_appends: true`"),
        ),
        (
            json!({ "keys_kept": "1h", "method": "PUT", "put_appends": true }),
            None,
        ),
        (
            json!({ "keys_kept": "1h", "method": "PUT", "key": { "query": "k" } }),
            None,
        ),
        (
            json!({ "keys_kept": "1h", "key": token }),
            Some("async_insert=0"),
        ),
        (
            json!({ "keys_kept": "1h", "key": token, "url": safe }),
            Some("`chunked: true`"),
        ),
        (
            json!({ "keys_kept": "1h", "key": token, "url": safe, "chunked": true }),
            None,
        ),
    ] {
        keys["accept_duplicates"] = false.into();
        match (super::open(&keys).map(drop), refusal) {
            (Err(error), Some(words)) => assert!(error.message.contains(words), "{error:?}"),
            (opened, refusal) => assert_eq!((opened, refusal), (Ok(()), None), "{keys}"),
        }
    }
}

#[test]
fn a_response_of_clickhouse_shows_the_traps_of_a_config() {
    let setup = setup(Format::Json, &json!({ "accept_duplicates": false }));
    let config = Config::check(config::parse(&setup.config).unwrap(), &setup).unwrap();
    let hazards = |headers| clickhouse::hazards(&config, Some(&answer(200, headers, ""))).count();
    assert_eq!(
        [hazards(&[]), hazards(&[("X-ClickHouse-Summary", "{}")])],
        [0, 4]
    );
}

#[test]
fn a_part_is_not_repeated_after_its_key_is_forgotten() {
    let input = setup(Format::Json, &json!({})).input;
    for (accepts, age_s, cause) in [
        (false, None, None),
        (false, Some(59), None),
        (false, Some(60), Some(weir_sdk::error::Cause::Unknown)),
        (true, Some(60), None),
    ] {
        let (sink, _) =
            super::open(&json!({ "keys_kept": "1m", "accept_duplicates": accepts })).unwrap();
        let mut part = weir_sdk::deferred::Part::new(&input, &[]);
        part.sent_before = age_s.map(std::time::Duration::from_secs);
        let found = sink.check_age(part).err();
        assert_eq!(found.map(|error| error.known_cause()), cause.map(Some));
    }
}

#[test]
fn a_failure_inside_a_success_is_an_error() {
    let (sink, _) = super::open(&json!({ "split": true })).unwrap();
    for (status, body, expected) in [
        (200, r#"{"errors":false,"items":[{"status":404}]}"#, None),
        (207, r#"[{"status":201}]"#, Some((Refused, None))),
        (
            200,
            "{\n  \"errors\" : true",
            Some((BadData, Some(PartlyStored))),
        ),
        (
            200,
            r#"{"errors":true,"items":[{"status":201},{"status":429}]}"#,
            Some((BadData, Some(PartlyStored))),
        ),
        (
            200,
            r#"{"errors":true,"items":[{"status":429}]}"#,
            Some((Unavailable, Some(StoredNothing))),
        ),
        (
            207,
            "<status>HTTP/1.1 409 Conflict</status>",
            Some((BadData, Some(PartlyStored))),
        ),
        (200, "__exception__", Some((Unavailable, None))),
    ] {
        let error = sink.judge(&answer(status, &[], body)).err();
        assert_eq!(
            error
                .as_ref()
                .map(|error| (error.kind, error.known_cause())),
            expected,
            "{body}"
        );
    }
}
