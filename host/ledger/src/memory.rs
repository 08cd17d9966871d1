//! The reference implementation of a ledger, in memory. Simulations and tests share one between
//! several hosts.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use weir_protocol::notes::Note;
use weir_protocol::{
    Answer, AttemptRecord, Confirmation, Decision, Durable, Epoch, Generation, Head, Label, Labels,
    LedgerId, Manifest, PipelineFacts, PipelineId, Positions, ProtocolError, Replacement,
    Resolution, SplitId, SweepDebt,
};

use crate::check::{self, DECISIONS_KEPT, Sealed};
use crate::durable::vouch;
use crate::lease::{self, Doubts};
use crate::letters::LateLetters;
use crate::pause::{Pause, PauseScope, Pauses};
use crate::questions::{QuestionChange, Questions};
use crate::{Decided, Holder, LeaseAnswer, Ledger, LedgerError, PipelineSummary};

/// A ledger in memory. Cloning it gives another handle to the same facts.
#[derive(Clone, Debug)]
pub struct MemoryLedger {
    id: LedgerId,
    store: Arc<Mutex<Store>>,
    doubts: Arc<Doubts>,
    /// Present in the handle of a paused pipeline.
    scope: Option<Arc<PauseScope>>,
}

/// How the answer to a decision gets lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LostAnswer {
    /// After the decision was made.
    Made,
    /// Before the decision was made. The caller must send it again.
    NotMade,
}

#[derive(Clone, Debug, Default)]
struct Store {
    lease: Option<(Holder, i64)>,
    configurations: Option<Vec<u8>>,
    pauses: Pauses,
    questions: Questions,
    pipelines: BTreeMap<PipelineId, Pipeline>,
    lost_answers: VecDeque<LostAnswer>,
}

#[derive(Clone, Debug)]
struct Pipeline {
    generation: Generation,
    manifest: Manifest,
    stepped_down: bool,
    head: Head,
    decisions: BTreeMap<Epoch, (Head, Decision)>,
    /// Every transaction that a kept decision or a replacement names.
    handles: BTreeMap<Label, Epoch>,
    confirmations: BTreeMap<Label, Confirmation>,
    replacements: Vec<Replacement>,
    resolutions: BTreeMap<Label, Answer>,
    /// Second and later attempts that are still undecided, of the running generation and of those
    /// with a debt.
    attempts: BTreeMap<Label, (Generation, AttemptRecord)>,
    scan_state: Option<Vec<u8>>,
    schema_history: Option<Vec<u8>>,
    /// The finished splits after each epoch that has changed them.
    finished: BTreeMap<Epoch, Positions>,
    notes: std::collections::BTreeSet<String>,
    /// The attempts of these debts are kept in `attempts`.
    debts: BTreeMap<Generation, SweepDebt>,
}

impl MemoryLedger {
    /// Stores any text as a note of a known pipeline. Tests use this to imitate a damaged ledger.
    pub fn insert_note_text(&self, pipeline: &PipelineId, text: &str) {
        if let Some(known) = self.lock().pipelines.get_mut(pipeline) {
            known.notes.insert(text.to_owned());
        }
    }

    /// An empty ledger.
    pub fn new(id: LedgerId) -> Self {
        Self {
            id,
            store: Arc::default(),
            doubts: Arc::default(),
            scope: None,
        }
    }

    /// An independent copy with the same id and facts, to simulate a restore from a backup.
    pub fn backup(&self) -> Self {
        Self {
            id: self.id,
            store: Arc::new(Mutex::new(self.lock().clone())),
            doubts: Arc::default(),
            scope: None,
        }
    }

    /// Loses the answer to the next decision. Each further call loses one more answer.
    pub fn lose_next_answer(&self, how: LostAnswer) {
        self.lock().lost_answers.push_back(how);
    }

    /// Like [`Ledger::for_paused`], but returns this type.
    #[must_use]
    pub fn of_paused(&self, pipeline: &PipelineId) -> Self {
        Self {
            doubts: Arc::default(),
            scope: Some(Arc::new(PauseScope::new(pipeline.clone()))),
            ..self.clone()
        }
    }

    /// [`Ledger::take_lease`] for a caller that has its own clock. The answer is final unless it
    /// comes with a duration. In that case, wait that long and call
    /// [`MemoryLedger::ask_again_for_lease`].
    pub fn ask_for_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<(LeaseAnswer, Option<Duration>), LedgerError> {
        let answer = self.answer_lease(holder, stale)?;
        let silence = self.doubts.about(&answer, holder);
        Ok((answer, silence))
    }

