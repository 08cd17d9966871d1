//! The defaults of columns, and the settings on which they depend.

use serde_json::json;
use weir_tests::batches::csv;
use weir_tests::database::{Database, MODES};
use weir_tests::host::says;
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, Rig};

use crate::postgres_plugin::target::{NOTES, Table, check};

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_field_gets_its_default_and_null_stays_null() {
    missing_fields_get_defaults(&Database::default()).await;
}

pub(crate) async fn missing_fields_get_defaults(db: &Database) {
    let columns = r"id int check (id <> 3), note text default E'a\t\\b', size int not null default 1.5, token uuid default gen_random_uuid(), x text";
    let records = [
        r#"{"id":1,"note":null,"size":9}"#,
        r#"{"id":2}"#,
        r#"{"id":3}"#,
        r#"{"id":4,"size":null}"#,
        r#"{"id":5,"x":"x"}"#,
    ];
    for mode in MODES {
        let table = format!("defaults_{mode}");
        let mut keys = db.table(&table, columns, mode);
        keys["missing_fields"] = json!("default");
        Rig::new(Table::of(db, &keys))
            .await
            .write(&records, &[(2, "23514"), (3, "23502")])
            .await;
        assert_eq!(
            db.sql(&format!(
                "select id, to_json(note), size, x from {table} order by id"
            )),
            ["1||9|", r#"2|"a\t\\b"|2|"#, r#"5|"a\t\\b"|2|x"#]
        );
        assert_eq!(
            db.sql(&format!("select count(distinct token) from {table}")),
            ["3"]
        );
    }
    let mut keys = db.table(
        "partial",
        "id int, a text default 'new', \"b\"\"\" text",
        "upsert",
    );
    keys["missing_fields"] = json!("default");
    let stored = [
        r#"{"id":1,"a":"old","b\"":"old"}"#,
        r#"{"id":2,"a":"old","b\"":"old"}"#,
    ];
    Rig::new(Table::of(db, &keys))
        .await
        .write(&stored, &[])
        .await;
    let changes = [
        r#"{"id":1,"b\"":null}"#,
        r#"{"id":2,"a":"2"}"#,
        r#"{"id":3,"b\"":"3"}"#,
        r#"{"id":2}"#,
        r#"{"id":3}"#,
    ];
    let mut rig = Rig::new(Table::of(db, &keys)).await;
    rig.write(&changes, &[]).await;
    assert_eq!(rig.rows(), ["(1,old,)", "(2,2,old)", "(3,new,3)"]);
    let mut rig = Rig::new(Table::of(db, &keys)).await;
    rig.input = csv(&["id", "a"]);
    rig.write(&["2,csv"], &[]).await;
    assert_eq!(rig.rows()[1], "(2,csv,old)");
}

#[tokio::test(flavor = "multi_thread")]
async fn defaults_use_the_zone_and_date_order_of_the_database_and_values_do_not() {
    let db = Database::default();
    db.sql(
        "alter role current_user set TimeZone = 'Asia/Tokyo'; alter role current_user set \
         DateStyle = 'SQL, DMY'; set TimeZone = UTC",
    );
    let columns = "id int, at timestamptz, span tstzrange, local timestamp default timestamptz \
                   '2026-03-01 00:00Z', day date default '01/02/03'::text::date";
    for mode in MODES {
        let mut keys = db.table(mode, columns, mode);
        keys["omit"] = json!(["local", "day"]);
        keys["time_zone"] = json!("UTC");
        Rig::new(Table::of(&db, &keys))
            .await
            .write(
                &[r#"{"id":1,"at":"2026-03-01","span":"[2026-03-01 10:00,)"}"#],
                &[],
            )
            .await;
        let expected =
            "2026-03-01 00:00:00+00|2026-03-01 10:00:00+00|2026-03-01 09:00:00|2003-02-01";
        assert_eq!(
            db.sql(&format!("select at, lower(span), local, day from {mode}")),
            [expected]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_default_that_fails_rejects_its_record_before_the_decision() {
    let db = Database::default();
    let mut keys = db.table(
        "orders",
        &format!("{NOTES}, tenant text not null default current_setting('app.tenant', true)"),
        "staged",
    );
    keys["omit"] = json!(["tenant"]);
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&RECORDS, &[(0, "\"tenant\""), (1, "23502")])
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sequence_that_lags_or_ends_is_met_before_the_decision() {
    let db = Database::default();
    let keys = db.table(
        "orders",
        &format!("{NOTES}, number serial primary key"),
        "staged",
    );
    db.sql("insert into orders values (0, '', 1)");
    let said = check(&db.sink(&keys), false).await;
    db.sql(
        said.split_once("; run ")
            .and_then(|(_, sql)| sql.lines().next()?.split(" (").next())
            .expect(&said),
    );
    Rig::new(Table::of(&db, &keys))
        .await
        .write(&RECORDS, &[])
        .await;
    db.sql("alter sequence orders_number_seq restart with 2147483647");
    let error = Rig::new(Table::of(&db, &keys))
        .await
        .send(&[weir_tests::batches::bare(&RECORDS)])
        .await
        .unwrap_err();
    says(error.message(), &["running out of numbers", "bigint"]);
    assert_eq!((db.count("orders"), db.unfinished()), (3, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dropped_id_and_a_dropped_field_are_named() {
    let (db, project) = (Database::default(), Project::default());
    let mut keys = db.table("orders", "id serial, note text", "prepared");
    keys["unknown_fields"] = json!("ignore");
    project.write(
        "input",
        "{\"note\":\"a\"}\n".repeat(2000) + "{\"id\":17,\"note\":\"b\",\"late\":1}\n",
    );
    project.quick_config("file: { path: input, format: json }", &db.sink(&keys), "");
    says(
        &project.run(0).await,
        &[
            "\"id\" is dropped",
            "serial",
            "`columns: { id: id }`",
            "\"late\" is dropped",
        ],
    );
}
