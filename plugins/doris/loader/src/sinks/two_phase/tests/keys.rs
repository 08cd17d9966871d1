//! Tests that the sink catches keys and values that Doris would silently drop or erase.

use super::*;

fn table(columns: &[&str]) -> Step {
    let columns: Vec<_> = columns
        .iter()
        .map(|name| serde_json::json!({ "name": name, "type": "INT" }))
        .collect();
    answer(&serde_json::json!({ "msg": "success", "code": 0, "data": { "properties": columns, "keysType": "UNIQUE_KEYS" } }).to_string())
}

/// A writer with an open load into a table of `id` and `v`.
fn writing(more: &str) -> (Instance<TwoPhase<Script>>, Script) {
    let script = Script::new([
        integrated(),
        table(&["id", "v"]),
        to_be(),
        load(&success(1)),
    ]);
    let (mut sink, _) = instance(&setup(Role::Writer, Format::Json, more), script.clone()).unwrap();
    sink.begin(transaction()).unwrap();
    (sink, script)
}

fn rejected(sink: &mut Instance<TwoPhase<Script>>, batch: &RecordBatch) -> Vec<u32> {
    sink.invoke(LABEL, batch)
        .unwrap()
        .iter()
        .map(|rejection| rejection.index)
        .collect()
}

fn opened(format: Format, header: &[&str], more: &str, steps: Vec<Step>) -> Result<(), String> {
    let mut setup = setup(Role::Writer, format, more);
    setup.input.columns = header.iter().map(|name| (*name).to_owned()).collect();
    let error = |error: Error| format!("{:?}: {}", error.kind, error.message);
    instance(&setup, Script::new(steps))
        .map(drop)
        .map_err(error)
}

#[test]
fn a_record_with_text_behind_its_object_is_rejected() {
    let good = r#"{"id":1,"v":2}"#;
    for more in [
        "",
        r#","unknown_fields":"ignore""#,
        r#","load_headers":{"jsonpaths":"[]"}"#,
    ] {
        let (mut sink, script) = writing(more);
        let batch = lines(&[
            good,
            good,
            &good.repeat(2),
            good,
            r#"{"id":1} x"#,
            "{\"id\":1} \r",
            r#"{"id":1},"#,
            good,
        ]);
        assert_eq!(rejected(&mut sink, &batch), [2, 4, 6]);
        assert_eq!(
            script.body().replace(" \r", ""),
            format!("{good}\n{good}\n{good}\n{{\"id\":1}}\n{good}\n")
        );
    }
    // The batch has three Kafka messages: an empty one, one of two lines, and one object on two
    // lines.
    let (mut sink, script) = writing("");
    let values = Column {
        bytes: b"{}\n{}{\n}".to_vec(),
        ends: vec![0, 5, 8],
        absent: vec![],
    };
    assert_eq!(
        rejected(
            &mut sink,
            &RecordBatch {
                framing: Framing::Bare,
                values,
                ..lines(&["", "", ""])
            }
        ),
        [0, 1]
    );
    assert_eq!(
        (
            script.body().as_str(),
            sink.precommit(LABEL).unwrap().records
        ),
        ("{}\n", Some(1))
    );
}

