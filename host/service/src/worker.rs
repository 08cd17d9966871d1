//! Serves the sink contract over a pipe, for the Flink connector. A worker has no ledger: its
//! caller decides what to commit and abort. docs/internals/design/worker-protocol.md specifies the
//! frames.
//!
//! The protocol calls a worker's sinks its *parts*. Part 0 is the main sink, and part 1 is the
//! optional dead-letter sink.
//!
//! | module | task |
//! | --- | --- |
//! | [`requests`], `fields`, `batch` | read and check the caller's frames |
//! | `writing` | fills the transactions of an epoch, and writes dead letters |
//! | `prepare` | decodes a batch, applies the steps, and cuts the result to the sink's limits |
//! | `output` | drives the writer instance of one sink |
//! | `sink` | opens the instances of one sink, and commits and aborts its transactions |
//! | `sender` | keeps the plugin instance of a deferred sink open |
//! | `sending` | writes to a deferred sink with at-least-once delivery |
//! | `spool_writer`, `deferred` | write and commit the spools of a deferred sink, for exactly-once delivery |
//! | [`files`], `part_notes` | keep spools and notes in the job's shared storage, through the caller |
//! | [`answers`], `error` | encode the worker's frames and errors |

pub mod answers;
mod batch;
mod deferred;
mod error;
mod fields;
pub mod files;
mod output;
mod part_notes;
mod prepare;
pub mod requests;
mod sender;
mod sending;
mod sink;
mod spool_writer;
mod writing;

use weir_config::SinkConfig;
use weir_config::worker::WorkerConfig;
use weir_pipeline::dead_letters;
use weir_records::{Arrival, OpenRequest};

use crate::endpoints::Plugins;
use answers::Answer;
use deferred::SpoolSettings;
pub use error::WorkerError;
use files::CallerFiles;
use requests::{Open, Request};
use sink::WorkerSink;
use writing::EpochWriter;

/// An open worker: one sink, and optionally its dead-letter sink.
pub struct Worker {
    /// The main sink, followed by the dead-letter sink if there is one.
    parts: Vec<WorkerSink>,
    /// The writer instances and their open transactions, or `None` if the worker is a committer.
    writing: Option<EpochWriter>,
}

impl Worker {
    /// Opens the plugin instances for the role that `open` asks for. Returns the worker and the
    /// answer to the `OPEN` frame.
    pub async fn open(
        open: &Open,
        config: WorkerConfig,
        plugins: &Plugins,
        files: &CallerFiles,
    ) -> Result<(Self, Answer), WorkerError> {
        let answers = &config.answers;
        let part = |sink: &weir_protocol::SinkId, config: &SinkConfig, input, facts| {
            let request = OpenRequest {
                pipeline: open.pipeline.clone(),
                sink: sink.clone(),
                lane: open.lane,
                lanes: open.lanes,
                input,
                config_json: config.config_json.clone(),
                arrival: Arrival::default(),
            };
            WorkerSink::new(request, config, plugins, facts, answers.clone())
        };
        let [sink, dead_letter_name] = &open.sinks;
        let source = config.source.as_ref();
        let facts = weir_engine::TableFacts {
            declared: config.steps.types.clone(),
            version: source.and_then(|(source, _)| config.sink.version_offer(source)),
            ..Default::default()
        };
        let mut first = part(sink, &config.sink, config.inputs.sinks.clone(), facts)?;
        first.request.arrival.updates = config.updates;
        let source_has_types = source.is_some_and(|(source, _)| source.converts());
        if config.steps.types.id() != 0 || source_has_types {
            first.plugin = first.plugin.with_schemas(Vec::new());
        }
        let mut parts = vec![first];
        if let Some((letters, _)) = &config.dead_letter {
            parts.push(part(
                dead_letter_name,
                letters,
                dead_letters::input(),
                Default::default(),
            )?);
        }
        let spools = SpoolSettings {
            files: files.clone(),
            is_exactly_once: config.is_exactly_once,
            answers: config.part_answers.clone(),
        };
        for part in &mut parts {
            part.use_spools(&spools);
        }
        let writing = if open.writes {
            Some(EpochWriter::open(&parts, config).await?)
        } else {
            None
        };
        let mut profiles = Vec::new();
        for (index, part) in parts.iter_mut().enumerate() {
            let profile = match writing.as_ref().and_then(|writing| writing.profile(index)) {
                Some(profile) => profile,
                None => part.committer_profile().await?,
            };
            profiles.push(part.describe(profile));
        }
        Ok((Self { parts, writing }, Answer::Opened(profiles)))
    }

    /// Carries out a request that follows `OPEN`.
    pub async fn answer(&mut self, request: Request) -> Result<Answer, WorkerError> {
        match request {
            Request::Hello | Request::Open(_) | Request::Login(..) => {
                Err(WorkerError::protocol("the worker is open already"))
            }
            Request::FileResult(_) => Err(WorkerError::protocol("no FILE frame awaits a result")),
            Request::Begin(transactions, awaited) => self.writing()?.begin(transactions, awaited),
            Request::Batch(incoming) => self.writing()?.write(*incoming).await,
            Request::Precommit => self.writing()?.precommit().await,
            Request::Commit(part, permit) => self.part(part)?.commit(permit).await,
            Request::Abort(part, permit) => {
                if let Some(writing) = &mut self.writing {
                    writing.give_up(&permit.transaction().label).await;
                }
                self.part(part)?
                    .abort(&permit)
                    .await
                    .map(|()| Answer::Aborted)
            }
            Request::Tick(part, last) => self.part(part)?.tick(last).await.map(Answer::Ticked),
        }
    }

    fn writing(&mut self) -> Result<&mut EpochWriter, WorkerError> {
        self.writing
            .as_mut()
            .ok_or_else(|| WorkerError::protocol("a committer does not write"))
    }

    /// The sink with the part number `index`. That sink can be missing, because a restored
    /// checkpoint can hold dead letters for a sink that the job no longer has.
    fn part(&mut self, index: usize) -> Result<&mut WorkerSink, WorkerError> {
        self.parts.get_mut(index).ok_or_else(|| {
            let message = "a transaction of dead letters still has a pending commit or abort, but \
                           the options have no dead-letter sink. Add that sink again";
            WorkerError::new(
                weir_pipeline::codes::UNSETTLED_OBLIGATIONS,
                message.to_owned(),
            )
        })
    }
}
