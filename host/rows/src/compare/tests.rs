#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use weir_contract::stored::{StoredColumn, StoredTable, push_value};

use super::*;

/// Each column is `name type`, and the first is the key.
fn table(columns: &[&str]) -> StoredTable {
    let column = |text: &&str| {
        let (name, kind) = text.split_once(' ').unwrap();
        StoredColumn {
            name: name.to_owned(),
            sql: kind.to_owned(),
            kind: kind.parse().ok(),
            decimals: Some(2),
            zone: Some("Asia/Shanghai".to_owned()),
        }
    };
    let columns = Vec::from_iter(columns.iter().map(column));
    StoredTable {
        name: "t".to_owned(),
        key: Vec::from_iter(columns.iter().take(1).map(|it| it.name.clone())),
        columns,
        ..StoredTable::default()
    }
}

/// Values are separated by `|`, and rows by line feeds.
fn page(rows: &str) -> Vec<u8> {
    let mut page = Vec::new();
    for value in rows.lines().flat_map(|row| row.split('|')) {
        push_value(&mut page, (value != "NULL").then_some(value.as_bytes()));
    }
    page
}

fn differing(plan: &Plan, source: &str, copy: &str) -> Vec<Selection> {
    let [source, copy] = [(&plan.source, source), (&plan.copy, copy)].map(|(side, rows)| {
        let mut sums = Sums::default();
        sums.add(side, &page(rows)).unwrap();
        sums
    });
    source.differing(&copy, 1000)
}

fn snapshot(side: &Side, selection: &Selection, rows: &str) -> Snapshot {
    let mut snapshot = Snapshot::default();
    snapshot.add(side, selection, &page(rows)).unwrap();
    snapshot
}

#[test]
fn a_value_equals_what_a_sink_stores_for_it_and_nothing_near_it() {
    for (own, other, value, stored, near) in [
        ("decimal", "decimal", "1.50", "1.5", "15"),
        ("decimal", "string", "100", "1e2", "10"),
        ("decimal", "decimal", "0.10", "0.1", "0.01"),
        (
            "decimal",
            "decimal",
            "9007199254740993",
            "9007199254740993.0",
            "9007199254740992",
        ),
        ("boolean", "decimal", "t", "1", "0"),
        ("float", "double", "0.10000000149011612", "0.1", "0.1000001"),
        (
            "double",
            "double",
            "1e+20",
            "100000000000000000000",
            "1.0000000000000002e20",
        ),
        ("string", "string", "", "", "NULL"),
        ("string", "string", "a", "a", "a "),
        ("bytes(hex)", "string", "\\x00ff", "AP8=", "/w=="),
        ("bytes(hex)", "bytes(hex)", "00FF", "\\x00ff", "ff"),
        (
            "json",
            "string",
            r#"{"b": [1.0], "a": "\u00e4"}"#,
            r#"{"a":"ä","b":[1]}"#,
            r#"{"a":"ä","b":["1"]}"#,
        ),
        ("json", "json", "[[1],2]", "[ [1], 2 ]", "[[1,2]]"),
        (
            "list<decimal>",
            "json",
            "[1.50,null]",
            r#"["1.5",null]"#,
            "[1.5,0]",
        ),
        (
            "time",
            "string",
            "10:00:00",
            "10:00:00.000000",
            "10:00:00.000001",
        ),
        (
            "timestamp",
            "local_timestamp",
            "2026-03-01 04:00:00+00",
            "2026-03-01 12:00:00.000000",
            "2026-03-01 04:00:00",
        ),
        (
            "local_timestamp",
            "timestamp",
            "2026-03-01 12:00:00",
            "2026-03-01 04:00:00Z",
            "2026-03-01 12:00:00Z",
        ),
        ("date", "date", "0000-00-00", "0000-00-00", "1970-01-01"),
        ("point", "point", "(1,2)", "(1,2)", "(2,1)"),
    ] {
        let [source, copy] = [own, other].map(|kind| table(&["id decimal", &format!("v {kind}")]));
        let plan = Plan::new(&source, &copy, "{}", &Events::default()).unwrap();
        let is_equal =
            |copied| differing(&plan, &format!("1|{value}"), &format!("1|{copied}")).is_empty();
        assert!(is_equal(stored), "{own}: {value} and {stored}");
        assert!(!is_equal(near), "{own}: {value} and {near}");
    }
}

