//! A spool holds one transaction's records: blocks in the order of writing, and then their index. A
//! block has batches of one split. The handle has the checksum of the index, and the index has that
//! of each block, so a commit reads the file once and holds little of it.
//!
//! The schemas of its batches follow the index, if they have any, and then the names of each
//! schema's bit strings, if it has any. Another change of this layout needs another handle format.

mod batches;

use std::collections::{BTreeMap, VecDeque};
use std::hash::Hasher as _;
use std::io;
use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;
use weir_protocol::{Label, SplitId};
use weir_records::schema::{Details, Schema, Wanted};
use weir_records::{Batch, Input, Prepared, Profile};

use super::{Cutter, Folder, NewFile, OpenFile, PartLimits};
use crate::effects::spools::spool_name;

/// The target size of a block. Smaller batches are copied together until their block has this size.
const BLOCK_BYTES: usize = 64 * 1024;

/// How a transaction's records become parts. A repair takes this from the lost handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartRules {
    /// The maximum size of a part.
    pub limits: PartLimits,
    /// Whether a repair reads the records in the order of their first read. They then stay in that
    /// order. Otherwise they are sorted by split and number.
    pub keeps_order: bool,
    /// See [`weir_records::SendCall::has_first_rules`]. Only the handle stores this, because the
    /// layout of the index is fixed.
    #[serde(skip)]
    pub has_first_rules: bool,
}

/// The handle of a spooled transaction. It is stored as JSON, in the handle format `weir-parts/1`.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct SpoolHandle {
    pub(super) cut: PartRules,
    index: SpoolExtent,
    /// Whether the spool holds schemas. Handles of Weir 0.4.0 lack this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_schemas: bool,
    /// Whether the sink checks every value. Handles of Weir 0.6.0 lack this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    checks_all: bool,
}

impl SpoolHandle {
    pub(super) fn read(bytes: &[u8]) -> Option<Self> {
        let mut handle: Self = serde_json::from_slice(bytes).ok()?;
        handle.cut.has_first_rules = !handle.checks_all;
        Some(handle)
    }

    /// The checksum of the spool. It covers the label, the input format, the part limits and every
    /// record.
    pub(super) fn checksum(&self) -> u64 {
        self.index.checksum
    }
}

/// A range of bytes in the spool file, with its checksum.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct SpoolExtent {
    offset: u64,
    bytes: usize,
    checksum: u64,
}

#[derive(Serialize, Deserialize)]
struct SpoolIndex {
    label: Label,
    input: Input,
    cut: PartRules,
    /// The spool's blocks, in the order in which they are sent.
    blocks: Vec<SpoolBlock>,
}

#[derive(Serialize, Deserialize)]
struct SpoolBlock {
    split: SplitId,
    first: u64,
    extent: SpoolExtent,
}

#[derive(Default, Serialize, Deserialize)]
struct SpoolSchemas {
    all: Vec<Schema>,
    /// The index in `all` of each batch's schema, by the batch's split and first record.
    of_batches: BTreeMap<SplitId, BTreeMap<u64, usize>>,
}

impl SpoolSchemas {
    fn append_to(&self, index: &mut Vec<u8>) -> io::Result<()> {
        if !self.all.is_empty() {
            postcard::to_extend(self, index).map_err(io::Error::other)?;
        }
        let bits = Vec::from_iter(self.all.iter().map(|schema| &schema.details().bits));
        if bits.iter().any(|names| !names.is_empty()) {
            postcard::to_extend(&bits, index).map_err(io::Error::other)?;
        }
        Ok(())
    }

    /// Reads what [`Self::append_to`] has written.
    fn read(bytes: &[u8]) -> Option<Self> {
        if bytes.is_empty() {
            return Some(Self::default());
        }
        let (mut schemas, rest): (Self, _) = postcard::take_from_bytes(bytes).ok()?;
        if !rest.is_empty() {
            let bits: Vec<Vec<String>> = postcard::from_bytes(rest).ok()?;
            for (schema, bits) in schemas.all.iter_mut().zip(bits) {
                *schema = std::mem::take(schema).with_details(&Details::new(Vec::new(), bits));
            }
        }
        Some(schemas)
    }

