//! A writer's transactions: records go to the sink, and refused ones to the dead-letter sink.

use weir_config::worker::WorkerConfig;
use weir_pipeline::codes::RECORD_REJECTED;
use weir_pipeline::dead_letters::stream::{Letter, LetterStream};
use weir_pipeline::schemas::Declared;
use weir_pipeline::stop::Stop;
use weir_protocol::{Code, Label, SplitId, Transaction};
use weir_records::schema::Schema;
use weir_records::{Batch, Profile, Rejection};
use weir_sources::codes::RECORD_TOO_LONG;
use weir_sources::kafka::BatchDecoder;
use weir_steps::{RECORDS_BEFORE_WARNING, Steps};

use super::WorkerError;
use super::answers::Answer;
use super::batch::Incoming;
use super::output::Output;
use super::prepare::{Prepare, Refused};
use super::sink::WorkerSink;

pub(super) struct Writing {
    steps: Steps,
    prepare: Prepare,
    sink: Output,
    letters: Option<(Output, LetterStream)>,
    /// Whether another worker writes the dead letters of decoding and steps.
    drops_unreadable: bool,
    state: State,
}

enum State {
    Idle,
    Begun(Epoch),
    /// A transaction misses records, so nothing may be prepared any more.
    Failed(WorkerError),
}

/// The time from `BEGIN` to `PRECOMMIT`.
struct Epoch {
    /// One for each part.
    transactions: Vec<Transaction>,
    /// The split of the records without an id, and their number so far.
    unnamed: (SplitId, u64),
}

impl Writing {
    pub(super) async fn open(
        parts: &[WorkerSink],
        config: WorkerConfig,
    ) -> Result<Self, WorkerError> {
        let WorkerConfig {
            steps,
            inputs,
            source,
            dead_letter,
            drops_unreadable,
            ..
        } = config;
        let chain = if steps.before.is_empty() {
            None
        } else {
            Some(steps.open_before(&inputs.source).await?)
        };
        let sink = Output::open(
            parts
                .first()
                .ok_or_else(|| Stop::internal("a worker has no sink".to_owned()))?,
        )
        .await?;
        let mut letters = None;
        if let Some((part, (_, limits))) = parts.get(1).zip(dead_letter) {
            let stream = LetterStream::new(
                part.request.pipeline.clone(),
                part.request.sink.clone(),
                limits,
            );
            letters = Some((Output::open(part).await?, stream));
        }
        let decoder = source
            .map(|(source, folder)| BatchDecoder::new(source, &folder, sink.profile.schemas))
            .transpose()?;
        let declared = Declared::new(&steps, &inputs, &sink.sink);
        Ok(Self {
            prepare: Prepare::new(decoder, chain, declared, &sink.profile),
            steps,
            sink,
            letters,
            drops_unreadable,
            state: State::Idle,
        })
    }

