//! What every sink with `key`, `deleted` and `version` must do.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use weir_protocol::Verdict;

use super::{Rig, Target};

/// The table that a suite makes for these tests. It has the integers `id` and `version`, and the
/// text `note`, all NOT NULL. The sink has `deleted: __deleted` and `version: version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// The key is `id`.
    Hard,
    /// It also has the boolean `__deleted`.
    Soft,
    /// Like `Hard`, with the key `id` and `note`.
    WideKey,
}

/// An insert or an update.
pub fn put(id: u32, note: &str, version: u64) -> String {
    json!({ "id": id, "note": note, "version": version, "__deleted": false }).to_string()
}

/// A delete with only its key, as a tombstone gives it.
pub fn delete(id: u32, version: u64) -> String {
    json!({ "id": id, "version": version, "__deleted": true }).to_string()
}

/// Runs all tests. `table` makes a new, empty table at each call, which forgets rows that are
/// deleted hard.
pub async fn check<T: Target>(table: impl Fn(Layout) -> T) {
    for layout in [Layout::Hard, Layout::Soft] {
        late_and_repeated_changes(Rig::new(table(layout)).await, layout).await;
        random_history(Rig::new(table(layout)).await, layout).await;
    }
    a_wider_key_needs_its_old_values(Rig::new(table(Layout::WideKey)).await).await;
}

/// Each row that is not marked, as `id note`, sorted.
pub fn live(target: &impl Target) -> Vec<String> {
    let rows = target
        .visible()
        .into_iter()
        .map(|row| serde_json::from_str::<Value>(&row).unwrap());
    let rows = rows.filter(|row| row["__deleted"] != true && row["__deleted"] != 1);
    let mut rows: Vec<_> = rows
        .map(|row| format!("{} {}", row["id"], row["note"].as_str().unwrap()))
        .collect();
    rows.sort();
    rows
}

/// Prepares all transactions, and then commits them in their order.
async fn commit_all<T: Target>(rig: &mut Rig<T>, transactions: &[Vec<String>]) {
    let mut permits = Vec::new();
    for records in transactions {
        assert_eq!(rig.prepare(records).await, []);
        permits.push(rig.permit());
        rig.next_epoch();
    }
    for permit in permits {
        assert_eq!(rig.commit_by(permit).await.unwrap(), Verdict::Committed);
    }
}

async fn late_and_repeated_changes<T: Target>(mut rig: Rig<T>, layout: Layout) {
    // A source invents the values of a delete, so not even an invalid one may count.
    let invented = |id: u32, version: u64| {
        json!({ "id": id, "note": [], "new": 1, "version": version, "__deleted": "true" })
            .to_string()
    };
    let snapshot = [1, 2, 3, 4, 5].map(|id| put(id, "first", 10)).into();
    // The key 1 becomes 6, and the key 2 becomes 7. Their inserts and deletes are committed in both
    // orders.
    let one_partition = vec![
        invented(1, 20),
        delete(1, 21),
        put(7, "moved", 22),
        put(3, "newer", 30),
        delete(4, 30),
        delete(8, 30),
    ];
    let another = vec![
        put(6, "moved", 22),
        invented(2, 20),
        delete(2, 21),
        put(9, "a", 30),
        delete(9, 30),
        put(9, "tie", 30),
    ];
    commit_all(&mut rig, &[snapshot, one_partition, another]).await;
    assert_eq!(
        live(&rig.target),
        ["3 newer", "5 first", "6 moved", "7 moved", "9 tie"],
        "{layout:?}"
    );

    // A late repair, or dead letters that are sent again. Only a marked row can stop an older
    // insert.
    commit_all(
        &mut rig,
        &[vec![
            put(3, "old", 29),
            delete(3, 29),
            put(4, "old", 29),
            put(8, "old", 29),
            put(7, "tie", 22),
        ]],
    )
    .await;
    let returned = if layout == Layout::Hard {
        &["4 old", "8 old"][..]
    } else {
        &[]
    };
    let mut expected = [
        &["3 newer", "5 first", "6 moved", "7 tie", "9 tie"],
        returned,
    ]
    .concat();
    expected.sort_unstable();
    assert_eq!(live(&rig.target), expected, "{layout:?}");

    // A second snapshot lacks the key 5, whose delete was never sent. Rejected changes leave their
    // rows, too.
    let no_mark = r#"{"id":5,"note":"x","version":50}"#;
    let (bad_mark, no_version) = (
        r#"{"id":5,"version":50,"__deleted":null}"#,
        r#"{"id":5,"__deleted":true}"#,
    );
    let (no_key, no_note) = (
        r#"{"id":null,"version":50,"__deleted":true}"#,
        r#"{"id":5,"note":null,"version":50,"__deleted":false}"#,
    );
    let rejected = [
        (0, "may be a delete"),
        (1, "true or false"),
        (2, "`version` needs it"),
        (3, "part of the key"),
        (4, "note"),
    ];
    rig.write(
        &[
            no_mark,
            bad_mark,
            no_version,
            no_key,
            no_note,
            &put(1, "again", 40),
        ],
        &rejected,
    )
    .await;
    assert_eq!(
        live(&rig.target),
        [&["1 again"], &*expected].concat(),
        "{layout:?}"
    );
    assert_eq!(rig.leftovers(), [""; 0]);
}

/// With soft deletes, any change may come in any transaction, as when partitions are added. With
/// hard ones, only the order within a transaction is free.
async fn random_history<T: Target>(mut rig: Rig<T>, layout: Layout) {
    let (mut random, mut model) = (fastrand::Rng::with_seed(30), BTreeMap::new());
    let mut change = |version: u64| match (random.u32(0..40), random.u8(0..3)) {
        (id, 0) => {
            model.remove(&id);
            delete(id, version)
        }
        (id, _) => {
            model.insert(id, format!("{id} v{version}"));
            put(id, &format!("v{version}"), version)
        }
    };
    // The versions cross a power of ten, so they do not sort as text.
    let mut history: Vec<_> = (900..1140).map(&mut change).collect();
    history
        .chunks_mut(if layout == Layout::Soft { 240 } else { 60 })
        .for_each(|part| random.shuffle(part));
    commit_all(
        &mut rig,
        &history
            .chunks(60)
            .map(<[String]>::to_vec)
            .collect::<Vec<_>>(),
    )
    .await;
    let mut expected: Vec<_> = model.into_values().collect();
    expected.sort();
    assert_eq!(live(&rig.target), expected, "{layout:?}");
}

async fn a_wider_key_needs_its_old_values<T: Target>(mut rig: Rig<T>) {
    let from_before = r#"{"id":2,"note":"old","version":3,"__deleted":true}"#.to_owned();
    let records = [
        put(1, "old", 1),
        put(2, "old", 1),
        put(1, "new", 2),
        put(2, "new", 2),
        from_before,
        delete(1, 3),
    ];
    rig.write(&records, &[(5, "part of the key")]).await;
    assert_eq!(live(&rig.target), ["1 new", "1 old", "2 new"]);
}
