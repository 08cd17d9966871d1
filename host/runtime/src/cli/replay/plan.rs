//! Decides which letters are replayed, to which sinks, and as which records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use weir_ledger::queues::{Entry, Queue, Queues};
use weir_pipeline::Endpoints as _;
use weir_pipeline::dead_letters::Stage;
use weir_pipeline::queue::{self, QueueSource};
use weir_protocol::{Hash, Label, PipelineId, SinkId};
use weir_records::{Format, Input};
use weir_steps::{Chain, Inputs};

use super::letters::Letter;
use super::{Failure, LeftOut, Reason, Risk, incomplete, queues_of};
use crate::config::hints::Hint;
use crate::endpoints::Configured;

/// A followed folder may have no file with a header.
const HEADER_PATIENCE: Duration = Duration::from_secs(5);

/// The promise that a probe refuses a replay that could undo a newer change.
#[derive(Deserialize)]
struct ChecksReplay(bool);

impl Hint for ChecksReplay {
    const KEYWORD: &str = "x-weir-checks-replay";
}

#[derive(Default)]
pub(super) struct Plan {
    pub(super) queues: BTreeMap<PipelineId, Planned>,
}

pub(super) struct Planned {
    pub(super) queue: Queue,
    pub(super) entries: Vec<Entry>,
    pub(super) places: Vec<String>,
}

struct Planner<'a> {
    ends: &'a Configured,
    accepted: &'a [Risk],
    /// The pipeline's present formats, for letters that name no columns.
    usual: Option<Inputs>,
    /// The steps, opened for this input.
    chain: Option<(Input, Chain)>,
    plan: Plan,
}

impl Plan {
    pub(super) async fn of(
        ends: &Configured,
        store: &Arc<dyn Queues>,
        accepted: &[Risk],
        letters: Vec<Letter>,
        left_out: &mut LeftOut,
    ) -> Result<Self, Failure> {
        let known = queues_of(&**store, &ends.id).await?;
        let queue_of = |letter: &Letter| known.iter().find(|queue| queue.id.as_str() == letter.pipeline);
        let own = letters.into_iter().filter(|letter| letter.pipeline == ends.id.as_str() || queue_of(letter).is_some());
        let mut planner = Planner { ends, accepted, usual: usual_inputs(ends).await, chain: None, plan: Self::default() };
        for ((split, record), copies) in by_id(own) {
            let differ =
                |one: &Letter, other: &Letter| one.value() != other.value() && one.refusals.iter().any(|by| other.refusals.contains(by));
            for letter in &copies {
                if copies.iter().any(|other| differ(letter, other)) {
                    left_out.add(&Reason::CopiesDiffer, &letter.at);
                } else if let Err(why) = planner.add(&format!("{split} {record}"), letter, queue_of(letter), left_out).await {
                    left_out.add(&why, &letter.at);
                }
            }
        }
        let mut plan = Self::default();
        for (id, planned) in planner.plan.queues {
            if let Some(why) = check_changes(ends, QueueSource { queue: planned.queue.clone(), store: store.clone() }).await? {
                for place in &planned.places {
                    left_out.add(&why, place);
                }
            } else {
                plan.queues.insert(id, planned);
            }
        }
        Ok(plan)
    }
}

/// Letters without an id go by their values, and equal values are counted.
fn by_id(letters: impl Iterator<Item = Letter>) -> BTreeMap<(String, u64), Vec<Letter>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    let mut repeats = BTreeMap::new();
    for letter in letters {
        let id = letter.split.clone().zip(letter.record).unwrap_or_else(|| {
            let split = format!("value:{}", Hash::of(letter.value().unwrap_or_default()));
            (split.clone(), *repeats.entry(split).and_modify(|count| *count += 1).or_default())
        });
        all.entry(id).or_default().push(letter);
    }
    all
}

async fn usual_inputs(ends: &Configured) -> Option<Inputs> {
    let input = match ends.input() {
        Input { format: Format::Csv, .. } => tokio::time::timeout(HEADER_PATIENCE, ends.source().ok()?.prepare()).await.ok()?.ok()?,
        input => input,
    };
    ends.config.settings.steps.inputs(&input).await.ok()
}

