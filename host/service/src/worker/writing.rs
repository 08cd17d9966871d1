//! Fills the transactions of a writing worker: records go to the main sink, and refused records go
//! to the dead-letter sink.

use weir_config::worker::WorkerConfig;
use weir_pipeline::codes::RECORD_REJECTED;
use weir_pipeline::dead_letters::stream::{Letter, LetterStream};
use weir_pipeline::schemas::Declared;
use weir_pipeline::stop::Stop;
use weir_protocol::question::{AnsweredEvents, Question};
use weir_protocol::{Code, Label, Refusal, SplitId, Stage, Transaction};
use weir_records::schema::Schema;
use weir_records::{Batch, Profile, Rejection};
use weir_sources::codes::RECORD_TOO_LONG;
use weir_sources::kafka::BatchDecoder;
use weir_steps::{RECORDS_BEFORE_QUESTION, Steps};

use super::WorkerError;
use super::answers::Answer;
use super::batch::BatchFrame;
use super::output::SinkOutput;
use super::prepare::{BatchPreparer, RefusedRecord};
use super::sink::WorkerSink;

/// The writers of a worker's sinks, and the state of their current epoch.
pub(super) struct EpochWriter {
    steps: Steps,
    answers: AnsweredEvents,
    prepare: BatchPreparer,
    sink: SinkOutput,
    /// The writer of the dead-letter sink, and the stream that batches and limits its dead letters.
    letters: Option<(SinkOutput, LetterStream)>,
    /// Whether to drop records that cannot be decoded or that a step rejects, because another
    /// worker writes their dead letters.
    drops_unreadable: bool,
    state: EpochState,
}

enum EpochState {
    Idle,
    Begun(OpenEpoch),
    /// A transaction has lost records through this error, so nothing may be prepared any more.
    Failed(WorkerError),
}

/// The open epoch, from `BEGIN` to `PRECOMMIT`.
struct OpenEpoch {
    /// The transaction of each sink, indexed by part number.
    transactions: Vec<Transaction>,
    /// The split that the worker assigns to records without an id. It is named after the epoch's
    /// label.
    unnamed_split: SplitId,
    /// The number of records without an id in this epoch so far.
    unnamed_records: u64,
}

impl EpochWriter {
    pub(super) async fn open(
        parts: &[WorkerSink],
        config: WorkerConfig,
    ) -> Result<Self, WorkerError> {
        let WorkerConfig { steps, inputs, .. } = config;
        let chain = if steps.before.is_empty() {
            None
        } else {
            Some(steps.open_before(&inputs.source).await?)
        };
        let sink = SinkOutput::open(
            parts
                .first()
                .ok_or_else(|| Stop::internal("a worker has no sink".to_owned()))?,
        )
        .await?;
        let mut letters = None;
        if let Some((part, (_, limits))) = parts.get(1).zip(config.dead_letter) {
            let stream = LetterStream::new(
                part.request.pipeline.clone(),
                part.request.sink.clone(),
                limits,
            );
            letters = Some((SinkOutput::open(part).await?, stream));
        }
        let decoder = config
            .source
            .map(|(source, folder)| BatchDecoder::new(source, &folder, sink.profile.schemas))
            .transpose()?;
        let declared = Declared::new(&steps, &inputs, &sink.sink);
        Ok(Self {
            prepare: BatchPreparer::new(decoder, chain, declared, &sink.profile),
            steps,
            answers: config.answers,
            sink,
            letters,
            drops_unreadable: config.drops_unreadable,
            state: EpochState::Idle,
        })
    }

    /// The profile of the sink with this part number. The main sink's profile also asks for the
    /// columns that the decoder reads.
    pub(super) fn profile(&self, part: usize) -> Option<Profile> {
        match part {
            0 if self.prepare.reads_metadata() => Some(Profile {
                keys: true,
                timestamps: true,
                headers: true,
                ..self.sink.profile.clone()
            }),
            0 => Some(self.sink.profile.clone()),
            _ => self
                .letters
                .as_ref()
                .map(|(output, _)| output.profile.clone()),
        }
    }

