//! `weir status` shows one line per sink, and the lease holder. It does not disturb a running
//! host.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::{Value, json};
use weir_config::Draft;
use weir_ledger::{Holder, LedgerReader, Pause, Times};
use weir_pipeline::host_status::{HostStatus, PipelineStatus};
use weir_pipeline::letter_limits::LetterCount;
use weir_pipeline::owed::Owed;
use weir_pipeline::schema_history::SchemaHistory;
use weir_pipeline::window::WindowProgress;
use weir_pipeline::{delivered, questions};
use weir_protocol::notes::Note;
use weir_protocol::question::Question;
use weir_protocol::{Epoch, PipelineFacts, PipelineId, SinkId};
use weir_service::units::{ago, counted, grouped, time};
use weir_service::window_status;

use super::Failure;
use super::args::StatusArgs;
use super::copies::paused_pattern;
use super::epochs::dead_letters;
use super::ledger::{history, open_read_only, unknown_pipeline, window_state};
use super::output::{Output, table};
use super::resolve::{describe, left_out_table};
use crate::error::Exit;

/// A pattern with more copies is summed up in one line.
const COPIES_LISTED: usize = 10;

pub(super) async fn status(args: StatusArgs, output: Output) -> Result<Exit, Failure> {
    let draft = args.config.draft()?;
    let reader = open_read_only(&draft.clone().ledger()?).await?;
    let known = reader.pipelines().await?;
    let mut asked = reader.questions().await?;
    let is_wanted = |id: &PipelineId| {
        let mut only = args.pipeline.iter();
        only.all(|only| only == id || draft.pattern_of(id.as_str()) == Some(only.as_str()))
    };
    asked.retain(|id, _| is_wanted(id));
    // A pipeline can have a question before its first start.
    if let Some(wanted) = args.pipeline.as_ref().filter(|_| asked.is_empty())
        && !draft.is_pattern(wanted.as_str())
        && !known.iter().any(|summary| summary.pipeline == *wanted)
    {
        let names = known.iter().map(|summary| summary.pipeline.as_str());
        return Err(unknown_pipeline(wanted, "the ledger", names));
    }
    let mut open = BTreeMap::from_iter(asked.keys().map(|id| (id, questions::open(&asked, id))));
    open.retain(|_, questions| !questions.is_empty());
    let mut pipelines = pipelines(reader.as_ref(), is_wanted, &draft).await?;
    let holder = reader.holder().await?;
    let here = Holder::this_process()
        .map_err(|error| Failure::internal(format!("cannot identify this process: {error}")))?;
    let gone = holder.as_ref().is_some_and(|holder| holder.is_gone(&here));
    let mut host_status = match reader.host_status().await? {
        Some(bytes) if !gone => HostStatus::read(&bytes),
        _ => Default::default(),
    };
    let outdated_for = host_status.outdated_for(weir_service::clock::now_ms());
    for one in &mut pipelines {
        let is_reported = host_status.get(&one.facts.pipeline).is_some();
        one.is_state_unknown = is_reported && outdated_for.is_some();
    }
    if outdated_for.is_some() {
        host_status = HostStatus::default();
    }
    for one in &mut pipelines {
        one.live_status = host_status.get(&one.facts.pipeline).cloned();
    }
    if output.json {
        let lease = holder.as_ref().map(|holder| {
            let mut lease = json!({ "holder": holder, "gone": gone });
            if let (Some(fields), Some(age)) = (lease.as_object_mut(), outdated_for) {
                fields.insert("silent_s".to_owned(), age.as_secs().into());
            }
            lease
        });
        let mut pipelines: serde_json::Map<String, Value> = pipelines
            .iter()
            .map(|one| (one.facts.pipeline.to_string(), one.json()))
            .collect();
        // A topic that has got no pipeline is known only to the host.
        for (id, live) in host_status
            .iter()
            .filter(|(id, it)| is_wanted(id) && it.note.is_some())
        {
            let shown = json!({ "state": live.state, "note": live.note });
            pipelines.entry(id.to_string()).or_insert(shown);
        }
        let mut data = json!({ "ledger": reader.id(), "lease": lease, "pipelines": pipelines });
        if let Some(fields) = data.as_object_mut().filter(|_| !open.is_empty()) {
            fields.insert("questions".to_owned(), json!(open));
        }
        output.value(&data);
        return Ok(Exit::Done);
    }
    let summaries = match args.pipeline {
        None => sum_up_patterns(&draft, &mut pipelines),
        Some(_) => Vec::new(),
    };
    if args.verbose {
        show_epochs(&pipelines, output);
    } else {
        show_records(reader.as_ref(), &pipelines, output).await?;
    }
    for summary in &summaries {
        output.tell(summary);
    }
    for (id, live_status) in host_status.iter().filter(|(id, _)| is_wanted(id)) {
        if let Some(note) = &live_status.note {
            output.tell(&format!("{id}: {}: {note}", live_status.shown_state()));
        }
    }
    for (id, questions) in &open {
        let note = host_status.get(id).and_then(|status| status.note.as_ref());
        let is_shown =
            |question: &Question| note.is_some_and(|it| it.contains(&question.instructions(id)));
        for asked in questions.iter().filter(|it| !is_shown(&it.question)) {
            output.tell(&describe(id, asked));
        }
    }
    for (id, questions) in &asked {
        for answered in questions {
            if let Some(table) = left_out_table(answered) {
                output.tell(&format!(
                    "{id}: the records of table {table} are left out. To take it back, run `weir \
                     pause {id}`, `weir resolve {id} {} --as retry` and `weir resume {id}`",
                    answered.question.id
                ));
            }
        }
    }
    for text in pipelines.iter().flat_map(PipelineReport::remarks) {
        output.tell(&text);
    }
    if let Some(reason) = host_status.reload.and_then(|report| report.refusal) {
        output.tell(&format!(
            "the host refused its last reload, and keeps the old configuration: {reason}"
        ));
    }
    output.tell(&about_lease(holder.as_ref(), gone, outdated_for));
    Ok(Exit::Done)
}

