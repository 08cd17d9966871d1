//! Decides an epoch whose lanes have all reached the barrier, and writes confirmations.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_ledger::{Decided, LedgerError};
use weir_protocol::decide::{EpochDraft, LaneEpoch};
use weir_protocol::invariants::Event;
use weir_protocol::question::Question;
use weir_protocol::{
    Confirmation, Decision, Durable, Epoch, Label, PipelineState, Replacement, SinkId,
};
use weir_steps::RECORDS_BEFORE_QUESTION;

use crate::base::letter_limits::LetterCount;
use crate::base::stop::Stop;
use crate::base::{ask, clock, codes};
use crate::effects::context::GenerationContext;
use crate::writing::dead_letters;
use crate::writing::window::RunningWindow;

use super::lanes::Preparing;
use super::{Driver, migrate, out_of_time};

/// How long a confirmation waits for a decision to carry it, before it gets a ledger write of its
/// own.
const CONFIRMATION_WAIT: Duration = Duration::from_secs(1);

impl Driver<'_> {
    /// Decides and commits the epoch, in the order that the delivery says, or finds that there is
    /// nothing to decide.
    pub(super) async fn decide(&mut self, preparing: Preparing) -> Result<(), Stop> {
        let context = self.context.clone();
        let epoch = preparing.epoch;
        self.decisions.barrier = preparing.barrier;
        let GenerationContext {
            pipeline, settings, ..
        } = &*context;
        context.effects.connections.release_epoch(epoch);
        context.parked.forget_used();
        let Some(sealed) = self.seal(preparing).await? else {
            return Ok(());
        };
        self.snapshots.note_rows(&context).await;
        refuse_missing_fields(&context, epoch)?;
        migrate::save(&context).await?;
        let counted = LetterCount::of(&sealed);
        let shown = || {
            dead_letters::shown(
                sealed
                    .prepared()
                    .flat_map(|handle| &handle.dead_letters)
                    .cloned(),
            )
        };
        if let Some(limits) = &settings.dead_letters {
            limits
                .allows(counted, clock::now())
                .map_err(|many| Stop::too_many_letters(&many.describe(limits), &shown()))?;
        }
        let told = context
            .progress
            .letters(counted.letters)
            .map(|count| (count, shown()));
        if let Some(decided) = self.deliveries.deliver(sealed, &mut self.decisions).await? {
            if let Some(window) = &self.window {
                window.decided(decided.get(), self.decisions.state());
            }
            tracing::debug!(%pipeline, %epoch, handles = decided.get().handles.len(), "decided");
            self.commits.add(decided.permits());
        }
        if let Some((count, first)) = told {
            tracing::warn!(%pipeline, %epoch, "{count} records became dead letters, such as{first}");
        }
        context
            .progress
            .update(|progress| progress.refused_share.add(counted));
        if let Some(limits) = &settings.dead_letters {
            limits.decided(counted, clock::now());
        }
        Ok(())
    }

    /// Builds the decision of an epoch from the lanes' parts and the window's state. Returns `None`
    /// if the epoch has nothing to decide.
    async fn seal(
        &mut self,
        Preparing {
            epoch,
            touched,
            mut parts,
            ..
        }: Preparing,
    ) -> Result<Option<Decision>, Stop> {
        let context = &*self.context;
        let (pipeline, manifest) = (&context.pipeline, &context.manifest());
        let state = self.decisions.state();
        for (split, position) in self.lanes.take_beginnings(state.positions()) {
            parts
                .entry(manifest.first_reading_lane())
                .or_default()
                .positions
                .entry(split)
                .or_insert(position);
        }
        let forgettable = match state.is_snapshot_due() {
            true => context.source().await.forgettable(state.positions()),
            false => BTreeSet::new(),
        };
        let draft = EpochDraft {
            pipeline,
            generation: context.effects.generation,
            manifest,
            state,
            lanes: parts,
        };
        let Some(mut sealed) = draft.seal_with(
            &forgettable,
            self.window.as_mut().and_then(RunningWindow::report),
        )?
        else {
            // An epoch with a record must have a decision, because the next epoch has already begun
            // under the following number.
            return if touched {
                Err(Stop::internal(format!(
                    "epoch {epoch} read records, but has nothing to checkpoint"
                )))
            } else {
                Ok(None)
            };
        };
        if context.finishes_splits {
            let finished = context.source().await.finished(&sealed.positions);
            sealed.finished = finished
                .into_iter()
                .filter(|split| state.positions().get(split) != sealed.positions.get(split))
                .collect();
        }
        Ok(Some(sealed))
    }

    /// Decides where splits begin before they are read. Record ids must be stable from the first
    /// `begin`, because a sink may write them before the first epoch is decided.
    pub(super) async fn decide_beginnings(&mut self) -> Result<(), Stop> {
        let positions = self
            .lanes
            .take_beginnings(self.decisions.state().positions());
        if positions.is_empty() {
            return Ok(());
        }
        let parts = BTreeMap::from([(
            self.context.manifest().first_reading_lane(),
            LaneEpoch {
                positions,
                ..LaneEpoch::default()
            },
        )]);
        self.decide(Preparing {
            epoch: self.next_epoch(),
            barrier: clock::now(),
            touched: true,
            parts,
        })
        .await
    }
}