    /// The final answer, after the wait that [`MemoryLedger::ask_for_lease`] asked for.
    pub fn ask_again_for_lease(
        &self,
        holder: &Holder,
        before: &LeaseAnswer,
    ) -> Result<LeaseAnswer, LedgerError> {
        let answer = self.answer_lease(holder, Some(before))?;
        self.doubts.dispel(&answer);
        Ok(answer)
    }

    fn answer_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        let mut store = self.lock();
        if let Some(scope) = &self.scope {
            return store.answer_lease_of_paused(scope, holder, stale);
        }
        let current = store
            .lease
            .as_ref()
            .map(|(holder, counter)| (holder, *counter));
        let answer = lease::answer(current, holder, stale);
        if answer == LeaseAnswer::Taken {
            let counter = store.lease.as_ref().map_or(0, |(_, counter)| counter + 1);
            store.lease = Some((holder.clone(), counter));
        }
        Ok(answer)
    }

    fn lock(&self) -> MutexGuard<'_, Store> {
        self.store.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the facts for a write. The handle of a paused pipeline renews that pipeline's lease,
    /// and fails if it has lost the lease.
    fn write(&self) -> Result<MutexGuard<'_, Store>, LedgerError> {
        let mut store = self.lock();
        if let Some(scope) = &self.scope {
            match store.pauses.get_mut(&scope.pipeline) {
                Some(pause) if is_held_by(pause, scope.holder_id()) => pause.counter += 1,
                other => return Err(scope.lease_lost(other.as_deref())),
            }
        }
        Ok(store)
    }
}

fn is_held_by(pause: &Pause, id: Option<String>) -> bool {
    id.is_some_and(|id| pause.holder.as_ref().is_some_and(|holder| holder.id == id))
}

impl Store {
    fn answer_lease_of_paused(
        &mut self,
        scope: &PauseScope,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        scope.set_holder(holder);
        let host = self.lease.as_ref().map(|(host, _)| host);
        let pause = self
            .pauses
            .get_mut(&scope.pipeline)
            .ok_or_else(|| scope.not_paused())?;
        let answer = pause.answer(&scope.pipeline, host, holder, stale)?;
        if answer == LeaseAnswer::Taken {
            pause.is_released = true;
            pause.holder = Some(holder.clone());
            pause.counter += 1;
        }
        Ok(answer)
    }

    /// The pipeline, if that generation is its newest.
    fn fenced(
        &mut self,
        pipeline: &PipelineId,
        ours: Generation,
    ) -> Result<&mut Pipeline, LedgerError> {
        match self.pipelines.get_mut(pipeline) {
            Some(known) if known.generation == ours => Ok(known),
            other => Err(LedgerError::Fenced {
                ours,
                found: other.map_or(Generation(0), |known| known.generation),
            }),
        }
    }

    /// Like `fenced`, but also fails if the generation has stepped down.
    fn running(
        &mut self,
        pipeline: &PipelineId,
        ours: Generation,
    ) -> Result<&mut Pipeline, LedgerError> {
        let known = self.fenced(pipeline, ours)?;
        if known.stepped_down {
            return Err(ProtocolError::SteppedDown { generation: ours }.into());
        }
        Ok(known)
    }

    /// Removes the question with this id, and returns whether there was one.
    fn remove_question(&mut self, pipeline: &PipelineId, id: &str) -> bool {
        let questions = self.questions.entry(pipeline.clone()).or_default();
        questions.extract_if(.., |it| it.question.id == id).count() > 0
    }

    fn holder(&self) -> String {
        self.lease
            .as_ref()
            .map_or_else(|| "nobody".to_owned(), |(holder, _)| holder.to_string())
    }
}

impl Pipeline {
    fn new(manifest: Manifest) -> Self {
        Self {
            generation: Generation(0),
            manifest,
            stepped_down: true,
            head: Head::GENESIS,
            decisions: BTreeMap::new(),
            handles: BTreeMap::new(),
            confirmations: BTreeMap::new(),
            replacements: Vec::new(),
            resolutions: BTreeMap::new(),
            attempts: BTreeMap::new(),
            scan_state: None,
            schema_history: None,
            finished: BTreeMap::new(),
            notes: Default::default(),
            debts: BTreeMap::new(),
        }
    }