/// Takes the untroubled copies of each large pattern out of `pipelines`, and returns a line about
/// each such pattern.
fn sum_up_patterns(draft: &Draft, pipelines: &mut Vec<PipelineReport>) -> Vec<String> {
    let pattern_of = |one: &PipelineReport| draft.pattern_of(one.facts.pipeline.as_str());
    let mut patterns = BTreeMap::<&str, BTreeMap<String, usize>>::new();
    for one in &*pipelines {
        if let Some(pattern) = pattern_of(one) {
            let states = patterns.entry(pattern).or_default();
            *states.entry(one.state("not running")).or_default() += 1;
        }
    }
    patterns.retain(|_, states| states.values().sum::<usize>() > COPIES_LISTED);
    pipelines.retain(|one| {
        one.has_problem() || pattern_of(one).is_none_or(|it| !patterns.contains_key(it))
    });
    let summary = |(pattern, states): (&str, BTreeMap<String, usize>)| {
        let counts = states
            .iter()
            .map(|(state, count)| format!("{count} {state}"));
        format!(
            "{pattern}: {}. The table has only the pipelines with a problem; `weir status \
             {pattern}` lists all",
            Vec::from_iter(counts).join(", ")
        )
    };
    patterns.into_iter().map(summary).collect()
}

/// Says who holds the lease. `outdated_for` is the age of the holder's status, if it is too old.
fn about_lease(holder: Option<&Holder>, is_gone: bool, outdated_for: Option<Duration>) -> String {
    match (holder, outdated_for) {
        (None, _) => "no host holds the ledger's lease".to_owned(),
        (Some(holder), _) if is_gone => format!(
            "no host is running: {holder} held the ledger's lease, but that process has ended"
        ),
        (Some(holder), Some(age)) => format!(
            "{holder} holds the ledger's lease, but has not reported its status for {}. That host \
             has crashed, is frozen, or cannot write to the ledger; check its log",
            time(age)
        ),
        (Some(holder), None) => format!("{holder} holds the ledger's lease"),
    }
}

