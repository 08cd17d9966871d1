//! Decides which open dead letters are safe to replay, and turns them into the records that their
//! sinks will get. Planning writes nothing to the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use weir_config::hints::Hint;
use weir_ledger::queues::{Entry, Queue, Queues};
use weir_pipeline::Endpoints as _;
use weir_pipeline::dead_letters::Stage;
use weir_pipeline::queue::{self, QueueSource, Records};
use weir_pipeline::schema_history::SchemaHistory;
use weir_protocol::{PipelineId, SinkId};
use weir_records::{Format, Input};
use weir_service::endpoints::ConfiguredPipeline;
use weir_steps::route::TableReader;
use weir_steps::{Chain, Inputs};

use super::letters::StoredLetter;
use super::open::OpenLetter;
use super::{Failure, LeftOut, LeftOutReason, ReplayArgs, ReplayRisk, incomplete};

/// How long to wait for a CSV source's header. A followed folder may have no file with a header.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// A plugin's promise that its probe refuses a replay that could undo a newer change of a row.
#[derive(Deserialize)]
struct ChecksReplay(bool);

impl Hint for ChecksReplay {
    const KEYWORD: &str = "x-weir-checks-replay";
}

/// The records that a replay will append to the ledger, by the id of their queue.
#[derive(Default)]
pub(super) struct ReplayPlan {
    pub(super) queues: BTreeMap<PipelineId, PlannedQueue>,
}

/// The dead letters that a replay will append to one queue, which serves one sink in one format.
pub(super) struct PlannedQueue {
    pub(super) queue: Queue,
    pub(super) entries: Vec<Entry>,
    /// The location of each entry's dead letter, for messages.
    locations: Vec<String>,
}

/// Builds a [`ReplayPlan`], one dead letter at a time.
struct ReplayPlanner<'a> {
    endpoints: &'a ConfiguredPipeline,
    schemas: &'a SchemaHistory,
    args: &'a ReplayArgs,
    /// The pipeline's current record formats, for dead letters that name no columns. `None` if the
    /// formats could not be determined.
    current_inputs: Option<Inputs>,
    /// The steps before the window, with the input format for which they were opened. The next dead
    /// letter reuses them if it has the same format.
    chain: Option<(Input, Chain)>,
    plan: ReplayPlan,
}

