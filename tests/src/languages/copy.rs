//! A stream of changes, and kills of the host that copies it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use crate::host::Host;
use crate::moments::Moments;

/// A float cannot tell the keys from here on apart.
const FIRST_KEY: i64 = 1 << 60;
const KEYS: u64 = 200;
/// The changes that arrive before each start.
const ROUND: u64 = 600;

/// Rows by their key.
pub type Table = BTreeMap<i64, Value>;

/// An upsert, or a delete.
#[derive(Debug)]
pub struct Change {
    /// The key.
    pub id: i64,
    /// A delete has none.
    pub row: Option<Value>,
}

impl Change {
    /// A third are deletes. A key changes several times in most batches.
    fn new(number: u64) -> Self {
        let mixed = number
            .wrapping_mul(0x9E37_79B9_7F4A_7C15)
            .rotate_left(29)
            .wrapping_mul(0xBF58_476D_1CE4_E5B9)
            >> 32;
        let id = FIRST_KEY + (mixed % KEYS) as i64;
        let row = json!({ "id": id, "name": format!("Grüße {number}"), "cents": i64::MAX - number as i64 });
        Self {
            id,
            row: (!(mixed / KEYS).is_multiple_of(3)).then_some(row),
        }
    }

    /// With the mark of deletes.
    pub fn flat(&self) -> Value {
        let mut row = self.row.clone().unwrap_or_else(|| json!({ "id": self.id }));
        row["__deleted"] = self.row.is_none().into();
        row
    }
}

/// The pipeline `orders`. Its source, its sink and its other keys are the contents of YAML flow
/// mappings.
pub fn pipeline(source: &str, sink: &str, keys: &str) -> String {
    let own = "types: { id: long key, name: string, cents: long }, checkpoint: { interval: 300ms \
               }, lanes: 2";
    format!("orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {own}, {keys} }}")
}

/// Reads JSON lines, without the fields that a target adds. Panics if a key has two rows.
pub fn table(lines: &str) -> Table {
    let mut table = Table::new();
    for line in lines.lines() {
        let mut row: Value = serde_json::from_str(line).unwrap();
        row.as_object_mut()
            .unwrap()
            .retain(|name, _| !["_id", "_key"].contains(&name.as_str()));
        assert_eq!(table.insert(row["id"].as_i64().unwrap(), row), None);
    }
    table
}

/// Gives the source more changes before each start, and kills each host soon after the copy has
/// changed. The last host does not follow its source, and must leave an equal copy. `config` writes
/// the file for that choice.
pub async fn stays_equal(
    kills: u32,
    config: impl Fn(bool) -> PathBuf,
    mut write: impl FnMut(&[Change]),
    rows: impl Fn() -> String,
) {
    let (mut moments, mut wanted) = (Moments::new("kills of a copy"), Table::new());
    for round in 0..u64::from(kills) {
        let changes = Vec::from_iter((round * ROUND..(round + 1) * ROUND).map(Change::new));
        for Change { id, row } in &changes {
            wanted.remove(id);
            wanted.extend(row.clone().map(|row| (*id, row)));
        }
        write(&changes);
        let (before, mut host) = (rows(), Host::start(&config(true), &[]));
        host.runs_until("the copy changes", async || rows() != before)
            .await;
        tokio::time::sleep(moments.within(Duration::from_millis(100))).await;
        assert!(host.kill().await, "{}", host.read_log());
    }
    let end = Host::start(&config(false), &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert!((1..KEYS).contains(&(wanted.len() as u64)));
    assert_eq!(table(&rows()), wanted, "seed {}", moments.seed());
}
