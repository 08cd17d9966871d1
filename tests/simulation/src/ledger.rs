//! One host's connection to the shared ledger. A call can be lost, lose its answer, or take effect
//! late.

use std::ops::RangeInclusive;
use std::sync::Arc;

use async_trait::async_trait;
use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use weir_ledger::letters::LateLetters;
use weir_ledger::{
    Decided, Holder, LeaseAnswer, Ledger, LedgerError, MemoryLedger, Pauses, PipelineSummary,
    QuestionChange, Questions,
};
use weir_protocol::invariants::Event;
use weir_protocol::notes::{Note, PartFact};
use weir_protocol::{
    AttemptRecord, Confirmation, Decision, Durable, Generation, Head, Label, Labels, LedgerId,
    Manifest, PipelineFacts, PipelineId, PipelineState, Positions, Replacement, Resolution,
    SplitId,
};

use crate::Sabotage;
use crate::calls;
use crate::host::Host;
use crate::kinds::Kind;
use crate::time::Millis;
use crate::world::{By, World, invariant_in};

/// Long enough for a lease to be taken over.
const LONG: RangeInclusive<Millis> = 8_000..=40_000;
/// How often a host may be frozen before it records a replacement.
const FREEZES_BEFORE_REPLACING: usize = 10;
/// The longest that a write can become durable after its caller was told that it failed.
const LATEST: Millis = 8_000;

/// One host's way to the ledger.
#[derive(Debug)]
pub(crate) struct HostLedger {
    pub(crate) host: Arc<Host>,
    /// The handle through which it writes: the world's own, or that of the paused pipeline.
    pub(crate) ledger: MemoryLedger,
}

#[async_trait]
impl Ledger for HostLedger {
    fn id(&self) -> LedgerId {
        self.host.world.ledger.id()
    }

