//! What commit and abort answer in each state of a transaction and of its label.

use serde_json::json;
use weir_protocol::Verdict::{AlreadyCommitted, Committed, Lost, Unknown};
use weir_records::codes;
use weir_tests::host::eventually;
use weir_tests::mysql::Flavor::{self, MariaDb, MySql};
use weir_tests::rig::{RECORDS, Rig};
use weir_tests::sql::MODES;
use weir_tests::sql::target::Table;

use super::{ROWS, on_both};

weir_tests::sink_tests!(mysql_prepared, Table::notes(MySql.database(), "prepared"));
weir_tests::sink_tests!(mysql_staged, Table::notes(MySql.database(), "staged"));
weir_tests::sink_tests!(mysql_upsert, Table::notes(MySql.database(), "upsert"));
weir_tests::sink_tests!(
    mariadb_prepared,
    Table::notes(MariaDb.database(), "prepared")
);
weir_tests::sink_tests!(mariadb_staged, Table::notes(MariaDb.database(), "staged"));
weir_tests::sink_tests!(mariadb_upsert, Table::notes(MariaDb.database(), "upsert"));

on_both!(
    a_forgotten_label_is_unknown_each_time,
    what_an_operator_ends_is_lost_or_committed,
    cleaning_passes_an_open_writer
);

async fn a_forgotten_label_is_unknown_each_time(flavor: Flavor) {
    let db = flavor.database();
    for mode in MODES {
        let rig = Rig::prepared(Table::notes(&db, mode)).await;
        assert_eq!(rig.commit().await, Committed);
        db.admin("truncate weir_labels");
        assert_eq!([rig.commit().await, rig.commit().await], [Unknown; 2]);
        // This leaves a row that says `aborted`, and a new horizon.
        assert!(rig.abort().await);
        assert_eq!(rig.commit().await, Unknown);
        db.admin("drop table weir_labels");
        assert_eq!(
            (rig.commit().await, rig.rows()),
            (Unknown, ROWS.map(String::from).into())
        );
    }
    let rig = Rig::prepared(Table::of(
        &db,
        &json!({ "table": "staged", "mode": "staged" }),
    ))
    .await;
    db.admin("truncate weir_labels");
    assert_eq!(
        (rig.commit().await, db.count(&db.staged()[0])),
        (Unknown, 2)
    );
}

async fn what_an_operator_ends_is_lost_or_committed(flavor: Flavor) {
    let db = flavor.database();
    for mode in MODES {
        let mut rig = Rig::prepared(Table::notes(&db, mode)).await;
        db.roll_back_by_hand().await;
        assert_eq!([rig.commit().await, rig.commit().await], [Lost; 2]);
        assert_eq!(
            rig.begin().await.err().unwrap().code(),
            codes::PLUGIN_CONFLICT
        );
        rig.next_epoch();
        rig.prepare(&RECORDS).await;
        let (by_hand, verdict, rows) = match db.staged().first() {
            Some(stage) => (format!("delete from {stage} where id = 1"), Lost, 0),
            None => (format!("xa commit '{}'", rig.label), AlreadyCommitted, 2),
        };
        db.admin(&by_hand);
        assert_eq!(
            (rig.commit().await, db.count(mode), db.unfinished()),
            (verdict, rows, 0)
        );
    }
}

async fn cleaning_passes_an_open_writer(flavor: Flavor) {
    let db = flavor.database();
    let mut old = Rig::new(Table::notes(&db, "prepared")).await;
    let mut waiting = Rig::prepared(Table::of(
        &db,
        &json!({ "table": "prepared", "labels_kept": "1s" }),
    ))
    .await;
    old.config["labels_kept"] = json!("1s");
    old.write(&RECORDS, &[]).await;
    let permit = waiting.permit();
    let digits = "(select 0 n union select 1 union select 2 union select 3 union select 4 union \
                  select 5 union select 6 union select 7)";
    db.admin(&format!(
        "insert into weir_labels select concat(a.n, b.n, c.n), 'aborted', 20200101, 20200102 from \
         {digits} a, {digits} b, {digits} c"
    ));
    eventually("the labels expire", async || {
        db.count("weir_labels where expires_at > now(6)") == 1
    })
    .await;
    waiting.next_epoch();
    waiting.prepare(&RECORDS).await;
    assert_eq!((db.count("weir_labels"), old.commit().await), (1, Unknown));
    assert_eq!(
        [
            waiting.commit_by(permit).await.unwrap(),
            waiting.commit().await
        ],
        [Committed; 2]
    );
}
