//! Encodes the worker's frames.

use std::time::Duration;

use bytes::BufMut as _;
use weir_protocol::{Retry, Verdict};
use weir_records::secrets::hide;
use weir_records::source::MAX_BATCH_RECORDS;
use weir_records::{Call, Guarantee, Profile};

use super::WorkerError;
use super::batch::{HEADERS, KEYS, TIMESTAMPS};
use super::requests::{ABORT, BATCH, BEGIN, COMMIT, HELLO, LOGIN, OPEN, PRECOMMIT, PROTOCOL, TICK};

/// Added to the kind of a request.
const ANSWER: u8 = 128;
const BUSY: u8 = 254;
const ERROR: u8 = 255;
/// For a sink without a wish. A batch of this size stays in the processor's cache on its way.
const BATCH_BYTES: usize = 256 * 1024;

/// A frame for the caller.
pub enum Answer {
    Hello,
    Opened(Vec<PartProfile>),
    Begun,
    Written {
        records: u32,
        bytes: u64,
        letters: u32,
    },
    Prepared(Vec<PreparedPart>),
    Committed(Verdict),
    Aborted,
    Ticked(Option<Duration>),
    Login(Vec<(String, String)>),
    Busy,
    Error(WorkerError),
}

/// What the caller must know of a part.
pub(crate) struct PartProfile {
    pub(super) profile: Profile,
    pub(super) guarantee: Guarantee,
    pub(super) call_limit: Duration,
    pub(super) has_timer: bool,
}

/// A part's prepared transaction.
pub(crate) struct PreparedPart {
    pub(super) part: u8,
    pub(super) format: String,
    pub(super) handle: Vec<u8>,
    pub(super) records: u64,
}

impl Answer {
    /// The whole frame, with its length.
    pub fn encode(&self) -> Vec<u8> {
        let mut fields = Vec::new();
        let kind = self.write(&mut fields);
        [
            &(fields.len() as u32 + 1).to_le_bytes()[..],
            &[kind],
            &fields,
        ]
        .concat()
    }

    /// Writes the fields, and returns the kind.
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
            Self::Committed(verdict) => {
                out.put_u8(match verdict {
                    Verdict::Committed => 0,
                    Verdict::AlreadyCommitted => 1,
                    Verdict::Lost => 2,
                    Verdict::Unknown => 3,
                });
                COMMIT
            }
            Self::Aborted => ABORT,
            Self::Ticked(delay) => {
                out.put_i64_le(delay.map_or(-1, |delay| millis(delay).into()));
                TICK
            }
            Self::Login(properties) => {
                put_list(out, properties, |out, (key, value)| {
                    [key, value]
                        .into_iter()
                        .for_each(|text| put_bytes(out, text))
                });
                LOGIN
            }
            Self::Busy => return BUSY,
            Self::Error(error) => {
                put_error(out, error);
                return ERROR;
            }
        };
        ANSWER + request
    }
}

/// Dead letters show a record's key and headers, so a second part wants them.
fn put_wishes(out: &mut Vec<u8>, parts: &[PartProfile]) {
    let Some(PartProfile { profile, .. }) = parts.first() else {
        return;
    };
    out.put_u32_le(if profile.max_batch_bytes.is_some() {
        profile.batch_bytes()
    } else {
        BATCH_BYTES
    } as u32);
    out.put_u32_le(
        profile
            .max_batch_records
            .map_or(MAX_BATCH_RECORDS, |wish| wish.min(MAX_BATCH_RECORDS)),
    );
    let has_letters = parts.len() > 1;
    let wanted = [
        (profile.keys || has_letters, KEYS),
        (profile.timestamps, TIMESTAMPS),
        (profile.headers || has_letters, HEADERS),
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
    PartProfile {
        profile,
        guarantee,
        call_limit,
        has_timer,
    }: &PartProfile,
) {
    put_bytes(out, &profile.target);
    put_list(out, &profile.also_known_as, |out, name| {
        put_bytes(out, name)
    });
    out.put_u8(match guarantee {
        Guarantee::ExactlyOnce => 0,
        Guarantee::Idempotent => 1,
        Guarantee::AtLeastOnce | Guarantee::Deferred => 2,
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

fn put_prepared(out: &mut Vec<u8>, prepared: &PreparedPart) {
    out.put_u8(prepared.part);
    put_bytes(out, &prepared.format);
    put_bytes(out, &prepared.handle);
    out.put_u64_le(prepared.records);
}

fn put_error(out: &mut Vec<u8>, error: &WorkerError) {
    put_bytes(out, error.code.text);
    put_bytes(out, error.call.map(Call::as_str).unwrap_or_default());
    out.put_u8((error.code.retry == Retry::Later).into());
    out.put_u32_le(error.retry_after.map_or(0, millis));
    put_bytes(out, hide(&error.message).as_bytes());
    error
        .awaited
        .iter()
        .for_each(|schema| put_bytes(out, serde_json::json!(**schema).to_string()));
}

fn put_list<T>(out: &mut Vec<u8>, items: &[T], put: impl Fn(&mut Vec<u8>, &T)) {
    out.put_u32_le(items.len() as u32);
    items.iter().for_each(|item| put(out, item));
}

fn put_bytes(out: &mut Vec<u8>, bytes: impl AsRef<[u8]>) {
    out.put_u32_le(bytes.as_ref().len() as u32);
    out.put_slice(bytes.as_ref());
}

fn millis(time: Duration) -> u32 {
    u32::try_from(time.as_millis()).unwrap_or(u32::MAX)
}
