//! Tables that other programs have made or changed.

use serde_json::json;
use weir_tests::batches::bare;
use weir_tests::host::says;
use weir_tests::iceberg::Catalog;
use weir_tests::rig::{RECORDS, Rig};

use super::{append, notes, notes_with};

#[tokio::test(flavor = "multi_thread")]
async fn a_table_goes_from_version_1_to_3_and_each_row_gets_an_id() {
    let mut rig = Rig::new(notes_with(&json!({ "format-version": "1" }))).await;
    rig.java("append/1");
    says(
        rig.begin().await.err().unwrap().message(),
        &["`format-version` to 2"],
    );
    for version in [2, 3] {
        rig.java(&format!("set/format-version/{version}"));
        append(&mut rig, version).await;
    }
    rig.java("append/4");
    append(&mut rig, 5).await;
    assert_eq!(
        (rig.agreed_ids(2), rig.metadata()["next-row-id"].as_i64()),
        (vec![1, 2, 3, 4, 5], Some(5))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_keeps_deletes_totals_and_retention_and_uses_the_folders_of_the_table() {
    let folder = format!("elsewhere {:x}", fastrand::u64(..));
    let mut rig = Rig::new(notes_with(
        &json!({ "write.data.path": format!("s3a://iceberg/{folder}/") }),
    ))
    .await;
    rig.write(&RECORDS, &[]).await;
    rig.java("delete/1 retain/7");
    append(&mut rig, 1).await;
    assert_eq!(
        rig.rows(),
        [json!({ "id": 1 }), json!({ "id": 2, "note": "two" })]
    );
    let metadata = rig.metadata();
    let summary = &metadata["snapshots"][3]["summary"];
    assert_eq!(
        [
            &summary["total-records"],
            &summary["total-equality-deletes"]
        ],
        ["3", "1"]
    );
    assert_eq!(
        (
            metadata["refs"]["main"]["min-snapshots-to-keep"].as_i64(),
            rig.catalog.bucket.keys(&folder).len()
        ),
        (Some(7), 3)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_column_that_is_added_during_a_transaction_takes_its_field() {
    let mut rig = Rig::new(notes()).await;
    let mut open = rig
        .fill(rig.writer().await, &[bare(&RECORDS)])
        .await
        .unwrap();
    rig.java("add/more");
    let rejections = open
        .invoke(&bare(&[
            r#"{"id":3}"#,
            r#"{"id":4,"more":"x"}"#,
            r#"{"id":5,"other":1}"#,
        ]))
        .await
        .unwrap();
    assert!(
        matches!(&rejections[..], [only] if only.index == 2 && only.reason.contains("add its column to the table")),
        "{rejections:?}"
    );
    rig.precommit(open).await;
    rig.commit().await;
    assert_eq!(
        (rig.agreed_ids(1), rig.rows().remove(3)),
        (vec![1, 2, 3, 4], json!({ "id": 4, "more": "x" }))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn two_lanes_create_one_table_and_add_one_column() {
    let table = Catalog::shared().table(&json!({}));
    for (first, columns) in [
        (1, json!({ "id": "long" })),
        (3, json!({ "id": "long", "tags": "map<list<int>>" })),
    ] {
        let lane = async |id| {
            let mut rig = Rig::new(table.clone()).await;
            rig.config["columns"] = columns.clone();
            append(&mut rig, id).await;
        };
        tokio::join!(lane(first), lane(first + 1));
    }
    assert_eq!(
        (
            table.agreed_ids(0),
            table.metadata()["schemas"].as_array().unwrap().len()
        ),
        (vec![1, 2, 3, 4], 2)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_several_parts_is_one_object() {
    let (mut rig, mut draw) = (
        Rig::new(notes_with(
            &json!({ "write.parquet.compression-codec": "snappy" }),
        ))
        .await,
        fastrand::Rng::with_seed(49),
    );
    let note: String = std::iter::repeat_with(|| draw.alphanumeric())
        .take(900_000)
        .collect();
    rig.send(&Vec::from_iter((0..21).map(|id| {
        bare(&[&format!(r#"{{"id":{id},"note":"{id}{note}"}}"#)])
    })))
    .await
    .unwrap();
    rig.commit().await;
    assert!(
        matches!(&rig.files()[..], [only] if rig.catalog.bucket.get(only).unwrap().len() > 16 << 20)
    );
    assert!(
        rig.java("rows")
            .iter()
            .map(|row| row.contains(&note))
            .eq([true; 21])
    );
}
