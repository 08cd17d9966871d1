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

use super::letters::Letter;
use super::open::Open;
use super::{Failure, LeftOut, Reason, ReplayArgs, Risk, incomplete};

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
    places: Vec<String>,
}

struct Planner<'a> {
    ends: &'a ConfiguredPipeline,
    args: &'a ReplayArgs,
    /// The pipeline's present formats, for letters that name no columns.
    usual: Option<Inputs>,
    /// The steps, opened for this input.
    chain: Option<(Input, Chain)>,
    plan: Plan,
}

impl Plan {
    pub(super) async fn of(
        ends: &ConfiguredPipeline,
        store: &Arc<dyn Queues>,
        args: &ReplayArgs,
        letters: &[Open],
        left_out: &mut LeftOut,
    ) -> Result<Self, Failure> {
        let mut planner = Planner {
            ends,
            args,
            usual: usual_inputs(ends).await,
            chain: None,
            plan: Self::default(),
        };
        for open in letters {
            match &open.copies[..] {
                [] => {}
                [letter] => planner
                    .add(open, letter, left_out)
                    .await
                    .unwrap_or_else(|why| left_out.add(&why, &letter.at)),
                copies => copies
                    .iter()
                    .for_each(|letter| left_out.add(&Reason::CopiesDiffer, &letter.at)),
            }
        }
        let mut plan = Self::default();
        for (id, planned) in planner.plan.queues {
            if let Some(why) = ask_sink(
                ends,
                QueueSource {
                    queue: planned.queue.clone(),
                    store: store.clone(),
                },
                args.dry,
            )
            .await?
            {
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

async fn usual_inputs(ends: &ConfiguredPipeline) -> Option<Inputs> {
    let input = match ends.input() {
        Input {
            format: Format::Csv,
            ..
        } => tokio::time::timeout(HEADER_PATIENCE, ends.source().ok()?.prepare())
            .await
            .ok()?
            .ok()?,
        input => input,
    };
    ends.config.settings.steps.inputs(&input).await.ok()
}

impl Planner<'_> {
    async fn add(
        &mut self,
        open: &Open,
        letter: &Letter,
        left_out: &mut LeftOut,
    ) -> Result<(), Reason> {
        let risks = [
            (Risk::ReadAgain, open.may_be_read_again),
            (Risk::NoId, !letter.has_id()),
            (Risk::Cut, letter.value_is_cut == Some(true)),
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
                left_out.add(&why, &letter.at);
            }
        }
        Ok(())
    }

    fn add_to(
        &mut self,
        sink: &SinkId,
        format: &Records,
        letter: &Letter,
        entry: Entry,
    ) -> Result<(), Reason> {
        let config = self
            .ends
            .config
            .sinks
            .get(sink)
            .ok_or_else(|| Reason::SinkIsGone(sink.clone()))?;
        let was_sent = self
            .ends
            .plugins
            .get(&config.plugin)
            .is_some_and(|plugin| plugin.is_deferred())
            && letter.refusals.iter().any(|by| by.sink.is_some());
        if was_sent && letter.stored_nothing != Some(true) {
            self.allow(Risk::MaybeStored)?;
        }
        let queue = queue::new(&self.ends.id, sink, format).map_err(Reason::NoQueue)?;
        let planned = self.plan.queues.entry(queue.id.clone()).or_insert(Planned {
            queue,
            entries: Vec::new(),
            places: Vec::new(),
        });
        planned.entries.push(entry);
        planned.places.push(letter.at.clone());
        Ok(())
    }

    fn allow(&self, risk: Risk) -> Result<(), Reason> {
        if self.args.accept.contains(&risk) {
            Ok(())
        } else {
            Err(Reason::NotAccepted(risk))
        }
    }

    /// Whether it is certain that a value which a sink has got had passed no step. A table or a
    /// part keeps no `stage`.
    fn has_passed_no_step(&self, open: &Open, letter: &Letter) -> bool {
        let steps = &self.ends.config.settings.steps;
        match &open.earlier {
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
        open: &Open,
        letter: &Letter,
    ) -> Result<(Records, Vec<Vec<u8>>), Reason> {
        let (steps, source) = (
            &self.ends.config.settings.steps,
            self.ends.config.source.kind(),
        );
        let mut stage = letter
            .stage
            .unwrap_or_else(|| stage_from_message(&letter.refusals));
        let before_steps = stage != Stage::AfterSteps || self.has_passed_no_step(open, letter);
        if self.args.reprocess && stage == Stage::AfterSteps {
            stage = if before_steps {
                Stage::BeforeSteps
            } else {
                return Err(Reason::HasPassedSteps);
            };
        }
        let has_reached_sinks =
            open.earlier.is_some() || letter.refusals.iter().all(|by| by.sink.is_some());
        if steps.window.is_some()
            && !(has_reached_sinks
                && (stage == Stage::AfterSteps || open.earlier.is_some() && !self.args.reprocess))
        {
            return Err(Reason::BeforeWindow);
        }
        let input = self.input(open, letter, stage).ok_or(Reason::NoColumns)?;
        let decode = |value| {
            source
                .decode_again(value, input.columns.len(), stage != Stage::Undecoded)
                .ok_or(Reason::StillUndecoded)
        };
        let decoded = letter
            .value()
            .filter(|_| self.args.reprocess)
            .map(decode)
            .transpose()?;
        if decoded.is_none() && stage == Stage::Undecoded && source.rewrites_values() {
            return Err(Reason::Undecoded);
        }
        let value = decoded.as_deref().or(letter.value());
        if let Some(value) = value {
            weir_steps::check_record(&input, value).map_err(Reason::BadValue)?;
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
        let failed = |error| Reason::StepsFail(format!("{error}"));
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
            Some(rejection) => Err(Reason::StillRejected(rejection.reason.clone())),
            None => Ok((format, passed.values.values().map(encode).collect())),
        }
    }

    /// The format of a letter's value.
    fn input(&self, open: &Open, letter: &Letter, stage: Stage) -> Option<Input> {
        let late = self
            .ends
            .config
            .settings
            .steps
            .window
            .iter()
            .flat_map(|window| &window.late);
        let is_late = late.into_iter().any(|late| open.sinks.contains(late));
        let usual = self.usual.clone().map(|usual| match stage {
            Stage::AfterSteps if is_late => usual.window,
            Stage::AfterSteps => usual.sinks,
            Stage::Undecoded | Stage::BeforeSteps => usual.source,
        });
        let named = letter.columns.clone().map(|columns| Input {
            format: Format::Csv,
            columns,
        });
        named
            .or_else(|| Some(Records::of(open.earlier.as_ref()?)?.input))
            .or(usual)
    }
}

/// Why the sink must not get these records. Only it knows whether its deletes are soft, so that it
/// can take changes late. In a dry run, each sink is asked, and logs its warnings.
async fn ask_sink(
    ends: &ConfiguredPipeline,
    source: QueueSource,
    is_dry: bool,
) -> Result<Option<Reason>, Failure> {
    let id = source.queue.sink.clone();
    let input = source.input();
    let Some(ends) = ends.replaying(source) else {
        return Ok(None);
    };
    let Some(config) = ends.config.sinks.get(&id) else {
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
    let has_changes = deletes || ends.config.source.kind().gives_changes();
    let checks = deletes
        && ends
            .plugins
            .get(&config.plugin)
            .and_then(|plugin| ChecksReplay::of(plugin))
            .is_some_and(|checks| checks.0);
    if has_changes && !checks {
        return Ok(Some(Reason::UncheckedChange(id)));
    }
    let inputs = ends
        .config
        .settings
        .steps
        .inputs(&input)
        .await
        .map_err(incomplete)?;
    let Some(sink) = ends
        .sink(id.clone(), config, &inputs)
        .filter(|_| has_changes || is_dry)
    else {
        return Ok(None);
    };
    let refusal = if has_changes {
        Reason::RefusedChange
    } else {
        Reason::SinkRefuses
    };
    Ok(sink
        .probe()
        .await
        .err()
        .map(|error| refusal(id, error.message().to_owned())))
}
