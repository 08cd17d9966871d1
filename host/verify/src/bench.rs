//! The state that all cases share: the plugin, its config, the test records, and the timings of
//! calls.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Mutex, OnceLock, PoisonError};
use std::time::Duration;

use weir_config::SinkConfig;
use weir_config::verify::{Refused, TargetFailure, VerifyConfig};
use weir_engine::{Plugin, TableFacts, Unordered};
use weir_pipeline::clock;
use weir_protocol::{Delivery, Lane, Manifest, PipelineId, SinkId};
use weir_records::schema::Schema;
use weir_records::{Call, OpenRequest, PluginError, Profile, Role};

use crate::answer::SuiteError;
use crate::canonical::Normalizer;
use crate::codes;
use crate::read_back::RowReader;
use crate::samples::{BatchCapacity, Samples};
use crate::target::TargetInspector;
use crate::unchecked::Unchecked;

/// The number of lanes of the test pipeline. Two are enough to test concurrent writes.
pub(super) const LANES: u32 = 2;

/// The sink under test with its config, and everything else that outlives one case.
#[derive(Debug)]
pub(crate) struct TestBench {
    pub(crate) plugin: Plugin,
    pub(crate) sink: SinkConfig,
    pub(crate) id: SinkId,
    /// The profile that the first probe returned.
    pub(crate) profile: Profile,
    /// The largest batch that the profile allows.
    pub(crate) capacity: BatchCapacity,
    pub(crate) samples: Samples,
    pub(crate) target: TargetInspector,
    /// A record that the target refuses, if the user has configured one.
    pub(crate) refused: Option<Refused>,
    /// The ways in which the suite can make single items fail.
    pub(crate) failures: Vec<TargetFailure>,
    /// Whether an update keeps the stored value of a field that it lacks.
    pub(crate) keeps_missing_fields: bool,
    /// Whether the author states that the target cannot tell a forgotten commit from a rollback.
    pub(crate) forgets_commits: bool,
    /// The folder in which the user's commands run.
    pub(crate) folder: PathBuf,
    /// The seeds of the random histories.
    pub(crate) seeds: Range<u64>,
    /// The reason for the first rejection of an ordinary record.
    pub(crate) rejection: OnceLock<String>,
    calls: Mutex<CallTimings>,
    skipped: Mutex<Vec<Unchecked>>,
}

/// The timings of the plugin's calls.
#[derive(Debug, Default)]
struct CallTimings {
    /// The longest duration of each function of the contract.
    slowest: BTreeMap<&'static str, Duration>,
    /// A description of each call that timed out.
    timed_out: Vec<String>,
}

impl TestBench {
    /// Prepares the test records and probes the target. Fails if the probe fails, or if a test
    /// record is larger than the plugin's batches.
    pub(crate) async fn new(
        plugin: Plugin,
        config: VerifyConfig,
        seeds: Range<u64>,
    ) -> Result<Self, SuiteError> {
        let samples = Samples::new(&config).await?;
        let mut target =
            TargetInspector::new(&config, Normalizer::new(&samples, config.refused.as_ref()));
        let id: SinkId = "sink".parse().map_err(SuiteError::internal)?;
        let pipeline: PipelineId = "verify".parse().map_err(SuiteError::internal)?;
        let asked = request(&pipeline, &id, Lane(0), &samples, &config.sink);
        let (prober, plugin) = match samples.schema() {
            Some(schema) => {
                let declared = samples
                    .table()
                    .map_or_else(|| Schema::clone(schema), |table| table.declared());
                let plugin = plugin.with_table(TableFacts {
                    declared,
                    ..TableFacts::default()
                });
                (
                    plugin.with_schemas(vec![schema.clone()]),
                    plugin.with_schemas(Vec::new()),
                )
            }
            None => (plugin.clone(), plugin),
        };
        let probed = prober
            .probe(&asked, &config.sink.grants, &config.sink.limits)
            .await;
        let profile = probed.map_err(|error| not_accepted(&error))?;
        let capacity = BatchCapacity::of(&profile);
        if samples.largest() > capacity.bytes {
            return Err(SuiteError {
                code: codes::VERIFY_SAMPLE,
                message: format!(
                    "the largest record has {} bytes, but the plugin accepts batches of at most \
                     {}; write smaller records under `input`",
                    samples.largest(),
                    capacity.bytes
                ),
            });
        }
        if plugin.is_table() && samples.table().is_some() && !target.can_read() {
            target.rows = Some(RowReader::open(&prober, &asked, &config.sink).await?);
        }
        Ok(Self {
            plugin,
            sink: config.sink,
            id,
            profile,
            capacity,
            samples,
            target,
            refused: config.refused,
            failures: config.failures,
            keeps_missing_fields: config.keeps_missing_fields,
            forgets_commits: config.forgets_commits,
            folder: config.folder,
            seeds,
            rejection: OnceLock::new(),
            calls: Mutex::default(),
            skipped: Mutex::default(),
        })
    }

