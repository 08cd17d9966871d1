//! Ends a generation: decides when its work is done, closes its tasks, and records in the ledger
//! what it leaves behind.

use weir_ledger::LedgerError;

use crate::base::stop::{Stop, Then};
use crate::effects::commit::Timers;
use crate::effects::context::GenerationContext;
use crate::recovery::{ids, sweep};

use super::phase::Closing;
use super::{Driver, GenerationEnd, GenerationPurpose, NOTE_WAIT, out_of_time};

impl Driver<'_> {
    /// Returns the ending once all work is done or the grace period is over.
    pub(super) async fn finished(&mut self) -> Result<Option<GenerationEnd>, Stop> {
        let Some(Closing {
            outcome, deadline, ..
        }) = self.phase.closing()
        else {
            return Ok(None);
        };
        // A refused commit may need the reloaded configuration, such as a new token, so it is left
        // to the successor.
        let is_refused = || {
            self.context
                .committers
                .commit_errors
                .first()
                .is_some_and(|error| error.code != weir_records::codes::PLUGIN_UNAVAILABLE)
        };
        let gives_way =
            self.context.shutdown.has_successor() && self.undecided() == 0 && is_refused();
        let is_overdue = self.phase.is_overdue() || gives_way;
        let settles_only = self.purpose == GenerationPurpose::SettleOnly;
        let is_done = self.is_all_visible();
        // A generation that only settles has no source to repair from.
        let is_stuck = settles_only
            && !self.commits.are_running()
            && self.commits.owe_repairs()
            && self.sweeper.debts() == 0;
        // Finish the pending aborts before reporting success. A requested stop skips that wait,
        // unless this generation only settles.
        let owes_sweeps = self.sweeper.debts() > 0 && (deadline.is_none() || settles_only);
        // Wait for a repair even if the lanes failed to open. It begins after the first sweep, and
        // needs no lane.
        let awaits_repair = !settles_only
            && !self.lanes.are_open()
            && self.commits.owe_repairs()
            && !self.sweeper.has_passed_once();
        let result = match outcome {
            Err(_) if (self.commits.are_running() || awaits_repair) && !is_overdue => {
                return Ok(None);
            }
            Ok(_) if is_overdue || is_stuck => Ok(if is_done {
                GenerationEnd::ShutDown
            } else {
                GenerationEnd::Outstanding
            }),
            // The abort of a transaction that an operator has resolved as lost can outlast the commit
            // of its replacement, and no later generation repeats it.
            Ok(_) if !is_done || owes_sweeps || self.commits.are_running() => return Ok(None),
            outcome => outcome.clone(),
        };
        self.decisions.write_confirmations().await?;
        result.map(Some)
    }

    /// Ends the lanes and waits for them. Returns true if it cancelled a lane's call, a repair, or
    /// a commit of a weaker delivery.
    pub(super) async fn close(&mut self) -> bool {
        let last_reports = self.sweeper.close();
        let repair_cut_off = self.commits.close().await;
        self.window = None;
        let lane_cut_off = self.lanes.close().await;
        let commit_cut_off = self.deliveries.close(&mut self.decisions).await;
        for report in last_reports {
            if let sweep::SweepReport::Lost { once, reason } = report {
                self.deliveries.log_lost(&once, reason);
            }
        }
        lane_cut_off || commit_cut_off || repair_cut_off
    }

    /// Notes which undecided records the idempotent sinks may hold. Without the note, the next
    /// start assumes that they may hold any record.
    pub(super) async fn note_sent_ids(&self, result: &Result<GenerationEnd, Stop>) {
        if self.context.effects.ids.idempotent_sink().is_none()
            || self.purpose == GenerationPurpose::SettleOnly
        {
            return;
        }
        let is_done = *result == Ok(GenerationEnd::EndOfInput)
            || (*result == Ok(GenerationEnd::ShutDown) && self.has_caught_up);
        let noted = tokio::time::timeout(
            NOTE_WAIT,
            ids::close(&self.context, self.decisions.state().head().epoch, is_done),
        )
        .await;
        if !matches!(noted, Ok(Ok(()))) {
            tracing::warn!(
                pipeline = %self.context.pipeline,
                "cannot record in the ledger which records of incomplete checkpoints the \
                 idempotent sinks hold"
            );
        }
    }

    /// Lets the sinks publish the committed records that they hold back, if the pipeline ends with
    /// this generation.
    pub(super) async fn finish_timers(
        &mut self,
        result: Result<GenerationEnd, Stop>,
    ) -> Result<GenerationEnd, Stop> {
        if result
            .as_ref()
            .is_err_and(|stop| stop.then != Then::EndPipeline || stop.leaves_targets_alone())
        {
            return result;
        }
        let timers = self
            .timers
            .get_or_insert_with(|| Timers::start(&self.context.committers, &self.context.progress));
        // A finished timer has priority, even if the grace period is over too.
        tokio::select! {
            biased;
            finished = timers.finish() => {
                if let (Err(_), Err(also)) = (&result, &finished) {
                    tracing::warn!(pipeline = %self.context.pipeline, code = also.code.text, "{}", also.message);
                }
                result.and_then(|ending| finished.map(|()| ending))
            }
            () = out_of_time(&self.context.shutdown) => result.and(Ok(GenerationEnd::Outstanding)),
        }
    }

    /// Records in the ledger that this generation needs no sweep, if that is true.
    pub(super) async fn step_down(&mut self) -> Result<(), Stop> {
        // An interrupted repair leaves an undecided transaction. A generation that only settles
        // starts no repairs.
        if self.undecided() > 0
            || (self.commits.owe_repairs() && self.purpose == GenerationPurpose::Run)
        {
            return Ok(());
        }
        let GenerationContext {
            pipeline,
            ledger,
            effects,
            ..
        } = &*self.context;
        effects.monitor.finish()?;
        match ledger.step_down(pipeline, effects.generation).await {
            // This failure is harmless, because stepping down only spares the next start a sweep.
            Err(LedgerError::Unavailable { message }) => {
                tracing::warn!(
                    %pipeline,
                    %message,
                    "cannot record in the ledger that no leftover transactions need an abort; the \
                     next start checks again"
                );
                Ok(())
            }
            done => done.map_err(Stop::from_ledger),
        }
    }
}