/// Prints the table of `--verbose`, with one row for each pipeline.
fn show_epochs(pipelines: &[PipelineReport], output: Output) {
    let rows: Vec<Vec<String>> = pipelines.iter().map(PipelineReport::row).collect();
    output.data(&table(
        &[
            "PIPELINE",
            "GENERATION",
            "EPOCH",
            "CHECKPOINT",
            "PENDING COMMITS",
            "PENDING ABORTS",
            "OLDEST",
            "LEFT",
            "STATE",
        ],
        &rows,
    ));
}

/// Prints the default table, with one row for each sink, and notes on what its counts cover.
async fn show_records(
    reader: &dyn LedgerReader,
    pipelines: &[PipelineReport],
    output: Output,
) -> Result<(), Failure> {
    let mut rows = Vec::new();
    let mut limits = Vec::new();
    for one in pipelines {
        let id = &one.facts.pipeline;
        let kept = history(reader, id).await?;
        rows.extend(one.record_rows(&kept));
        if kept
            .decisions
            .first()
            .is_some_and(|first| first.epoch > Epoch::GENESIS.next())
        {
            limits.push(format!(
                "{id}: the counts cover only the last {} epochs",
                kept.decisions.len()
            ));
        }
        limits.extend(one.about_letters(&kept));
    }
    output.data(&table(
        &[
            "PIPELINE",
            "STATE",
            "SOURCE",
            "SINK",
            "TARGET",
            "DELIVERED",
            "DEAD LETTERS",
            "WAITING",
            "SINCE",
        ],
        &rows,
    ));
    for limit in &limits {
        output.tell(limit);
    }
    Ok(())
}

/// Reads the state of the wanted pipelines from the ledger.
async fn pipelines(
    reader: &dyn LedgerReader,
    is_wanted: impl Fn(&PipelineId) -> bool,
    draft: &Draft,
) -> Result<Vec<PipelineReport>, Failure> {
    let known = reader.pipelines().await?;
    let mut pipelines = Vec::new();
    let mut configured = Vec::from_iter(known.iter().map(|it| it.pipeline.to_string()));
    configured.retain(|name| draft.may_have(name));
    configured.extend(draft.pipeline_names());
    let pauses = reader.pauses().await?;
    let letters = reader.open_letters().await?;
    for summary in known.iter().filter(|summary| is_wanted(&summary.pipeline)) {
        // The facts should always exist, because a pipeline is never removed from a ledger.
        let Some(facts) = reader.peek(&summary.pipeline).await? else {
            continue;
        };
        let times = reader.times(&summary.pipeline).await?;
        let owed = Owed::of(&facts, &times)?;
        let configured = configured.iter().any(|name| {
            name == summary.pipeline.as_str()
                || weir_pipeline::queue::is_of(summary.pipeline.as_str(), name)
        });
        let state = window_state(&facts)?;
        let decided_window = (facts.manifest.window.is_some() || state.windows > 0)
            .then(|| WindowProgress::from(&state));
        let open_letters = letters.get(&summary.pipeline).copied().unwrap_or(0);
        let paused_as =
            paused_pattern(&summary.pipeline, draft, &pauses).unwrap_or(&summary.pipeline);
        let pause = pauses.get(&summary.pipeline).or(pauses.get(paused_as));
        pipelines.push(PipelineReport {
            facts,
            decided_window,
            times,
            owed,
            configured,
            open_letters,
            notes: reader.notes(&summary.pipeline).await?,
            schemas: SchemaHistory::read(reader, &summary.pipeline).await?,
            pause: pause.cloned(),
            paused_as: paused_as.clone(),
            live_status: None,
            is_state_unknown: false,
        });
    }
    Ok(pipelines)
}

