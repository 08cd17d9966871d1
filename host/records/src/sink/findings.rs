//! What a sink finds in its target and tells the host: rows that were refused at a commit, and signs
//! of an earlier run. `wit/table/since-v0.2.0` has the rules.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use weir_protocol::question::{Question, SKIP};
use weir_protocol::{Hash, Label, SplitId};

/// The most rows of one report.
pub const MAX_REFUSED_ROWS: usize = 20_000;

/// The rows of a committed transaction that its target has refused.
#[derive(Clone, Debug)]
pub struct RefusedRows {
    /// The number of all refused rows.
    pub count: u64,
    /// Where the target keeps them, such as the name of a table.
    pub place: String,
    /// The reasons for up to [`MAX_REFUSED_ROWS`] of them, by their records' ids. An id is an
    /// [`id_prefix`] and the record's number.
    pub reasons: BTreeMap<String, String>,
}

/// What the host has done with refused rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RowsFate {
    /// The ledger has the rows' dead letters, so the target may drop its copy of the rows.
    Stored,
    /// The rows get no dead letters, so the target keeps its copy of them.
    Skipped,
}

/// Passes reports from a sink's instances to the host, and the host's answers back.
#[derive(Debug, Default)]
pub struct RefusedRowsInbox(Mutex<BTreeMap<Label, InboxEntry>>);

#[derive(Debug)]
enum InboxEntry {
    Reported(RefusedRows),
    Settled(RowsFate),
}

/// A sign that a target may already hold the records of a new pipeline.
#[derive(Clone, Debug)]
pub struct EarlierRunSign {
    /// What the sink has seen, as a clause such as "table t has rows".
    pub text: String,
    /// Whether the sign names this pipeline. Otherwise any other writer may have left it.
    pub is_own: bool,
}

/// The start of the ids of a split's records in a report. Staging tables store it, so it must never
/// change.
pub fn id_prefix(split: &SplitId) -> String {
    format!("{:.16}:", Hash::of(split.as_str().as_bytes()).to_string())
}

impl RefusedRows {
    /// The event that an operator's answer about the refused rows of this transaction covers.
    pub fn event(label: &Label) -> String {
        format!("refused rows of {label}")
    }

    /// The question whether to continue without these rows.
    pub fn question(&self, label: &Label) -> Question {
        let effect = format!(
            "Weir continues. The rejected rows stay missing from the table, and remain in {}, \
             from where you can correct and insert them.",
            self.place
        );
        Question::about([Self::event(label)]).choice(SKIP, effect)
    }

    /// Says how many rows were refused, and gives one reason.
    pub fn describe(&self, label: &Label) -> String {
        let reason = self.reasons.values().next().map_or("", String::as_str);
        format!(
            "the target has rejected {} of the rows of transaction {label} after their checkpoint \
             completed, for example with: {reason}",
            self.count
        )
    }
}

impl RefusedRowsInbox {
    /// Records the rows that a target has refused in the transaction `label`. If the host has
    /// already handled an earlier report of that transaction, returns what it did with the rows.
    pub fn report(&self, label: &Label, rows: RefusedRows) -> Option<RowsFate> {
        let mut entries = self.lock();
        if let Some(InboxEntry::Settled(fate)) = entries.remove(label) {
            return Some(fate);
        }
        entries.insert(label.clone(), InboxEntry::Reported(rows));
        None
    }

    /// The report about a transaction, if it has no answer yet.
    pub fn unsettled(&self, label: &Label) -> Option<RefusedRows> {
        match self.lock().get(label)? {
            InboxEntry::Reported(rows) => Some(rows.clone()),
            InboxEntry::Settled(_) => None,
        }
    }

    /// Sets the answer to the next report about a transaction.
    pub fn settle(&self, label: &Label, fate: RowsFate) {
        self.lock().insert(label.clone(), InboxEntry::Settled(fate));
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Label, InboxEntry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
