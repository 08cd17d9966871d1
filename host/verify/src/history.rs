//! Random histories: sequences of epochs that the suite writes to a sink, and compares with a
//! model of the target.
//!
//! A [`History`] is plain data that a seed determines. It has no real primary keys, split names or
//! versions: those are chosen each time it is played. So the suite can play a history many times on
//! one target, and shrink a failing one. The model is the [journal](crate::journal).
//!
//! | module | task |
//! | --- | --- |
//! | `themes` | lists what a history can vary, and the combinations that a run tries |
//! | `variations`, `similar_keys` | list unusual fields and primary keys |
//! | `probing` | finds out which of those the sink accepts |
//! | `generator` | makes a history from a seed |
//! | `records` | turns the changes of a history into records and batches |
//! | `player` | writes a history as a host would, and judges the results |
//! | `transactions`, `parts` | make one attempt to write, for an ordinary and a deferred sink |
//! | `disturbance` | injects faults and provokes the failures that the config describes |
//! | `transcript` | describes a played history for the report |
//! | `shrinking` | reduces a failing history to a few records |
//! | `search` | runs all of these for a test case |

mod disturbance;
mod generator;
mod parts;
mod player;
mod probing;
mod records;
mod search;
mod shrinking;
mod similar_keys;
pub(crate) mod themes;
mod transactions;
mod transcript;
mod variations;

use weir_config::verify::FailureKind;
use weir_engine::Fault;

pub(crate) use probing::UNCHECKED_REFUSALS;
pub(crate) use search::search;
use variations::Edit;

/// The epochs that one pipeline writes, one after another.
#[derive(Clone, Debug, Default, PartialEq)]
struct History {
    epochs: Vec<Epoch>,
}

/// The records between two checkpoints, and how they are written.
#[derive(Clone, Debug, Default, PartialEq)]
struct Epoch {
    /// The number of the writer. Even numbers belong to the first lane, and odd ones to the second.
    writer: u32,
    /// Whether the writer's instance is replaced first, as after a restart.
    is_new_instance: bool,
    /// Whether the rows have a column that earlier epochs lack.
    has_new_column: bool,
    batches: Vec<PlannedBatch>,
    event: Option<Event>,
}

/// The changes of one `invoke`. The player cuts a batch that exceeds the sink's limits.
#[derive(Clone, Debug, Default, PartialEq)]
struct PlannedBatch {
    /// The number of the split. All changes of one primary key are in the same split.
    split: u32,
    /// Whether the records lack the line feed at their end.
    is_bare: bool,
    changes: Vec<Change>,
}

/// One record. For a sink that only appends, each change is an upsert, and its key is not used.
#[derive(Clone, Debug, Default, PartialEq)]
struct Change {
    action: Action,
    key: Key,
    /// Selects the ordinary values of the record's fields. Equal numbers give equal values.
    values: u64,
    /// The fields that are missing, are null, or have an unusual value.
    edits: Vec<Edit>,
    /// Whether the fields are in reverse order.
    is_reversed: bool,
    version: VersionOrder,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Action {
    #[default]
    Upsert,
    /// An upsert that the target rejects. Its edits are the reason, or else the config's `refused`.
    Refused,
    /// A record without a value. A sink may store it or reject it.
    Null,
    /// A delete that has only the primary key, like a Kafka tombstone.
    Delete,
    /// A delete with the row's values, as Debezium sends it.
    DeleteWithValues,
}

/// Stands for a primary key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Key {
    /// Counts the history's rows from 0.
    row: u32,
    /// For a key of an unusual kind: the index of a pair of similar keys, and which of the two.
    similar: Option<(usize, usize)>,
}

/// How the version of a change compares with that of the stored row. A change of a row that does
/// not exist is always newer, because a target may forget the version of a deleted row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum VersionOrder {
    #[default]
    Newer,
    Equal,
    Older,
}

/// Something unusual that happens to an epoch.
#[derive(Clone, Debug, PartialEq)]
enum Event {
    /// The epoch is prepared and aborted, and then written again in batches of this size.
    Abort { batch_size: usize },
    /// After the commit, another writer gets the last `records` records again, as after a restore
    /// of the ledger. A deferred sink gets the epoch's parts again.
    Repeat { records: usize, batch_size: usize },
    /// The second half of the records is a further epoch, which is written while the first ends.
    Overlap,
    /// Each attempt to write the epoch gets the next fault, until an attempt succeeds. The faults
    /// strike at rising points, so that an earlier attempt cannot hide what a later one loses.
    Faults {
        faults: Vec<Fault>,
        kind: FailureKind,
    },
    /// The suite provokes the entry of the config's `failures` that has this index.
    Failure(usize),
}

impl History {
    fn changes(&self) -> impl Iterator<Item = &Change> {
        let batches = self.epochs.iter().flat_map(|epoch| &epoch.batches);
        batches.flat_map(|batch| &batch.changes)
    }

    fn changes_mut(&mut self) -> impl Iterator<Item = &mut Change> {
        let batches = self.epochs.iter_mut().flat_map(|epoch| &mut epoch.batches);
        batches.flat_map(|batch| &mut batch.changes)
    }
}

impl Action {
    fn is_delete(self) -> bool {
        matches!(self, Self::Delete | Self::DeleteWithValues)
    }
}
