//! Encodes the frames that a worker sends to its caller.

use std::io::{self, Write};
use std::time::Duration;

use bytes::{BufMut as _, Bytes};
use weir_protocol::{Retry, Verdict};
use weir_records::secrets::hide;
use weir_records::source::MAX_BATCH_RECORDS;
use weir_records::{Call, Guarantee, Profile};

use super::WorkerError;
use super::batch::{HEADERS, KEYS, TIMESTAMPS};
use super::files::FileOperation;
use super::requests::{ABORT, BATCH, BEGIN, COMMIT, HELLO, LOGIN, OPEN, PRECOMMIT, PROTOCOL, TICK};

/// The frame kind of an answer is the kind of its request plus this number.
const ANSWER: u8 = 128;
const FILE: u8 = 253;
const BUSY: u8 = 254;
const ERROR: u8 = 255;
/// The batch size for a sink whose profile asks for none. A batch of this size stays in the
/// processor's cache on its way to the plugin.
const BATCH_BYTES: usize = 256 * 1024;

/// A frame for the caller.
pub enum Answer {
    /// Answers `HELLO` with the protocol's version and Weir's version.
    Hello,
    /// Answers `OPEN` with the profile of each sink.
    Opened(Vec<WorkerSinkProfile>),
    /// Answers `BEGIN`.
    Begun,
    /// Answers `BATCH`.
    Written {
        /// The number of records that the sink accepted.
        records: u32,
        /// The size of the accepted records.
        bytes: u64,
        /// The number of dead letters that the batch caused.
        letters: u32,
    },
    /// Answers `PRECOMMIT` with the transaction of each sink that got records.
    Prepared(Vec<PreparedSinkTransaction>),
    /// Answers `COMMIT` with the target's verdict, and the number of records that were set aside.
    Committed(Verdict, u64),
    /// Answers `ABORT`.
    Aborted,
    /// Answers `TICK` with the delay until the next tick, if the sink wants one.
    Ticked(Option<Duration>),
    /// Answers `LOGIN` with the properties for Flink's Kafka client, including the current secret.
    Login(Vec<(String, String)>),
    /// Tells the caller that the worker is still working on a request. The answer follows later.
    Busy,
    /// Asks the caller for an operation on its shared storage. The answer follows later.
    File(FileOperation),
    /// Answers any request that failed.
    Error(WorkerError),
}

/// What the caller must know about one of the worker's sinks.
pub struct WorkerSinkProfile {
    pub(super) profile: Profile,
    pub(super) guarantee: Guarantee,
    pub(super) call_limit: Duration,
    pub(super) has_timer: bool,
}

/// The prepared transaction of one of the worker's sinks.
pub struct PreparedSinkTransaction {
    /// The sink's part number: 0 for the main sink, and 1 for the dead-letter sink.
    pub(super) part: u8,
    pub(super) format: String,
    pub(super) handle: Vec<u8>,
    pub(super) records: u64,
}

impl Answer {
    /// Writes the whole frame, including its length prefix.
    pub fn write_to(&self, pipe: &mut impl Write) -> io::Result<()> {
        let mut fields = Vec::new();
        let kind = self.write(&mut fields);
        // The contents of a file are the frame's last bytes, and go to the pipe without a copy.
        let contents: &[Bytes] = match self {
            Self::File(FileOperation::Append(_, pieces)) => pieces,
            _ => &[],
        };
        let length = 1 + fields.len() as u32 + total_bytes(contents);
        pipe.write_all(&[&length.to_le_bytes()[..], &[kind], &fields].concat())?;
        contents.iter().try_for_each(|piece| pipe.write_all(piece))
    }

    /// Appends the frame's fields to `out`, and returns the frame's kind.
    fn write(&self, out: &mut Vec<u8>) -> u8 {
        let request = match self {
            Self::Hello => {
                out.put_u32_le(PROTOCOL);
                put_bytes(out, env!("CARGO_PKG_VERSION"));
                HELLO
            }
            Self::Opened(parts) => {
                put_wishes(out, parts);
                put_list(out, parts, put_profile);
                OPEN
            }
            Self::Begun => BEGIN,
            Self::Written {
                records,
                bytes,
                letters,
            } => {
                out.put_u32_le(*records);
                out.put_u64_le(*bytes);
                out.put_u32_le(*letters);
                BATCH
            }
            Self::Prepared(parts) => {
                put_list(out, parts, put_prepared);
                PRECOMMIT
            }
            Self::Committed(verdict, records_set_aside) => {
                out.put_u8(match verdict {
                    Verdict::Committed => 0,
                    Verdict::AlreadyCommitted => 1,
                    Verdict::Lost => 2,
                    Verdict::Unknown => 3,
                });
                if *records_set_aside > 0 {
                    out.put_u64_le(*records_set_aside);
                }
                COMMIT
            }
            Self::Aborted => ABORT,
            Self::Ticked(delay) => {
                out.put_i64_le(delay.map_or(-1, |delay| millis(delay).into()));
                TICK
            }
            Self::Login(properties) => {
                put_list(out, properties, |out, (key, value)| {
                    put_bytes(out, key);
                    put_bytes(out, value);
                });
                LOGIN
            }
            Self::Busy => return BUSY,
            Self::File(operation) => {
                put_file_operation(out, operation);
                return FILE;
            }
            Self::Error(error) => {
                put_error(out, error);
                return ERROR;
            }
        };
        ANSWER + request
    }
}