    async fn take_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        let (holder, stale) = (holder.clone(), stale.cloned());
        let (candidate, was_silent) = (holder.clone(), stale.is_some());
        let ledger = self.ledger.clone();
        let asked = call(&self.host, "take lease".to_owned(), move |_| {
            ledger.ask_for_lease(&candidate, stale.as_ref())
        });
        let (mut answer, silence) = asked.await?;
        if let Some(silence) = silence {
            tokio::time::sleep(silence).await;
            let ledger = self.ledger.clone();
            answer = call(&self.host, "take lease".to_owned(), move |_| {
                ledger.ask_again_for_lease(&holder, &answer)
            })
            .await?;
        }
        if answer == LeaseAnswer::Taken {
            self.host.world.count(if was_silent {
                Kind::TakenOver
            } else {
                Kind::Taken
            });
            self.host
                .world
                .note(&self.host.name, || "holds the lease".to_owned());
        }
        Ok(answer)
    }

    async fn heartbeat(&self, holder: &Holder) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        let holder = holder.clone();
        let answer = call(&self.host, "heartbeat".to_owned(), move |_| {
            now(ledger.heartbeat(&holder))
        })
        .await;
        if matches!(answer, Err(LedgerError::LeaseLost { .. })) {
            self.host.world.count(Kind::LeaseLost);
        }
        answer
    }

    async fn release_lease(&self, holder: &Holder) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        let holder = holder.clone();
        call(&self.host, "release lease".to_owned(), move |_| {
            now(ledger.release_lease(&holder))
        })
        .await
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        // Runs without pauses spend no faults on them.
        if !self.host.world.plan.has_pauses {
            return Ok(Pauses::new());
        }
        call(&self.host, "pauses".to_owned(), |world| {
            now(world.ledger.pauses())
        })
        .await
    }

    async fn pause(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        let pipeline = pipeline.clone();
        call(&self.host, "pause".to_owned(), move |world| {
            now(world.ledger.pause(&pipeline))
        })
        .await
    }

    async fn resume(&self, pipeline: &PipelineId) -> Result<bool, LedgerError> {
        self.about_to_write().await;
        let ledger = self.ledger.clone();
        let pipeline = pipeline.clone();
        call(&self.host, "resume".to_owned(), move |_| {
            now(ledger.resume(&pipeline))
        })
        .await
    }

    fn for_paused(self: Arc<Self>, pipeline: &PipelineId) -> Arc<dyn Ledger> {
        Arc::new(Self {
            host: self.host.clone(),
            ledger: self.ledger.of_paused(pipeline),
        })
    }

    fn paused_pipeline(&self) -> Option<&PipelineId> {
        self.ledger.paused_pipeline()
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        let pipeline = pipeline.clone();
        call(&self.host, "peek".to_owned(), move |world| {
            now(world.ledger.peek(&pipeline))
        })
        .await
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        call(&self.host, "pipelines".to_owned(), |world| {
            now(world.ledger.pipelines())
        })
        .await
    }

    async fn raise_generation(
        &self,
        pipeline: &PipelineId,
        seen: Generation,
        manifest: &Manifest,
    ) -> Result<Durable<PipelineFacts>, LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let (pipeline, manifest) = (pipeline.clone(), manifest.clone());
        let raised = call(&self.host, "raise".to_owned(), move |world| {
            let before = now(world.ledger.peek(&pipeline)).ok().flatten();
            let facts = now(ledger.raise_generation(&pipeline, seen, &manifest));
            match &facts {
                Ok(facts) => {
                    if facts.get().debts.iter().any(|debt| debt.generation == seen) {
                        world.count(Kind::DebtOwed);
                        world.observe(&Event::DebtOwed(seen));
                    }
                    before
                        .iter()
                        .for_each(|before| changed(world, &before.manifest, &manifest));
                    world.count(Kind::GenerationRaised);
                    world.observe(&Event::GenerationRaised(facts.get().generation));
                    world.delivers(facts.get().generation, &facts.get().manifest);
                    world.note("ledger", || {
                        format!(
                            "generation {} raised, head {}",
                            facts.get().generation,
                            facts.get().head.epoch
                        )
                    });
                }
                Err(error) => fenced(world, error, Kind::RaiseFenced),
            }
            facts
        });
        let raised = raised.await?;
        self.host.generation.set(raised.get().generation);
        Ok(raised)
    }

    async fn decide(
        &self,
        decision: &Decision,
        confirmations: &[Confirmation],
    ) -> Result<Decided, LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let (mut decision, confirmations) = (decision.clone(), confirmations.to_vec());
        self.host.world.tamper(&mut decision);
        self.host.world.observe(&Event::DecisionSent(&decision));
        let what = format!(
            "decide {} with {} handles",
            decision.epoch,
            decision.handles.len()
        );
        let handles = decision.handles.clone();
        let answer = call(&self.host, what, move |world| {
            let mut decided = now(ledger.decide(&decision, &confirmations));
            if let Ok(Decided::Refused { generation, head }) = &decided
                && world.sabotages(Sabotage::LedgerWithoutFence)
                && *head
                    == (Head {
                        epoch: decision.base,
                        hash: decision.base_hash,
                    })
            {
                let unfenced = Decision {
                    generation: *generation,
                    ..decision.clone()
                };
                // One that has stepped down is refused all the same.
                decided = now(ledger.decide(&unfenced, &[])).or(decided);
            }
            match &decided {
                Ok(Decided::Made(_)) => {
                    made(world, &decision);
                    confirmations
                        .iter()
                        .for_each(|confirmation| world.confirmed(&confirmation.label));
                }
                Ok(Decided::Refused { .. }) => {
                    world.count(Kind::DecisionRefused);
                    world.observe(&Event::DecisionRefused(&decision));
                    world.note("ledger", || {
                        format!(
                            "epoch {} of generation {} refused",
                            decision.epoch, decision.generation
                        )
                    });
                }
                Err(_) => {}
            }
            decided
        });
        let answer = answer.await;
        if answer.is_err() && self.host.world.sabotages(Sabotage::AbortsWhatMayBeDecided) {
            for handle in &handles {
                let _ = calls::abort(&self.host, &handle.transaction).await;
            }
        }
        answer
    }

    async fn confirm(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        confirmations: &[Confirmation],
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let (pipeline, confirmations) = (pipeline.clone(), confirmations.to_vec());
        let confirmed = call(&self.host, "confirm".to_owned(), move |world| {
            let result = now(ledger.confirm(&pipeline, generation, &confirmations));
            match &result {
                Ok(()) => confirmations
                    .iter()
                    .for_each(|confirmation| world.confirmed(&confirmation.label)),
                Err(error) => fenced(world, error, Kind::ConfirmFenced),
            }
            result
        });
        confirmed.await
    }

    async fn replace(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        replacement: &Replacement,
    ) -> Result<Durable<Replacement>, LedgerError> {
        let ledger = self.ledger.clone();
        self.host.repairs(Kind::KilledBeforeReplace).await;
        // Replacements are few, and so are hosts that are replaced before they write one.
        for _ in 0..FREEZES_BEFORE_REPLACING {
            self.about_to_write().await;
        }
        let (pipeline, mut replacement) = (pipeline.clone(), replacement.clone());
        if self.host.world.sabotages(Sabotage::ForgetsAPiece) {
            replacement.rest.pop();
        }
        let label: Label = replacement.handle.transaction.label.clone();
        let replaced = call(
            &self.host,
            format!("replace {} by {label}", replacement.lost),
            move |world| {
                let result = now(ledger.replace(&pipeline, generation, &replacement));
                match &result {
                    Ok(_) => world.replacement_made(&replacement),
                    Err(error) => fenced(world, error, Kind::ReplaceFenced),
                }
                result
            },
        );
        replaced.await
    }

    async fn record_attempt(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        attempt: &AttemptRecord,
        aborted: &[Label],
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        let world = &self.host.world;
        if world.books.borrow().is_decided(attempt.epoch) {
            self.host.repairs(Kind::KilledBeforeAttempt).await;
        } else {
            world.count(Kind::Searched);
        }
        self.about_to_write().await;
        let labels = Labels::new(self.id(), pipeline.clone());
        let transaction = labels.transaction(
            &attempt.sink,
            generation,
            attempt.epoch,
            attempt.lane,
            attempt.attempt,
        )?;
        world
            .attempts
            .borrow_mut()
            .insert(transaction.label.clone(), attempt.attempt);
        let (pipeline, attempt, aborted) = (pipeline.clone(), attempt.clone(), aborted.to_vec());
        let recorded = call(
            &self.host,
            format!("record attempt {}", transaction.label),
            move |world| {
                let result = now(ledger.record_attempt(&pipeline, generation, &attempt, &aborted));
                match &result {
                    Ok(()) => world.observe(&Event::AttemptRecorded(&transaction)),
                    Err(error) => fenced(world, error, Kind::AttemptFenced),
                }
                result
            },
        );
        recorded.await
    }

    async fn save_scan_state(
        &self,
        _pipeline: &PipelineId,
        _generation: Generation,
        _scan_state: &[u8],
        _durable: bool,
    ) -> Result<(), LedgerError> {
        Ok(())
    }

    async fn save_schema_history(
        &self,
        _pipeline: &PipelineId,
        _generation: Generation,
        _history: &[u8],
    ) -> Result<(), LedgerError> {
        Ok(())
    }

    async fn schema_history(&self, _pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(None)
    }

    async fn scan_state(&self, _pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(None)
    }

    async fn write_notes(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        added: &[Note],
        removed: &[Note],
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        let world = &self.host.world;
        if world.sabotages(Sabotage::NotesNoSplit) || world.sabotages(Sabotage::NotesNoWithdrawal) {
            return Ok(());
        }
        if !notes_matter(world) {
            return now(ledger.write_notes(pipeline, generation, added, removed));
        }
        if self.host.world.deferred.borrow().holds_splits && added.iter().any(is_split) {
            self.host.world.deferred.borrow_mut().held_notes = added.to_vec();
            return Err(unavailable());
        }
        let texts: Vec<String> = added.iter().map(Note::to_stored).collect();
        let what = format!("note {texts:?}");
        let pipeline = pipeline.clone();
        let added = added.to_vec();
        let removed = removed.to_vec();
        let written = call(&self.host, what, move |world| {
            for _ in added.iter().filter(|note| is_split(note)) {
                world.count(Kind::PartSplit);
            }
            now(ledger.write_notes(&pipeline, generation, &added, &removed))?;
            for note in &added {
                if let Note::Withdrawn { label, .. } = note {
                    world.observe(&Event::Withdrawn(label));
                }
            }
            Ok(())
        });
        written.await
    }

    async fn store_late_letters(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        late: &LateLetters,
    ) -> Result<(), LedgerError> {
        let (ledger, pipeline, late) = (self.ledger.clone(), pipeline.clone(), late.clone());
        let what = format!("store {}", late.note.to_stored());
        let written = call(&self.host, what, move |world| {
            now(ledger.store_late_letters(&pipeline, generation, &late))?;
            world.part_refused(late.note.refused_key().unwrap_or_default(), &late.letters);
            Ok(())
        });
        written.await
    }

    async fn questions(&self, only: Option<&PipelineId>) -> Result<Questions, LedgerError> {
        now(self.ledger.questions(only))
    }

    /// Only the write that carries out an answer meets faults.
    async fn write_question(
        &self,
        pipeline: &PipelineId,
        change: &QuestionChange,
    ) -> Result<bool, LedgerError> {
        if !matches!(change, QuestionChange::Close { added, .. } if !added.is_empty()) {
            return now(self.ledger.write_question(pipeline, change));
        }
        self.about_to_write().await;
        let ledger = self.ledger.clone();
        let pipeline = pipeline.clone();
        let change = change.clone();
        let written = call(&self.host, "act on an answer".to_owned(), move |world| {
            let was_open = now(ledger.write_question(&pipeline, &change))?;
            if let QuestionChange::Close { added, .. } = &change {
                for key in added.iter().filter_map(Note::refused_key) {
                    world.part_refused(key, &[]);
                }
            }
            Ok(was_open)
        });
        written.await
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        let ledger = &self.host.world.ledger;
        let table = now(ledger.finished(pipeline, after))?;
        let mut ended = PipelineState::from_facts(&now(ledger.peek(pipeline))?.unwrap())?
            .positions()
            .clone();
        ended
            .retain(|split, position| Some(split) > after && crate::records::is_past_end(position));
        assert_eq!(
            table, ended,
            "the table of finished splits differs from the decisions"
        );
        Ok(table)
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        let (world, pipeline) = (&self.host.world, pipeline.clone());
        if !notes_matter(world) {
            return now(world.ledger.notes(&pipeline));
        }
        let mut notes = call(&self.host, "notes".to_owned(), move |world| {
            now(world.ledger.notes(&pipeline))
        })
        .await?;
        let invented = [
            (Sabotage::SplitsWhatAnotherHostSent, PartFact::Waits),
            (Sabotage::RekeysUnasked, PartFact::Rekeyed),
        ];
        if let Some((_, fact)) = invented
            .iter()
            .find(|(sabotage, _)| world.sabotages(*sabotage))
        {
            notes.extend(
                world
                    .deferred
                    .borrow()
                    .bodies
                    .keys()
                    .map(|key| fact.note(key, weir_protocol::Epoch(u64::MAX))),
            );
        }
        Ok(notes)
    }

    async fn discharge(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        owed_by: Generation,
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let pipeline = pipeline.clone();
        let discharged = call(&self.host, format!("discharge {owed_by}"), move |world| {
            let owed = now(world.ledger.peek(&pipeline)).ok().flatten();
            let owed =
                owed.is_some_and(|facts| facts.debts.iter().any(|debt| debt.generation == owed_by));
            let result = now(ledger.discharge(&pipeline, generation, owed_by));
            match &result {
                Ok(()) if owed => {
                    world.count(Kind::DebtPaid);
                    world.observe(&Event::DebtPaid(owed_by));
                }
                Ok(()) => {}
                Err(error) => fenced(world, error, Kind::DischargeFenced),
            }
            result
        });
        discharged.await
    }

    async fn extend_manifest(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        manifest: &Manifest,
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let (pipeline, manifest) = (pipeline.clone(), manifest.clone());
        let extended = call(&self.host, "extend manifest".to_owned(), move |_| {
            now(ledger.extend_manifest(&pipeline, generation, &manifest))
        });
        extended.await
    }

    async fn replace_names(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        names: &std::collections::BTreeMap<String, String>,
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let (pipeline, names) = (pipeline.clone(), names.clone());
        let replaced = call(&self.host, "replace names".to_owned(), move |_| {
            now(ledger.replace_names(&pipeline, generation, &names))
        });
        replaced.await
    }

    async fn step_down(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
    ) -> Result<(), LedgerError> {
        let ledger = self.ledger.clone();
        self.about_to_write().await;
        let pipeline = pipeline.clone();
        let stepped_down = call(&self.host, "step down".to_owned(), move |world| {
            let result = now(ledger.step_down(&pipeline, generation));
            if result.is_ok() {
                world.count(Kind::SteppedDown);
            }
            result
        });
        stepped_down.await
    }

    async fn resolve(
        &self,
        _pipeline: &PipelineId,
        _resolution: &Resolution,
    ) -> Result<(), LedgerError> {
        panic!("nothing is given up in a simulated configuration")
    }
}