    fn facts(&self, pipeline: &PipelineId, ledger: LedgerId) -> PipelineFacts {
        let needed: BTreeMap<_, _> = self
            .decisions
            .iter()
            .filter(|(epoch, _)| self.is_needed(**epoch))
            .collect();
        let mut confirmations: Vec<_> = self
            .confirmations
            .values()
            .filter(|c| needed.contains_key(&c.epoch))
            .cloned()
            .collect();
        confirmations.sort_by(|a, b| (a.epoch, &a.label).cmp(&(b.epoch, &b.label)));
        PipelineFacts {
            pipeline: pipeline.clone(),
            ledger,
            generation: self.generation,
            manifest: self.manifest.clone(),
            head: self.head,
            decisions: needed
                .values()
                .map(|(_, decision)| decision.clone())
                .collect(),
            confirmations,
            replacements: self
                .replacements
                .iter()
                .filter(|r| needed.contains_key(&r.handle.transaction.epoch))
                .cloned()
                .collect(),
            resolutions: self.resolutions_of(&needed),
            debts: self
                .debts
                .values()
                .map(|debt| SweepDebt {
                    attempts: self.attempts_of(debt.generation),
                    ..debt.clone()
                })
                .collect(),
            undecided_may_exist: !self.stepped_down,
            attempts: self.attempts_of(self.generation),
        }
    }

    fn note(&mut self, added: &[Note], removed: &[Note]) {
        for note in removed {
            self.notes.remove(&note.to_stored());
        }
        self.notes.extend(added.iter().map(Note::to_stored));
    }

    fn attempts_of(&self, generation: Generation) -> Vec<AttemptRecord> {
        let mut attempts: Vec<_> = self
            .attempts
            .values()
            .filter(|(owner, _)| *owner == generation)
            .map(|(_, attempt)| attempt.clone())
            .collect();
        attempts.sort();
        attempts
    }

    fn resolutions_of(&self, decisions: &BTreeMap<&Epoch, &(Head, Decision)>) -> Vec<Resolution> {
        let epoch_of = |label: &Label| {
            self.handles
                .get(label)
                .filter(|epoch| decisions.contains_key(*epoch))
        };
        let mut resolutions: Vec<_> = self
            .resolutions
            .iter()
            .filter(|(label, _)| epoch_of(label).is_some())
            .collect();
        resolutions.sort_by_key(|(label, _)| (epoch_of(label), *label));
        resolutions
            .into_iter()
            .map(|(label, answer)| Resolution {
                label: label.clone(),
                answer: *answer,
            })
            .collect()
    }

    /// A start needs the decisions from the newest snapshot on, and those with unconfirmed handles.
    fn is_needed(&self, epoch: Epoch) -> bool {
        let snapshot = self
            .decisions
            .values()
            .rev()
            .find(|(_, decision)| decision.snapshot)
            .map(|(head, _)| head.epoch);
        snapshot.is_none_or(|snapshot| epoch >= snapshot) || self.has_unconfirmed(epoch)
    }

    fn has_unconfirmed(&self, epoch: Epoch) -> bool {
        self.handles
            .iter()
            .any(|(label, of)| *of == epoch && !self.is_visible(label) && !self.is_replaced(label))
    }

    fn is_visible(&self, label: &Label) -> bool {
        self.confirmations.contains_key(label)
            || self.resolutions.get(label) == Some(&Answer::Committed)
    }

    fn is_replaced(&self, label: &Label) -> bool {
        self.replacements
            .iter()
            .any(|replacement| replacement.lost == *label)
    }