    pub(super) fn begin(
        &mut self,
        transactions: Vec<Transaction>,
        awaited: Option<Schema>,
    ) -> Result<Answer, WorkerError> {
        match &self.state {
            EpochState::Idle => {}
            EpochState::Begun(_) => {
                return Err(WorkerError::protocol(
                    "BEGIN came before the PRECOMMIT of the last transaction",
                ));
            }
            EpochState::Failed(error) => return Err(error.clone()),
        }
        let label = transactions
            .first()
            .map(|transaction| transaction.label.to_string())
            .unwrap_or_default();
        self.state = EpochState::Begun(OpenEpoch {
            transactions,
            unnamed_split: label.try_into().map_err(WorkerError::protocol)?,
            unnamed_records: 0,
        });
        self.sink.awaited = awaited.map(Into::into);
        Ok(Answer::Begun)
    }

    pub(super) async fn write(&mut self, incoming: BatchFrame) -> Result<Answer, WorkerError> {
        let mut epoch = self.take_epoch()?;
        let written = self.write_in(&mut epoch, incoming).await;
        self.conclude(written, EpochState::Begun(epoch)).await
    }

    pub(super) async fn precommit(&mut self) -> Result<Answer, WorkerError> {
        let epoch = self.take_epoch()?;
        self.prepare.forget(&epoch.unnamed_split);
        let missing = Vec::from_iter(self.steps.missing_fields(RECORDS_BEFORE_QUESTION));
        if let Some(event) = missing.into_iter().find(|it| !self.answers.covers(it)) {
            let question = Question::about_missing_fields(vec![event.clone()]);
            let error =
                WorkerError::new(weir_pipeline::codes::FIELD_MISSING, event).asking(&question);
            return self.conclude(Err(error), EpochState::Idle).await;
        }
        let prepared = self.prepare().await;
        self.conclude(prepared, EpochState::Idle).await
    }

    /// Closes the writers for good if `label` belongs to an open transaction. Called before that
    /// label is aborted.
    pub(super) async fn give_up(&mut self, label: &Label) {
        if matches!(&self.state, EpochState::Begun(epoch) if epoch.transactions.iter().any(|open| open.label == *label))
        {
            self.fail(WorkerError::protocol(format_args!(
                "transaction {label} was aborted, so this writer is closed"
            )))
            .await;
        }
    }

    fn take_epoch(&mut self) -> Result<OpenEpoch, WorkerError> {
        match std::mem::replace(&mut self.state, EpochState::Idle) {
            EpochState::Begun(epoch) => Ok(epoch),
            EpochState::Idle => Err(WorkerError::protocol("BEGIN must come first")),
            EpochState::Failed(error) => {
                self.state = EpochState::Failed(error.clone());
                Err(error)
            }
        }
    }

    /// Moves to the state `next` after a success, and closes the writers for good after an error.
    async fn conclude(
        &mut self,
        result: Result<Answer, WorkerError>,
        next: EpochState,
    ) -> Result<Answer, WorkerError> {
        match &result {
            Ok(_) => self.state = next,
            Err(error) => self.fail(error.clone()).await,
        }
        result
    }

    async fn fail(&mut self, error: WorkerError) {
        self.state = EpochState::Failed(error);
        self.sink.close().await;
        if let Some((output, _)) = &mut self.letters {
            output.close().await;
        }
    }

    async fn prepare(&mut self) -> Result<Answer, WorkerError> {
        if let Some((_, stream)) = &mut self.letters {
            stream.end_epoch()?;
        }
        let mut parts = Vec::from_iter(self.sink.precommit(0).await?);
        if let Some((output, _)) = &mut self.letters {
            parts.extend(output.precommit(1).await?);
        }
        Ok(Answer::Prepared(parts))
    }