impl HostLedger {
    /// The process may be frozen when it is about to write, and write after another one has taken
    /// its place.
    async fn about_to_write(&self) {
        let world = &self.host.world;
        if world.goes_wrong(world.plan.rates.freeze_before_write) {
            self.host.freeze(LONG);
            self.host.crosses().await;
        }
    }
}

/// Notes the changes from the previous generation.
fn changed(world: &World, before: &Manifest, now: &Manifest) {
    let kinds = [
        (now.sinks.len() < before.sinks.len(), Kind::LeftOut),
        (now.sinks.len() > before.sinks.len(), Kind::PutBack),
        (now.lanes != before.lanes, Kind::OtherLanes),
        (now.delivery != before.delivery, Kind::OtherDelivery),
        (now.after_silence, Kind::AfterSilence),
    ];
    kinds
        .into_iter()
        .filter(|(is_so, _)| *is_so)
        .for_each(|(_, kind)| world.count(kind));
}

/// A decision is durable.
fn made(world: &World, decision: &Decision) {
    if !world.decision_made(decision) {
        world.count(Kind::DecidedBefore);
        return;
    }
    world.note("ledger", || {
        format!(
            "epoch {} decided by generation {}",
            decision.epoch, decision.generation
        )
    });
    let is_rewind = decision.rewound_to.is_some();
    let kinds = [
        (
            decision.snapshot && decision.epoch.0 > 1 && !is_rewind,
            Kind::Snapshot,
        ),
        (
            decision.prepared().next().is_none() && !is_rewind,
            Kind::DecidedEmpty,
        ),
        (!decision.once.is_empty(), Kind::DecidedOnce),
        (
            world.books.borrow().has_begun_after(decision.epoch),
            Kind::DecidedBeside,
        ),
    ];
    kinds
        .into_iter()
        .filter(|(is_so, _)| *is_so)
        .for_each(|(_, kind)| world.count(kind));
}