/// Everything that `weir status` knows about one pipeline.
struct PipelineReport {
    facts: PipelineFacts,
    times: Times,
    owed: Owed,
    /// Whether the configuration file still has this pipeline.
    configured: bool,
    open_letters: u64,
    notes: Vec<Note>,
    schemas: SchemaHistory,
    pause: Option<Pause>,
    /// The name with which `weir resume` ends that pause: the pipeline's own, or its pattern's.
    paused_as: PipelineId,
    /// The progress of the pipeline's window, as of the newest decision.
    decided_window: Option<WindowProgress>,
    /// The pipeline's status as the running host reports it, if a host runs it.
    live_status: Option<PipelineStatus>,
    /// Whether the lease holder ran the pipeline, but has stopped reporting its status.
    is_state_unknown: bool,
}

impl PipelineReport {
    /// The pipeline's state in a table. `not_running` is the text if no host runs the pipeline.
    fn state(&self, not_running: &str) -> String {
        match &self.live_status {
            _ if self.facts.manifest.past.moved => "on Flink".to_owned(),
            _ if self.pause.as_ref().is_some_and(|pause| pause.is_released) => "paused".to_owned(),
            _ if self.pause.is_some() => "pausing".to_owned(),
            Some(live_status) => live_status.shown_state(),
            None if self.is_state_unknown => "unknown".to_owned(),
            None => not_running.to_owned(),
        }
    }

    fn has_problem(&self) -> bool {
        let has_live_problem = |it: &PipelineStatus| {
            it.note.is_some()
                || it.stalled_s.or(it.source_silent_s).is_some()
                || !it.blocked.is_empty()
        };
        let is_left_behind = !self.owed.transactions.is_empty();
        self.live_status
            .as_ref()
            .map_or(is_left_behind, has_live_problem)
            || self.open_letters > 0
            || self.schemas.stop().is_some()
            || !self.schemas.doubts().is_empty()
    }

    /// The progress of the window: from the running host, or else from the newest decision.
    fn window(&self) -> Option<&WindowProgress> {
        self.live_status
            .as_ref()
            .and_then(|live_status| live_status.window.as_ref())
            .or(self.decided_window.as_ref())
    }

    /// The pipeline's rows in the default table, one for each sink. The sink for dead letters has a
    /// row only while it has a transaction to commit. `kept` is the pipeline's stored history.
    fn record_rows(&self, kept: &PipelineFacts) -> Vec<Vec<String>> {
        let state = self.state("not running");
        let letters = grouped(self.open_letters);
        let delivered = delivered::by_sink(kept, &self.notes);
        let rows = kept.manifest.sinks.iter().filter_map(|sink| {
            let owed = || {
                self.owed
                    .transactions
                    .iter()
                    .filter(|owed| owed.sink == sink.sink)
            };
            let age = owed()
                .filter_map(|owed| Some(owed.since.as_ref()?.age))
                .max();
            let names = [
                kept.pipeline.to_string(),
                state.clone(),
                kept.manifest.source.clone(),
                sink.sink.to_string(),
                sink.shown().to_owned(),
            ];
            let counts = [
                grouped(delivered.get(&sink.sink).copied().unwrap_or(0)),
                letters.clone(),
                grouped(owed().map(|owed| owed.records).sum()),
            ];
            // The ledger's figures are those of the time before the move.
            let is_on_flink = self.facts.manifest.past.moved;
            let counts = counts.map(|count| if is_on_flink { "-".to_owned() } else { count });
            (!sink.dead_letters || age.is_some()).then(|| {
                names
                    .into_iter()
                    .chain(counts)
                    .chain(age.map(ago))
                    .collect()
            })
        });
        rows.collect()
    }

