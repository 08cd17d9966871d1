#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

use weir_records::schema::{Column, Schema, Type};

use super::*;

fn sink() -> SinkId {
    "db".parse().unwrap()
}

/// The first record of a schema with these integer fields, in partition `split`.
fn new(fields: &str, split: &str, record: u64) -> NewSchema {
    let columns = fields.split(' ').map(|name| Column::new(name, Type::Int));
    NewSchema {
        table: String::new(),
        schema: StoredSchema::of(&Schema::from_iter(columns)),
        defaults: Vec::new(),
        split: split.to_owned().try_into().unwrap(),
        record,
        timestamp: record.cast_signed(),
    }
}

fn follow(history: &mut SchemaHistory, new: &NewSchema, applied: Applied) {
    history.add_newest(new, [(sink(), applied)].into(), Epoch::GENESIS);
    note(history, new);
}

fn note(history: &mut SchemaHistory, new: &NewSchema) {
    let version = history.find(&new.schema).unwrap();
    history.note_records(&[sink()], &new.split, new.record, version);
}

fn renamed(old: &str, new: &str) -> Applied {
    Applied {
        renamed: vec![(old.to_owned(), new.to_owned())],
        replaced: vec![new.to_owned()],
        ..Applied::default()
    }
}

fn doubted(history: &SchemaHistory) -> Vec<String> {
    history
        .doubts()
        .into_iter()
        .filter_map(|doubt| doubt.column)
        .collect()
}

#[test]
fn an_older_record_gets_each_later_rename_also_after_a_restart() {
    let mut history = SchemaHistory::default();
    follow(&mut history, &new("id a c", "0", 1), Applied::default());
    follow(&mut history, &new("id b c", "0", 2), renamed("a", "b"));
    follow(&mut history, &new("id c", "0", 3), renamed("b", "c"));
    let stored = history.to_stored();
    let history = SchemaHistory::from_stored(&"p".parse().unwrap(), Some(&stored)).unwrap();
    let names = [
        ("a".to_owned(), Some("c".to_owned())),
        ("c".to_owned(), None),
    ];
    assert_eq!(history.new_names(&sink(), 1), names.into());
}

#[test]
fn only_a_return_within_one_partition_is_doubted() {
    let mut history = SchemaHistory::default();
    follow(&mut history, &new("id a", "0", 1), Applied::default());
    follow(&mut history, &new("id", "0", 2), Applied::default());
    note(&mut history, &new("id a", "1", 1));
    note(&mut history, &new("id", "1", 2));
    // A restart reads this record again.
    note(&mut history, &new("id a", "0", 1));
    assert_eq!(doubted(&history), [""; 0]);
    note(&mut history, &new("id a", "0", 3));
    assert_eq!(doubted(&history), ["a"]);
}

#[test]
fn an_older_record_after_a_conversion_is_doubted() {
    let mut history = SchemaHistory::default();
    follow(&mut history, &new("id a", "0", 1), Applied::default());
    let converted = Applied {
        converted: vec!["a".to_owned()],
        ..Applied::default()
    };
    follow(&mut history, &new("id a b", "0", 2), converted);
    assert_eq!(doubted(&history), [""; 0]);
    note(&mut history, &new("id a", "1", 1));
    assert_eq!(doubted(&history), ["a"]);
}

#[test]
fn a_doubt_follows_its_column_and_ends_with_it() {
    let mut history = SchemaHistory::default();
    let doubts = vec![("a".to_owned(), "why".to_owned())];
    follow(
        &mut history,
        &new("id a", "0", 1),
        Applied {
            doubts,
            ..Applied::default()
        },
    );
    follow(&mut history, &new("id b", "0", 2), renamed("a", "b"));
    assert_eq!(doubted(&history), ["b"]);
    follow(&mut history, &new("id", "0", 3), Applied::default());
    assert_eq!(doubted(&history), [""; 0]);
}
