//! Runs whose targets commit only small transactions. Their sinks have a joint commit, and a person
//! asks for rewrites.

use std::sync::Arc;

use futures_util::FutureExt as _;
use weir_ledger::{Ledger as _, QuestionChange};
use weir_protocol::question::GivenAnswer;
use weir_protocol::rewrite::{self, RewriteNotes};
use weir_protocol::{Answer, Label, PipelineState, Resolution, Transaction};

use crate::dice::Dice;
use crate::target::{Stage, Target};
use crate::world::{By, World};

/// The limit of every target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limit {
    pub(crate) records: u64,
    /// Whether the sinks' profiles have it.
    pub(crate) is_declared: bool,
    /// How long the profiles say that a label is kept.
    pub(crate) labels_kept_s: Option<u64>,
}

impl Limit {
    pub(crate) fn draw(dice: &Dice) -> Self {
        Self {
            records: dice.between(4..=12),
            is_declared: dice.percent(30),
            labels_kept_s: None,
        }
    }
}

impl World {
    /// Whether a prepared transaction has more records than its target's limit.
    pub(crate) fn is_too_large(&self, target: &Target, label: &Label) -> bool {
        let Some((limit, held)) = self.limit.get().zip(target.transactions.get(label)) else {
            return false;
        };
        if !matches!(held.stage, Stage::Prepared { .. })
            || held.records.len() as u64 <= limit.records
        {
            return false;
        }
        if limit.is_declared && self.plan.flow.window.is_none() && !target.plan.dead_letters {
            self.fail(
                None,
                By::Contents,
                format!(
                    "{label} has {} records, and its sink takes {}",
                    held.records.len(),
                    limit.records
                ),
            );
        }
        true
    }

    /// Answers each open question that has this choice, as `weir resolve` does. Returns whether
    /// there was one.
    pub(crate) fn answer(&self, choice: &str, records: Option<u64>) -> bool {
        let all = self.ledger.questions(None).now_or_never().unwrap().unwrap();
        let mut open = weir_pipeline::questions::open(&all, &self.pipeline);
        open.retain(|asked| asked.question.offers(choice));
        for asked in &open {
            let answer = GivenAnswer {
                choice: choice.to_owned(),
                records,
            };
            let change = QuestionChange::Answer(asked.question.id.clone(), answer);
            let written = self.ledger.write_question(&self.pipeline, &change);
            written.now_or_never().unwrap().unwrap();
        }
        !open.is_empty()
    }

    /// Writes the note with which Weir 0.6.0 asks for a rewrite, and which a host writes when it acts
    /// on an answer.
    pub(crate) fn ask_for_rewrite(&self, transaction: &Transaction, records: u64) {
        let Some(Ok(Some(facts))) = self.ledger.peek(&self.pipeline).now_or_never() else {
            return;
        };
        let note = [rewrite::request(transaction, records)];
        self.ledger
            .write_notes(&self.pipeline, facts.generation, &note, &[])
            .now_or_never()
            .unwrap()
            .unwrap();
    }
}

/// Looks at the open transactions from time to time. Some pieces that the person asks for are still
/// too large.
pub(crate) async fn person(world: Arc<World>, limit: Limit) {
    loop {
        world.clock.sleep(world.dice.between(100..=1_000)).await;
        let Some(Ok(Some(facts))) = world.ledger.peek(&world.pipeline).now_or_never() else {
            continue;
        };
        let notes = world
            .ledger
            .notes(&world.pipeline)
            .now_or_never()
            .unwrap()
            .unwrap();
        for handle in PipelineState::from_facts(&facts)
            .unwrap()
            .due()
            .into_iter()
            .filter(|handle| handle.records() > limit.records)
        {
            let label = handle.transaction.label.clone();
            if !limit.is_declared && !world.answer("rewrite", Some(limit.records)) {
                world.ask_for_rewrite(
                    &handle.transaction,
                    world
                        .dice
                        .one_of([limit.records, limit.records, handle.records().div_ceil(2)]),
                );
            }
            if world.calm.get()
                && !world.is_confirmed(&label)
                && RewriteNotes::of(&notes, &label).was_unknown
            {
                let resolution = Resolution {
                    label,
                    answer: Answer::Lost,
                };
                if !facts.resolutions.contains(&resolution) {
                    world
                        .ledger
                        .resolve(&world.pipeline, &resolution)
                        .now_or_never()
                        .unwrap()
                        .unwrap();
                    crate::nemesis::hosts(&world)
                        .iter()
                        .for_each(|host| host.kill(crate::Kind::Crash));
                }
            }
        }
    }
}
