//! Checks one pipeline against its live source and targets, and against what the ledger knows of
//! it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};
use weir_config::SourceConfig;
use weir_engine::Probed;
use weir_ledger::Times;
use weir_ledger::{LedgerError, LedgerReader};
use weir_pipeline::earlier_run::NewPipeline;
use weir_pipeline::reconfigured::{Changes, manifest};
use weir_pipeline::schema_history::SchemaHistory;
use weir_pipeline::stop::Stop;
use weir_pipeline::{Endpoints as _, Sink as _, budget, deferred, filled};
use weir_protocol::question::AnsweredEvents;
use weir_protocol::{PipelineFacts, PipelineId, Positions, SinkId, SinkManifest};
use weir_records::PluginError;
use weir_records::schema::Schema;
use weir_records::source::{Source, SourceError};
use weir_sources::kafka::codes::{BAD_END, BAD_START};
use weir_steps::Inputs;

use super::trial::RecordTrial;
use super::{Findings, Problem, check_budget, keys, schemas};
use crate::endpoints::{ConfiguredPipeline, PluginSink};
use crate::sample;

/// Each probe can take a connection, and a routed pipeline has a sink for each table.
const PROBES_AT_ONCE: usize = 8;

/// What the ledger knows about a pipeline. It is empty for a pipeline that has never run.
#[derive(Default)]
pub(super) struct StoredPipeline {
    facts: Option<(PipelineFacts, Times)>,
    /// The positions of the finished splits.
    finished: Positions,
    /// The sinks whose targets hold records.
    filled: BTreeSet<SinkId>,
    answers: AnsweredEvents,
    /// For a pipeline that has never run, the ledger's pipelines that the configuration lacks.
    pub(super) missing: Vec<PipelineFacts>,
}

impl StoredPipeline {
    pub(super) async fn read(
        reader: &dyn LedgerReader,
        id: &PipelineId,
        answers: AnsweredEvents,
    ) -> Result<Self, LedgerError> {
        let Some(facts) = reader.peek(id).await? else {
            return Ok(Self {
                answers,
                ..Self::default()
            });
        };
        let history = SchemaHistory::read(reader, id).await?;
        Ok(Self {
            filled: filled::by_decisions(&facts, &history),
            facts: Some((facts, reader.times(id).await?)),
            finished: sample::finished(reader, id).await?,
            answers,
            missing: Vec::new(),
        })
    }
}

