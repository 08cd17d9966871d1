//! Reads the caller's frames. This is the only place where a worker creates permits to commit and
//! to abort.

use std::io::Read;

use weir_config::DEAD_LETTER_SINK;
use weir_protocol::requested::{self, RequestedPermit};
use weir_protocol::{AbortPermit, Epoch, Lane, PipelineId, SinkId, Transaction};
use weir_records::schema::Schema;

use super::WorkerError;
use super::batch::{self, BatchFrame};
use super::fields::FieldReader;
use super::files::FileResult;

/// The version of the worker protocol, which both sides exchange in `HELLO`.
pub(super) const PROTOCOL: u32 = 1;
/// The size limit of a frame. It leaves room for the longest record, with a full batch before it.
const MAX_FRAME_BYTES: usize = 64 * 1024 * 1024;

pub(super) const HELLO: u8 = 1;
pub(super) const OPEN: u8 = 2;
pub(super) const BEGIN: u8 = 3;
pub(super) const BATCH: u8 = 4;
pub(super) const PRECOMMIT: u8 = 5;
pub(super) const COMMIT: u8 = 6;
pub(super) const ABORT: u8 = 7;
pub(super) const TICK: u8 = 8;
pub(super) const LOGIN: u8 = 9;
const FILE_RESULT: u8 = 10;

/// A checked frame from the caller. A `usize` in a variant is a part number: 0 for the main sink,
/// and 1 for the dead-letter sink.
pub enum Request {
    /// The first request, whose protocol version matches the worker's.
    Hello,
    /// Opens the sinks.
    Open(Open),
    /// Begins an epoch. Holds the main sink's transaction, followed by the dead-letter sink's if
    /// the frame has a label for it, and the schema that the sink has asked to see.
    Begin(Vec<Transaction>, Option<Schema>),
    /// Writes records into the open epoch.
    Batch(Box<BatchFrame>),
    /// Prepares the transactions of the open epoch.
    Precommit,
    /// Commits a prepared transaction of a sink.
    Commit(usize, RequestedPermit),
    /// Aborts a transaction of a sink.
    Abort(usize, AbortPermit),
    /// Calls the timer of a sink. The flag marks the last call.
    Tick(usize, bool),
    /// Asks for the authentication properties of a Kafka source. Holds the folder for relative
    /// paths, and the source's keys as YAML.
    Login(String, String),
    /// The result of the operation that the worker has asked for in a `FILE` frame.
    FileResult(FileResult),
}

/// The contents of an `OPEN` frame. Its options may hold passwords.
pub struct Open {
    /// Whether the worker is a writer. Otherwise it is a committer.
    pub(super) writes: bool,
    /// The name of the pipeline that the sinks belong to.
    pub pipeline: PipelineId,
    /// The names of the main sink and of the dead-letter sink.
    pub(super) sinks: [SinkId; 2],
    pub(super) lane: Lane,
    pub(super) lanes: u32,
    /// Whether the caller gives each record an id, which is its split and its number.
    pub has_ids: bool,
    /// The Flink options that configure the sinks, as keys and values.
    pub options: Vec<(String, String)>,
}

/// Reads frames from a pipe, and turns them into requests.
pub struct FrameReader<R> {
    pipe: R,
    is_greeted: bool,
    /// The sinks' names and the lane from the last `OPEN` frame.
    opened: Option<([SinkId; 2], Lane)>,
}

impl<R: Read> FrameReader<R> {
    /// A reader that expects `HELLO` as the first frame.
    pub fn new(pipe: R) -> Self {
        Self {
            pipe,
            is_greeted: false,
            opened: None,
        }
    }

    /// Blocks until the next request has arrived. Returns `None` when the pipe has closed, even in
    /// the middle of a frame.
    pub fn read(&mut self) -> Option<Result<Request, WorkerError>> {
        let mut length = [0; 4];
        self.pipe.read_exact(&mut length).ok()?;
        let length = u32::from_le_bytes(length) as usize;
        if length > MAX_FRAME_BYTES {
            return Some(Err(WorkerError::protocol(format_args!(
                "a frame has {length} bytes, and the limit is {MAX_FRAME_BYTES}"
            ))));
        }
        let mut frame = vec![0; length];
        self.pipe.read_exact(&mut frame).ok()?;
        let mut fields = FieldReader(frame.into());
        Some(
            self.request(&mut fields)
                .and_then(|request| fields.end().map(|()| request)),
        )
    }

    fn request(&mut self, fields: &mut FieldReader) -> Result<Request, WorkerError> {
        Ok(match fields.u8()? {
            HELLO => self.hello(fields.u32()?)?,
            _ if !self.is_greeted => {
                return Err(WorkerError::protocol("the first frame must be HELLO"));
            }
            OPEN => self.open(fields)?,
            BEGIN => {
                let epoch = Epoch(fields.u64()?);
                let label = fields.name()?;
                let dead_letter_label = fields.text()?;
                let dead_letter_label = (!dead_letter_label.is_empty())
                    .then(|| dead_letter_label.try_into())
                    .transpose()
                    .map_err(WorkerError::protocol)?;
                let labels = std::iter::once(label).chain(dead_letter_label).enumerate();
                // A schema that does not parse is ignored, because a crash can have truncated it.
                // The sink then asks for it again.
                let awaited = (!fields.0.is_empty())
                    .then(|| fields.text())
                    .transpose()?
                    .and_then(|text| serde_json::from_str(&text).ok());
                Request::Begin(
                    labels
                        .map(|(part, label)| self.transaction(part, epoch, label))
                        .collect::<Result<_, _>>()?,
                    awaited,
                )
            }
            BATCH => Request::Batch(Box::new(batch::read(fields)?)),
            PRECOMMIT => Request::Precommit,
            COMMIT => {
                let (part, transaction) = self.named(fields)?;
                #[expect(clippy::disallowed_methods, reason = "the frame reader")]
                Request::Commit(
                    part,
                    requested::commit_permit(transaction, fields.text()?, fields.bytes()?.to_vec()),
                )
            }
            ABORT => {
                let (part, transaction) = self.named(fields)?;
                #[expect(clippy::disallowed_methods, reason = "the frame reader")]
                Request::Abort(part, requested::abort_permit(transaction))
            }
            TICK => Request::Tick(fields.bool()?.into(), fields.bool()?),
            LOGIN => Request::Login(fields.text()?, fields.text()?),
            FILE_RESULT => Request::FileResult(match fields.u8()? {
                0 => FileResult::Done(fields.bytes()?),
                1 => FileResult::Missing,
                _ => FileResult::Failed(fields.text()?),
            }),
            kind => {
                return Err(WorkerError::protocol(format_args!(
                    "there is no request of kind {kind}"
                )));
            }
        })
    }