    /// A note on the pipeline's open dead letters, if it has any.
    fn about_letters(&self, kept: &PipelineFacts) -> Option<String> {
        let id = &kept.pipeline;
        let records: u64 = kept
            .decisions
            .iter()
            .map(|it| LetterCount::of(it).records)
            .sum();
        let refused = kept
            .decisions
            .iter()
            .map(dead_letters)
            .sum::<u64>()
            .min(self.open_letters);
        let most = if 2 * refused > records {
            "most records were rejected, and "
        } else {
            ""
        };
        let verb = if self.open_letters == 1 { "is" } else { "are" };
        (self.open_letters > 0).then(|| {
            format!(
                "{id}: {most}{} {verb} unresolved; `weir letters {id}` lists the reasons",
                counted(self.open_letters, "dead letter")
            )
        })
    }

    /// The pipeline's row in the table of `--verbose`.
    fn row(&self) -> Vec<String> {
        let left = match (self.owed.transactions.is_empty(), self.owed.left_ms()) {
            (true, _) => String::new(),
            (false, Some(left)) => time(Duration::from_millis(left)),
            (false, None) => "no limit".to_owned(),
        };
        vec![
            self.facts.pipeline.to_string(),
            self.facts.generation.to_string(),
            self.facts.head.epoch.to_string(),
            self.times
                .decided
                .get(&self.facts.head.epoch)
                .map_or_else(|| "-".to_owned(), |decided| ago(decided.age)),
            self.owed.transactions.len().to_string(),
            self.owed.sweeps.len().to_string(),
            self.owed.oldest_ms().map_or_else(
                || "-".to_owned(),
                |oldest| time(Duration::from_millis(oldest)),
            ),
            left,
            self.state("-"),
        ]
    }

    /// Notes to print below the table.
    fn remarks(&self) -> Vec<String> {
        let id = &self.facts.pipeline;
        let mut remarks = Vec::new();
        if !self.configured && !self.owed.transactions.is_empty() {
            remarks.push(format!(
                "{id}: this pipeline is not in the configuration, so its {} transactions stay \
                 uncommitted; `weir explain unsettled-obligations` says what to do",
                self.owed.transactions.len()
            ));
        }
        if let Some(pause) = &self.pause {
            let is_complete = self.owed.transactions.is_empty() && self.owed.sweeps.is_empty();
            remarks.push(match &pause.holder {
                Some(holder) if !pause.is_held_by_host => {
                    format!("{id}: paused; {holder} is running a command on it")
                }
                _ if is_complete => format!(
                    "{id}: paused; `weir resume {}` starts it again",
                    self.paused_as
                ),
                _ => format!(
                    "{id}: paused, with pending commits or aborts; `weir transactions {id}` lists \
                     them"
                ),
            });
        }
        if let Some((_, message)) = self.schemas.stop().filter(|_| self.live_status.is_none()) {
            remarks.push(format!("{id}: stopped at a migration: {message}"));
        }
        for (sink, at_ms) in self.schemas.equal_at() {
            let at = std::time::UNIX_EPOCH + std::time::Duration::from_millis(at_ms.unsigned_abs());
            let at = humantime::format_rfc3339_seconds(at);
            remarks.push(format!(
                "{id}: the copy of sink {sink} was last proven equal at {at}"
            ));
        }
        for doubt in self.schemas.doubts() {
            remarks.push(format!("{id}: {doubt}. {}", doubt.advice(id)));
        }
        if self.facts.manifest.past.moved {
            remarks.push(format!(
                "{id}: moved to Flink; the metrics of the job `weir-{id}` show its progress, and \
                 `weir letters {id}` lists its dead letters"
            ));
        }
        if let Some(live_status) = &self.live_status {
            remarks.extend(live_remarks(live_status).map(|line| format!("{id}: {line}")));
        }
        remarks.extend(
            self.window()
                .into_iter()
                .flat_map(|window| window_status::explain(id, window))
                .map(|line| format!("{id}: {line}")),
        );
        let joined = self.facts.manifest.past.joined.iter();
        remarks.extend(joined.map(|(sink, since)| {
            format!(
                "{id}: sink {sink} has every record from epoch {since} on, but lacks some earlier \
                 records"
            )
        }));
        remarks
    }

