//! Upserts, deletes and versions.

use serde_json::{Value, json};
use weir_tests::batches::csv;
use weir_tests::mysql::Flavor;
use weir_tests::paths;
use weir_tests::rig::Rig;
use weir_tests::rig::changes::{self, Layout, delete, put};
use weir_tests::sql::target::Table;
use weir_tests::sql::with;

use super::{on_both, rig, table};

on_both!(
    it_follows_the_rules_of_changes,
    a_marked_row_keeps_its_last_values,
    missing_fields_come_neither_from_deleted_rows_nor_from_old_records,
    an_upsert_keeps_the_numbers_and_the_omitted_values_of_its_rows,
    the_rows_of_debeziums_events_give_the_source_tables,
);

fn keys(more: Value) -> Value {
    with(
        &json!({ "mode": "upsert", "deleted": "__deleted", "time_zone": "UTC" }),
        &more,
    )
}

async fn it_follows_the_rules_of_changes(flavor: Flavor) {
    let db = flavor.database();
    let columns = |layout| match layout {
        Layout::Hard => "id int primary key, note text not null, version bigint not null",
        Layout::Soft => {
            "id int primary key, note text not null, version bigint not null, __deleted boolean \
             not null"
        }
        Layout::WideKey => {
            "id int, note varchar(9), version bigint not null, primary key (note, id)"
        }
    };
    changes::check(|layout| table(&db, columns(layout), &keys(json!({ "version": "version" }))))
        .await;
}

async fn a_marked_row_keeps_its_last_values(flavor: Flavor) {
    let db = flavor.database();
    let mut plain = rig(
        &db,
        "id int primary key, note text not null, gone bit(1)",
        keys(json!({ "columns": { "gone": "__deleted" } })),
    )
    .await;
    plain.input = csv(&["__deleted", "id", "note"]);
    plain
        .write(
            &[
                "0,1,one",
                "f,2,two",
                "1,2,invented",
                "1,3,",
                "1,3,",
                "1,4,",
                "0,4,four",
            ],
            &[],
        )
        .await;
    plain.next_epoch();
    plain.write(&["true,1,"], &[]).await;
    assert_eq!(plain.rows(), ["1|one|\u{1}", "2|two|\u{1}", "4|four|\0"]);

    let kinds = [
        "decimal(3,1)",
        "enum('a')",
        "json",
        "date",
        "time",
        "timestamp(0)",
        "binary(1)",
        "year",
    ];
    let required: String = kinds
        .iter()
        .enumerate()
        .map(|(at, kind)| format!(", c{at} {kind} not null"))
        .collect();
    let mut zeros = rig(
        &db,
        &format!("id int primary key, version int, __deleted int{required}"),
        keys(json!({ "version": "version" })),
    )
    .await;
    zeros.write(&[delete(1, 5)], &[]).await;
    assert_eq!(
        zeros.rows(),
        ["1|5|1|0.0|a|null|1970-01-01|00:00:00|1970-01-01 00:00:01|\0|0000"]
    );
}

async fn missing_fields_come_neither_from_deleted_rows_nor_from_old_records(flavor: Flavor) {
    let db = flavor.database();
    let keys = keys(json!({ "version": "version", "missing_fields": "default" }));
    let mut rig = rig(
        &db,
        "id int primary key, note varchar(9) default 'none', version int",
        keys,
    )
    .await;
    let table = rig.config["table"].as_str().unwrap();
    db.sql(&format!(
        "insert into {table} values (1, 'stored', 5), (2, 'stored', 5), (3, 'stored', null), (4, \
         'stored', null)"
    ));
    let bare = |id: u32| json!({ "id": id, "version": 9, "__deleted": false }).to_string();
    let bad = delete(3, 1 << 40);
    let records = [
        put(1, "gone", 6),
        delete(1, 7),
        bare(1),
        bare(2),
        put(2, "old", 4),
        bad,
        bare(3),
        put(3, "new", 1),
        delete(4, 1),
    ];
    rig.write(&records, &[(5, "Out of range")]).await;
    assert_eq!(rig.rows(), ["1|none|9", "2|stored|9", "3|new|9"]);
}

async fn an_upsert_keeps_the_numbers_and_the_omitted_values_of_its_rows(flavor: Flavor) {
    let db = flavor.database();
    let columns = "id int auto_increment primary key, mail varchar(9) unique, visits int default \
                   0, size int, twice int as (2 * size)";
    for missing in ["reject", "default"] {
        let mut rig = rig(&db, columns, json!({ "mode": "upsert", "key": ["mail"], "keys_by_collation": true, "omit": ["visits"], "missing_fields": missing })).await;
        db.sql(&format!(
            "insert into {} (id, mail, visits) values (7, 'a', 3)",
            rig.config["table"].as_str().unwrap()
        ));
        let records = [
            r#"{"mail":"a","size":1}"#,
            r#"{"mail":null,"size":1}"#,
            r#"{"mail":"A","size":2}"#,
            r#"{"mail":"b","size":3}"#,
        ];
        rig.write(&records, &[(1, "its primary key")]).await;
        assert_eq!(rig.rows(), ["7|A|3|2|4", "8|b|0|3|6"]);
    }
}

/// `tests/data/README.md` describes the rows. MySQL has no NaN, infinite date, interval or array.
async fn the_rows_of_debeziums_events_give_the_source_tables(flavor: Flavor) {
    let (db, data) = (
        flavor.database(),
        paths::root().join("tests/data/debezium-rows"),
    );
    let items = "id bigint primary key, name text not null, price decimal(12,2), ratio \
                 decimal(45,24), qty int, big bigint, weight double, ok boolean, born date, opens \
                 time(6), created datetime(6), created_ms datetime(3), seen datetime(6), span \
                 text, uid char(36), doc json, raw blob, tags json, mood enum('calm','busy'), \
                 status varchar(9) default 'new', note text, colour text";
    let stock =
        "shop varchar(9) collate utf8mb4_bin, item bigint, count int, primary key (shop, item)";
    for (name, columns, rejected) in [
        ("items", items, &[(17, "not a number")][..]),
        ("stock", stock, &[]),
    ] {
        db.sql(&format!(
            "create table {name} ({columns}); create table {name}_source like {name}"
        ));
        let mut rig = Rig::new(Table::of(
            &db,
            &keys(json!({ "table": name, "missing_fields": "default" })),
        ))
        .await;
        rig.write(
            &std::fs::read_to_string(data.join(format!("{name}.jsonl")))
                .unwrap()
                .lines()
                .collect::<Vec<_>>(),
            rejected,
        )
        .await;
    }
    db.sql(
        std::fs::read_to_string(data.join("source.sql"))
            .unwrap()
            .trim_end()
            .trim_end_matches(';'),
    );
    let items = "id, name, price, ratio, qty, big, weight, ok, born, opens, created, created_ms, \
                 seen, uid, json_extract(doc, '$'), hex(raw), json_extract(tags, '$'), mood, \
                 status, hex(note), colour";
    for (name, shown) in [("items", items), ("stock", "*")] {
        let rows =
            |suffix: &str| db.admin(&format!("select {shown} from {name}{suffix} order by 1, 2"));
        assert_eq!(rows(""), rows("_source"));
    }
}