    fn hello(&mut self, theirs: u32) -> Result<Request, WorkerError> {
        if theirs != PROTOCOL {
            let version = env!("CARGO_PKG_VERSION");
            return Err(WorkerError::protocol(format_args!(
                "the connector speaks protocol {theirs}, and Weir {version} speaks {PROTOCOL}"
            )));
        }
        self.is_greeted = true;
        Ok(Request::Hello)
    }

    fn open(&mut self, fields: &mut FieldReader) -> Result<Request, WorkerError> {
        let writes = !fields.bool()?;
        let pipeline = fields.name()?;
        let sinks = [
            fields.name()?,
            DEAD_LETTER_SINK.parse().map_err(WorkerError::protocol)?,
        ];
        let lane = Lane(fields.u32()?);
        let lanes = fields.u32()?;
        let has_ids = fields.bool()?;
        if lane.0 >= lanes {
            return Err(WorkerError::protocol(format_args!(
                "there is no lane {lane} among {lanes}"
            )));
        }
        let options = (0..fields.u32()?)
            .map(|_| Ok((fields.text()?, fields.text()?)))
            .collect::<Result<_, WorkerError>>()?;
        let stores_files = !fields.0.is_empty() && fields.bool()?;
        if !stores_files {
            return Err(WorkerError::protocol(
                "the caller stores no files; use the connector of this Weir version",
            ));
        }
        self.opened = Some((sinks.clone(), lane));
        Ok(Request::Open(Open {
            writes,
            pipeline,
            sinks,
            lane,
            lanes,
            has_ids,
            options,
        }))
    }

    /// Reads a part number, an epoch and a label, which together name a transaction.
    fn named(&self, fields: &mut FieldReader) -> Result<(usize, Transaction), WorkerError> {
        let part = fields.u8()?.into();
        Ok((
            part,
            self.transaction(part, Epoch(fields.u64()?), fields.name()?)?,
        ))
    }

    fn transaction(
        &self,
        part: usize,
        epoch: Epoch,
        label: weir_protocol::Label,
    ) -> Result<Transaction, WorkerError> {
        let (sinks, lane) = self
            .opened
            .as_ref()
            .ok_or_else(|| WorkerError::protocol("OPEN must come first"))?;
        let sink = sinks
            .get(part)
            .ok_or_else(|| WorkerError::protocol(format_args!("there is no part {part}")))?;
        Ok(Transaction {
            sink: sink.clone(),
            lane: *lane,
            epoch,
            label,
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A `HELLO` frame, followed by a `BATCH` frame with two lines and their keys.
    fn frames() -> Vec<u8> {
        let numbers = |all: &[u32]| {
            all.iter()
                .flat_map(|number| number.to_le_bytes())
                .collect::<Vec<u8>>()
        };
        let column = |bytes: &[u8], ends: [u32; 2]| {
            [
                &numbers(&[bytes.len() as u32]),
                bytes,
                &numbers(&[2, ends[0], ends[1], 0]),
            ]
            .concat()
        };
        let batch = [
            vec![BATCH],
            numbers(&[0, 0, 7, 0]),
            vec![9],
            column(b"a\nbb\n", [2, 5]),
            column(b"kl", [1, 2]),
        ]
        .concat();
        [
            numbers(&[5]),
            vec![HELLO],
            numbers(&[PROTOCOL, batch.len() as u32]),
            batch,
        ]
        .concat()
    }

    fn batches(bytes: &[u8]) -> Vec<weir_records::Batch> {
        let mut reader = FrameReader::new(bytes);
        let requests = std::iter::from_fn(|| reader.read()?.ok());
        requests
            .filter_map(|request| {
                if let Request::Batch(incoming) = request {
                    Some(incoming.batch)
                } else {
                    None
                }
            })
            .collect()
    }

    #[test]
    fn a_batch_has_the_values_without_their_line_feeds() {
        let batch = &batches(&frames())[0];
        assert_eq!(
            (batch.first, batch.values().collect::<Vec<_>>()),
            (7, vec![Some(&b"a"[..]), Some(b"bb")])
        );
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::with_cases(2000) })]

        #[test]
        fn a_damaged_frame_is_refused_or_can_be_cut_anywhere(damage in prop::collection::vec((13..frames().len(), 0..12_u8), 1..4)) {
            let mut bytes = frames();
            for (at, byte) in damage {
                bytes[at] = byte;
            }
            for batch in batches(&bytes) {
                prop_assert!((0..batch.count).all(|index| batch.record(index).is_some() && batch.part(index..index + 1).is_some()));
            }
        }
    }
}