/// The pipeline's state as derived from the durable facts, and the ledger writes that change it.
pub(super) struct Decisions {
    context: Arc<GenerationContext>,
    state: PipelineState,
    /// Confirmations that are not yet in the ledger.
    unwritten: Vec<Confirmation>,
    unwritten_since: Instant,
    /// The time of the barrier of the epoch that is being decided.
    barrier: Instant,
    /// Transactions whose confirmation or replacement is in the ledger, and that may have a spool.
    settled: Vec<Label>,
    /// The sinks whose targets have received records in this generation.
    pub(super) filled: BTreeSet<SinkId>,
}

impl Decisions {
    pub(super) fn new(context: Arc<GenerationContext>, state: PipelineState) -> Self {
        Self {
            context,
            state,
            unwritten: Vec::new(),
            unwritten_since: clock::now(),
            barrier: clock::now(),
            settled: Vec::new(),
            filled: BTreeSet::new(),
        }
    }

    pub(super) fn state(&self) -> &PipelineState {
        &self.state
    }

    /// Writes a decision to the ledger, and retries until the outcome is known. Nothing that the
    /// decision names is aborted meanwhile. `visible` confirms those of its transactions that were
    /// committed before the decision.
    pub(super) async fn write(
        &mut self,
        decision: &Decision,
        visible: &[Confirmation],
    ) -> Result<Durable<Decision>, Stop> {
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            shutdown,
            progress,
            ..
        } = &*self.context;
        effects.monitor.observe(&Event::DecisionSent(decision))?;
        self.unwritten.extend_from_slice(visible);
        let what = format!(
            "the checkpoint of epoch {} of pipeline {pipeline} has completed",
            decision.epoch
        );
        let answer = ask::until_answered_or(&effects.lease, &what, out_of_time(shutdown), || {
            ledger.decide(decision, &self.unwritten)
        })
        .await?;
        let decided = match answer.ok_or_else(|| Stop::outcome_unknown(decision.epoch))?? {
            Decided::Made(decided) => decided,
            Decided::Refused { generation, .. } => {
                effects.monitor.observe(&Event::DecisionRefused(decision))?;
                return Err(Stop::fenced(decision.epoch, generation));
            }
        };
        effects.monitor.observe(&Event::DecisionMade(decision))?;
        effects.ids.decided(decision);
        let refusals = decision
            .prepared()
            .flat_map(|handle| &handle.dead_letters)
            .flat_map(|letter| &letter.refusals);
        progress.update(|progress| {
            progress.history.add_checkpoint(decision, self.barrier);
            for refusal in refusals {
                progress.refused(refusal);
            }
        });
        let written = decision
            .prepared()
            .filter(|handle| handle.records() > 0 && (!handle.is_spooled() || !visible.is_empty()));
        self.filled
            .extend(written.map(|handle| handle.transaction.sink.clone()));
        self.state.apply_decision(&decided)?;
        for confirmation in visible {
            self.state.apply_confirmation(confirmation)?;
        }
        self.note_written();
        Ok(decided)
    }

    pub(super) fn replaced(&mut self, replacement: &Durable<Replacement>) -> Result<(), Stop> {
        self.settled.push(replacement.get().lost.clone());
        Ok(self.state.apply_replacement(replacement)?)
    }

    /// Empties the queue of confirmations, after the ledger has stored them all.
    fn note_written(&mut self) {
        self.settled.extend(
            self.unwritten
                .drain(..)
                .map(|confirmation| confirmation.label),
        );
    }

    /// Removes the spools that the ledger no longer needs.
    pub(super) async fn remove_spools(&mut self) {
        let settled = std::mem::take(&mut self.settled);
        if let Some(spools) = &self.context.spools {
            spools.remove_settled(settled).await;
        }
    }

    /// Takes the confirmation of a decided handle.
    pub(super) fn confirm(&mut self, confirmation: Confirmation) -> Result<(), Stop> {
        let pending = self.state.pending(&confirmation.label);
        let sent = pending.filter(|handle| handle.is_spooled());
        self.filled
            .extend(sent.map(|handle| handle.transaction.sink.clone()));
        self.state.apply_confirmation(&confirmation)?;
        self.queue(confirmation);
        Ok(())
    }

    /// Queues a confirmation. The next decision carries it to the ledger, or a separate write does
    /// after [`CONFIRMATION_WAIT`].
    pub(super) fn queue(&mut self, confirmation: Confirmation) {
        if self.unwritten.is_empty() {
            self.unwritten_since = clock::now();
        }
        self.unwritten.push(confirmation);
    }

    /// The time at which the queued confirmations need a ledger write of their own, or `None` if
    /// none is queued.
    pub(super) fn confirmations_due(&self) -> Option<Instant> {
        (!self.unwritten.is_empty()).then_some(self.unwritten_since + CONFIRMATION_WAIT)
    }

    pub(super) async fn write_confirmations(&mut self) -> Result<(), Stop> {
        if self.unwritten.is_empty() {
            return Ok(());
        }
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            ..
        } = &*self.context;
        match ledger
            .confirm(pipeline, effects.generation, &self.unwritten)
            .await
        {
            Ok(()) => self.note_written(),
            // This failure is harmless. Confirmations only spare the next start some work, and a
            // decision or a later retry carries them.
            Err(LedgerError::Unavailable { message }) => {
                tracing::warn!(
                    %pipeline,
                    %message,
                    "cannot record the finished commits in the ledger yet; retrying later"
                );
                self.unwritten_since = clock::now();
            }
            Err(error) => return Err(Stop::from_ledger(error)),
        }
        Ok(())
    }
}

/// Fails with a question if a step reads a field that no record has had, because a misspelt name
/// gives null everywhere. This runs before the checkpoint of `epoch` completes.
fn refuse_missing_fields(context: &GenerationContext, epoch: Epoch) -> Result<(), Stop> {
    let steps = &context.settings.steps;
    let asks_at_once = epoch == Epoch::GENESIS.next() || context.has_bounded_source;
    let min_records = if asks_at_once {
        1
    } else {
        RECORDS_BEFORE_QUESTION
    };
    let of_window = steps
        .window
        .iter()
        .flat_map(|it| it.missing_fields(min_records));
    let all = steps.missing_fields(min_records).chain(of_window);
    let missing = Vec::from_iter(all.filter(|event| !context.answers.covers(event)));
    if missing.is_empty() {
        return Ok(());
    }
    let message = format!("{}. Check the spelling and the case", missing.join("; "));
    let question = Question::about_missing_fields(missing);
    Err(Stop::end_pipeline(codes::FIELD_MISSING, message).asking(question))
}
