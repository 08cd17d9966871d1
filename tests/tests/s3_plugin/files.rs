//! The keys, sizes and contents of files.

use serde_json::json;
use weir_protocol::Verdict::Committed;
use weir_tests::lake::Lake;
use weir_tests::rig::{Rig, Target as _};
use weir_tests::s3::{STORES, Store};
use weir_tests::soak::size;

use super::{batch, by_id, stores};

/// Records of 10 kB, `each` in a row for each folder, in the order of their text.
fn long_records(folders: usize, each: usize) -> Vec<String> {
    (0..folders * each)
        .map(|number| {
            format!(
                r#"{{"id":"{:04}","text":"{number:010000}"}}"#,
                number / each
            )
        })
        .collect()
}

/// Sends the records in batches of 1 MB, and checks them without printing them.
async fn deliver(rig: &mut Rig<Lake>, records: &[String]) {
    rig.send(&records.chunks(100).map(batch).collect::<Vec<_>>())
        .await
        .unwrap();
    assert_eq!(rig.commit().await, Committed);
    assert!(
        rig.visible() == records,
        "{:?} has other records",
        rig.bucket
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn values_stay_text_in_keys() {
    for store in STORES {
        let mut rig = Rig::new(Lake::new(store.bucket(), &by_id())).await;
        rig.write(
            &["../x", "100%", "a b", "a&b=c", "a+b", "a/b", "ü"]
                .map(|value| json!({ "id": value }).to_string()),
            &[],
        )
        .await;
        let folders = [
            "..%2Fx",
            "100%25",
            "a%20b",
            "a%26b%3Dc",
            "a%2Bb",
            "a%2Fb",
            "ü",
        ];
        assert_eq!(
            rig.files(),
            folders.map(|folder| format!("orders/id={folder}/part-{}.00000.jsonl", rig.label)),
            "{store:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_of_three_parts_arrives_whole() {
    for &store in stores() {
        let mut rig = Rig::new(Lake::new(store.bucket(), &json!({}))).await;
        deliver(&mut rig, &long_records(1, 1800)).await;
        assert_eq!(rig.files().len(), 1);
    }
}

/// The records are larger than the plugin's memory.
#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_of_many_folders_fits_a_small_memory() {
    let mut rig = Rig::new(Lake::new(Store::MinIo.bucket(), &by_id())).await;
    (rig.config["buffer_bytes"], rig.limits.memory_bytes) = ((2 << 20).into(), 20 << 20);
    rig.limits.call *= 5;
    deliver(&mut rig, &long_records(size(100, 3000), size(25, 4))).await;
}
