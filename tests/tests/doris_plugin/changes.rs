//! Deletes and versions.

use doris_emulator::{ColumnType, Dialect, TableSpec, User};
use serde_json::{Value, json};
use weir_engine::{Grants, Limits};
use weir_records::codes;
use weir_tests::batches::{csv, json_lines};
use weir_tests::host::says;
use weir_tests::rig::changes::{self, Layout, delete, live, put};
use weir_tests::rig::{Rig, Target};

use crate::doris_plugin::target::{DB, Doris};

const TABLE: &str = "changes";

/// A table of its own, for a sink with `deleted` and `version`.
struct Keyed(Doris);

impl Keyed {
    fn new(dialect: Dialect, table: &TableSpec) -> Self {
        let doris = Doris::with(|options| {
            let settings = &mut options.settings;
            (
                settings.dialect,
                settings.reorders_loads,
                settings.forgets_deletes,
            ) = (dialect, true, true);
            settings.show_hidden_columns = dialect == Dialect::V2_0;
        });
        doris.doris.create_table(table).unwrap();
        Self(doris)
    }
}

impl Target for Keyed {
    const PLUGIN: &'static str = Doris::PLUGIN;

    fn config(&self) -> Value {
        let mut config = self.0.config();
        (config["table"], config["deleted"], config["version"]) =
            (json!(TABLE), json!("__deleted"), json!("version"));
        config
    }

    fn grants(&self) -> Grants {
        self.0.grants()
    }

    fn visible(&self) -> Vec<String> {
        self.0.doris.rows(DB, TABLE).unwrap()
    }

    fn leftovers(&self) -> Vec<String> {
        self.0.leftovers()
    }

    fn limits(&self) -> Limits {
        self.0.limits()
    }
}

fn plain() -> TableSpec {
    TableSpec::any(DB, TABLE)
        .column("id", ColumnType::Int)
        .column("note", ColumnType::String)
        .column("version", ColumnType::Bigint)
}

