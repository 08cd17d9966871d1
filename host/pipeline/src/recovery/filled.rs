//! Remembers the tables to which a pipeline has delivered records. If such a table disappears, its
//! sink must not create it again as an empty table.

use std::collections::BTreeSet;

use weir_ledger::{Ledger, LedgerError};
use weir_protocol::notes::Note;
use weir_protocol::{
    Epoch, Hash, PipelineFacts, PipelineState, PreparedHandle, SinkId, SinkManifest,
};

use crate::base::ask;

use crate::base::schema_history::SchemaHistory;
use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;

/// The sinks whose targets hold records, according to the decisions that the ledger still lists.
/// The epochs before a table's resync in `history` do not count, because it was moved aside.
pub fn by_decisions(facts: &PipelineFacts, history: &SchemaHistory) -> BTreeSet<SinkId> {
    let Ok(state) = PipelineState::from_facts(facts) else {
        return BTreeSet::new();
    };
    let has_filled = |handle: &&PreparedHandle| {
        let transaction = &handle.transaction;
        // A deferred sink creates its table only in the commit.
        let is_unsent = handle.is_spooled()
            && state
                .unconfirmed()
                .any(|owed| owed.transaction.epoch == transaction.epoch);
        let is_elsewhere = facts
            .manifest
            .past
            .joined
            .get(&transaction.sink)
            .is_some_and(|first| transaction.epoch < *first);
        let table = handle.routed.as_ref().map_or("", |share| &share.table);
        let resynced_after = history
            .of_table(table)
            .and_then(SchemaHistory::resynced_after);
        let is_moved_aside = Some(transaction.epoch) <= resynced_after;
        handle.records() > 0 && !is_unsent && !is_elsewhere && !is_moved_aside
    };
    let decisions = facts
        .decisions
        .iter()
        .rev()
        .take_while(|decision| decision.rewound_to != Some(Epoch::GENESIS));
    decisions
        .flat_map(|decision| decision.prepared())
        .filter(has_filled)
        .map(|handle| handle.transaction.sink.clone())
        .collect()
}

/// Removes the notes of the filled tables of these sinks, or of all. A rewind to the beginning and
/// a resync call this.
pub(crate) async fn forget(
    ledger: &dyn Ledger,
    facts: &PipelineFacts,
    only: Option<&[SinkId]>,
) -> Result<(), LedgerError> {
    let mut notes = ledger.notes(&facts.pipeline).await?;
    notes.retain(
        |note| matches!(note, Note::Filled { sink, .. } if only.is_none_or(|it| it.contains(sink))),
    );
    if notes.is_empty() {
        Ok(())
    } else {
        ledger
            .write_notes(&facts.pipeline, facts.generation, &[], &notes)
            .await
    }
}

/// The sinks that manage their tables' schemas, and for which the ledger has no [`Note::Filled`]
/// yet.
pub(crate) struct UnfilledTables(Vec<SinkManifest>);

impl UnfilledTables {
    /// Finds the sinks that have not filled their tables yet, and tells the other sinks that they
    /// have.
    pub(crate) async fn find(
        context: &GenerationContext,
        facts: &PipelineFacts,
    ) -> Result<Self, Stop> {
        let mut unfilled = Self(Vec::new());
        unfilled.add(context, &facts.manifest.sinks);
        if unfilled.0.is_empty() {
            return Ok(unfilled);
        }
        let pipeline = context
            .endpoints
            .replayed_pipeline()
            .unwrap_or(&context.pipeline);
        let notes = context.ledger.notes(pipeline).await?;
        let is_noted = |sink: &mut SinkManifest| {
            sink.also_known_as
                .iter()
                .chain([&sink.target])
                .any(|name| notes.contains(&note(&sink.sink, name)))
        };
        for sink in unfilled.0.extract_if(.., is_noted) {
            context.sink(&sink.sink)?.note_filled();
        }
        if *pipeline == context.pipeline {
            let copies = context.effects.schemas.copies.as_ref();
            let empty = SchemaHistory::default();
            let history = copies.map_or(&empty, |copies| &copies.stored);
            unfilled
                .note(context, &by_decisions(facts, history))
                .await?;
        }
        Ok(unfilled)
    }

    /// Adds those of `sinks` that manage their tables' schemas. A table of dead letters does not
    /// count, because users drop it once they have read it.
    pub(crate) fn add(&mut self, context: &GenerationContext, sinks: &[SinkManifest]) {
        let follows = |sink: &&SinkManifest| {
            let profile = context.committers.profile(&sink.sink);
            !sink.dead_letters && profile.is_some_and(|profile| profile.table.follows)
        };
        self.0.extend(sinks.iter().filter(follows).cloned());
    }

    /// Records in the ledger that these sinks have delivered records, and tells the sinks.
    pub(crate) async fn note(
        &mut self,
        context: &GenerationContext,
        sinks: &BTreeSet<SinkId>,
    ) -> Result<(), Stop> {
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            ..
        } = context;
        let mut notes = Vec::new();
        for sink in self.0.extract_if(.., |sink| sinks.contains(&sink.sink)) {
            context.sink(&sink.sink)?.note_filled();
            notes.push(note(&sink.sink, &sink.target));
        }
        if notes.is_empty() {
            return Ok(());
        }
        let write = || ledger.write_notes(pipeline, effects.generation, &notes, &[]);
        // If a shutdown interrupts this write, the next start writes the note.
        let written = ask::until_answered_or(
            &effects.lease,
            "the ledger has recorded that a table has received records",
            context.shutdown.wait(),
            write,
        )
        .await?;
        written.unwrap_or(Ok(())).map_err(Stop::from_ledger)
    }
}

fn note(sink: &SinkId, target: &str) -> Note {
    Note::Filled {
        sink: sink.clone(),
        target: Hash::of(target.as_bytes()),
    }
}