    fn add(&mut self, batch: &Batch) {
        let Some(schema) = batch.schema.as_deref() else {
            return;
        };
        let index = self
            .all
            .iter()
            .position(|known| known.id() == schema.id())
            .unwrap_or(self.all.len());
        if index == self.all.len() {
            self.all.push(schema.clone());
        }
        self.of_batches
            .entry(batch.split.clone())
            .or_default()
            .insert(batch.first, index);
    }
}

/// Small batches of one split that are collected until they fill a block.
struct PendingBlock {
    split: SplitId,
    first: u64,
    /// The record number that follows the last collected record.
    end: u64,
    bytes: Vec<u8>,
}

/// A spool that is being filled.
pub struct NewSpool {
    file: Box<dyn NewFile>,
    index: SpoolIndex,
    schemas: SpoolSchemas,
    gathered: Option<PendingBlock>,
    written: u64,
    records: u64,
}

impl NewSpool {
    /// Creates the spool of the transaction with this label.
    pub async fn create(
        folder: &dyn Folder,
        label: &Label,
        input: Input,
        cut: PartRules,
    ) -> io::Result<Self> {
        let file = folder.create(&spool_name(label)).await?;
        Ok(Self {
            file,
            index: SpoolIndex {
                label: label.clone(),
                input,
                cut,
                blocks: Vec::new(),
            },
            schemas: SpoolSchemas::default(),
            gathered: None,
            written: 0,
            records: 0,
        })
    }

    /// Appends a batch for a sink with this profile. It drops the schema if the sink has not asked
    /// for it, because a change of schema would cut a run of consecutive records into two batches.
    pub async fn add_for(&mut self, batch: &Batch, profile: &Profile) -> io::Result<()> {
        if batch.schema.is_none() || profile.schemas != Wanted::Nothing {
            return self.add(batch).await;
        }
        let bare = Batch {
            schema: None,
            ..batch.clone()
        };
        self.add(&bare).await
    }

    /// Appends a batch to the spool. The batch must have `ends`.
    pub(super) async fn add(&mut self, batch: &Batch) -> io::Result<()> {
        for run in batch.cut_at_gaps() {
            self.add_run(
                &run.ok_or_else(|| io::Error::other("a batch cannot be cut at its gaps"))?,
            )
            .await?;
        }
        Ok(())
    }

    async fn add_run(&mut self, batch: &Batch) -> io::Result<()> {
        self.schemas.add(batch);
        let pieces = batches::encode(batch)?;
        let is_large = pieces.iter().map(Bytes::len).sum::<usize>() >= BLOCK_BYTES;
        let has_room = |open: &PendingBlock| {
            open.split == batch.split && open.end <= batch.first && open.bytes.len() < BLOCK_BYTES
        };
        if is_large || !self.gathered.as_ref().is_some_and(has_room) {
            self.write_gathered().await?;
        }
        self.records += u64::from(batch.count);
        if is_large {
            return self
                .write_block(batch.split.clone(), batch.first, pieces)
                .await;
        }
        let open = self.gathered.get_or_insert_with(|| PendingBlock {
            split: batch.split.clone(),
            first: batch.first,
            end: 0,
            bytes: Vec::new(),
        });
        open.end = batch.first + u64::from(batch.count);
        for piece in &pieces {
            open.bytes.extend_from_slice(piece);
        }
        Ok(())
    }

    /// Writes the index, and makes the file durable.
    pub async fn finish(mut self) -> io::Result<Prepared> {
        self.write_gathered().await?;
        if !self.index.cut.keeps_order {
            self.index
                .blocks
                .sort_by(|one, other| (&one.split, one.first).cmp(&(&other.split, other.first)));
        }
        let mut index = postcard::to_vec(&self.index).map_err(io::Error::other)?;
        self.schemas.append_to(&mut index)?;
        let index = self.write(vec![index.into()]).await?;
        self.file.sync().await?;
        let handle = SpoolHandle {
            cut: self.index.cut,
            index,
            has_schemas: !self.schemas.all.is_empty(),
            checks_all: !self.index.cut.has_first_rules,
        };
        Ok(Prepared {
            handle: serde_json::to_vec(&handle)?,
            records: Some(self.records),
        })
    }