    /// Opens an instance as a host would.
    pub(crate) async fn open(
        &self,
        pipeline: &PipelineId,
        role: Role,
        lane: Lane,
    ) -> Result<Unordered, PluginError> {
        let asked = request(pipeline, &self.id, lane, &self.samples, &self.sink);
        let opening =
            self.plugin
                .open_unordered(&asked, role, &self.sink.grants, &self.sink.limits);
        self.timed(Call::Open, &format!("open of a {}", role.as_str()), opening)
            .await
    }

    pub(crate) fn manifest(&self) -> Manifest {
        Manifest {
            lanes: LANES,
            source: "verify".to_owned(),
            delivery: Delivery::ExactlyOnce,
            sinks: vec![weir_config::sink_manifest(
                &self.id,
                &self.plugin,
                &self.sink,
                &self.profile,
            )],
            after_silence: false,
            window: None,
            past: Default::default(),
        }
    }

    /// Awaits a call and records its duration.
    pub(crate) async fn timed<T>(
        &self,
        call: Call,
        called: &str,
        answer: impl Future<Output = Result<T, PluginError>>,
    ) -> Result<T, PluginError> {
        let began = clock::now();
        let answer = answer.await;
        let took = clock::now().duration_since(began);
        let mut calls = self.calls.lock().unwrap_or_else(PoisonError::into_inner);
        let slowest = calls.slowest.entry(call.as_str()).or_default();
        *slowest = took.max(*slowest);
        if matches!(&answer, Err(error) if error.code() == weir_records::codes::PLUGIN_TIMEOUT) {
            calls.timed_out.push(called.to_owned());
        }
        answer
    }

    /// Records that a case could not test `what`, and why. The last lines of the report list it
    /// once, with the first reason.
    pub(crate) fn skip(&self, what: impl Into<String>, why: impl Into<String>) {
        let entry = Unchecked::new(what, why);
        let mut skipped = self.skipped.lock().unwrap_or_else(PoisonError::into_inner);
        if skipped.iter().all(|known| known.what != entry.what) {
            skipped.push(entry);
        }
    }

    pub(crate) fn note_rejection(&self, reason: &str) {
        self.rejection.get_or_init(|| reason.to_owned());
    }

    pub(crate) fn skipped(&self) -> Vec<Unchecked> {
        self.skipped
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// The description of the first call that timed out, if any.
    pub(crate) fn timed_out(&self) -> Option<String> {
        self.calls
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .timed_out
            .first()
            .cloned()
    }

    /// The slowest call of each function so far.
    pub(crate) fn slowest(&self) -> BTreeMap<&'static str, Duration> {
        self.calls
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .slowest
            .clone()
    }
}

fn request(
    pipeline: &PipelineId,
    sink: &SinkId,
    lane: Lane,
    samples: &Samples,
    config: &SinkConfig,
) -> OpenRequest {
    OpenRequest {
        pipeline: pipeline.clone(),
        sink: sink.clone(),
        lane,
        lanes: LANES,
        input: samples.input.clone(),
        config_json: config.config_json.clone(),
        arrival: Default::default(),
    }
}

fn not_accepted(error: &PluginError) -> SuiteError {
    let log: String = error
        .log()
        .iter()
        .map(|line| format!("\n    {line}"))
        .collect();
    SuiteError {
        code: codes::VERIFY_TARGET,
        message: format!(
            "the probe failed, so the suite cannot run: {error} [{}]{log}",
            error.code()
        ),
    }
}