fn fenced(world: &World, error: &LedgerError, kind: Kind) {
    if matches!(error, LedgerError::Fenced { .. }) {
        world.count(kind);
    }
}

/// The memory ledger never waits.
fn now<T>(work: impl Future<Output = T>) -> T {
    work.now_or_never().unwrap()
}

async fn call<T: Send + 'static>(
    host: &Arc<Host>,
    what: String,
    effect: impl FnOnce(&World) -> Result<T, LedgerError> + Send + 'static,
) -> Result<T, LedgerError> {
    host.crosses().await;
    let world = &host.world;
    if what != "heartbeat" && what != "pauses" {
        world.note(&host.name, || format!("ledger {what}"));
    }
    let (arrives, fails) = draw(world);
    let (answer, mut answered) = mpsc::unbounded_channel();
    if let Some(arrives) = arrives {
        let (host, mute) = (host.clone(), fails.is_some());
        world.at(arrives, move |world| {
            let apart =
                world.now() < world.ledger_down_until.get() || world.now() < host.apart_until.get();
            let result = if apart {
                Err(unavailable())
            } else {
                effect(world)
            };
            if !mute {
                let back = world.now() + world.dice.between(1..=10);
                world.at(back, move |_| drop(answer.send(result)));
            }
        });
    }
    let result = match fails {
        Some(fails) => {
            world.clock.sleep_until(fails).await;
            Err(unavailable())
        }
        None => answered.recv().await.unwrap_or_else(|| Err(unavailable())),
    };
    host.crosses().await;
    if let Err(error) = &result {
        world.note(&host.name, || format!("ledger {what}: {error}"));
        // A correct host never contradicts the protocol.
        if matches!(
            error,
            LedgerError::Protocol(_) | LedgerError::Corrupt { .. }
        ) {
            world.fail(
                invariant_in(&error.to_string()),
                By::Protocol,
                error.to_string(),
            );
        }
    }
    result
}