    /// The sink's profile also asks for the columns that the decoder reads.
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
            State::Idle => {}
            State::Begun(_) => {
                return Err(WorkerError::protocol(
                    "BEGIN came before the PRECOMMIT of the last transaction",
                ));
            }
            State::Failed(error) => return Err(error.clone()),
        }
        let label = transactions
            .first()
            .map(|transaction| transaction.label.to_string())
            .unwrap_or_default();
        self.state = State::Begun(Epoch {
            transactions,
            unnamed: (label.try_into().map_err(WorkerError::protocol)?, 0),
        });
        self.sink.awaited = awaited.map(Into::into);
        Ok(Answer::Begun)
    }

    pub(super) async fn write(&mut self, incoming: Incoming) -> Result<Answer, WorkerError> {
        let mut epoch = self.take_epoch()?;
        let written = self.write_in(&mut epoch, incoming).await;
        self.conclude(written, State::Begun(epoch)).await
    }

    pub(super) async fn precommit(&mut self) -> Result<Answer, WorkerError> {
        let epoch = self.take_epoch()?;
        self.prepare.forget(&epoch.unnamed.0);
        self.steps
            .take_warnings(RECORDS_BEFORE_WARNING)
            .for_each(|warning| tracing::warn!("{warning}"));
        let prepared = self.prepare().await;
        self.conclude(prepared, State::Idle).await
    }

    /// Ends all writing if the label is open.
    pub(super) async fn give_up(&mut self, label: &Label) {
        if matches!(&self.state, State::Begun(epoch) if epoch.transactions.iter().any(|open| open.label == *label))
        {
            self.fail(WorkerError::protocol(format_args!(
                "transaction {label} was aborted, so this writer is closed"
            )))
            .await;
        }
    }

    fn take_epoch(&mut self) -> Result<Epoch, WorkerError> {
        match std::mem::replace(&mut self.state, State::Idle) {
            State::Begun(epoch) => Ok(epoch),
            State::Idle => Err(WorkerError::protocol("BEGIN must come first")),
            State::Failed(error) => {
                self.state = State::Failed(error.clone());
                Err(error)
            }
        }
    }

    async fn conclude(
        &mut self,
        result: Result<Answer, WorkerError>,
        next: State,
    ) -> Result<Answer, WorkerError> {
        match &result {
            Ok(_) => self.state = next,
            Err(error) => self.fail(error.clone()).await,
        }
        result
    }

    async fn fail(&mut self, error: WorkerError) {
        self.state = State::Failed(error);
        self.sink.close().await;
        if let Some((output, _)) = &mut self.letters {
            output.close().await;
        }
    }

    async fn prepare(&mut self) -> Result<Answer, WorkerError> {
        self.letters
            .as_mut()
            .map(|(_, stream)| stream.end_epoch())
            .transpose()?;
        let mut parts = Vec::from_iter(self.sink.precommit(0).await?);
        if let Some((output, _)) = &mut self.letters {
            parts.extend(output.precommit(1).await?);
        }
        Ok(Answer::Prepared(parts))
    }

    async fn write_in(
        &mut self,
        epoch: &mut Epoch,
        Incoming {
            mut batch,
            has_ids,
            place,
            version,
        }: Incoming,
    ) -> Result<Answer, WorkerError> {
        if !has_ids {
            (batch.split, batch.first) = epoch.unnamed.clone();
            epoch.unnamed.1 += u64::from(batch.count);
        }
        let place = if place.is_empty() {
            batch.split.as_str()
        } else {
            &place
        };
        let ready = self.prepare.apply(&batch, place, version).await?;
        let mut letters = Vec::new();
        for refused in ready.refused {
            letters.extend(self.unreadable(&batch, place, refused)?);
        }
        let (mut records, mut bytes) = (0, 0);
        for part in &ready.batches {
            let rejections = self.sink.write(epoch.transaction(0)?, part).await?;
            (records, bytes) = (
                records + part.count - rejections.len() as u32,
                bytes + part.bytes.len() as u64,
            );
            for Rejection { index, reason } in rejections {
                let (sink, record) = (&self.sink.sink, part.first + u64::from(index));
                self.require_letters(RECORD_REJECTED, || {
                    format!("sink {sink} can never take record {record} of {place}: {reason}")
                })?;
                bytes -= part.record(index).map_or(0, |record| record.len() as u64);
                letters.push(Letter::new(part, index, record, Some(sink), &reason)?);
            }
        }
        let answer = Answer::Written {
            records,
            bytes,
            letters: letters.len() as u32,
        };
        self.write_letters(epoch, batch.count, letters, place)
            .await?;
        Ok(answer)
    }

    /// The letter for a record that does not reach the sink, if this worker writes it.
    fn unreadable(
        &self,
        batch: &Batch,
        place: &str,
        Refused {
            index,
            record,
            code,
            reason,
        }: Refused,
    ) -> Result<Option<Letter>, WorkerError> {
        let message = format!(
            "record {} of {place}: {reason}",
            batch.first + u64::from(index)
        );
        self.require_letters(code, || message.clone())?;
        let letter = |by| Letter::new(batch, index, record, by, &format!("{message} [{code}]"));
        Ok(match code {
            // The limit belongs to this sink.
            RECORD_TOO_LONG => Some(letter(Some(&self.sink.sink))?.shortened()),
            _ if self.drops_unreadable => None,
            _ => Some(letter(None)?),
        })
    }

    fn require_letters(
        &self,
        code: Code,
        what: impl FnOnce() -> String,
    ) -> Result<(), WorkerError> {
        match self.letters {
            Some(_) => Ok(()),
            None => Err(WorkerError::new(
                code,
                format!(
                    "{}. To set such records aside and continue, add a dead-letter sink",
                    what()
                ),
            )),
        }
    }

    async fn write_letters(
        &mut self,
        epoch: &Epoch,
        among: u32,
        letters: Vec<Letter>,
        place: &str,
    ) -> Result<(), WorkerError> {
        let Some((output, stream)) = &mut self.letters else {
            return Ok(());
        };
        for batch in stream.add(among.into(), letters, place, &output.profile)? {
            if let Some(Rejection { index, reason }) =
                output.write(epoch.transaction(1)?, &batch).await?.first()
            {
                return Err(Stop::letter_rejected(
                    &output.sink,
                    place,
                    batch.first + u64::from(*index),
                    reason,
                )
                .into());
            }
        }
        Ok(())
    }
}

impl Epoch {
    fn transaction(&self, part: usize) -> Result<&Transaction, WorkerError> {
        self.transactions
            .get(part)
            .ok_or_else(|| WorkerError::protocol("BEGIN gave no label for the dead letters"))
    }
}
