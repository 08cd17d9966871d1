//! Lets a command take the name of a pattern of `each` for all its copies.

use std::collections::BTreeSet;
use std::path::Path;

use clap::Parser as _;
use indicatif::MultiProgress;
use weir_config::{Draft, ProcessVariables};
use weir_ledger::{LedgerReader, Pauses};
use weir_pipeline::queue;
use weir_protocol::PipelineId;

use super::args::{Cli, Command, ConfigArgs};
use super::ledger::open_read_only;
use super::output::Output;
use super::{Failure, dispatch};
use crate::error::{Exit, code};

/// Runs a command, once for each copy if it names a pattern. It continues after a failure, and
/// returns the exit code of the first.
pub(super) async fn dispatch_for_each(
    mut command: Command,
    output: Output,
    display: MultiProgress,
) -> Result<Exit, Failure> {
    let pattern = command.pipeline().and_then(|(id, args)| {
        // A pipe can be read only once, and the command itself reports an unreadable file.
        let file = Some(&args.config).filter(|file| file.is_file())?;
        let draft = Draft::read(file, &ProcessVariables).ok()?;
        let pattern = draft.is_pattern(id.as_str());
        pattern.then(|| (id.clone(), file.clone(), draft))
    });
    let Some((pattern, file, draft)) = pattern else {
        return Box::pin(dispatch(command, output, display)).await;
    };
    let reader = open_read_only(&draft.clone().ledger()?).await?;
    let mut exits = Vec::new();
    for copy in copies(&pattern, (&file, &draft), &*reader).await? {
        let mut command = Cli::parse().command;
        if let Some((id, _)) = command.pipeline() {
            id.clone_from(&copy);
        }
        if !output.json {
            output.data(&format!("== {copy}"));
        }
        match Box::pin(dispatch(command, output, display.clone())).await {
            // The pattern has this copy's topic under `except` now.
            Err(Failure::Coded { code, .. }) if code == code::USAGE_UNKNOWN_PIPELINE => {}
            done => exits.push(done.unwrap_or_else(|failure| output.failure(&failure))),
        }
    }
    let failed = exits.iter().find(|exit| **exit != Exit::Done);
    failed.or(exits.first()).copied().ok_or_else(|| {
        Failure::usage(
            code::USAGE_UNKNOWN_PIPELINE,
            format!("the pattern {pattern} has no pipelines yet"),
        )
    })
}

/// The copies of `pattern` that the ledger knows. A pipeline of another configuration file can have
/// a name like theirs, and is left out.
pub(super) async fn copies(
    pattern: &PipelineId,
    (file, draft): (&Path, &Draft),
    reader: &dyn LedgerReader,
) -> Result<Vec<PipelineId>, Failure> {
    let known = reader.pipelines().await?;
    let mut names = BTreeSet::from_iter(known.into_iter().map(|it| it.pipeline));
    names.extend(reader.pauses().await?.into_keys());
    let mut copies = Vec::new();
    for id in &names {
        let is_queue = || {
            names
                .iter()
                .any(|it| queue::is_of(id.as_str(), it.as_str()))
        };
        if draft.pattern_of(id.as_str()) != Some(pattern.as_str()) || is_queue() {
            continue;
        }
        let facts = reader.peek(id).await?;
        let owner = facts.and_then(|facts| facts.manifest.past.config);
        if owner.is_none_or(|owner| Path::new(&owner).file_name() == file.file_name()) {
            copies.push(id.clone());
        }
    }
    Ok(copies)
}

/// The pattern that has made the pipeline `id`, if that pattern is paused.
pub(super) fn paused_pattern<'a>(
    id: &PipelineId,
    draft: &Draft,
    pauses: &'a Pauses,
) -> Option<&'a PipelineId> {
    let pattern = draft.pattern_of(id.as_str())?;
    pauses.keys().find(|paused| paused.as_str() == pattern)
}

impl Command {
    /// The pipeline of a command that is repeated for the copies of a pattern. `status`, `pause`,
    /// `resume` and `resolve` are not, because they also concern the pattern itself.
    fn pipeline(&mut self) -> Option<(&mut PipelineId, &ConfigArgs)> {
        Some(match self {
            Self::Checkpoint(it) => (&mut it.pipeline, &it.config),
            Self::Close(it) => (&mut it.pipeline, &it.config),
            Self::Compare(it) => (&mut it.pause.pipeline, &it.pause.config),
            Self::CopyState(it) => (&mut it.pipeline, &it.config),
            Self::Epochs(it) => (&mut it.pipeline, &it.config),
            Self::Letters(it) => (&mut it.pipeline, &it.config),
            Self::Migration(it) => (&mut it.pause.pipeline, &it.pause.config),
            Self::Offsets(it) => (&mut it.pipeline, &it.config),
            Self::Replay(it) => (&mut it.letters.pipeline, &it.letters.config),
            Self::Reset(it) => (&mut it.pipeline, &it.config),
            Self::Resync(it) => (&mut it.pause.pipeline, &it.pause.config),
            Self::Rewind(it) => (&mut it.pipeline, &it.config),
            Self::Transactions(it) => (&mut it.pipeline, &it.config),
            _ => return None,
        })
    }
}