fn unavailable() -> LedgerError {
    LedgerError::Unavailable {
        message: "the connection was lost".to_owned(),
    }
}

/// When the call arrives, and when its caller is told that it failed.
fn draw(world: &World) -> (Option<Millis>, Option<Millis>) {
    let (dice, rates, now) = (&world.dice, &world.plan.rates, world.now());
    let soon = now + dice.between(1..=20);
    let happens = |rate: u32, kind: Kind| {
        let happens = world.goes_wrong(rate);
        if happens {
            world.count(kind);
        }
        happens
    };
    let told = now + dice.between(20..=2_000);
    if happens(rates.ledger_not_done, Kind::LedgerNotDone) {
        return (None, Some(told));
    }
    if happens(rates.ledger_done, Kind::LedgerDone) {
        return (Some(soon), Some(told));
    }
    if happens(rates.ledger_late, Kind::LedgerLate) {
        let told = now + dice.between(1..=100);
        return (Some(dice.between(told..=told + LATEST)), Some(told));
    }
    if happens(rates.ledger_slow, Kind::LedgerSlow) {
        return (Some(now + dice.between(20..=LATEST)), None);
    }
    (Some(soon), None)
}

/// Other runs spend no faults on notes.
fn notes_matter(world: &World) -> bool {
    world.has_deferred.get() || world.limit.get().is_some()
}

fn is_split(note: &Note) -> bool {
    matches!(
        note,
        Note::Part {
            fact: PartFact::Split,
            ..
        }
    )
}
