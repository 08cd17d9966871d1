//! What a pipeline has delivered according to the ledger. `weir status` shows that, and a host begins
//! its status page with it.

use std::collections::{BTreeMap, BTreeSet};

use weir_ledger::Times;
use weir_protocol::notes::Note;
use weir_protocol::{PipelineFacts, PipelineState, PreparedHandle, SinkId};

use crate::base::clock;
use crate::base::letter_limits::LetterCount;
use crate::status::progress::PipelineProgress;

/// Counts the records that each sink's target has accepted in the epochs of `facts`.
pub fn by_sink(facts: &PipelineFacts, notes: &[Note]) -> BTreeMap<SinkId, u64> {
    let state = PipelineState::from_facts(facts);
    let place = |it: &PreparedHandle| {
        let transaction = &it.transaction;
        (
            transaction.sink.clone(),
            transaction.epoch,
            transaction.lane,
        )
    };
    let pending = BTreeSet::from_iter(state.iter().flat_map(|it| it.unconfirmed().map(place)));
    let mut by_epoch = BTreeMap::<_, u64>::new();
    let handles = facts.decisions.iter().flat_map(|it| it.prepared());
    for handle in handles.filter(|handle| !pending.contains(&place(handle))) {
        let transaction = &handle.transaction;
        *by_epoch
            .entry((&transaction.sink, transaction.epoch))
            .or_default() += handle.records();
    }
    for note in notes {
        if let Note::Refused {
            sink,
            records,
            epoch,
            ..
        } = note
            && let Some(committed) = by_epoch.get_mut(&(sink, *epoch))
        {
            *committed = committed.saturating_sub(*records);
        }
    }
    let mut all = BTreeMap::new();
    for ((sink, _), records) in by_epoch {
        *all.entry(sink.clone()).or_default() += records;
    }
    all
}

impl PipelineProgress {
    /// Takes the figures and the dead letters of earlier runs, unless this process has them already.
    pub(crate) fn recall(&mut self, facts: &PipelineFacts, notes: &[Note], times: &Times) {
        if self.counted_from.is_some() {
            return;
        }
        let first = facts.decisions.first().map(|decision| decision.epoch);
        self.counted_from = Some(first.unwrap_or(facts.head.epoch.next()).0);
        for (id, records) in by_sink(facts, notes) {
            if let Some(sink) = self.sinks.get_mut(&id) {
                sink.delivered_earlier = records;
            }
        }
        let is_all_committed =
            PipelineState::from_facts(facts).is_ok_and(|it| it.oldest_unconfirmed().is_none());
        for decision in &facts.decisions {
            let counted = LetterCount::of(decision);
            self.refused_share.add(counted);
            let written = times.decided.get(&decision.epoch);
            if let Some(when) = written.and_then(|it| clock::now().checked_sub(it.age)) {
                self.history.add_letters(decision, when);
                if is_all_committed && counted.records > counted.letters {
                    self.last_delivery = Some(when);
                }
            }
        }
    }

    /// The records that have reached all their sinks, from the epoch `counted_from` on.
    pub fn delivered(&self) -> u64 {
        let mut by_table = BTreeMap::<_, u64>::new();
        for (id, sink) in &self.sinks {
            if id.as_str() != crate::base::settings::DEAD_LETTER_SINK {
                let fewest = by_table.entry(self.tables.get(id)).or_insert(u64::MAX);
                *fewest = sink.delivered().min(*fewest);
            }
        }
        by_table.values().sum()
    }
}
