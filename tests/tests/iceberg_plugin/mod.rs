//! The Iceberg sink against Iceberg's own catalog. A comment such as `apache/iceberg#2808` names
//! the report of another tool whose situation the test repeats.

mod access;
mod faults;
mod hosted;
mod merges;
mod pipelines;
mod tables;
mod values;

use serde_json::{Value, json};
use weir_tests::iceberg::{Catalog, Table};
use weir_tests::rig::Rig;
use weir_tests::s3::Seen;

/// The property of a rig's sink.
const MARKS: &str = "weir.marks.orders.sink";

weir_tests::sink_tests!(common, notes());

/// An empty table for a rig's records.
fn notes() -> Table {
    notes_with(&json!({}))
}

fn notes_with(properties: &Value) -> Table {
    let fields = json!([{ "id": 1, "name": "id", "type": "long", "required": true }, { "id": 2, "name": "note", "type": "string", "required": false }]);
    Catalog::shared()
        .table(&json!({}))
        .create(&fields, properties)
}

/// Whether it settles a transaction.
fn is_commit(request: &Seen) -> bool {
    String::from_utf8_lossy(&request.body).contains("weir.label")
}

/// Commits one row in the next epoch.
async fn append(rig: &mut Rig<Table>, id: i64) {
    rig.next_epoch();
    rig.write(&[json!({ "id": id }).to_string()], &[]).await;
}