#[test]
fn the_keys_of_every_record_are_checked() {
    let usual = [r#"{"id":1,"v":2}"#; 200];
    let with = |record| lines(&[&usual[..], &[record], &usual].concat());
    for (more, record, expected) in [
        ("", r#"{"id":1,"colour":2}"#, &[200][..]),
        ("", r#"{"id":1,"v":2.9}"#, &[200]),
        ("", r#"{"id":1,"v":2,"v":3}"#, &[200]),
        (r#","round":["v"]"#, r#"{"id":1,"v":2.9}"#, &[]),
        (
            r#","strict":false,"max_filter_ratio":1"#,
            r#"{"id":1,"v":2.9}"#,
            &[200],
        ),
        (
            r#","columns":"id,v,v=floor(v)""#,
            r#"{"id":1,"v":2.9}"#,
            &[],
        ),
        (
            r#","columns":"id,v","load_headers":{"partial_columns":"true"}"#,
            r#"{"id":1}"#,
            &[200],
        ),
        ("", r#"{"id":1,"v":2,"colour":2}"#, &[200]),
        ("", r#"{"id":1,"V":2}"#, &[200]),
        ("", r#"{"\u0076":2}"#, &[]),
        (r#","unknown_fields":"ignore""#, r#"{"id":1,"V":2}"#, &[]),
        (r#","columns":"id,v,w,x=f(y,z)""#, r#"{"id":1,"w":2}"#, &[]),
        (
            r#","columns":"id,v,w,x=f(y,z)""#,
            r#"{"id":1,"x":2}"#,
            &[200],
        ),
        (
            r#","load_headers":{"hidden_columns":"__DORIS_DELETE_SIGN__"}"#,
            r#"{"__DORIS_DELETE_SIGN__":1}"#,
            &[],
        ),
        (
            r#","load_headers":{"hidden_columns":"__DORIS_DELETE_SIGN__"}"#,
            r#"{"deleted":1}"#,
            &[200],
        ),
        ("", r#"{"id":1,"__DORIS_DELETE_SIGN__":1}"#, &[200]),
    ] {
        let (mut sink, _) = writing(more);
        assert_eq!(rejected(&mut sink, &lines(&usual)), [0; 0]);
        for _ in 0..2 {
            assert_eq!(
                rejected(&mut sink, &with(record)),
                expected,
                "{more} {record}"
            );
        }
    }
    let (mut sink, _) = writing("");
    sink.invoke(LABEL, &lines(&usual)).unwrap();
    let rejections = sink.invoke(LABEL, &with(r#"{"id":1,"V":2}"#)).unwrap();
    assert!(rejections[0].reason.contains("`renamed: { V: v }`"));
}

#[test]
fn a_repair_takes_what_earlier_releases_took() {
    weir_sdk::context::set(|context| context.repair = true);
    let (mut sink, _) = writing("");
    let records = [r#"{"id":1,"colour":2}"#, r#"{"v":2.9}"#, r#"{"v":2,"v":3}"#];
    assert_eq!(rejected(&mut sink, &lines(&records)), [0; 0]);
}

#[test]
fn a_load_that_the_sink_cannot_check_needs_the_option_unchecked() {
    for (more, schema, cause) in [
        ("", table_without_columns(), "`types`"),
        (
            r#","load_headers":{"jsonpaths":"[]"}"#,
            table(&["id"]),
            "`jsonpaths`",
        ),
    ] {
        let setup = checked_setup(Role::Writer, Format::Json, more);
        let (mut sink, _) = instance(&setup, Script::new([integrated(), schema])).unwrap();
        let Error { kind, message, .. } = sink.begin(transaction()).unwrap_err();
        assert!(
            kind == ErrorKind::Refused
                && message.contains(cause)
                && message.contains("`unchecked: true`"),
            "{message}"
        );
    }
}

#[test]
fn a_column_that_was_added_during_a_load_makes_it_begin_again() {
    let (mut sink, script) = writing("");
    script.pause(2_000);
    script.then([table(&["id", "v", "colour"])]);
    let error = sink
        .invoke(LABEL, &lines(&[r#"{"id":1,"colour":2}"#]))
        .unwrap_err();
    assert!(
        error.kind == ErrorKind::Unavailable
            && error
                .message
                .contains("the column colour was added to the table"),
        "{}",
        error.message
    );
    assert_eq!(script.body(), "");
}

#[test]
fn a_load_begins_with_the_columns_that_were_added_or_dropped_before() {
    let (mut sink, script) = writing("");
    let batch = lines(&[r#"{"id":1,"v":2}"#, r#"{"id":1,"colour":2}"#]);
    assert_eq!(rejected(&mut sink, &batch), [1]);
    for (pause_ms, columns, expected) in [
        (2_000, &["id", "v", "colour"][..], &[][..]),
        (60_000, &["id", "colour"], &[0]),
    ] {
        sink.precommit(LABEL).unwrap();
        script.pause(pause_ms);
        script.then([table(columns), to_be(), load(&success(2))]);
        sink.begin(transaction()).unwrap();
        assert_eq!(rejected(&mut sink, &batch), expected);
    }
}

#[test]
fn nothing_is_rejected_or_passed_without_a_current_schema() {
    let (mut sink, script) = writing("");
    script.pause(2_000);
    script.then([
        Step::Fail(unreachable("fe1:8030")),
        Step::Fail(unreachable("fe2:8030")),
    ]);
    assert_eq!(
        sink.invoke(LABEL, &lines(&[r#"{"colour":2}"#]))
            .unwrap_err()
            .kind,
        ErrorKind::Unavailable
    );
}

#[test]
fn a_partial_update_needs_its_columns() {
    let target = || vec![integrated(), table(&["id", "v"])];
    for header in [
        r#""partial_columns":"TRUE""#,
        r#""unique_key_update_mode":"UPDATE_FIXED_COLUMNS""#,
    ] {
        let more = format!(r#","load_headers":{{{header}}}"#);
        for format in [Format::Json, Format::Csv] {
            let error = opened(format, &[], &more, vec![]).unwrap_err();
            assert!(
                error.contains("Refused: ")
                    && error.contains("`columns`")
                    && error.contains("FLEXIBLE"),
                "{error}"
            );
            opened(format, &[], &format!(r#"{more},"columns":"id""#), target()).unwrap();
        }
        opened(Format::Csv, &["id"], &more, target()).unwrap();
        instance(
            &setup(Role::Committer, Format::Json, &more),
            Script::default(),
        )
        .unwrap();
    }
    opened(
        Format::Json,
        &[],
        r#","load_headers":{"partial_columns":"false"}"#,
        target(),
    )
    .unwrap();
}

#[test]
fn hidden_columns_leave_the_checks_of_csv_on() {
    let hidden = r#","load_headers":{"hidden_columns":"__DORIS_DELETE_SIGN__"}"#;
    let target = || vec![integrated(), table(&["id", "v"])];
    for more in ["", hidden] {
        opened(
            Format::Csv,
            &["id", "__DORIS_DELETE_SIGN__"],
            more,
            target(),
        )
        .unwrap();
        assert!(
            opened(
                Format::Csv,
                &["id", "w", "__DORIS_DELETE_SIGN__"],
                more,
                target()
            )
            .unwrap_err()
            .contains(r#"the field "w" has no column"#)
        );
    }
    opened(
        Format::Csv,
        &["id", "w"],
        r#","unknown_fields":"ignore""#,
        target(),
    )
    .unwrap();
    let error = opened(
        Format::Json,
        &[],
        &format!(r#"{hidden},"columns":"id,v""#),
        vec![],
    )
    .unwrap_err();
    assert!(error.contains("Doris ignores `hidden_columns`"), "{error}");

    let script = Script::new(target().into_iter().chain([to_be(), load(&success(1))]));
    let mut setup = setup(Role::Writer, Format::Csv, hidden);
    setup.input.columns = ["id", "v", "__DORIS_DELETE_SIGN__"]
        .map(String::from)
        .into();
    let (mut sink, _) = instance(&setup, script.clone()).unwrap();
    sink.begin(transaction()).unwrap();
    sink.invoke(LABEL, &lines(&["1,,0"])).unwrap();
    assert_eq!(
        script.body(),
        "{\"id\":\"1\",\"v\":null,\"__DORIS_DELETE_SIGN__\":\"0\"}\n"
    );
}