/// Probes the source and the sinks of a pipeline, and compares them with what the ledger has
/// `stored`.
pub(super) async fn check_pipeline(
    endpoints: &ConfiguredPipeline,
    stored: StoredPipeline,
    plans: bool,
    findings: &mut Findings,
) {
    let id = &endpoints.id;
    endpoints.set_answers(stored.answers.clone());
    let facts = stored.facts.as_ref();
    let mut decided = stored.finished;
    let known = facts.map(|(facts, _)| facts);
    let (mut source, mut inputs) = match ask_source(endpoints).await {
        Ok((source, Some(inputs))) => (source, inputs),
        Ok((_, None)) => {
            let waited = humantime::format_duration(sample::TIME_LIMIT);
            findings.notes.push(format!(
                "pipeline {id}: the source did not report its record format within {waited}, so \
                 the sinks were not checked"
            ));
            return;
        }
        Err(stop) => return findings.stop(id, stop),
    };
    // The fields of a sample would mix all tables.
    if !endpoints.is_routed() {
        let steps = &endpoints.config.settings.steps;
        findings.warn(id, keys::add(&mut inputs, source.as_mut(), steps).await);
    }
    let scan = schemas::SchemaScan {
        endpoints,
        inputs: &inputs,
        reads_all: plans,
    };
    decided.extend(sample::decided(known));
    let scanned = if endpoints.is_routed() {
        findings.notes.push(format!(
            "pipeline {id}: each routed table is checked against its records when they arrive"
        ));
        Ok(Default::default())
    } else {
        scan.by_sink(&decided, &mut findings.notes).await
    };
    let (next, wanted) = match check_range(endpoints, &decided).await.and(scanned) {
        Ok(next) => next,
        Err(error) => {
            return findings.stop(id, Stop::from_discovery(error));
        }
    };
    let trial = RecordTrial::of(endpoints, &inputs, &decided, wanted).await;
    trial.report_source(endpoints, findings);
    let sinks = probe_sinks(
        endpoints,
        &inputs,
        next,
        &trial,
        (known, &stored.filled),
        findings,
    )
    .await;
    // A deferred sink loses no transaction when a key expires, so it never causes a replay.
    let replay_within = sinks
        .iter()
        .filter(|sink| !deferred::is_deferred(sink))
        .filter_map(budget::lifetime)
        .max();
    if known.is_none() {
        source.note_new_pipeline(false);
    }
    match source.probe(replay_within).await {
        Ok(warnings) => findings.warn(id, warnings),
        Err(error) => findings.stop(id, Stop::from_discovery(error)),
    }
    if known.is_none() && !stored.answers.allows_new_start() {
        let manifest = manifest(&endpoints.config.settings, source.identity(), sinks.clone());
        let new = NewPipeline {
            manifest: &manifest,
            source: source.as_ref(),
        };
        let stop = stored
            .missing
            .iter()
            .find_map(|old| new.check_against(old).err());
        findings.warn(id, stop.map(|stop| Problem::of(Some(id), stop).message));
    }
    compare_with_ledger(
        endpoints,
        source.as_ref(),
        sinks,
        (facts, &stored.answers),
        findings,
    );
}

/// Probes all sinks of a pipeline, with their `next` schemas and the records of `trial`.
/// Returns the sinks' entries for the manifest.
async fn probe_sinks(
    endpoints: &ConfiguredPipeline,
    inputs: &Inputs,
    mut next: BTreeMap<SinkId, Vec<Arc<Schema>>>,
    trial: &RecordTrial,
    (facts, filled): (Option<&PipelineFacts>, &BTreeSet<SinkId>),
    findings: &mut Findings,
) -> Vec<SinkManifest> {
    let ConfiguredPipeline { id, config, .. } = endpoints;
    let probes = config.all_sinks().filter_map(|(sink, sink_config)| {
        let next = next.remove(&sink).unwrap_or_default();
        let sink = endpoints.sink(sink, sink_config, inputs)?;
        let records = if sink.takes_dead_letters() || endpoints.is_routed() {
            Vec::new()
        } else {
            trial.records()
        };
        Some(async move {
            let filled = facts.filter(|_| filled.contains(&sink.id));
            let planned = plan(&sink, next, records, filled).await;
            let answer = planned.map(|probed| (sink.manifest(&probed.profile), probed));
            (sink.id.clone(), sink_config, answer)
        })
    });
    let mut sinks = Vec::new();
    let answers: Vec<_> = stream::iter(probes)
        .buffered(PROBES_AT_ONCE)
        .collect()
        .await;
    for (sink, sink_config, answer) in answers {
        match answer {
            Ok((entry, probed)) => {
                let Probed {
                    profile,
                    statements,
                    rejected,
                } = probed;
                trial
                    .report_sink(endpoints, &sink, &rejected, findings)
                    .await;
                findings
                    .statements
                    .insert((id.clone(), sink.clone()), statements);
                if let Some(problem) =
                    check_budget(id, &config.settings, &sink, sink_config, &profile)
                    && !findings.problems.contains(&problem)
                {
                    findings.problems.push(problem);
                }
                findings.profiles.insert((id.clone(), sink), profile);
                sinks.push(entry);
            }
            Err(error) => {
                findings.stop(id, Stop::from_plugin(&sink, error));
                // The sink's target is unknown, so assume that it has not changed.
                sinks.extend(facts.and_then(|facts| facts.manifest.sink(&sink)).cloned());
            }
        }
    }
    sinks
}