impl ReplayPlan {
    /// Plans the replay of `letters`. Each dead letter that cannot be replayed safely is added to
    /// `left_out` instead.
    pub(super) async fn of(
        (endpoints, schemas): (&ConfiguredPipeline, &SchemaHistory),
        store: &Arc<dyn Queues>,
        args: &ReplayArgs,
        letters: &[OpenLetter],
        left_out: &mut LeftOut,
    ) -> Result<Self, Failure> {
        let mut planner = ReplayPlanner {
            endpoints,
            schemas,
            args,
            current_inputs: current_inputs(endpoints).await,
            chain: None,
            plan: Self::default(),
        };
        for open in letters {
            match &open.copies[..] {
                [] => {}
                [letter] => {
                    if let Err(why) = planner.add(open, letter, left_out).await {
                        left_out.add(&why, &letter.location);
                    }
                }
                copies => {
                    for letter in copies {
                        left_out.add(&LeftOutReason::CopiesDiffer, &letter.location);
                    }
                }
            }
        }
        let mut plan = Self::default();
        for (id, planned) in planner.plan.queues {
            let source = QueueSource {
                queue: planned.queue.clone(),
                store: store.clone(),
            };
            if let Some(why) = check_sink(endpoints, source, args.dry).await? {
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

/// The record formats of the pipeline as it is configured now. Returns `None` if a CSV source gives
/// no header within [`HEADER_TIMEOUT`], or if the source or the steps fail.
async fn current_inputs(endpoints: &ConfiguredPipeline) -> Option<Inputs> {
    let mut input = endpoints.input();
    if matches!(input.format, Format::Csv) {
        let mut source = endpoints.source().ok()?;
        let prepared = tokio::time::timeout(HEADER_TIMEOUT, source.prepare()).await;
        input = prepared.ok()?.ok()?;
    }
    endpoints.config.settings.steps.inputs(&input).await.ok()
}

impl ReplayPlanner<'_> {
    /// Plans a dead letter's records for each sink that lacks them. An error leaves the dead letter
    /// out for all sinks. A reason that concerns only one sink is added to `left_out`.
    async fn add(
        &mut self,
        open: &OpenLetter,
        letter: &StoredLetter,
        left_out: &mut LeftOut,
    ) -> Result<(), LeftOutReason> {
        if open.may_be_read_again {
            self.require_accepted(ReplayRisk::ReadAgain)?;
        }
        if !letter.has_id() {
            self.require_accepted(ReplayRisk::NoId)?;
        }
        if letter.value_is_cut == Some(true) {
            self.require_accepted(ReplayRisk::Cut)?;
        }
        let (format, records) = self.records(open, letter).await?;
        let entry = Entry {
            letter: open.key.clone(),
            name: open.name.clone(),
            hash: letter.hash(),
            records,
        };
        let tables = self.sinks_of_records(open, &format, &entry.records)?;
        for sink in &open.sinks {
            let mut entry = entry.clone();
            if let Some(tables) = &tables {
                let mut is_own = tables.iter().map(|sinks| sinks.contains(sink));
                entry.records.retain(|_| is_own.next().unwrap_or(false));
                if entry.records.is_empty() {
                    continue;
                }
            }
            if let Err(why) = self.add_to(sink, &format, letter, entry) {
                left_out.add(&why, &letter.location);
            }
        }
        Ok(())
    }

    /// In a pipeline with `route`, the sinks of each record's table. Fails unless the pipeline
    /// writes all these tables, and the dead letter is open for one of their sinks.
    fn sinks_of_records(
        &self,
        open: &OpenLetter,
        format: &Records,
        records: &[Vec<u8>],
    ) -> Result<Option<Vec<Vec<SinkId>>>, LeftOutReason> {
        let config = &self.endpoints.config;
        let Some(route) = &config.settings.route else {
            return Ok(None);
        };
        let mut reader =
            TableReader::new(&route.field, &format.input).map_err(LeftOutReason::BadValue)?;
        let sinks_of = |record: &Vec<u8>| {
            let table = queue::table_of(record, &mut reader)
                .and_then(|table| route.check(&table).map(|()| table))
                .map_err(LeftOutReason::StillRejected)?;
            let sinks = Vec::from_iter(config.sinks_of_table(&table).map(|(sink, _)| sink));
            if !route.writes(&table) || !sinks.iter().any(|sink| open.sinks.contains(sink)) {
                return Err(LeftOutReason::OtherTable(table));
            }
            if self
                .schemas
                .of_table(&table)
                .is_some_and(|it| open.is_outdated(it))
            {
                return Err(LeftOutReason::Outdated);
            }
            Ok(sinks)
        };
        records
            .iter()
            .map(sinks_of)
            .collect::<Result<_, _>>()
            .map(Some)
    }

    /// Adds `entry` to the planned queue for `sink` and `format`. Fails if the sink is no longer
    /// configured, or if its target may already hold the record and the operator has not accepted
    /// that.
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
        if was_sent && !letter.is_certainly_missing() {
            self.require_accepted(ReplayRisk::MaybeStored)?;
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

    /// Fails unless the operator has named `risk` in `--accept`.
    fn require_accepted(&self, risk: ReplayRisk) -> Result<(), LeftOutReason> {
        if self.args.accept.contains(&risk) {
            Ok(())
        } else {
            Err(LeftOutReason::NotAccepted(risk))
        }
    }

    /// Whether it is certain that a value which a sink has refused had passed no step. A missing
    /// `stage` does not prove that, because dead letters from a table or from a deferred sink's
    /// part never have one.
    fn has_passed_no_step(&self, open: &OpenLetter, letter: &StoredLetter) -> bool {
        let steps = &self.endpoints.config.settings.steps;
        match &open.earlier_queue {
            Some(queue) => Records::of(queue).is_some_and(|records| records.before_steps),
            None => {
                let had_steps = open.is_behind_steps.unwrap_or(!steps.is_empty());
                letter.stage.is_none() && steps.window.is_none() && !had_steps
            }
        }
    }

    /// Turns a dead letter into encoded queue records, and returns them with their format. A value
    /// that has not passed the steps passes them now, which can give any number of records.
    async fn records(
        &mut self,
        open: &OpenLetter,
        letter: &StoredLetter,
    ) -> Result<(Records, Vec<Vec<u8>>), LeftOutReason> {
        let steps = &self.endpoints.config.settings.steps;
        let source = self.endpoints.config.source.kind();
        let mut stage = letter.stage();
        let before_steps = stage != Stage::AfterSteps || self.has_passed_no_step(open, letter);
        if self.args.reprocess && stage == Stage::AfterSteps {
            if !before_steps {
                return Err(LeftOutReason::HasPassedSteps);
            }
            stage = Stage::BeforeSteps;
        }
        let is_from_replay = open.earlier_queue.is_some();
        let has_reached_sinks =
            is_from_replay || letter.refusals.iter().all(|by| by.sink.is_some());
        let repeats_replay = is_from_replay && !self.args.reprocess;
        let is_past_window = has_reached_sinks && (stage == Stage::AfterSteps || repeats_replay);
        if steps.window.is_some() && !is_past_window {
            return Err(LeftOutReason::BeforeWindow);
        }
        let input = self
            .input(open, letter, stage)
            .ok_or(LeftOutReason::NoColumns)?;
        let decoded = if self.args.reprocess
            && let Some(value) = letter.value()
        {
            let is_decoded = stage != Stage::Undecoded;
            let decoded = source.decode_again(value, &input.columns, is_decoded);
            Some(decoded.ok_or(LeftOutReason::StillUndecoded)?)
        } else {
            None
        };
        if decoded.is_none() && stage == Stage::Undecoded && source.rewrites_values() {
            return Err(LeftOutReason::Undecoded);
        }
        let value = decoded.as_deref().or(letter.value());
        if let Some(value) = value {
            weir_steps::check_record(&input, value).map_err(LeftOutReason::BadValue)?;
        }
        if stage == Stage::AfterSteps || steps.before.is_empty() {
            let format = Records {
                input,
                before_steps,
                is_fix: false,
            };
            let record = queue::encode(value, Some(letter.metadata()));
            return Ok((format, vec![record]));
        }
        self.apply_steps(input, value, letter).await
    }

    /// Passes a dead letter's `value`, which has the format `input`, through the steps before the
    /// window. Returns the encoded results with their format.
    async fn apply_steps(
        &mut self,
        input: Input,
        value: Option<&[u8]>,
        letter: &StoredLetter,
    ) -> Result<(Records, Vec<Vec<u8>>), LeftOutReason> {
        let steps = &self.endpoints.config.settings.steps;
        let encode = |value: Option<&[u8]>| queue::encode(value, Some(letter.metadata()));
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
            is_fix: false,
        };
        self.chain = Some((input, chain));
        match passed.rejected.first() {
            Some(rejection) => Err(LeftOutReason::StillRejected(rejection.reason.clone())),
            None => Ok((format, passed.values.values().map(encode).collect())),
        }
    }

    /// The format of a dead letter's value: CSV if the dead letter names its columns, otherwise the
    /// format of its earlier replay, otherwise the pipeline's current format at `stage`.
    fn input(&self, open: &OpenLetter, letter: &StoredLetter, stage: Stage) -> Option<Input> {
        let window = &self.endpoints.config.settings.steps.window;
        let is_late = window
            .iter()
            .flat_map(|window| &window.late)
            .any(|late_sink| open.sinks.contains(late_sink));
        if let Some(columns) = letter.columns.clone() {
            return Some(Input {
                format: Format::Csv,
                columns,
            });
        }
        if let Some(queue) = &open.earlier_queue
            && let Some(records) = Records::of(queue)
        {
            return Some(records.input);
        }
        let current = self.current_inputs.clone()?;
        Some(match stage {
            Stage::AfterSteps if is_late => current.window,
            Stage::AfterSteps => current.sinks,
            Stage::Undecoded | Stage::BeforeSteps => current.source,
        })
    }
}

/// Returns the reason why a queue's sink must not get the queue's records, or `None` if it may.
///
/// A sink that gets change events is probed, because only the sink knows whether its deletes are
/// soft, which it needs to accept changes late. In a dry run, every sink is probed, and logs its
/// warnings.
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
    let checks_replay = deletes
        && endpoints
            .plugins
            .get(&config.plugin)
            .and_then(|plugin| ChecksReplay::of(plugin))
            .is_some_and(|checks| checks.0);
    if has_changes && !checks_replay {
        return Ok(Some(LeftOutReason::UncheckedChange(id)));
    }
    let inputs = endpoints
        .config
        .settings
        .steps
        .inputs(&input)
        .await
        .map_err(incomplete)?;
    let Some(sink) = endpoints.sink(id.clone(), config, &inputs) else {
        return Ok(None);
    };
    if !has_changes && !is_dry {
        return Ok(None);
    }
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
