//! Decides which open letters are replayed, and as which records.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use weir_config::hints::Hint;
use weir_ledger::queues::{Entry, Queue, Queues};
use weir_pipeline::Endpoints as _;
use weir_pipeline::dead_letters::{Stage, stage_from_message};
use weir_pipeline::queue::{self, QueueSource, Records};
use weir_protocol::{PipelineId, SinkId};
use weir_records::{Format, Input};
use weir_service::endpoints::ConfiguredPipeline;
use weir_steps::{Chain, Inputs};

use super::letters::StoredLetter;
use super::open::OpenLetter;
use super::{Failure, LeftOut, LeftOutReason, ReplayArgs, ReplayRisk, incomplete};

/// A followed folder may have no file with a header.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// The promise that a probe refuses a replay that could undo a newer change.
#[derive(Deserialize)]
struct ChecksReplay(bool);

impl Hint for ChecksReplay {
    const KEYWORD: &str = "x-weir-checks-replay";
}

#[derive(Default)]
pub(super) struct ReplayPlan {
    pub(super) queues: BTreeMap<PipelineId, PlannedQueue>,
}

pub(super) struct PlannedQueue {
    pub(super) queue: Queue,
    pub(super) entries: Vec<Entry>,
    locations: Vec<String>,
}

struct ReplayPlanner<'a> {
    endpoints: &'a ConfiguredPipeline,
    args: &'a ReplayArgs,
    /// The pipeline's present formats, for letters that name no columns.
    current_inputs: Option<Inputs>,
    /// The steps, opened for this input.
    chain: Option<(Input, Chain)>,
    plan: ReplayPlan,
}

impl ReplayPlan {
    pub(super) async fn of(
        endpoints: &ConfiguredPipeline,
        store: &Arc<dyn Queues>,
        args: &ReplayArgs,
        letters: &[OpenLetter],
        left_out: &mut LeftOut,
    ) -> Result<Self, Failure> {
        let mut planner = ReplayPlanner {
            endpoints,
            args,
            current_inputs: current_inputs(endpoints).await,
            chain: None,
            plan: Self::default(),
        };
        for open in letters {
            match &open.copies[..] {
                [] => {}
                [letter] => planner
                    .add(open, letter, left_out)
                    .await
                    .unwrap_or_else(|why| left_out.add(&why, &letter.location)),
                copies => copies.iter().for_each(|letter| {
                    left_out.add(&LeftOutReason::CopiesDiffer, &letter.location)
                }),
            }
        }
        let mut plan = Self::default();
        for (id, planned) in planner.plan.queues {
            if let Some(why) = check_sink(
                endpoints,
                QueueSource {
                    queue: planned.queue.clone(),
                    store: store.clone(),
                },
                args.dry,
            )
            .await?
            {
                for location in &planned.locations {
                    left_out.add(&why, location);
                }
            } else {
                plan.queues.insert(id, planned);
            }
        }
        Ok(plan)
    }
}

async fn current_inputs(endpoints: &ConfiguredPipeline) -> Option<Inputs> {
    let input = match endpoints.input() {
        Input {
            format: Format::Csv,
            ..
        } => tokio::time::timeout(HEADER_TIMEOUT, endpoints.source().ok()?.prepare())
            .await
            .ok()?
            .ok()?,
        input => input,
    };
    endpoints.config.settings.steps.inputs(&input).await.ok()
}

