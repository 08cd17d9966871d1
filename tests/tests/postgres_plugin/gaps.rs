//! Many small batches with gaps between them, as a compacted topic gives.

use serde_json::json;
use weir_protocol::Verdict::Committed;
use weir_records::{Batch, Framing, codes};
use weir_tests::batches::bare;
use weir_tests::database::{Database, MODES};
use weir_tests::host::says;
use weir_tests::rig::Rig;

use crate::postgres_plugin::target::{NOTES, Table};

const RECORDS: u64 = 300;

/// One record, with a gap behind it.
fn batch(id: u64, note: &str) -> Batch {
    let record = format!(r#"{{"id":{id}{note}}}"#);
    Batch::new(
        bare(&[]).split.clone(),
        2 * id,
        1,
        Framing::Bare,
        record.clone().into(),
        Some([record.len() as u32].into()),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn they_share_a_copy() {
    let db = Database::default();
    db.table(
        "orders",
        "id int, note text default repeat('x', 2000)",
        "prepared",
    );
    db.sql(
        "create sequence copies;
         create function count_copy() returns trigger language plpgsql as $$ begin perform \
         nextval('copies'); return null; end $$;
         create trigger counter after insert on orders execute function count_copy()",
    );
    let note = format!(r#","note":"{}""#, "x".repeat(2000));
    for (missing, note) in [("reject", note.as_str()), ("default", "")] {
        let mut rig = Rig::new(Table::of(&db, &json!({ "missing_fields": missing }))).await;
        rig.send(&(0..RECORDS).map(|id| batch(id, note)).collect::<Vec<_>>())
            .await
            .unwrap();
        assert_eq!(
            (rig.prepared.records, rig.commit().await),
            (Some(RECORDS), Committed)
        );
        assert_eq!(
            db.sql("select count(*), count(distinct id), min(length(note)) from orders"),
            ["300|300|2000"]
        );
        let copies: u64 = db.sql("select last_value from copies")[0].parse().unwrap();
        assert!(copies < 40, "{copies}");
        db.sql("truncate orders; alter sequence copies restart");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bad_record_among_them_fails_the_transaction_and_is_rejected_alone_in_the_next() {
    let db = Database::default();
    for mode in MODES {
        let mut rig = Rig::new(Table::of(
            &db,
            &db.table(mode, &format!("{NOTES}, check (id <> 50)"), mode),
        ))
        .await;
        let batches: Vec<_> = (0..60).map(|id| batch(id, r#","note":"""#)).collect();
        let error = rig.send(&batches).await.unwrap_err();
        assert_eq!(error.code(), codes::PLUGIN_UNAVAILABLE);
        says(
            error.message(),
            &["written again", "violates check constraint"],
        );
        assert!(rig.abort().await);

        rig.next_epoch();
        let mut writer = rig.begin().await.unwrap();
        for (id, batch) in batches.iter().enumerate() {
            assert_eq!(
                writer.invoke(batch).await.unwrap().len(),
                usize::from(id == 50)
            );
        }
        rig.precommit(writer).await;
        assert_eq!(
            (rig.commit().await, db.count(mode), db.unfinished()),
            (Committed, 59, 0)
        );
    }
}