    /// Returns the confirmations that are new. Each must refer to a stored decision or to `making`.
    fn new_confirmations(
        &self,
        confirmations: &[Confirmation],
        making: Option<&Decision>,
    ) -> Result<Vec<Confirmation>, LedgerError> {
        let made_now: BTreeSet<_> = making
            .iter()
            .flat_map(|decision| &decision.handles)
            .map(|handle| &handle.transaction.label)
            .collect();
        let mut news = Vec::new();
        for confirmation in confirmations {
            check::confirmation(confirmation)?;
            let label = &confirmation.label;
            let epoch = confirmation.epoch;
            let pruned = Epoch::GENESIS < epoch
                && epoch <= self.head.epoch
                && !self.decisions.contains_key(&epoch);
            if pruned
                || self
                    .confirmations
                    .get(label)
                    .is_some_and(|known| known.epoch == epoch)
            {
                continue;
            }
            let named = self.handles.get(label) == Some(&epoch)
                || (made_now.contains(label) && making.is_some_and(|made| made.epoch == epoch))
                || self.decisions.get(&epoch).is_some_and(|(_, made)| {
                    made.once
                        .iter()
                        .any(|once| once.transaction.label == *label)
                });
            if !named || self.is_replaced(label) {
                return Err(check::unnamed(label));
            }
            if self.is_visible(label) {
                continue;
            }
            news.push(confirmation.clone());
        }
        Ok(news)
    }

    fn confirm(&mut self, news: Vec<Confirmation>) {
        for confirmation in news {
            // An at-most-once transaction is listed only when it is confirmed.
            self.handles
                .entry(confirmation.label.clone())
                .or_insert(confirmation.epoch);
            self.confirmations
                .entry(confirmation.label.clone())
                .or_insert(confirmation);
        }
    }

    fn extend(&mut self, decision: &Decision, head: Head) {
        for handle in &decision.handles {
            self.attempts.remove(&handle.transaction.label);
            self.handles
                .insert(handle.transaction.label.clone(), decision.epoch);
        }
        if decision.rewound_to.is_some() || !decision.finished.is_empty() {
            let mut all = self.finished_at(decision.rewound_to.unwrap_or(decision.base));
            all.extend(
                decision
                    .finished_positions()
                    .map(|(split, position)| (split.clone(), position.clone())),
            );
            self.finished.insert(decision.epoch, all);
        }
        self.decisions
            .insert(decision.epoch, (head, decision.clone()));
        self.head = head;
    }

    fn finished_at(&self, epoch: Epoch) -> Positions {
        self.finished
            .range(..=epoch)
            .next_back()
            .map(|(_, all)| all.clone())
            .unwrap_or_default()
    }

    fn prune(&mut self) {
        let gone = |epoch: &Epoch| {
            epoch.0.saturating_add(DECISIONS_KEPT) <= self.head.epoch.0 && !self.is_needed(*epoch)
        };
        let gone: Vec<_> = self.decisions.keys().copied().filter(gone).collect();
        self.decisions.retain(|epoch, _| !gone.contains(epoch));
        self.handles.retain(|_, epoch| !gone.contains(epoch));
        self.resolutions
            .retain(|label, _| self.handles.contains_key(label));
        self.confirmations
            .retain(|_, confirmation| !gone.contains(&confirmation.epoch));
        self.replacements
            .retain(|replacement| !gone.contains(&replacement.handle.transaction.epoch));
    }
}

#[async_trait]
impl Ledger for MemoryLedger {
    fn id(&self) -> LedgerId {
        self.id
    }

    async fn take_lease(
        &self,
        holder: &Holder,
        stale: Option<&LeaseAnswer>,
    ) -> Result<LeaseAnswer, LedgerError> {
        let (answer, silence) = self.ask_for_lease(holder, stale)?;
        let Some(silence) = silence else {
            return Ok(answer);
        };
        tokio::time::sleep(silence).await;
        self.ask_again_for_lease(holder, &answer)
    }

    async fn heartbeat(&self, holder: &Holder) -> Result<(), LedgerError> {
        if self.scope.is_some() {
            return self.write().map(drop);
        }
        let mut store = self.lock();
        let other = store.holder();
        match &mut store.lease {
            Some((current, counter)) if current.id == holder.id => {
                *counter += 1;
                Ok(())
            }
            _ => Err(LedgerError::LeaseLost { holder: other }),
        }
    }

    async fn write_configurations(
        &self,
        holder: &Holder,
        history: &[u8],
    ) -> Result<(), LedgerError> {
        let mut store = self.lock();
        if store
            .lease
            .as_ref()
            .is_none_or(|(current, _)| current.id != holder.id)
        {
            return Err(LedgerError::LeaseLost {
                holder: store.holder(),
            });
        }
        store.configurations = Some(history.to_vec());
        Ok(())
    }

