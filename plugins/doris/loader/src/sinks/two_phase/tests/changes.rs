//! Tests the JSON lines that upserts and deletes become. An issue number names a bug report about
//! another Doris loader, which the case rules out for this one.

use serde_json::json;

use super::*;

/// The body for one record, or the reason for its rejection. The table has the key `id` and this
/// column `v`.
fn line(kind: &str, is_nullable: &str, more: &str, record: &str) -> Result<String, String> {
    let id = json!({ "name": "id", "type": "BIGINT", "is_key": "Yes", "is_nullable": "No" });
    let v = json!({ "name": "v", "type": kind, "precision": "12", "scale": "2", "is_key": "No", "is_nullable": is_nullable });
    let schema = json!({ "msg": "success", "code": 0, "data": { "properties": [id, v], "keysType": "UNIQUE_KEYS" } });
    let script = Script::new([
        integrated(),
        answer(&schema.to_string()),
        to_be(),
        load(&success(1)),
    ]);
    let (mut sink, _) = instance(
        &setup(
            Role::Writer,
            Format::Json,
            &format!(r#","deleted":"d"{more}"#),
        ),
        script.clone(),
    )
    .unwrap();
    sink.begin(transaction()).unwrap();
    let values = Column {
        bytes: record.into(),
        ends: vec![record.len() as u32],
        absent: vec![],
    };
    let rejection = sink
        .invoke(
            LABEL,
            &RecordBatch {
                framing: Framing::Bare,
                values,
                ..lines(&[""])
            },
        )
        .unwrap()
        .pop();
    rejection.map_or_else(|| Ok(script.body()), |rejection| Err(rejection.reason))
}

#[test]
fn each_line_has_its_sign_and_a_delete_has_only_what_doris_demands() {
    for (kind, is_nullable, record, expected) in [
        // apache/doris#30843: a row without the sign failed the load.
        (
            "INT",
            "Yes",
            r#"{"d":false,"v":null,"id":1}"#,
            r#"{"id":1,"v":null,"__DORIS_DELETE_SIGN__":0}"#,
        ),
        // apache/doris#19741: a missing field became NULL instead of the default.
        (
            "INT",
            "No",
            r#"{"id":1,"d":0,"__DORIS_DELETE_SIGN__":1}"#,
            r#"{"id":1,"__DORIS_DELETE_SIGN__":0}"#,
        ),
        (
            "JSON",
            "No",
            "{\"id\":1,\"d\":0,\"v\":{\"a\":\n[2.50]}}",
            r#"{"id":1,"v":{"a":[2.50]},"__DORIS_DELETE_SIGN__":0}"#,
        ),
        (
            "INT",
            "Yes",
            r#"{"id":1,"v":"x","w":1,"d":true}"#,
            r#"{"id":1,"__DORIS_DELETE_SIGN__":1}"#,
        ),
        (
            "DATEV2",
            "No",
            r#"{"id":1,"d":true}"#,
            r#"{"id":1,"v":"1970-01-01","__DORIS_DELETE_SIGN__":1}"#,
        ),
        (
            "ARRAY",
            "No",
            r#"{"id":1,"d":true}"#,
            r#"{"id":1,"v":[],"__DORIS_DELETE_SIGN__":1}"#,
        ),
    ] {
        assert_eq!(
            line(kind, is_nullable, "", record),
            Ok(format!("{expected}\n"))
        );
    }
    assert!(
        line("INT", "No", "", r#"{"id":1,"d":true,"d":false}"#)
            .unwrap_err()
            .contains("twice")
    );
}

#[test]
fn a_value_that_doris_would_change_or_fail_at_is_rejected_alone() {
    for (kind, good, bad) in [
        // apache/doris#12035: digits were rounded away.
        (
            "DECIMAL64",
            r#""-0.05" 19.900 1e2"#,
            r#""0.005" "B88=" "NaN""#,
        ),
        ("TINYINT", r#"-128 127 "3" 3.0 true"#, r#"128 2.9 "x" []"#),
        (
            "LARGEINT",
            "-170141183460469231731687303715884105728",
            "170141183460469231731687303715884105728",
        ),
        // apache/doris#64773: a number became NULL.
        ("BOOLEAN", r#"true 0 "false""#, "123"),
        // apache/doris#26558: a count since 1970 became NULL.
        (
            "DATETIMEV2",
            r#""2024-03-01T11:34:56.789012Z""#,
            "1709253000000",
        ),
        ("DOUBLE", r#"-0.1 "NaN""#, "null"),
    ] {
        let with = |more: &str, value: &str| {
            line(
                kind,
                "No",
                &format!(r#","time_zone":"UTC"{more}"#),
                &format!(r#"{{"id":1,"v":{value},"d":0}}"#),
            )
        };
        for value in good.split(' ') {
            assert!(
                with("", value)
                    .unwrap()
                    .contains(&format!(r#""v":{value},"#)),
                "{kind} {value}"
            );
        }
        for value in bad.split(' ') {
            for more in ["", r#","strict":false"#] {
                let reason = with(more, value).unwrap_err();
                assert!(reason.starts_with("column v: "), "{kind} {value}");
            }
        }
    }
    assert!(
        line("INT", "No", r#","strict":false"#, r#"{"id":1.5,"d":1}"#)
            .unwrap_err()
            .starts_with("column id: ")
    );
}