fn table(layout: Layout) -> TableSpec {
    let table = plain()
        .unique(if layout == Layout::WideKey {
            &["id", "note"]
        } else {
            &["id"]
        })
        .sequence("version");
    if layout == Layout::Soft {
        table.column("__deleted", ColumnType::Boolean)
    } else {
        table
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn it_follows_the_rules_of_changes() {
    changes::check(|layout| Keyed::new(Dialect::V4_1, &table(layout))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deletes_work_with_a_list_of_columns_with_csv_and_with_an_old_doris() {
    let mut rig = Rig::new(Keyed::new(Dialect::V2_1, &table(Layout::Hard))).await;
    rig.write(
        &[
            put(1, "a", 1),
            put(2, "a", 1),
            put(3, "a", 1),
            put(4, "a", 1),
            delete(1, 2),
        ],
        &[],
    )
    .await;
    rig.next_epoch();
    rig.input = csv(&["ID", "__deleted", "Version", "note"]);
    rig.write(
        &["2,1,2,", r#"5,false,2,"a ""b""""#, ",1,2,", "6,0,2"],
        &[
            (2, "column id: each change needs a value"),
            (3, "fewer fields"),
        ],
    )
    .await;
    rig.next_epoch();
    (rig.input, rig.config["columns"]) = (json_lines(), json!("id,note,version"));
    rig.write(&[delete(3, 2)], &[]).await;
    assert_eq!(
        rig.visible(),
        [
            r#"{"id":4,"note":"a","version":1}"#,
            r#"{"id":"5","version":"2","note":"a \"b\""}"#
        ]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_csv_file_deletes_with_the_sign_of_doris_itself() {
    let mut rig = Rig::new(Keyed::new(Dialect::V4_1, &table(Layout::Hard))).await;
    rig.config
        .as_object_mut()
        .unwrap()
        .retain(|key, _| key != "deleted" && key != "version");
    rig.input = csv(&["id", "note", "version", "__DORIS_DELETE_SIGN__"]);
    rig.write(&["1,a,1,0", "2,b,1,0", "2,,2,1"], &[]).await;
    assert_eq!(rig.visible(), [r#"{"id":"1","note":"a","version":"1"}"#]);
}

#[tokio::test(flavor = "multi_thread")]
async fn instants_become_utc_and_a_new_field_is_rejected() {
    let mut rig = Rig::new(Keyed::new(
        Dialect::V4_0,
        &table(Layout::Hard).nullable("at", ColumnType::Datetime),
    ))
    .await;
    let with = |id: u32, field: &str| put(id, "", 1).replacen('{', &format!("{{{field},"), 1);
    let fields = [
        r#""at":"2024-03-01T00:30:00.5+01:00""#,
        r#""colour":1"#,
        r#""at":1709253000000"#,
        r#""at":"infinity""#,
    ];
    let records: Vec<_> = (1..)
        .zip(fields)
        .map(|(id, field)| with(id, field))
        .collect();
    rig.write(
        &records,
        &[
            (1, "the field \"colour\" has no column"),
            (2, "`time_unit`"),
            (3, "`round: [at]`"),
        ],
    )
    .await;
    let times: Vec<_> = rig
        .visible()
        .iter()
        .map(|row| serde_json::from_str::<Value>(row).unwrap()["at"].clone())
        .collect();
    assert_eq!(times, ["2024-02-29 23:30:00.5"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_table_or_a_config_that_would_lose_deletes_is_refused() {
    let hard = table(Layout::Hard);
    for (table, keys, why) in [
        (&plain(), json!({}), "UNIQUE KEY"),
        (
            &plain().unique(&["id"]),
            json!({}),
            "has no sequence column",
        ),
        (
            &hard,
            json!({ "version": null }),
            "set `version` to that column",
        ),
        (&hard, json!({ "version": "id" }), "is not id, but"),
        (
            &hard,
            json!({ "key": ["note"] }),
            "is id; correct or remove the option `key`",
        ),
        (&hard, json!({ "version": "lsn" }), "has no column lsn"),
        (
            &hard,
            json!({ "columns": "id,note" }),
            "needs the column version",
        ),
        (
            &hard,
            json!({ "load_headers": { "jsonpaths": "[]" } }),
            "remove `jsonpaths`",
        ),
        (
            &hard,
            json!({ "load_headers": { "where": "note > ''" } }),
            "could drop a delete",
        ),
    ] {
        let error = Rig::new(Keyed::new(Dialect::V4_1, table))
            .await
            .probe(json_lines(), keys)
            .await
            .expect_err(why);
        assert_eq!(error.code(), codes::PLUGIN_REFUSED);
        says(error.message(), &[why]);
    }
    // Without statements, an older Doris tells only at the load.
    let mut rig = Rig::new(Keyed::new(Dialect::V4_0, &plain().unique(&["id"]))).await;
    let doris = &rig.target.0.doris;
    doris
        .change_settings(&json!({ "binds_users": true }))
        .unwrap();
    doris
        .add_user(&User {
            name: "loader".into(),
            password: String::new(),
            may_load: true,
            may_select: true,
        })
        .unwrap();
    rig.config["user"] = json!("loader");
    let error = rig.send(&[]).await.unwrap_err();
    assert_eq!(
        (error.code(), live(&rig.target)),
        (codes::PLUGIN_REFUSED, vec![])
    );
    says(
        error.message(),
        &[
            "There is no sequence column",
            "`function_column.sequence_col`",
        ],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn days_decimals_and_documents_arrive_also_if_doris_shows_its_hidden_columns() {
    let table = table(Layout::Hard)
        .column("day", ColumnType::Date)
        .column("price", ColumnType::Decimal)
        .column("doc", ColumnType::Json);
    let mut rig = Rig::new(Keyed::new(Dialect::V2_0, &table)).await;
    let with = |id, price: &str, doc: &str| {
        let more = format!(r#","day":"2024-02-29Z","price":"{price}","doc":{doc}}}"#);
        put(id, "", 1).replace('}', &more)
    };
    let records = [
        with(1, "1.5", r#""text""#),
        with(2, "1.5", "true"),
        with(3, "1.505", "1"),
        with(4, "1.5", "{}"),
        delete(4, 2),
    ];
    rig.write(&records, &[(2, "more digits than the column keeps")])
        .await;
    let row = |(id, doc)| {
        format!(
            r#"{{"id":{id},"note":"","version":1,"day":"2024-02-29","price":1.50,"doc":{doc}}}"#
        )
    };
    assert_eq!(rig.visible(), [(1, r#""text""#), (2, "true")].map(row));
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_reach_a_table_with_a_sequence_type_and_ranges() {
    let range_end = serde_json::from_value(json!({ "column": "id", "value": "5" })).unwrap();
    let mut rig = Rig::new(Keyed::new(
        Dialect::V4_1,
        &TableSpec {
            has_sequence_type: true,
            range_end,
            ..table(Layout::Hard)
        },
    ))
    .await;
    rig.write(
        &[
            put(1, "new", 2),
            put(1, "old", 1),
            put(2, "gone", 1),
            delete(2, 2),
        ],
        &[],
    )
    .await;
    rig.next_epoch();
    let error = rig
        .send(&[weir_tests::batches::rows(&[&put(7, "beyond", 1)])])
        .await
        .unwrap_err();
    says(error.message(), &["no partition"]);
    assert_eq!(
        rig.target.visible(),
        [r#"{"id":1,"note":"new","version":2}"#]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_partial_update_keeps_the_other_columns() {
    let mut rig = Rig::new(Keyed::new(Dialect::V4_1, &plain().unique(&["id"]))).await;
    rig.config
        .as_object_mut()
        .unwrap()
        .retain(|key, _| key != "deleted" && key != "version");
    rig.write(&[r#"{"id":1,"note":"a","version":7}"#], &[])
        .await;
    rig.next_epoch();
    (rig.config["columns"], rig.config["load_headers"]) =
        (json!("id,note"), json!({ "partial_columns": "true" }));
    rig.write(&[r#"{"id":1,"note":"b"}"#], &[]).await;
    assert_eq!(rig.target.visible(), [r#"{"id":1,"note":"b","version":7}"#]);
}
