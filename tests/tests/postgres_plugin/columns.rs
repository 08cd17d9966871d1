//! Which field goes into which column.

use serde_json::json;
use weir_records::{Format, Input};
use weir_tests::database::{Database, MODES};
use weir_tests::host::says;
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, Table, check};

#[tokio::test(flavor = "multi_thread")]
async fn fields_match_by_name_or_by_columns_and_null_differs_from_empty() {
    let db = Database::default();
    for mode in MODES {
        let mut keys = db.table(mode, NOTES, mode);
        keys["columns"] = json!({ "note": "Remark" });
        let json = [
            r#"{"Remark":null,"id":1}"#,
            r#"{"id":2,"Remark":""}"#,
            r#"{"id":3,"Remark":"\\N"}"#,
        ];
        Rig::new(Table::of(&db, &keys))
            .await
            .write(&json, &[])
            .await;
        let mut csv = Rig::new(Table::of(&db, &keys)).await;
        csv.input = Input {
            format: Format::Csv,
            columns: vec!["Remark".to_owned(), "id".to_owned()],
        };
        csv.write(&[r"\N,4", ",5", r#""\N",6"#, "\"a,\"\"b\"\"\r\n\",7"], &[])
            .await;
        let notes = db.sql(&format!("select json_agg(note order by id) from {mode}"));
        assert_eq!(
            notes,
            [r#"[null, "", "\\N", null, null, "\\N", "a,\"b\"\r\n"]"#]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn names_need_no_quotes_in_the_config() {
    let db = Database::default();
    db.sql(r#"create schema "My Shop"; create table "My Shop"."it's ""2""" ("order" int unique, "Größe" text)"#);
    for (mode, key) in [("prepared", json!([])), ("upsert", json!(["order"]))] {
        let mut rig = Rig::new(Table::of(
            &db,
            &json!({ "schema": "My Shop", "table": "it's \"2\"", "mode": mode, "key": key }),
        ))
        .await;
        rig.write(
            &["1", "x"].map(|order| json!({ "order": order, "Größe": mode }).to_string()),
            &[(1, "22P02")],
        )
        .await;
        assert_eq!(
            db.sql(r#"table "My Shop"."it's ""2""""#),
            [format!("1|{mode}")]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_server_fills_identity_generated_and_omitted_columns() {
    let db = Database::default();
    let columns = "number int generated always as identity primary key, id int, twice int \
                   generated always as (2 * id) stored, note text, origin text not null default \
                   'weir'";
    for mode in MODES {
        let mut keys = db.table(mode, columns, mode);
        keys["omit"] = json!(["origin"]);
        let mut rig = Rig::new(Table::of(&db, &keys)).await;
        rig.write(&RECORDS, &[]).await;
        Rig::new(Table::of(&db, &keys))
            .await
            .write(
                &[r#"{"id":2000000000,"note":""}"#],
                &[(0, "integer out of range")],
            )
            .await;
        assert_eq!(rig.rows(), ["(1,1,2,one,weir)", "(2,2,4,two,weir)"]);

        let mut keys = db.table(
            &format!("{mode}_given"),
            "id int generated always as identity, note text",
            mode,
        );
        keys["columns"] = json!({ "id": "id" });
        let mut rig = Rig::new(Table::of(&db, &keys)).await;
        rig.write(&RECORDS[1..], &[]).await;
        assert_eq!(rig.rows(), ["(2,two)"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_go_through_triggers_into_their_partitions() {
    let db = Database::default();
    db.sql(
        "create table orders (id int, note text) partition by list (id); create index on orders \
         (note);
         create table ones partition of orders for values in (1); create table others partition of \
         orders default",
    );
    db.trigger(
        "before insert",
        "orders",
        "raise warning 'harmless'; new.note = upper(new.note)",
    );
    for mode in ["prepared", "staged"] {
        Rig::new(Table::of(
            &db,
            &json!({ "mode": mode, "trust_triggers": true }),
        ))
        .await
        .write(&RECORDS, &[])
        .await;
        assert_eq!(
            db.sql("table ones; table others; truncate orders"),
            ["1|ONE", "2|TWO"]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_or_unknown_field_is_rejected_unless_the_config_allows_it() {
    let db = Database::default();
    let records = [
        r#"{"id":1}"#,
        r#"{"id":2,"note":"two","more":0}"#,
        r#"{"id":3,"id":4,"note":""}"#,
        "[5]",
    ];
    let rejected = [
        (0, "\"note\" is missing"),
        (1, "\"more\" has no column that the sink writes"),
        (2, "twice"),
        (3, "not a JSON object"),
    ];
    Rig::new(Table::of(&db, &db.table("orders", NOTES, "prepared")))
        .await
        .write(&records, &rejected)
        .await;
    let mut rig = Rig::new(Table::of(
        &db,
        &json!({ "missing_fields": "set_null", "unknown_fields": "ignore" }),
    ))
    .await;
    rig.write(&records, &rejected[2..]).await;
    assert_eq!(rig.rows(), ["(1,)", "(2,two)"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_warns_of_json_that_would_become_rows_of_only_null() {
    const WARNING: &str = "would become rows of only NULL";
    let db = Database::default();
    for (table, columns, warns) in [
        ("fits_in_part", "id int, price int", false),
        ("fits_nowhere", "code int, price int", true),
    ] {
        let mut keys = db.table(table, columns, "prepared");
        (keys["missing_fields"], keys["unknown_fields"]) = (json!("set_null"), json!("ignore"));
        let said = check(&db.sink(&keys), true).await;
        assert_eq!(said.contains(WARNING), warns, "{said}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_csv_header_that_does_not_fit_stops_the_pipeline() {
    let db = Database::default();
    let sink = db.sink(&db.table("orders", NOTES, "prepared"));
    for (csv, why) in [
        ("id\n1\n", "\"note\" is missing"),
        (
            "id,note,more\n1,a,b\n",
            "\"more\" has no column that the sink writes",
        ),
    ] {
        let project = Project::default();
        project.write("input", csv);
        project.quick_config("file: { path: input, format: csv }", &sink, "");
        says(&project.run(5).await, &["plugin-refuse", why]);
    }
    assert_eq!(db.count("orders"), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quoted_empty_csv_field_is_null_where_the_type_has_no_empty_value() {
    let db = Database::default();
    let columns = "id int, note text, code varchar(3), price numeric, day date, paid bool, tags \
                   text[], extra jsonb, size size, ip inet, place point, bytes bytea";
    db.sql("create type size as enum ('s', 'm')");
    let mut rig = Rig::new(Table::of(&db, &db.table("orders", columns, "prepared"))).await;
    let names = columns
        .split(", ")
        .map(|column| column.split(' ').next().unwrap().to_owned());
    rig.input = Input {
        format: Format::Csv,
        columns: names.collect(),
    };
    rig.write(
        &["1,,,,,,,,,,,", r#"2,"","","","","","","","","","","""#],
        &[],
    )
    .await;
    assert_eq!(rig.rows(), ["(1,,,,,,,,,,,)", r#"(2,"","",,,,,,,,,"\\x")"#]);
}
