//! Reads a window's output files as a source, so that writing, repairs and dead letters work as for
//! any records. A file is a split, and a position is a record's number.

use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;
use tokio::sync::RwLock;
use weir_protocol::{Position, Positions, PreparedHandle, SplitId};
use weir_records::Input;
use weir_records::schema::Schema;
use weir_records::source::{BatchLimits, Read, Source, SourceError, SplitReader, Stage};
use weir_steps::output::{self, Entry};

use super::{FileKind, FileName, WindowFiles};
use crate::base::stop::{Stop, Then};
use crate::effects::context::GenerationContext;
use crate::effects::reread::SliceReplayer;

/// The first byte of an output file that has a schema before its entries. An entry begins with 0 or
/// 1.
const SCHEMA_TAG: u8 = 2;

/// Returns the contents of an output file: the entries, preceded by their schema if they have one.
pub(super) fn with_schema(entries: Vec<u8>, schema: Option<&Schema>) -> Result<Vec<u8>, Stop> {
    let Some(schema) = schema.filter(|schema| schema.id() != 0 && !entries.is_empty()) else {
        return Ok(entries);
    };
    let mut head = vec![SCHEMA_TAG];
    super::files::append(&mut head, schema)?;
    Ok([head, entries].concat())
}

/// Reads the output files of a generation's window.
pub(super) fn replay(context: &GenerationContext) -> SliceReplayer {
    let files = OutputFiles {
        files: WindowFiles::new(context),
        input: context.inputs.sinks.clone(),
    };
    SliceReplayer {
        source: Arc::new(RwLock::new(Box::new(files))),
        ..context.replay.clone()
    }
}

/// Returns a reader for the records of a lost transaction, which are in the source or in a window's
/// output files.
pub(crate) fn replay_of(
    context: &GenerationContext,
    lost: &PreparedHandle,
) -> Result<SliceReplayer, Stop> {
    let is_output = lost
        .slices
        .iter()
        .any(|slice| FileName::of_split(&slice.split).is_some());
    match &context.settings.steps.window {
        Some(_) if is_output => Ok(replay(context)),
        None if is_output => Err(Stop::lost_without_window(&lost.transaction)),
        Some(_) if lost.dead_letters.is_empty() => Err(Stop::lost_before_window(&lost.transaction)),
        Some(_) | None => Ok(context.replay.clone()),
    }
}

struct OutputFiles {
    files: WindowFiles,
    /// The format of the rows.
    input: Input,
}

impl OutputFiles {
    async fn reader(&self, split: &SplitId, from: Option<&Position>) -> Result<OutputReader, Stop> {
        let next = from.map_or(Some(0), |from| {
            Some(u64::from_le_bytes(*from.0.first_chunk()?))
        });
        let (file, next) = FileName::of_split(split)
            .zip(next)
            .ok_or_else(|| Stop::internal(format!("{split} is not the output of a window")))?;
        let name = file.to_string();
        let entries = self.files.read(&name, None).await?;
        let mut starts = Vec::new();
        let mut schema = None;
        let mut rest = entries.as_ref();
        if let [SCHEMA_TAG, tagged @ ..] = rest {
            let (found, behind) = postcard::take_from_bytes(tagged)
                .map_err(|error| self.files.undecodable(&name, &error))?;
            schema = Some(Arc::new(found));
            rest = behind;
        }
        while !rest.is_empty() {
            starts.push(entries.len() - rest.len());
            (_, rest) = postcard::take_from_bytes::<Entry<'_>>(rest)
                .map_err(|error| self.files.undecodable(&name, &error))?;
        }
        Ok(OutputReader {
            split: split.clone(),
            entries,
            schema,
            starts,
            next,
            refusal_stage: Stage::AfterSteps,
        })
    }
}

#[async_trait]
impl Source for OutputFiles {
    fn identity(&self) -> String {
        self.files.store.describe()
    }

    fn bounded(&self) -> bool {
        true
    }

    async fn prepare(&mut self) -> Result<Input, SourceError> {
        Ok(self.input.clone())
    }

    /// Lists nothing, because only a merge or a decision names an output file.
    async fn discover(&mut self, _known: &Positions) -> Result<Vec<SplitId>, SourceError> {
        Ok(Vec::new())
    }

    async fn open(
        &self,
        split: &SplitId,
        from: Option<&Position>,
    ) -> Result<Box<dyn SplitReader>, SourceError> {
        match self.reader(split, from).await {
            Ok(reader) => Ok(Box::new(reader)),
            Err(Stop {
                code,
                message,
                then,
                ..
            }) => Err(SourceError::new(code, message, then != Then::EndPipeline)),
        }
    }

    async fn changed(&self) -> Result<(), SourceError> {
        std::future::pending().await
    }

    fn describe(&self, split: &SplitId, _position: Option<&Position>) -> String {
        describe(split)
    }
}

fn describe(split: &SplitId) -> String {
    match FileName::of_split(split) {
        Some(FileName {
            kind: FileKind::Late,
            epoch,
            ..
        }) => format!("the late records of epoch {epoch}"),
        Some(FileName { epoch, .. }) => format!("the window's rows of epoch {epoch}"),
        None => split.to_string(),
    }
}

struct OutputReader {
    split: SplitId,
    entries: Bytes,
    schema: Option<Arc<Schema>>,
    /// The offset of each entry in `entries`. All entries were decoded once, so they are valid.
    starts: Vec<usize>,
    next: u64,
    /// The stage of the last entry that was refused.
    refusal_stage: Stage,
}

#[async_trait]
impl SplitReader for OutputReader {
    async fn read(&mut self, limits: &BatchLimits) -> Result<Read, SourceError> {
        let mut entries = self
            .starts
            .iter()
            .skip(self.next as usize)
            .map_while(|start| postcard::from_bytes(self.entries.get(*start..)?).ok());
        let place = || format!("record {} of {}", self.next, describe(&self.split));
        let (read, count) = output::cut(entries.clone(), (&self.split, self.next), limits, place);
        if matches!(read, Read::Undecodable(_))
            && let Some(refused) = entries.next()
        {
            self.refusal_stage = refused.refusal_stage();
        }
        self.next += count as u64;
        Ok(read.with_schema(self.schema.as_ref()))
    }

    fn position(&self) -> Position {
        Position(self.next.to_le_bytes().into())
    }

    fn next_record(&self) -> u64 {
        self.next
    }

    fn refusal_stage(&self) -> Stage {
        self.refusal_stage
    }
}