#[test]
fn the_options_of_the_sink_decide_what_is_compared() {
    let source = table(&[
        "ID decimal",
        "old string",
        "price decimal",
        "secret string",
        "at point",
        "new string",
    ]);
    let copy = table(&[
        "id decimal",
        "gone boolean",
        "price decimal",
        "renamed string",
        "at string",
    ]);
    let config =
        r#"{"renamed":{"old":"renamed"},"omit":["secret"],"round":["price"],"deleted":"gone"}"#;
    let plan = Plan::new(&source, &copy, config, &Events::default()).unwrap();
    assert_eq!(plan.copy.columns, ["id", "renamed", "price", "gone"]);
    assert_eq!(
        Vec::from_iter(plan.not_compared.iter().map(|it| &it.0)),
        ["at", "new"]
    );
    assert!(differing(&plan, "1|a|0.125", "2|b|1|t\n1|a|0.13|f").is_empty());
    assert_eq!(Sums::default().add(&plan.copy, &page("1|a")), Err(CutPage));
}

#[test]
fn only_a_row_that_the_source_has_left_unchanged_differs() {
    let definition = table(&["id decimal", "a string", "b string"]);
    let plan = Plan::new(&definition, &definition, "{}", &Events::default()).unwrap();
    let selections = differing(
        &plan,
        "1|x|x\n2|x|x\n3|x|x\n4|x|x\n5|x|x\n7|x|x",
        "2|x|y\n6|x|x\n7|x|x\n7|x|x",
    );
    assert_eq!(selections.len(), 1);
    let selection = selections.first().unwrap();
    let read = |rows| snapshot(&plan.source, selection, rows);
    let mut suspects = Suspects::new(read("1|x|x\n2|x|x\n3|x|x\n4|x|x\n5|x|x\n7|x|x"));
    let mut found = Differences::default();
    // Row 3 has arrived, the copy has the newer row 4, and row 5 changes all the time.
    let copy = read("2|x|y\n3|x|x\n4|new|x\n5|second|x\n6|x|x\n7|x|x\n7|x|x");
    let later = read("1|x|x\n2|x|x\n3|x|x\n4|new|x\n5|third|x\n7|x|x");
    assert_eq!(suspects.judge(&plan.source, &copy, later, &mut found), 1);
    let keys = |it: &Difference| Vec::from_iter(it.examples.iter().cloned()).join(",");
    assert_eq!(
        [&found.missing, &found.different, &found.surplus].map(keys),
        ["id=1", "id=2", "id=6,id=7"]
    );
    assert_eq!(Vec::from_iter(&found.columns), ["b"]);
    assert_eq!(
        suspects.judge(
            &plan.source,
            &read("5|third|x"),
            read("5|third|x"),
            &mut found
        ),
        0
    );
    assert_eq!(found.rows(), 4);
}

#[test]
fn a_fix_writes_what_the_events_would_and_deletes_only_what_the_source_still_lacks() {
    let columns = [
        "id bytes(hex)",
        "on boolean",
        "f float",
        "at timestamp",
        "doc json",
        "secret string",
    ];
    let source = table(&columns);
    let copy = table(&[
        "id string",
        "on decimal",
        "f double",
        "at timestamp",
        "doc string",
        "secret string",
    ]);
    let events = Events {
        fields: Some(["id", "on", "f", "at", "doc"].map(String::from).into()),
        ..Events::default()
    };
    let plan = Plan::new(&source, &copy, "{}", &events).unwrap();
    let first = "\\x01|t|0.10000000149011612|2026-03-01 04:00:00+00|{\"a\": 1}";
    let copied = "Ag==|0|1|NULL|NULL\nAw==|0|1|NULL|NULL";
    let selection = differing(&plan, first, copied).remove(0);
    let read = |side, rows| snapshot(side, &selection, rows);
    let mut found = Differences::default();
    let mut suspects = Suspects::new(read(&plan.source, first));
    suspects.judge(
        &plan.source,
        &read(&plan.copy, copied),
        read(&plan.source, first),
        &mut found,
    );
    let mut fix = found.unfixed;
    assert_eq!(fix.deletes(), 2);

    // The source has got the row 3 meanwhile.
    let mut records = FixRecords::default();
    let now = page(&format!("{first}\n\\x03|f|NaN|0000-00-00 00:00:00|null"));
    fix.take_rows(&plan.source, &now, &mut records).unwrap();
    fix.add_deletes(&plan, &mut records);
    let records = records.finish(|is_delete| vec![("gone".to_owned(), is_delete.to_string())]);
    assert_eq!(
        Vec::from_iter(records.iter().map(|it| str::from_utf8(it).unwrap())),
        [
            r#"{"id":"Ag==","gone":true}"#,
            r#"{"id":"AQ==","on":1,"f":0.1,"at":"2026-03-01T04:00:00Z","doc":"{\"a\": 1}","gone":false}"#,
            r#"{"id":"Aw==","on":0,"f":"NaN","at":null,"doc":null,"gone":false}"#,
        ]
    );
}
