//! A target that holds transactions by label, and the plugin in front of it, which answers as the
//! contract says.

use std::collections::BTreeMap;

use weir_protocol::{Label, SinkId, Verdict};

use crate::kinds::Kind;
use crate::plan::SinkPlan;
use crate::records::Record;
use crate::time::Millis;

/// Where a transaction stands at its target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    Open,
    Prepared { since: Millis },
    Committed,
    Aborted,
}

/// A transaction as the target has it.
#[derive(Clone, Debug)]
pub(crate) struct Held {
    pub(crate) stage: Stage,
    pub(crate) records: Vec<Record>,
}

/// Why a plugin did not do what it was asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// The target cannot be reached now.
    Unavailable,
    /// Abort found it committed, or begin found the label taken.
    Conflict,
    /// The transaction is not in the state that the call is for: the target has given it up.
    Refused(&'static str),
    /// The target refuses the transaction because of some of its records, and does not say which.
    BadData,
    /// The target cannot commit so many records.
    TooLarge,
    /// The plugin trapped.
    Trap,
    /// The call took too long.
    TimedOut,
}

/// What precommit returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Prepared {
    pub(crate) handle: Vec<u8>,
    pub(crate) held: Option<u64>,
}

/// What abort found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Leftover {
    Nothing,
    Something,
}

/// One sink's target.
#[derive(Debug)]
pub(crate) struct Target {
    pub(crate) sink: SinkId,
    pub(crate) plan: SinkPlan,
    pub(crate) transactions: BTreeMap<Label, Held>,
    pub(crate) down_until: Millis,
    /// Commits are answered with unknown until then.
    pub(crate) lags_until: Millis,
    /// It takes every record until then, also those that it rejects otherwise.
    pub(crate) lenient_until: Millis,
    /// The records because of which it refused the newest transaction.
    pub(crate) refused: Vec<Record>,
    /// Events since the last check.
    pub(crate) news: Vec<Kind>,
}

impl Target {
    pub(crate) fn new(sink: SinkId, plan: SinkPlan) -> Self {
        Self {
            sink,
            plan,
            transactions: BTreeMap::new(),
            down_until: 0,
            lags_until: 0,
            lenient_until: 0,
            refused: Vec::new(),
            news: Vec::new(),
        }
    }

    /// Whether the sink rejects the record now. It always rejects the same records, except while
    /// the target is lenient.
    fn rejects(&self, record: &Record, now: Millis) -> bool {
        let has_no_column = self.plan.lacks_key_column && record.key.is_some();
        has_no_column
            || now >= self.lenient_until
                && record.is_one_in(self.plan.rejects_one_in, self.sink.as_str())
    }

    /// Gives up what was prepared too long ago.
    fn expire(&mut self, label: &Label, now: Millis) {
        let Some(lifetime) = self.plan.lifetime.filter(|_| !self.plan.shows_at_once) else {
            return;
        };
        if let Some(held) = self.transactions.get_mut(label)
            && let Stage::Prepared { since } = held.stage
            && now >= since + lifetime
        {
            held.stage = Stage::Aborted;
            self.news.push(Kind::Expired);
        }
    }

    /// Drops every prepared transaction, as after a clock jump or a manual abort.
    pub(crate) fn give_up_everything(&mut self) {
        if self.plan.shows_at_once {
            return;
        }
        for held in self
            .transactions
            .values_mut()
            .filter(|held| matches!(held.stage, Stage::Prepared { .. }))
        {
            held.stage = Stage::Aborted;
        }
    }

    /// Labels are kept for some time only.
    pub(crate) fn forget_what_has_ended(&mut self) {
        self.transactions.retain(|_, held| !held.stage.is_over());
    }

    pub(crate) fn begin(&mut self, label: &Label, now: Millis) -> Result<(), Trouble> {
        self.expire(label, now);
        match self.transactions.get(label).map(|held| held.stage) {
            None => {}
            Some(Stage::Aborted) if self.plan.reuses_aborted => {}
            Some(_) => return Err(Trouble::Conflict),
        }
        self.transactions.insert(
            label.clone(),
            Held {
                stage: Stage::Open,
                records: Vec::new(),
            },
        );
        Ok(())
    }