    /// The target of each sink of the newest generation, and the epoch since which it has every
    /// record.
    fn sinks(&self) -> Value {
        let manifest = &self.facts.manifest;
        let since = |sink: &SinkId| {
            manifest
                .past
                .joined
                .get(sink)
                .copied()
                .unwrap_or(Epoch::GENESIS.next())
        };
        let sinks = manifest.sinks.iter();
        sinks
            .map(|sink| {
                (
                    sink.sink.to_string(),
                    json!({ "target": sink.target, "complete_from_epoch": since(&sink.sink) }),
                )
            })
            .collect::<serde_json::Map<_, _>>()
            .into()
    }

    fn json(&self) -> Value {
        let live = self.live_status.as_ref();
        let mut data = json!({
            "configured": self.configured,
            "state": live.map(|it| it.state),
            "note": live.map(|it| &it.note),
            "sinks": self.sinks(),
            "generation": self.facts.generation,
            "head": self.facts.head,
            "decided": self.times.decided.get(&self.facts.head.epoch),
            "unconfirmed": self.owed.transactions.len(),
            "sweeps": self.owed.sweeps.iter().map(|sweep| sweep.generation).collect::<Vec<_>>(),
            "undecided_may_exist": self.facts.undecided_may_exist,
            "oldest_ms": self.owed.oldest_ms(),
            "left_ms": self.owed.left_ms(),
            "lag": live.map(|it| it.lag),
            "oldest_open_s": live.map(|it| it.oldest_open_s),
        });
        if let Some(fields) = data.as_object_mut() {
            if let Some(live_status) = &self.live_status
                && !live_status.blocked.is_empty()
            {
                fields.insert("blocked".to_owned(), json!(live_status.blocked));
            }
            if let Some(live_status) = &self.live_status {
                if let Some(seconds) = live_status.stalled_s {
                    fields.insert("stalled_s".to_owned(), seconds.into());
                }
                if let Some(seconds) = live_status.source_silent_s {
                    fields.insert("source_silent_s".to_owned(), seconds.into());
                }
                if live_status.reload_refused {
                    fields.insert("reload_refused".to_owned(), true.into());
                }
            }
            if self.pause.is_some() {
                fields.insert("paused".to_owned(), true.into());
            }
            if let Some(equal_at) = Some(self.schemas.equal_at()).filter(|it| !it.is_empty()) {
                fields.insert("equal_at_ms".to_owned(), json!(equal_at));
            }
            if let doubts @ [_, ..] = self.schemas.doubts().as_slice() {
                fields.insert("may_differ".to_owned(), json!(doubts));
            }
            if self.open_letters > 0 {
                fields.insert("open_letters".to_owned(), self.open_letters.into());
            }
            if self.facts.manifest.past.moved {
                fields.insert("moved".to_owned(), true.into());
            }
            if let Some(window) = self.window() {
                fields.insert("window".to_owned(), json!(window));
            }
        }
        data
    }
}

/// Notes on what the running host reports about one pipeline.
fn live_remarks(status: &PipelineStatus) -> impl Iterator<Item = String> {
    let seconds = |seconds| time(Duration::from_secs(seconds));
    let mut remarks = Vec::new();
    if let Some(stall) = status.stalled_s {
        remarks.push(format!("the next delivery is {} overdue", seconds(stall)));
    }
    if let Some(silence) = status.source_silent_s {
        remarks.push(format!(
            "the source, or a part of it, has not responded for {}",
            seconds(silence)
        ));
    }
    match status.lag {
        Some(lag) => remarks.push(format!("lag: about {lag} records")),
        None if !remarks.is_empty() => remarks.push("lag: unknown".to_owned()),
        None => {}
    }
    remarks.extend(status.blocked.iter().map(|blocked| blocked.message.clone()));
    if let Some(age) = status.oldest_open_s.filter(|age| *age > 0) {
        remarks.push(format!(
            "the oldest open transaction is {} old",
            seconds(age)
        ));
    }
    remarks.into_iter()
}
