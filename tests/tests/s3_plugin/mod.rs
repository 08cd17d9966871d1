//! The S3 sink against MinIO and SeaweedFS. `make test-s3` runs most tests only on MinIO, and
//! small. `WEIR_SOAK=1` runs them on both stores, and at their full size.

mod access;
mod faults;
mod files;
mod pipelines;

use serde_json::{Value, json};
use weir_records::Batch;
use weir_tests::batches::bare;
use weir_tests::lake::Lake;
use weir_tests::rig::{Rig, Target as _};
use weir_tests::s3::{Proxy, STORES, Store};
use weir_tests::soak::size;

weir_tests::sink_tests!(on_minio, Lake::new(Store::MinIo.bucket(), &json!({})));
weir_tests::sink_tests!(
    on_seaweedfs,
    Lake::new(Store::SeaweedFs.bucket(), &json!({}))
);

pub(crate) fn stores() -> &'static [Store] {
    size(&STORES[..1], &STORES[..])
}

/// A folder for each `id`.
fn by_id() -> Value {
    json!({ "prefix": "id={id}/part" })
}

/// One record for each folder of [`by_id`], in the order of their keys.
fn records(folders: usize) -> Vec<String> {
    (0..folders)
        .map(|id| format!(r#"{{"id":"{id:04}"}}"#))
        .collect()
}

fn batch(records: &[String]) -> Batch {
    bare(&records.iter().map(String::as_str).collect::<Vec<_>>())
}

/// A rig on a new bucket, behind a proxy without faults.
async fn rig(store: Store) -> (Rig<Lake>, Proxy) {
    let (lake, proxy) = Lake::behind_proxy(store.bucket(), &by_id());
    (Rig::new(lake).await, proxy)
}

#[track_caller]
fn shows(lake: &Lake, records: &[String]) {
    assert_eq!(
        (lake.visible().as_slice(), lake.leftovers()),
        (records, Vec::new()),
        "{:?}",
        lake.bucket
    );
}

/// Empties the bucket, so that the rig can go on with another transaction.
fn clear(rig: &mut Rig<Lake>) {
    rig.bucket
        .keys("")
        .iter()
        .for_each(|key| rig.bucket.delete(key));
    rig.next_epoch();
}