    async fn write_gathered(&mut self) -> io::Result<()> {
        let Some(PendingBlock {
            split,
            first,
            bytes,
            ..
        }) = self.gathered.take()
        else {
            return Ok(());
        };
        self.write_block(split, first, vec![bytes.into()]).await
    }

    async fn write_block(
        &mut self,
        split: SplitId,
        first: u64,
        pieces: Vec<Bytes>,
    ) -> io::Result<()> {
        let extent = self.write(pieces).await?;
        self.index.blocks.push(SpoolBlock {
            split,
            first,
            extent,
        });
        Ok(())
    }

    async fn write(&mut self, pieces: Vec<Bytes>) -> io::Result<SpoolExtent> {
        let extent = SpoolExtent {
            offset: self.written,
            bytes: pieces.iter().map(Bytes::len).sum(),
            checksum: checksum(&pieces),
        };
        self.file.append(pieces).await?;
        self.written += extent.bytes as u64;
        Ok(extent)
    }
}

fn checksum(pieces: &[Bytes]) -> u64 {
    let mut hash = XxHash3_64::new();
    for piece in pieces {
        hash.write(piece);
    }
    hash.finish()
}

/// Why a spool cannot be read.
#[derive(Debug)]
pub(super) enum SpoolError {
    Missing,
    Damaged,
    /// Reading failed with an I/O error, and a later read may succeed.
    Failed(io::Error),
}

/// A spool that is being read.
pub(super) struct Spool {
    file: Box<dyn OpenFile>,
    pub(super) input: Input,
    /// See [`PartRules::has_first_rules`].
    pub(super) has_first_rules: bool,
    blocks: VecDeque<SpoolBlock>,
    cutter: Cutter,
    schemas: Vec<Arc<Schema>>,
    of_batches: BTreeMap<SplitId, BTreeMap<u64, usize>>,
}

impl Spool {
    pub(super) async fn open(
        folder: &dyn Folder,
        label: &Label,
        handle: &SpoolHandle,
    ) -> Result<Self, SpoolError> {
        let mut file = folder
            .open(&spool_name(label))
            .await
            .map_err(SpoolError::Failed)?
            .ok_or(SpoolError::Missing)?;
        let index = read(file.as_mut(), handle.index).await?;
        let (
            SpoolIndex {
                input, cut, blocks, ..
            },
            rest,
        ) = postcard::take_from_bytes(&index).map_err(|_| SpoolError::Damaged)?;
        let SpoolSchemas { all, of_batches } =
            SpoolSchemas::read(rest).ok_or(SpoolError::Damaged)?;
        Ok(Self {
            file,
            input,
            has_first_rules: handle.cut.has_first_rules,
            blocks: blocks.into(),
            cutter: Cutter::new(cut.limits),
            schemas: all.into_iter().map(Arc::new).collect(),
            of_batches,
        })
    }

    /// Returns the next part, after verifying the checksums of all its bytes. Do not call this
    /// again after an error.
    pub(super) async fn next_part(&mut self) -> Result<Option<Vec<Batch>>, SpoolError> {
        loop {
            if let Some(part) = self.cutter.take_full().map_err(|_| SpoolError::Damaged)? {
                return Ok(Some(part));
            }
            let Some(block) = self.blocks.pop_front() else {
                return Ok(self.cutter.take_rest());
            };
            let mut bytes = read(self.file.as_mut(), block.extent).await?;
            while !bytes.is_empty() {
                let batch = batches::decode(&block.split, &mut bytes).ok_or(SpoolError::Damaged)?;
                let schema = self
                    .of_batches
                    .get(&block.split)
                    .and_then(|firsts| self.schemas.get(*firsts.get(&batch.first)?));
                self.cutter.push(Batch {
                    schema: schema.cloned(),
                    ..batch
                });
            }
        }
    }
}

async fn read(file: &mut dyn OpenFile, extent: SpoolExtent) -> Result<Bytes, SpoolError> {
    let bytes = file
        .read(extent.offset, extent.bytes)
        .await
        .map_err(SpoolError::Failed)?;
    if bytes.len() == extent.bytes && XxHash3_64::oneshot(&bytes) == extent.checksum {
        Ok(bytes)
    } else {
        Err(SpoolError::Damaged)
    }
}
