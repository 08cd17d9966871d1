//! The format of a window's files.
//!
//! A file is a line that names the format, the ledger, the pipeline and the file itself; then
//! values in the postcard format; then the XXH3 checksum of all that, in 8 little-endian bytes.

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use twox_hash::XxHash3_64;
use weir_protocol::window::StateFile;
use weir_protocol::{Epoch, LedgerId, PipelineId, SplitId};

use crate::base::stop::Stop;
use crate::effects::context::GenerationContext;
use crate::effects::effect::Effects;
use crate::ports::state_name::{FileKind, FileName, SPLIT_PREFIX};
use crate::ports::state_store::{StateStore, retry_while_unavailable};

const FORMAT: &str = "weir-window 1";
/// The format name of a change file. Version 0.2.0 must refuse it, because it would not skip closed
/// windows.
const CHANGE_FORMAT: &str = "weir-window 2";

/// Reads and writes the window files of one pipeline.
#[derive(Clone)]
pub(super) struct WindowFiles {
    pub(super) store: Arc<dyn StateStore>,
    pub(super) ledger: LedgerId,
    pub(super) pipeline: PipelineId,
    pub(super) effects: Effects,
}

impl WindowFiles {
    pub(super) fn new(context: &GenerationContext) -> Self {
        let ledger = context.ledger.id();
        let pipeline = context.pipeline.clone();
        let effects = context.effects.clone();
        Self {
            store: context.endpoints.state_store(ledger),
            ledger,
            pipeline,
            effects,
        }
    }

    fn header(&self, name: &str) -> String {
        let format = if FileName::parse(name).is_some_and(|file| file.builds_on.is_some()) {
            CHANGE_FORMAT
        } else {
            FORMAT
        };
        format!("{format} {} {} {name}\n", self.ledger, self.pipeline)
    }

    /// Writes a new file durably.
    pub(super) async fn write(
        &self,
        kind: FileKind,
        epoch: Epoch,
        builds_on: Option<Epoch>,
        mut contents: Vec<u8>,
    ) -> Result<StateFile, Stop> {
        let file = FileName {
            epoch,
            generation: self.effects.generation,
            kind,
            builds_on,
            random: fastrand::u64(..),
        };
        let name = file.to_string();
        contents.splice(..0, self.header(&name).into_bytes());
        let hash = XxHash3_64::oneshot(&contents);
        contents.extend(hash.to_le_bytes());
        let bytes = contents.len() as u64;
        self.effects
            .write_file(self.store.as_ref(), &file, contents.into())
            .await?;
        Ok(StateFile { name, bytes, hash })
    }

    /// Writes an output file, unless it is empty, and returns it as a split.
    pub(super) async fn write_output(
        &self,
        kind: FileKind,
        epoch: Epoch,
        entries: Vec<u8>,
    ) -> Result<Option<SplitId>, Stop> {
        if entries.is_empty() {
            return Ok(None);
        }
        Ok(Some(
            format!(
                "{SPLIT_PREFIX}{}",
                self.write(kind, epoch, None, entries).await?.name
            )
            .try_into()?,
        ))
    }

    /// Returns a file's values. `hash` is the checksum that a decision names.
    pub(super) async fn read(&self, name: &str, hash: Option<u64>) -> Result<Bytes, Stop> {
        let store = self.store.as_ref();
        let found =
            retry_while_unavailable(&self.effects.lease, store, &format!("read {name}"), || {
                store.read(name)
            })
            .await?;
        self.check_lease().await?;
        let all = Bytes::from(found.ok_or_else(|| self.gone(name, "is missing"))?);
        let whole = checked(&all).filter(|(_, found)| hash.is_none_or(|named| named == *found));
        let (contents, _) = whole.ok_or_else(|| self.gone(name, "is damaged"))?;
        match contents.strip_prefix(self.header(name).as_bytes()) {
            Some(values) => Ok(all.slice_ref(values)),
            None => Err(self.gone(
                name,
                "belongs to another pipeline or to a newer version of Weir",
            )),
        }
    }

    pub(super) async fn list(&self) -> Result<Vec<FileName>, Stop> {
        let store = self.store.as_ref();
        let names = retry_while_unavailable(&self.effects.lease, store, "list the files", || {
            store.list()
        })
        .await?;
        self.check_lease().await?;
        Ok(names
            .iter()
            .filter_map(|name| FileName::parse(name))
            .collect())
    }

    /// Checks the lease. Call this after each read of the store, because a host that has taken over
    /// adds and removes files, which would look like a restored ledger or a lost state.
    async fn check_lease(&self) -> Result<(), Stop> {
        self.effects.lease.ready().await.map_err(Stop::from_lease)
    }

    pub(super) fn undecodable(&self, name: &str, error: &DecodeError) -> Stop {
        self.gone(name, &format!("cannot be decoded ({error})"))
    }

    pub(super) fn gone(&self, name: &str, problem: &str) -> Stop {
        Stop::state_gone(self.store.as_ref(), &self.pipeline, name, problem)
    }
}

/// Whether a window's file is complete, which means that it ends with the checksum of its contents.
pub fn is_whole(file: &[u8]) -> bool {
    checked(file).is_some()
}

/// Splits a file into its contents and its checksum. Returns `None` if the checksum does not match.
fn checked(file: &[u8]) -> Option<(&[u8], u64)> {
    let (contents, end) = file.split_last_chunk()?;
    Some((contents, u64::from_le_bytes(*end)))
        .filter(|(contents, hash)| XxHash3_64::oneshot(contents) == *hash)
}

/// Why a file's contents cannot be read as a value.
pub(super) type DecodeError =
    postcard::DeserializerError<postcard::UnexpectedEnd, std::convert::Infallible>;

/// Appends a value to a file's contents.
pub(super) fn append(contents: &mut Vec<u8>, value: &impl Serialize) -> Result<(), Stop> {
    postcard::to_extend(value, contents)
        .map_err(|error| Stop::internal(format!("cannot encode a window's file: {error}")))
}