/// Reports what the next start would ask or refuse, because the pipeline differs
/// from the one in the ledger.
fn compare_with_ledger(
    endpoints: &ConfiguredPipeline,
    source: &dyn Source,
    sinks: Vec<SinkManifest>,
    (facts, answers): (Option<&(PipelineFacts, Times)>, &AnsweredEvents),
    findings: &mut Findings,
) {
    let ConfiguredPipeline { id, config, .. } = endpoints;
    let mut manifest = manifest(&config.settings, source.identity(), sinks);
    let mut known = facts.map(|(facts, _)| facts.clone());
    if let Some(known) = known.as_ref().filter(|_| endpoints.is_routed()) {
        manifest.past.tables.clone_from(&known.manifest.past.tables);
    }
    if let Some(known) = &mut known {
        weir_pipeline::target_names::clean_facts(known, &manifest.sinks);
    }
    match Changes::find(known.as_ref(), &mut manifest, &config.settings, answers) {
        Ok(changes) => {
            let times = facts.map(|(_, times)| times.clone()).unwrap_or_default();
            let problem = |stop| Problem::of(Some(id), stop);
            // Only a start records a question, so a question must not fail the check before it.
            let question = changes.question(&times, source).map(problem);
            match changes.refusal() {
                Some(stop) => findings.problems.push(problem(stop)),
                None => findings.warn(id, question.map(|it| it.message)),
            }
        }
        Err(error) => findings.stop(id, error.into()),
    }
}

/// Probes a sink, and lets it plan its statements. A sink plans differently for a table that has
/// received records, but only the probe tells which table the sink writes to. So the probe is
/// repeated if the ledger shows that this table is filled. `filled` has the pipeline's facts if the
/// sink has delivered records.
async fn plan(
    sink: &PluginSink,
    next: Vec<Arc<Schema>>,
    records: Vec<Vec<u8>>,
    filled: Option<&PipelineFacts>,
) -> Result<Probed, PluginError> {
    let probed = sink.plan(next.clone(), records.clone()).await?;
    let follows = probed.profile.table.follows && !sink.takes_dead_letters();
    let is_filled = filled
        .filter(|_| follows)
        .and_then(|facts| facts.manifest.sink(&sink.id))
        .is_some_and(|old| old.writes_where(&sink.manifest(&probed.profile)));
    if is_filled && (next.is_empty() || !probed.statements.is_empty()) {
        sink.note_filled();
        return sink.plan(next, records).await;
    }
    Ok(probed)
}

/// Opens the pipeline's source, and returns it with the record formats of the steps and sinks. The
/// formats are `None` if the source does not report its own within `sample::TIME_LIMIT`.
pub(super) async fn ask_source(
    endpoints: &ConfiguredPipeline,
) -> Result<(Box<dyn Source>, Option<Inputs>), Stop> {
    let mut source = endpoints.source().map_err(Stop::from_discovery)?;
    let Some(input) = sample::prepare(source.as_mut())
        .await
        .map_err(Stop::from_discovery)?
    else {
        return Ok((source, None));
    };
    let inputs = endpoints.config.settings.steps.inputs(&input).await;
    Ok((source, Some(inputs.map_err(Stop::from_discovery)?)))
}

/// Fails if a Kafka source cannot begin at its `start`, or cannot reach its `end`. The other errors
/// of a source are found by its probe.
async fn check_range(
    endpoints: &ConfiguredPipeline,
    decided: &Positions,
) -> Result<(), SourceError> {
    let SourceConfig::Kafka(source) = &endpoints.config.source else {
        return Ok(());
    };
    let offsets = source.offsets(&endpoints.folder, (decided, None));
    match tokio::time::timeout(sample::TIME_LIMIT, offsets).await {
        Ok(Err(error))
            if [BAD_START, BAD_END].contains(&error.code) && error.question.is_none() =>
        {
            Err(error)
        }
        _ => Ok(()),
    }
}