    async fn write_in(
        &mut self,
        epoch: &mut OpenEpoch,
        BatchFrame {
            mut batch,
            has_ids,
            split_name,
            version,
        }: BatchFrame,
    ) -> Result<Answer, WorkerError> {
        if !has_ids {
            batch.split = epoch.unnamed_split.clone();
            batch.first = epoch.unnamed_records;
            epoch.unnamed_records += u64::from(batch.count);
        }
        let split_name = if split_name.is_empty() {
            batch.split.as_str()
        } else {
            &split_name
        };
        let ready = self.prepare.apply(&batch, split_name, version).await?;
        let mut letters = Vec::new();
        for refused in ready.refused {
            letters.extend(self.unreadable(&batch, split_name, refused)?);
        }
        let mut records = 0;
        let mut bytes = 0;
        for part in &ready.batches {
            let rejections = self.sink.write(epoch.transaction(0)?, part).await?;
            records += part.count - rejections.len() as u32;
            bytes += part.bytes.len() as u64;
            for Rejection { index, reason } in rejections {
                let sink = &self.sink.sink;
                let record = part.first + u64::from(index);
                self.require_dead_letter_sink(RECORD_REJECTED, || {
                    format!(
                        "sink {sink} permanently rejects record {record} of {split_name}: {reason}"
                    )
                })?;
                bytes -= part.record(index).map_or(0, |record| record.len() as u64);
                let refusal = Refusal::new(Some(sink), Stage::AfterSteps, &reason);
                letters.push(Letter::new(part, index, record, refusal)?);
            }
        }
        let answer = Answer::Written {
            records,
            bytes,
            letters: letters.len() as u32,
        };
        self.write_dead_letters(epoch, batch.count, letters, split_name)
            .await?;
        Ok(answer)
    }

    /// The dead letter for a record that does not reach the sink, or `None` if another worker
    /// writes it.
    fn unreadable(
        &self,
        batch: &Batch,
        split_name: &str,
        RefusedRecord {
            index,
            record,
            code,
            reason,
        }: RefusedRecord,
    ) -> Result<Option<Letter>, WorkerError> {
        let message = format!(
            "record {} of {split_name}: {reason}",
            batch.first + u64::from(index)
        );
        self.require_dead_letter_sink(code, || message.clone())?;
        let stage = if code == weir_steps::codes::STEP_REJECTED {
            Stage::BeforeSteps
        } else {
            Stage::Undecoded
        };
        let reason = format!("{message} [{code}]");
        let letter = |by| Letter::new(batch, index, record, Refusal::new(by, stage, &reason));
        Ok(match code {
            // The length limit is specific to this sink, so no other worker writes this dead
            // letter.
            RECORD_TOO_LONG => Some(letter(Some(&self.sink.sink))?.shortened()),
            _ if self.drops_unreadable => None,
            _ => Some(letter(None)?),
        })
    }

    /// Fails with `code` and the message from `what` if the worker has no dead-letter sink.
    fn require_dead_letter_sink(
        &self,
        code: Code,
        what: impl FnOnce() -> String,
    ) -> Result<(), WorkerError> {
        match self.letters {
            Some(_) => Ok(()),
            None => Err(WorkerError::new(
                code,
                format!(
                    "{}. To send such records to a dead-letter queue and continue, add a \
                     dead-letter sink",
                    what()
                ),
            )),
        }
    }

    /// Writes the dead letters of a batch of `batch_records` records. Fails if there are too many,
    /// or if the dead-letter sink rejects one.
    async fn write_dead_letters(
        &mut self,
        epoch: &OpenEpoch,
        batch_records: u32,
        letters: Vec<Letter>,
        split_name: &str,
    ) -> Result<(), WorkerError> {
        let Some((output, stream)) = &mut self.letters else {
            return Ok(());
        };
        for batch in stream.add(batch_records.into(), letters, split_name, &output.profile)? {
            if let Some(Rejection { index, reason }) =
                output.write(epoch.transaction(1)?, &batch).await?.first()
            {
                return Err(Stop::letter_rejected(
                    &output.sink,
                    split_name,
                    batch.first + u64::from(*index),
                    reason,
                )
                .into());
            }
        }
        Ok(())
    }
}

impl OpenEpoch {
    fn transaction(&self, part: usize) -> Result<&Transaction, WorkerError> {
        self.transactions
            .get(part)
            .ok_or_else(|| WorkerError::protocol("BEGIN gave no label for the dead letters"))
    }
}