impl ReplayPlanner<'_> {
    async fn add(
        &mut self,
        open: &OpenLetter,
        letter: &StoredLetter,
        left_out: &mut LeftOut,
    ) -> Result<(), LeftOutReason> {
        let risks = [
            (ReplayRisk::ReadAgain, open.may_be_read_again),
            (ReplayRisk::NoId, !letter.has_id()),
            (ReplayRisk::Cut, letter.value_is_cut == Some(true)),
        ];
        risks
            .into_iter()
            .filter(|(_, applies)| *applies)
            .try_for_each(|(risk, _)| self.allow(risk))?;
        let (format, records) = self.records(open, letter).await?;
        let entry = Entry {
            letter: open.key.clone(),
            name: open.name.clone(),
            hash: letter.hash(),
            records,
        };
        for sink in &open.sinks {
            if let Err(why) = self.add_to(sink, &format, letter, entry.clone()) {
                left_out.add(&why, &letter.location);
            }
        }
        Ok(())
    }

    fn add_to(
        &mut self,
        sink: &SinkId,
        format: &Records,
        letter: &StoredLetter,
        entry: Entry,
    ) -> Result<(), LeftOutReason> {
        let config = self
            .endpoints
            .config
            .sinks
            .get(sink)
            .ok_or_else(|| LeftOutReason::SinkIsGone(sink.clone()))?;
        let was_sent = self
            .endpoints
            .plugins
            .get(&config.plugin)
            .is_some_and(|plugin| plugin.is_deferred())
            && letter.refusals.iter().any(|by| by.sink.is_some());
        if was_sent && letter.stored_nothing != Some(true) {
            self.allow(ReplayRisk::MaybeStored)?;
        }
        let queue = queue::new(&self.endpoints.id, sink, format).map_err(LeftOutReason::NoQueue)?;
        let planned = self
            .plan
            .queues
            .entry(queue.id.clone())
            .or_insert(PlannedQueue {
                queue,
                entries: Vec::new(),
                locations: Vec::new(),
            });
        planned.entries.push(entry);
        planned.locations.push(letter.location.clone());
        Ok(())
    }

    fn allow(&self, risk: ReplayRisk) -> Result<(), LeftOutReason> {
        if self.args.accept.contains(&risk) {
            Ok(())
        } else {
            Err(LeftOutReason::NotAccepted(risk))
        }
    }

    /// Whether it is certain that a value which a sink has got had passed no step. A table or a
    /// part keeps no `stage`.
    fn has_passed_no_step(&self, open: &OpenLetter, letter: &StoredLetter) -> bool {
        let steps = &self.endpoints.config.settings.steps;
        match &open.earlier_queue {
            Some(queue) => Records::of(queue).is_some_and(|records| records.before_steps),
            None => {
                letter.stage.is_none()
                    && steps.window.is_none()
                    && !open.is_behind_steps.unwrap_or(!steps.is_empty())
            }
        }
    }

    /// What the sinks get, with its format.
    async fn records(
        &mut self,
        open: &OpenLetter,
        letter: &StoredLetter,
    ) -> Result<(Records, Vec<Vec<u8>>), LeftOutReason> {
        let (steps, source) = (
            &self.endpoints.config.settings.steps,
            self.endpoints.config.source.kind(),
        );
        let mut stage = letter
            .stage
            .unwrap_or_else(|| stage_from_message(&letter.refusals));
        let before_steps = stage != Stage::AfterSteps || self.has_passed_no_step(open, letter);
        if self.args.reprocess && stage == Stage::AfterSteps {
            stage = if before_steps {
                Stage::BeforeSteps
            } else {
                return Err(LeftOutReason::HasPassedSteps);
            };
        }
        let has_reached_sinks =
            open.earlier_queue.is_some() || letter.refusals.iter().all(|by| by.sink.is_some());
        if steps.window.is_some()
            && !(has_reached_sinks
                && (stage == Stage::AfterSteps
                    || open.earlier_queue.is_some() && !self.args.reprocess))
        {
            return Err(LeftOutReason::BeforeWindow);
        }
        let input = self
            .input(open, letter, stage)
            .ok_or(LeftOutReason::NoColumns)?;
        let decode = |value| {
            source
                .decode_again(value, input.columns.len(), stage != Stage::Undecoded)
                .ok_or(LeftOutReason::StillUndecoded)
        };
        let decoded = letter
            .value()
            .filter(|_| self.args.reprocess)
            .map(decode)
            .transpose()?;
        if decoded.is_none() && stage == Stage::Undecoded && source.rewrites_values() {
            return Err(LeftOutReason::Undecoded);
        }
        let value = decoded.as_deref().or(letter.value());
        if let Some(value) = value {
            weir_steps::check_record(&input, value).map_err(LeftOutReason::BadValue)?;
        }
        let encode = |value: Option<&[u8]>| queue::encode(value, Some(letter.metadata()));
        if stage == Stage::AfterSteps || steps.before.is_empty() {
            return Ok((
                Records {
                    input,
                    before_steps,
                },
                vec![encode(value)],
            ));
        }
        let failed = |error| LeftOutReason::StepsFail(format!("{error}"));
        let mut chain = match self.chain.take().filter(|(opened, _)| *opened == input) {
            Some((_, chain)) => chain,
            None => steps.open_before(&input).await.map_err(failed)?,
        };
        let (passed, _) = chain
            .apply(&[value].into_iter().collect())
            .await
            .map_err(failed)?;
        let format = Records {
            input: chain.output().clone(),
            before_steps: false,
        };
        self.chain = Some((input, chain));
        match passed.rejected.first() {
            Some(rejection) => Err(LeftOutReason::StillRejected(rejection.reason.clone())),
            None => Ok((format, passed.values.values().map(encode).collect())),
        }
    }

    /// The format of a letter's value.
    fn input(&self, open: &OpenLetter, letter: &StoredLetter, stage: Stage) -> Option<Input> {
        let late = self
            .endpoints
            .config
            .settings
            .steps
            .window
            .iter()
            .flat_map(|window| &window.late);
        let is_late = late.into_iter().any(|late| open.sinks.contains(late));
        let current_inputs = self
            .current_inputs
            .clone()
            .map(|current_inputs| match stage {
                Stage::AfterSteps if is_late => current_inputs.window,
                Stage::AfterSteps => current_inputs.sinks,
                Stage::Undecoded | Stage::BeforeSteps => current_inputs.source,
            });
        let named = letter.columns.clone().map(|columns| Input {
            format: Format::Csv,
            columns,
        });
        named
            .or_else(|| Some(Records::of(open.earlier_queue.as_ref()?)?.input))
            .or(current_inputs)
    }
}