    async fn configurations(&self) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(self.lock().configurations.clone())
    }

    async fn release_lease(&self, holder: &Holder) -> Result<(), LedgerError> {
        let mut store = self.lock();
        if let Some(scope) = &self.scope {
            if let Some(pause) = store.pauses.get_mut(&scope.pipeline) {
                pause.holder.take_if(|current| current.id == holder.id);
            }
            return Ok(());
        }
        store.lease = store
            .lease
            .take()
            .filter(|(current, _)| current.id != holder.id);
        Ok(())
    }

    async fn pauses(&self) -> Result<Pauses, LedgerError> {
        let store = self.lock();
        let host_id = store.lease.as_ref().map(|(host, _)| host.id.clone());
        let mut pauses = store.pauses.clone();
        for pause in pauses.values_mut() {
            pause.is_held_by_host = is_held_by(pause, host_id.clone());
        }
        Ok(pauses)
    }

    async fn pause(&self, pipeline: &PipelineId) -> Result<(), LedgerError> {
        self.lock().pauses.entry(pipeline.clone()).or_default();
        Ok(())
    }

    async fn resume(&self, pipeline: &PipelineId) -> Result<bool, LedgerError> {
        let own_id = self.scope.as_ref().and_then(|scope| scope.holder_id());
        let mut store = self.lock();
        let pause = store.pauses.get(pipeline);
        let is_free = pause.is_none_or(|pause| pause.holder.is_none() || is_held_by(pause, own_id));
        if is_free {
            store.pauses.remove(pipeline);
        }
        Ok(is_free)
    }

    fn for_paused(self: Arc<Self>, pipeline: &PipelineId) -> Arc<dyn Ledger> {
        Arc::new(self.of_paused(pipeline))
    }

    fn paused_pipeline(&self) -> Option<&PipelineId> {
        self.scope.as_ref().map(|scope| &scope.pipeline)
    }

    async fn peek(&self, pipeline: &PipelineId) -> Result<Option<PipelineFacts>, LedgerError> {
        Ok(self
            .lock()
            .pipelines
            .get(pipeline)
            .map(|known| known.facts(pipeline, self.id)))
    }

    async fn pipelines(&self) -> Result<Vec<PipelineSummary>, LedgerError> {
        let summary = |(pipeline, known): (&PipelineId, &Pipeline)| PipelineSummary {
            pipeline: pipeline.clone(),
            generation: known.generation,
            head: known.head,
        };
        Ok(self.lock().pipelines.iter().map(summary).collect())
    }

    async fn raise_generation(
        &self,
        pipeline: &PipelineId,
        seen: Generation,
        manifest: &Manifest,
    ) -> Result<Durable<PipelineFacts>, LedgerError> {
        let mut store = self.write()?;
        let pause = store.pauses.get(pipeline);
        if self.scope.is_none() && pause.is_some_and(|pause| pause.is_released) {
            return Err(LedgerError::Paused {
                pipeline: pipeline.clone(),
            });
        }
        let found = store
            .pipelines
            .get(pipeline)
            .map_or(Generation(0), |known| known.generation);
        if found != seen {
            return Err(LedgerError::Fenced { ours: seen, found });
        }
        let known = store
            .pipelines
            .entry(pipeline.clone())
            .or_insert_with(|| Pipeline::new(manifest.clone()));
        if known.stepped_down {
            known.attempts.retain(|_, (owner, _)| *owner != seen);
        } else {
            let debt = SweepDebt {
                generation: seen,
                base: known.head.epoch,
                manifest: known.manifest.clone(),
                attempts: Vec::new(),
            };
            known.debts.insert(seen, debt);
        }
        known.generation = seen.next();
        known.manifest = manifest.clone();
        known.stepped_down = false;
        Ok(vouch(known.facts(pipeline, self.id)))
    }

    async fn extend_manifest(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        manifest: &Manifest,
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        store.running(pipeline, generation)?.manifest = manifest.clone();
        Ok(())
    }

    async fn replace_names(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        names: &BTreeMap<String, String>,
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        let known = store.fenced(pipeline, generation)?;
        known
            .debts
            .values_mut()
            .map(|debt| &mut debt.manifest)
            .chain([&mut known.manifest])
            .for_each(|manifest| manifest.replace_names(names));
        Ok(())
    }

    async fn decide(
        &self,
        decision: &Decision,
        confirmations: &[Confirmation],
    ) -> Result<Decided, LedgerError> {
        let Sealed { head, .. } = check::decision(decision)?;
        let mut store = self.write()?;
        let lost = store.lost_answers.pop_front();
        let unavailable = || LedgerError::Unavailable {
            message: "the answer was lost".to_owned(),
        };
        if lost == Some(LostAnswer::NotMade) {
            return Err(unavailable());
        }
        let Some(known) = store.pipelines.get_mut(&decision.pipeline) else {
            return Ok(Decided::Refused {
                generation: Generation(0),
                head: Head::GENESIS,
            });
        };
        let current = known.generation == decision.generation;
        let found = known
            .decisions
            .get(&decision.epoch)
            .is_some_and(|(made, _)| *made == head);
        if found {
            if current {
                known.confirm(known.new_confirmations(confirmations, None)?);
            }
        } else if current && known.stepped_down {
            return Err(ProtocolError::SteppedDown {
                generation: decision.generation,
            }
            .into());
        } else if current
            && known.head
                == (Head {
                    epoch: decision.base,
                    hash: decision.base_hash,
                })
        {
            if let Some(taken) = decision
                .handles
                .iter()
                .find(|handle| known.handles.contains_key(&handle.transaction.label))
            {
                return Err(check::used_twice(&taken.transaction.label));
            }
            let news = known.new_confirmations(confirmations, Some(decision))?;
            known.extend(decision, head);
            known.confirm(news);
            known.prune();
            if decision.is_rewind() {
                store.questions.remove(&decision.pipeline);
            }
        } else if decision.epoch <= known.head.epoch
            && !known.decisions.contains_key(&decision.epoch)
        {
            // The epoch was pruned, so the outcome of this decision is unknown.
            return Err(LedgerError::Fenced {
                ours: decision.generation,
                found: known.generation,
            });
        } else {
            return Ok(Decided::Refused {
                generation: known.generation,
                head: known.head,
            });
        }
        match lost {
            Some(LostAnswer::Made) => Err(unavailable()),
            Some(LostAnswer::NotMade) | None => Ok(Decided::Made(vouch(decision.clone()))),
        }
    }

    async fn confirm(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        confirmations: &[Confirmation],
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        let known = store.fenced(pipeline, generation)?;
        known.confirm(known.new_confirmations(confirmations, None)?);
        Ok(())
    }

    async fn replace(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        replacement: &Replacement,
    ) -> Result<Durable<Replacement>, LedgerError> {
        let mut store = self.write()?;
        let known = store.running(pipeline, generation)?;
        if known.replacements.contains(replacement) {
            return Ok(vouch(replacement.clone()));
        }
        let epoch = known
            .handles
            .get(&replacement.lost)
            .copied()
            .ok_or_else(|| check::unnamed(&replacement.lost))?;
        if known.is_visible(&replacement.lost) || known.is_replaced(&replacement.lost) {
            return Err(check::unnamed(&replacement.lost));
        }
        let labels = check::replacement(replacement, epoch)?;
        if let Some(label) = labels
            .iter()
            .find(|label| known.handles.contains_key(label))
        {
            return Err(check::used_twice(label));
        }
        for label in labels {
            known.attempts.remove(label);
            known.handles.insert(label.clone(), epoch);
        }
        known.replacements.push(replacement.clone());
        Ok(vouch(replacement.clone()))
    }

    async fn record_attempt(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        attempt: &AttemptRecord,
        aborted: &[Label],
    ) -> Result<(), LedgerError> {
        let labels = Labels::new(self.id, pipeline.clone());
        let transaction = labels.transaction(
            &attempt.sink,
            generation,
            attempt.epoch,
            attempt.lane,
            attempt.attempt,
        )?;
        let mut store = self.write()?;
        let known = store.running(pipeline, generation)?;
        if known.handles.contains_key(&transaction.label) {
            return Err(check::used_twice(&transaction.label));
        }
        known
            .attempts
            .retain(|label, (owner, _)| *owner != generation || !aborted.contains(label));
        known
            .attempts
            .insert(transaction.label, (generation, attempt.clone()));
        Ok(())
    }

    async fn save_scan_state(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        scan_state: &[u8],
        _durable: bool,
    ) -> Result<(), LedgerError> {
        self.write()?.fenced(pipeline, generation)?.scan_state = Some(scan_state.to_owned());
        Ok(())
    }

    async fn save_schema_history(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        history: &[u8],
    ) -> Result<(), LedgerError> {
        self.write()?.fenced(pipeline, generation)?.schema_history = Some(history.to_owned());
        Ok(())
    }

    async fn schema_history(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(self
            .lock()
            .pipelines
            .get(pipeline)
            .and_then(|known| known.schema_history.clone()))
    }

    async fn scan_state(&self, pipeline: &PipelineId) -> Result<Option<Vec<u8>>, LedgerError> {
        Ok(self
            .lock()
            .pipelines
            .get(pipeline)
            .and_then(|known| known.scan_state.clone()))
    }

    async fn write_notes(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        added: &[Note],
        removed: &[Note],
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        store.fenced(pipeline, generation)?.note(added, removed);
        Ok(())
    }

    async fn store_late_letters(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        late: &LateLetters,
    ) -> Result<(), LedgerError> {
        self.write_notes(pipeline, generation, std::slice::from_ref(&late.note), &[])
            .await
    }

    async fn questions(&self, only: Option<&PipelineId>) -> Result<Questions, LedgerError> {
        let mut all = self.lock().questions.clone();
        all.retain(|id, questions| !questions.is_empty() && only.is_none_or(|only| only == id));
        Ok(all)
    }

    async fn write_question(
        &self,
        pipeline: &PipelineId,
        change: &QuestionChange,
    ) -> Result<bool, LedgerError> {
        let mut store = self.write()?;
        let questions = store.questions.entry(pipeline.clone()).or_default();
        Ok(match change {
            QuestionChange::Ask(asked) => {
                questions.retain(|it| it.question.id != asked.question.id);
                questions.push(asked.clone());
                questions.sort_by(|a, b| a.question.id.cmp(&b.question.id));
                true
            }
            QuestionChange::Answer(id, answer) => questions
                .iter_mut()
                .find(|it| it.question.id == *id)
                .is_some_and(|it| it.answer.get_or_insert_with(|| answer.clone()) == answer),
            QuestionChange::Withdraw(id) => {
                let mut all = questions.iter();
                all.any(|it| it.question.id == *id && it.answer.is_none())
                    && store.remove_question(pipeline, id)
            }
            QuestionChange::Close {
                id,
                generation,
                added,
                removed,
            } => {
                store.fenced(pipeline, *generation)?.note(added, removed);
                store.remove_question(pipeline, id)
            }
        })
    }

    async fn finished(
        &self,
        pipeline: &PipelineId,
        after: Option<&SplitId>,
    ) -> Result<Positions, LedgerError> {
        let mut all = self
            .lock()
            .pipelines
            .get(pipeline)
            .map(|known| known.finished_at(known.head.epoch))
            .unwrap_or_default();
        all.retain(|split, _| Some(split) > after);
        Ok(all)
    }

    async fn notes(&self, pipeline: &PipelineId) -> Result<Vec<Note>, LedgerError> {
        self.lock()
            .pipelines
            .get(pipeline)
            .into_iter()
            .flat_map(|known| &known.notes)
            .map(|text| check::note(pipeline, text))
            .collect()
    }

    async fn discharge(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
        owed_by: Generation,
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        let known = store.fenced(pipeline, generation)?;
        if owed_by >= generation {
            return Err(ProtocolError::NotOwed {
                generation: owed_by,
            }
            .into());
        }
        known.debts.remove(&owed_by);
        known.attempts.retain(|_, (owner, _)| *owner != owed_by);
        Ok(())
    }

    async fn step_down(
        &self,
        pipeline: &PipelineId,
        generation: Generation,
    ) -> Result<(), LedgerError> {
        self.write()?.fenced(pipeline, generation)?.stepped_down = true;
        Ok(())
    }

    async fn resolve(
        &self,
        pipeline: &PipelineId,
        resolution: &Resolution,
    ) -> Result<(), LedgerError> {
        let mut store = self.write()?;
        let label = &resolution.label;
        let known = store
            .pipelines
            .get_mut(pipeline)
            .ok_or_else(|| check::unnamed(label))?;
        let is_open = known.handles.contains_key(label)
            && !known.confirmations.contains_key(label)
            && !known.is_replaced(label);
        let is_visible = known.resolutions.get(label) == Some(&Answer::Committed);
        if !is_open || (is_visible && resolution.answer == Answer::Lost) {
            return Err(check::unnamed(label));
        }
        known.resolutions.insert(label.clone(), resolution.answer);
        store.remove_question(pipeline, label.as_str());
        Ok(())
    }
}
