//! One trial run of `weir dev`, in a child process. It delivers the whole sample, starting from an
//! empty ledger.

use std::path::{Path, PathBuf};

use weir_config::{Draft, PipelineConfig, ProcessVariables};
use weir_engine::Compiler;
use weir_protocol::PipelineId;
use weir_service::units::size;
use weir_sources::SourceConfig;

use super::scratch::ScratchFolder;
use super::{DevArgs, not_possible};
use crate::cli::access::PipelineAccess;
use crate::cli::args::EngineArgs;
use crate::cli::load::{LoadedConfig, load_draft_with, selected};
use crate::cli::one_shot::run_together;
use crate::cli::output::Output;
use crate::cli::{Failure, run};
use crate::error::Exit;

/// The maximum number of output files that are listed after a run.
const SHOWN_FILES: usize = 10;

pub(super) async fn run(
    args: &DevArgs,
    scratch: &ScratchFolder,
    output: Output,
) -> Result<Exit, Failure> {
    let draft = Draft::read(args.config.path(), &ProcessVariables)?;
    let folder = scratch.renew(draft.plugins_folder())?;
    // The cache is off, because each save would add a compiled plugin that is never used again.
    let engine = EngineArgs {
        cache: None,
        no_cache: true,
        natives: Default::default(),
        compiler: Compiler::Quick,
    };
    let LoadedConfig {
        mut config,
        plugins,
        ..
    } = load_draft_with(draft, Some(&folder), &engine).await?;
    let chosen = selected(&config, &args.pipeline)?;
    for (id, pipeline) in &chosen {
        check(id, pipeline, output)?;
    }
    let ids = chosen.into_keys().cloned().collect();
    scratch.redirect(&mut config)?;
    let access = PipelineAccess::without_pause(&config.ledger);
    let ran = run_together(&access, &config, &plugins, ids, None).await?;
    let outcome = run::unless_all_refused(ran.outcome, &ran.progress);
    run::print_summary(&outcome, &ran.progress, output);
    for (file, bytes) in visible_files(&scratch.output()).iter().take(SHOWN_FILES) {
        output.tell(&format!(
            "dev: wrote {} ({})",
            file.strip_prefix(scratch.project())
                .unwrap_or(file)
                .display(),
            size(*bytes)
        ));
    }
    Ok(run::exit(&outcome))
}

/// Refuses a pipeline that reads from Kafka, and warns about each sink that writes to a server.
fn check(id: &PipelineId, pipeline: &PipelineConfig, output: Output) -> Result<(), Failure> {
    // A run would also move the offsets of the pipeline's consumer group.
    if matches!(pipeline.source, SourceConfig::Kafka(_)) {
        let advice = "Put a sample into a file, and read it with the source `file`; or choose \
                      another pipeline with `--pipeline`";
        return Err(not_possible(format!(
            "pipeline {id} reads from Kafka, so `weir dev` would deliver all of its records again \
             each time you save a file. {advice}"
        )));
    }
    for (sink, _) in pipeline
        .all_sinks()
        .filter(|(_, sink)| sink.grants.has_http() || !sink.grants.tcp.is_empty())
    {
        output.tell(&format!(
            "dev: each run sends the whole sample to the server of sink {sink} again, so use a \
             test server"
        ));
    }
    Ok(())
}

/// Lists the files below `folder` with their sizes, sorted by path. Skips hidden files and folders.
fn visible_files(folder: &Path) -> Vec<(PathBuf, u64)> {
    let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
    let mut files = Vec::new();
    for entry in entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b".")) {
        match entry.metadata() {
            Ok(found) if found.is_dir() => files.extend(visible_files(&entry.path())),
            Ok(found) => files.push((entry.path(), found.len())),
            Err(_) => {}
        }
    }
    files.sort();
    files
}