/// Why the sink must not get these records. Only it knows whether its deletes are soft, so that it
/// can take changes late. In a dry run, each sink is asked, and logs its warnings.
async fn check_sink(
    endpoints: &ConfiguredPipeline,
    source: QueueSource,
    is_dry: bool,
) -> Result<Option<LeftOutReason>, Failure> {
    let id = source.queue.sink.clone();
    let input = source.input();
    let Some(endpoints) = endpoints.replaying(source) else {
        return Ok(None);
    };
    let Some(config) = endpoints.config.sinks.get(&id) else {
        return Ok(None);
    };
    let keys = config
        .config_json
        .parse::<serde_json::Value>()
        .unwrap_or_default();
    let deletes = keys
        .get("deleted")
        .and_then(serde_json::Value::as_str)
        .is_some_and(|field| field != "false");
    let has_changes = deletes || endpoints.config.source.kind().gives_changes();
    let checks = deletes
        && endpoints
            .plugins
            .get(&config.plugin)
            .and_then(|plugin| ChecksReplay::of(plugin))
            .is_some_and(|checks| checks.0);
    if has_changes && !checks {
        return Ok(Some(LeftOutReason::UncheckedChange(id)));
    }
    let inputs = endpoints
        .config
        .settings
        .steps
        .inputs(&input)
        .await
        .map_err(incomplete)?;
    let Some(sink) = endpoints
        .sink(id.clone(), config, &inputs)
        .filter(|_| has_changes || is_dry)
    else {
        return Ok(None);
    };
    let refusal = if has_changes {
        LeftOutReason::RefusedChange
    } else {
        LeftOutReason::SinkRefuses
    };
    Ok(sink
        .probe()
        .await
        .err()
        .map(|error| refusal(id, error.message().to_owned())))
}