    /// Answers with the indexes of the records that it can never take.
    pub(crate) fn invoke(
        &mut self,
        label: &Label,
        batch: &[Record],
        now: Millis,
    ) -> Result<Vec<usize>, Trouble> {
        let rejected: Vec<usize> = batch
            .iter()
            .enumerate()
            .filter(|(_, record)| self.rejects(record, now))
            .map(|(index, _)| index)
            .collect();
        let Some(held) = self
            .transactions
            .get_mut(label)
            .filter(|held| held.stage == Stage::Open)
        else {
            return Err(Trouble::Refused("the transaction is not open"));
        };
        held.records.extend(
            batch
                .iter()
                .enumerate()
                .filter(|(index, _)| !rejected.contains(index))
                .map(|(_, record)| record.clone()),
        );
        Ok(rejected)
    }

    pub(crate) fn precommit(&mut self, label: &Label, now: Millis) -> Result<Prepared, Trouble> {
        let Some(held) = self
            .transactions
            .get_mut(label)
            .filter(|held| held.stage == Stage::Open)
        else {
            return Err(Trouble::Refused("the transaction is not open"));
        };
        let refuses = |record: &Record| {
            now >= self.lenient_until && record.is_one_in(self.plan.refuses_one_in, "together")
        };
        self.refused = held
            .records
            .iter()
            .filter(|record| refuses(record))
            .cloned()
            .collect();
        if !self.refused.is_empty() {
            return Err(Trouble::BadData);
        }
        held.stage = Stage::Prepared { since: now };
        let held = self.plan.says_held.then_some(held.records.len() as u64);
        Ok(Prepared {
            handle: label.as_str().as_bytes().to_vec(),
            held,
        })
    }

    /// The verdict, and the records that became visible by it.
    pub(crate) fn commit(&mut self, label: &Label, now: Millis) -> (Verdict, Vec<Record>) {
        self.expire(label, now);
        if now < self.lags_until {
            return (Verdict::Unknown, Vec::new());
        }
        let Some(held) = self.transactions.get_mut(label) else {
            return (Verdict::Unknown, Vec::new());
        };
        match held.stage {
            Stage::Committed => (Verdict::AlreadyCommitted, Vec::new()),
            Stage::Aborted => (Verdict::Lost, Vec::new()),
            // A transaction that is still being written is not one that was prepared; what it holds
            // is thrown away.
            Stage::Open => {
                held.stage = Stage::Aborted;
                (Verdict::Lost, Vec::new())
            }
            Stage::Prepared { .. } => {
                held.stage = Stage::Committed;
                (
                    Verdict::Committed,
                    if self.plan.shows_at_once {
                        Vec::new()
                    } else {
                        held.records.clone()
                    },
                )
            }
        }
    }

    pub(crate) fn abort(&mut self, label: &Label) -> Result<Leftover, Trouble> {
        match self.transactions.get_mut(label) {
            None => Ok(Leftover::Nothing),
            Some(held) => match held.stage {
                Stage::Committed => Err(Trouble::Conflict),
                Stage::Aborted => Ok(Leftover::Nothing),
                // Visible records cannot be rolled back.
                Stage::Open | Stage::Prepared { .. }
                    if self.plan.shows_at_once && !held.records.is_empty() =>
                {
                    held.stage = Stage::Committed;
                    Err(Trouble::Conflict)
                }
                Stage::Open | Stage::Prepared { .. } => {
                    held.stage = Stage::Aborted;
                    Ok(Leftover::Something)
                }
            },
        }
    }
}

impl Stage {
    /// It is visible, or never will be.
    pub(crate) fn is_over(self) -> bool {
        match self {
            Stage::Committed | Stage::Aborted => true,
            Stage::Open | Stage::Prepared { .. } => false,
        }
    }
}