impl Planner<'_> {
    /// `earlier` is the queue of a letter that was refused again.
    async fn add(&mut self, id: &str, letter: &Letter, earlier: Option<&Queue>, left_out: &mut LeftOut) -> Result<(), Reason> {
        // Flink's records have the label of their transaction as their split.
        let has_id = letter.record.is_some() && letter.split.clone().is_some_and(|split| Label::try_from(split).is_err());
        if !has_id {
            self.allow(Risk::NoId)?;
        }
        if letter.value_is_cut == Some(true) {
            self.allow(Risk::Cut)?;
        }
        let named: Option<Vec<_>> = letter.refusals.iter().map(|refusal| refusal.sink.clone()).collect();
        let sinks =
            earlier.map(|queue| vec![queue.sink.clone()]).or(named).unwrap_or_else(|| self.ends.config.sinks.keys().cloned().collect());
        let (input, records) = self.records(letter, &sinks, earlier).await?;
        let entry = Entry { letter: id.to_owned(), hash: Hash::of(letter.value().unwrap_or_default()), records };
        for sink in &sinks {
            if let Err(why) = self.add_to(sink, &input, letter, entry.clone()) {
                left_out.add(&why, &letter.at);
            }
        }
        Ok(())
    }

    fn add_to(&mut self, sink: &SinkId, input: &Input, letter: &Letter, entry: Entry) -> Result<(), Reason> {
        let config = self.ends.config.sinks.get(sink).ok_or_else(|| Reason::SinkIsGone(sink.clone()))?;
        let was_sent = self.ends.plugins.get(&config.plugin).is_some_and(|plugin| plugin.is_deferred())
            && letter.refusals.iter().any(|by| by.sink.is_some());
        if was_sent && letter.stored_nothing != Some(true) {
            self.allow(Risk::MaybeStored)?;
        }
        let queue = queue::new(&self.ends.id, sink, input).map_err(Reason::NoQueue)?;
        let planned = self.plan.queues.entry(queue.id.clone()).or_insert(Planned { queue, entries: Vec::new(), places: Vec::new() });
        planned.entries.push(entry);
        planned.places.push(letter.at.clone());
        Ok(())
    }

    fn allow(&self, risk: Risk) -> Result<(), Reason> {
        if self.accepted.contains(&risk) { Ok(()) } else { Err(Reason::NotAccepted(risk)) }
    }

    /// What the sinks get, with its format.
    async fn records(&mut self, letter: &Letter, sinks: &[SinkId], earlier: Option<&Queue>) -> Result<(Input, Vec<Vec<u8>>), Reason> {
        let steps = &self.ends.config.settings.steps;
        let stage = letter.stage.unwrap_or_else(|| Stage::of(&letter.refusals));
        let has_reached_sinks = earlier.is_some() || (stage == Stage::AfterSteps && letter.refusals.iter().all(|by| by.sink.is_some()));
        if steps.window.is_some() && !has_reached_sinks {
            return Err(Reason::BeforeWindow);
        }
        if stage == Stage::Undecoded && self.ends.config.source.kind().rewrites_values() {
            return Err(Reason::Undecoded);
        }
        let is_late = steps.window.iter().flat_map(|window| &window.late).any(|late| sinks.contains(late));
        let usual = self.usual.clone().map(|usual| match stage {
            Stage::AfterSteps if is_late => usual.window,
            Stage::AfterSteps => usual.sinks,
            Stage::Undecoded | Stage::BeforeSteps => usual.source,
        });
        let named = letter.columns.clone().map(|columns| Input { format: Format::Csv, columns });
        let input = named.or_else(|| serde_json::from_str(&earlier?.format).ok()).or(usual);
        let input = input.ok_or(Reason::NoColumns)?;
        if let Some(value) = letter.value() {
            weir_steps::check_record(&input, value).map_err(Reason::BadValue)?;
        }
        let encode = |value: Option<&[u8]>| queue::encode(value, Some(letter.metadata()));
        if stage == Stage::AfterSteps || steps.before.is_empty() {
            return Ok((input, vec![encode(letter.value())]));
        }
        let failed = |error| Reason::StepsFail(format!("{error}"));
        let mut chain = match self.chain.take().filter(|(opened, _)| *opened == input) {
            Some((_, chain)) => chain,
            None => steps.open_before(&input).await.map_err(failed)?,
        };
        let (passed, _) = chain.apply(&[letter.value()].into_iter().collect()).await.map_err(failed)?;
        let output = chain.output().clone();
        self.chain = Some((input, chain));
        match passed.rejected.first() {
            Some(rejection) => Err(Reason::StillRejected(rejection.reason.clone())),
            None => Ok((output, (0..passed.origins.len() as u32).map(|index| encode(passed.values.value(index))).collect())),
        }
    }
}

/// Why the sink must not get changes late. Only it knows whether its deletes are soft.
async fn check_changes(ends: &Configured, source: QueueSource) -> Result<Option<Reason>, Failure> {
    let id = source.queue.sink.clone();
    let input = source.input();
    let Some(ends) = ends.replaying(source) else { return Ok(None) };
    let Some(config) = ends.config.sinks.get(&id) else { return Ok(None) };
    let deletes = config
        .config_json
        .parse::<serde_json::Value>()
        .unwrap_or_default()
        .get("deleted")
        .and_then(serde_json::Value::as_str)
        .is_some_and(|field| field != "false");
    if !deletes && !ends.config.source.kind().gives_changes() {
        return Ok(None);
    }
    let checks = deletes && ends.plugins.get(&config.plugin).and_then(|plugin| ChecksReplay::of(plugin)).is_some_and(|checks| checks.0);
    let inputs = ends.config.settings.steps.inputs(&input).await.map_err(incomplete)?;
    Ok(match ends.sink(id.clone(), config, &inputs).filter(|_| checks) {
        Some(sink) => sink.probe().await.err().map(|error| Reason::RefusedChange(id, error.message().to_owned())),
        None => Some(Reason::UncheckedChange(id)),
    })
}