/// Writes the batch limits and the columns that the caller should send. A worker with a dead-letter
/// sink always wants keys and headers, because dead letters include them.
fn put_wishes(out: &mut Vec<u8>, parts: &[WorkerSinkProfile]) {
    let Some(WorkerSinkProfile { profile, .. }) = parts.first() else {
        return;
    };
    let batch_bytes = if profile.max_batch_bytes.is_some() {
        profile.batch_bytes()
    } else {
        BATCH_BYTES
    };
    out.put_u32_le(batch_bytes as u32);
    out.put_u32_le(
        profile
            .max_batch_records
            .map_or(MAX_BATCH_RECORDS, |wish| wish.min(MAX_BATCH_RECORDS)),
    );
    let has_dead_letter_sink = parts.len() > 1;
    let wanted = [
        (profile.keys || has_dead_letter_sink, KEYS),
        (profile.timestamps, TIMESTAMPS),
        (profile.headers || has_dead_letter_sink, HEADERS),
    ];
    out.put_u8(
        wanted
            .into_iter()
            .filter_map(|(is_wanted, flag)| is_wanted.then_some(flag))
            .sum(),
    );
}

fn put_profile(
    out: &mut Vec<u8>,
    WorkerSinkProfile {
        profile,
        guarantee,
        call_limit,
        has_timer,
    }: &WorkerSinkProfile,
) {
    put_bytes(out, &profile.target);
    put_list(out, &profile.also_known_as, |out, name| {
        put_bytes(out, name)
    });
    out.put_u8(match guarantee {
        Guarantee::ExactlyOnce => 0,
        Guarantee::Idempotent => 1,
        Guarantee::AtLeastOnce => 2,
        Guarantee::Deferred => 3,
    });
    out.put_u64_le(
        profile
            .prepared_lifetime
            .map_or(0, |lifetime| lifetime.as_secs()),
    );
    out.put_u32_le(profile.settle_ms);
    out.put_u32_le(millis(*call_limit));
    out.put_u8((*has_timer).into());
}

fn put_prepared(out: &mut Vec<u8>, prepared: &PreparedSinkTransaction) {
    out.put_u8(prepared.part);
    put_bytes(out, &prepared.format);
    put_bytes(out, &prepared.handle);
    out.put_u64_le(prepared.records);
}

fn put_file_operation(out: &mut Vec<u8>, operation: &FileOperation) {
    let (number, name) = match operation {
        FileOperation::Create(name) => (0, name.as_str()),
        FileOperation::Append(name, _) => (1, name.as_str()),
        FileOperation::Close(name) => (2, name.as_str()),
        FileOperation::Read(name, ..) => (3, name.as_str()),
        FileOperation::List => (4, ""),
        FileOperation::Remove(name) => (5, name.as_str()),
    };
    out.put_u8(number);
    put_bytes(out, name);
    match operation {
        FileOperation::Append(_, pieces) => out.put_u32_le(total_bytes(pieces)),
        FileOperation::Read(_, offset, length) => {
            out.put_u64_le(*offset);
            out.put_u32_le(*length);
        }
        _ => {}
    }
}

fn total_bytes(pieces: &[Bytes]) -> u32 {
    pieces.iter().map(|piece| piece.len() as u32).sum()
}

fn put_error(out: &mut Vec<u8>, error: &WorkerError) {
    put_bytes(out, error.code.text);
    put_bytes(out, error.call.map(Call::as_str).unwrap_or_default());
    out.put_u8((error.code.retry == Retry::Later).into());
    out.put_u32_le(error.retry_after.map_or(0, millis));
    put_bytes(out, hide(&error.message).as_bytes());
    if let Some(schema) = &error.awaited {
        put_bytes(out, serde_json::json!(**schema).to_string());
    } else if error.follows_progress {
        put_bytes(out, "");
        out.put_u8(true.into());
    }
}

fn put_list<T>(out: &mut Vec<u8>, items: &[T], put: impl Fn(&mut Vec<u8>, &T)) {
    out.put_u32_le(items.len() as u32);
    for item in items {
        put(out, item);
    }
}

fn put_bytes(out: &mut Vec<u8>, bytes: impl AsRef<[u8]>) {
    out.put_u32_le(bytes.as_ref().len() as u32);
    out.put_slice(bytes.as_ref());
}

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}
