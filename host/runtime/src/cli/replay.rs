//! `weir letters` lists a pipeline's dead letters, and `weir replay` sends their records to the
//! sinks again, or discards them.
//!
//! A dead letter is *open* until it has been replayed or discarded. A replay does not write to the
//! sinks directly. This file appends the records to queues in the ledger, and the holder of the
//! lease delivers them.
//!
//! | module | job |
//! | --- | --- |
//! | `letters` | reads dead letters from files |
//! | `open` | compares the files with the ledger, to find the open dead letters |
//! | `reread` | tells whether the source will deliver a dead letter's record again |
//! | `list` | prints the open dead letters, for `weir letters` |
//! | `plan` | turns the dead letters that are safe to replay into records |
//! | `left_out` | collects the reasons why the others are not replayed |
//! | `deliver` | waits until the queued records have reached the sinks |

pub(super) mod deliver;
mod left_out;
mod letters;
mod list;
mod open;
mod plan;
mod reread;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args, ValueEnum};
use serde::Serialize;
use weir_config::{Config, SinkConfig};
use weir_ledger::letters::Discard;
use weir_ledger::queues::{Queue, Queues, Taken};
use weir_pipeline::queue;
use weir_pipeline::schema_history::SchemaHistory;
use weir_protocol::{PipelineId, SinkId};
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::units::counted;

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::args::{ConfigArgs, EngineArgs};
use super::confirm::confirm;
use super::ledger::{open, open_read_only};
use super::load::{load, refuse_foreign_ledger, selected};
use super::output::Output;
use crate::error::{Exit, code};
use left_out::{LeftOut, LeftOutReason};
pub(super) use list::list;
use open::OpenLetters;
use plan::ReplayPlan;

/// The most dead letters in one write to the ledger. Writes are kept small, because a running
/// host's decisions wait for each of them.
const LETTERS_PER_WRITE: usize = 100;

#[derive(Debug, Args)]
pub(super) struct LettersArgs {
    /// The name of the pipeline
    pub(super) pipeline: PipelineId,
    /// The files and folders that contain the dead letters. Default: the folder of `dead_letter`
    paths: Vec<PathBuf>,
    /// Select only the dead letters whose reason contains this text
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Select only the dead letters for this sink
    #[arg(long, value_name = "NAME")]
    sink: Option<SinkId>,
    #[command(flatten)]
    pub(super) config: ConfigArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct ReplayArgs {
    #[command(flatten)]
    pub(super) letters: LettersArgs,
    /// Show what would happen, without writing anything
    #[arg(long)]
    dry: bool,
    /// Apply the source's current options, such as `null`, and the current steps to the records
    #[arg(long)]
    reprocess: bool,
    /// Discard the dead letters instead of replaying them. The ledger marks them as discarded, and
    /// no file is deleted
    #[arg(long, conflicts_with_all = ["reprocess", "accept"])]
    discard: bool,
    /// With --discard: do not ask for confirmation
    #[arg(long, requires = "discard")]
    yes: bool,
    /// Also replay these kinds of dead letters, although that can write wrong or duplicate records
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    accept: Vec<ReplayRisk>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ReplayRisk {
    /// The dead letter's value is truncated
    Cut,
    /// The record has no stable id, so it may have a second dead letter
    NoId,
    /// The target may have stored some records of the rejected request
    MaybeStored,
    /// After a rewind or with a new ledger, the pipeline may read the record again
    ReadAgain,
}

/// What a replay has done for one sink. The field names are keys of the JSON output.
#[derive(Default, Serialize)]
struct ReplayCounts {
    /// The dead letters that this call has queued, or would queue in a dry run.
    replayed: u64,
    /// The dead letters that an earlier call has replayed or discarded.
    replayed_before: u64,
    /// The replayed records that the sink has refused again.
    refused_again: u64,
}

/// What `weir letters` and `weir replay` both work on: a pipeline, its ledger and its open dead
/// letters.
struct ReplayContext {
    config: Config,
    endpoints: ConfiguredPipeline,
    store: Arc<dyn Queues>,
    letters: OpenLetters,
    left_out: LeftOut,
    schemas: SchemaHistory,
}

impl ReplayContext {
    /// Loads the configuration, opens the ledger, and finds the pipeline's open dead letters. With
    /// `needs_files`, fails if there is no path to read dead letters from, because the ledger does
    /// not store their values.
    async fn of(
        args: &LettersArgs,
        access: Option<&PipelineAccess>,
        accepted: &[ReplayRisk],
        needs_files: bool,
    ) -> Result<Self, Failure> {
        let (config, plugins) = load(&args.config.config, &args.engine).await?;
        let id = &args.pipeline;
        let pipeline = selected(&config, std::slice::from_ref(id))?
            .remove(id)
            .ok_or_else(|| incomplete("the pipeline is missing"))?;
        refuse_foreign_ledger(&config).await?;
        let ledger = match access {
            Some(access) => access.ledger().await?,
            None => open(&config.ledger).await?,
        };
        let schemas = SchemaHistory::load(&*ledger, id).await?;
        let store = ledger.queues().ok_or_else(|| {
            incomplete("this ledger does not support the queues that `weir replay` needs")
        })?;
        let paths = if args.paths.is_empty() {
            Vec::from_iter(
                pipeline
                    .dead_letter
                    .as_ref()
                    .and_then(SinkConfig::output_folder),
            )
        } else {
            args.paths.clone()
        };
        if paths.is_empty() && needs_files {
            return Err(incomplete(
                "the pipeline does not write its dead letters to a folder; export them as JSON \
                 lines, and pass that file to this command",
            ));
        }
        let endpoints = ConfiguredPipeline::new(id, pipeline, &config, &plugins);
        let mut left_out = LeftOut::default();
        // The ledger lists a dead letter before its file appears. Read the files first, so that
        // none of them is newer than the list.
        let letters = letters::read(&paths, &mut left_out).await?;
        let facts = open_read_only(&config.ledger).await?.peek(id).await?;
        let letters =
            OpenLetters::of(&endpoints, &*store, facts.as_ref(), letters, args, accepted).await?;
        Ok(Self {
            config,
            endpoints,
            store,
            letters,
            left_out,
            schemas,
        })
    }
}

/// Runs `weir replay`: queues the records of the open dead letters, waits for their delivery, and
/// reports the result. With `--discard`, gives the dead letters up instead.
pub(super) async fn replay(args: ReplayArgs, output: Output) -> Result<Exit, Failure> {
    let ledger = args.letters.config.ledger()?;
    if args.dry {
        return replay_with(&args, &PipelineAccess::without_pause(&ledger), output).await;
    }
    with_pipeline(&ledger, &args.letters.pipeline, async |access| {
        replay_with(&args, access, output).await
    })
    .await
}

async fn replay_with(
    args: &ReplayArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let found = ReplayContext::of(&args.letters, Some(access), &args.accept, !args.discard).await?;
    if args.discard {
        return discard(args, &found, output).await;
    }
    let ReplayContext {
        config,
        endpoints,
        store,
        mut letters,
        mut left_out,
        schemas,
    } = found;
    for open in letters
        .open
        .extract_if(.., |open| open.is_outdated(&schemas))
    {
        left_out.add(&LeftOutReason::Outdated, &open.location());
    }
    let pipeline = (&endpoints, &schemas);
    let plan = ReplayPlan::of(pipeline, &store, args, &letters.open, &mut left_out).await?;
    let mut counts = BTreeMap::<SinkId, ReplayCounts>::new();
    for (sink, closed) in &letters.closed {
        counts.entry(sink.clone()).or_default().replayed_before = *closed;
    }
    if args.dry {
        for planned in plan.queues.values() {
            counts
                .entry(planned.queue.sink.clone())
                .or_default()
                .replayed += planned.entries.len() as u64;
        }
    } else {
        // The queues as they are before this call appends, to count only the new refusals later.
        let mut before = queues_of(&*store, &endpoints.id).await?;
        enqueue(&*store, &plan, &mut counts).await?;
        let new_queues: Vec<Queue> = plan
            .queues
            .values()
            .map(|planned| planned.queue.clone())
            .filter(|new| before.iter().all(|old| old.id != new.id))
            .collect();
        before.extend(new_queues);
        deliver::drain_queues(access, &config, &endpoints.plugins, &*store, &endpoints.id).await?;
        let book = store.book(&endpoints.id).await?;
        for queue in before.iter().filter(|it| !queue::has_late_letters(it)) {
            counts.entry(queue.sink.clone()).or_default().refused_again +=
                deliver::refused_again(&book, queue);
        }
    }
    report(args, &endpoints, &counts, &letters, &left_out, output)
}

/// Lists the ledger's replay queues for the dead letters of `pipeline`.
async fn queues_of(store: &dyn Queues, pipeline: &PipelineId) -> Result<Vec<Queue>, Failure> {
    Ok(store
        .list()
        .await?
        .into_iter()
        .filter(|queue| queue.pipeline == *pipeline)
        .collect())
}

/// Appends the planned records to their queues in the ledger, and adds the results to each sink's
/// counts.
async fn enqueue(
    store: &dyn Queues,
    plan: &ReplayPlan,
    counts_by_sink: &mut BTreeMap<SinkId, ReplayCounts>,
) -> Result<(), Failure> {
    for planned in plan.queues.values() {
        let counts = counts_by_sink
            .entry(planned.queue.sink.clone())
            .or_default();
        for entries in planned.entries.chunks(LETTERS_PER_WRITE) {
            let results = store.append(&planned.queue, entries).await?;
            for taken in results {
                match taken {
                    Taken::Now => counts.replayed += 1,
                    Taken::Before => counts.replayed_before += 1,
                }
            }
        }
    }
    Ok(())
}

/// Runs `weir replay --discard`: after a confirmation, closes the open dead letters in the ledger
/// without delivering their records. No file is changed.
async fn discard(
    args: &ReplayArgs,
    ReplayContext {
        endpoints,
        store,
        letters,
        ..
    }: &ReplayContext,
    output: Output,
) -> Result<Exit, Failure> {
    let id = &endpoints.id;
    let count = letters.count();
    let number = counted(count, "dead letter");
    if !args.dry && count > 0 {
        let reasons = list::reason_table(&letters.open);
        confirm(
            &format!(
                "This discards {number} of pipeline {id}. Their records will never reach these \
                 sinks:\n{reasons}"
            ),
            args.yes,
        )?;
        let discards = Vec::from_iter(letters.open.iter().flat_map(|open| {
            open.sinks.iter().map(|sink| Discard {
                letter: open.key.clone(),
                name: open.name.clone(),
                sink: sink.clone(),
            })
        }));
        for chunk in discards.chunks(LETTERS_PER_WRITE) {
            store.discard(id, chunk).await?;
        }
    }
    if output.json {
        output.value(&serde_json::json!({ "pipeline": id, "discarded": count, "dry": args.dry }));
    }
    let verb = if args.dry {
        "would discard"
    } else {
        "discarded"
    };
    output.tell(&format!("{id}: {verb} {number}; no file was changed"));
    Ok(Exit::Done)
}

/// Prints the result of a replay. The command fails if a dead letter was left out, or if a sink has
/// refused a record again.
fn report(
    args: &ReplayArgs,
    endpoints: &ConfiguredPipeline,
    sinks: &BTreeMap<SinkId, ReplayCounts>,
    letters: &OpenLetters,
    left_out: &LeftOut,
    output: Output,
) -> Result<Exit, Failure> {
    let id = &endpoints.id;
    let mut problems = left_out.lines();
    let notes = letters.notes();
    let may_reprocess = !args.reprocess
        && (endpoints.config.source.kind().rewrites_values()
            || !endpoints.config.settings.steps.before.is_empty());
    let advice = if may_reprocess {
        ". To apply the current source options and steps to them, add `--reprocess`"
    } else {
        ""
    };
    for (sink, counts) in sinks {
        let ReplayCounts {
            replayed,
            replayed_before,
            refused_again,
        } = counts;
        let (replay, pass) = if args.dry {
            ("would replay", "skip")
        } else {
            ("replayed", "skipped")
        };
        output.tell(&format!(
            "{id}: sink {sink}: {replay} {}, and {pass} {replayed_before} that earlier commands \
             had replayed or discarded",
            counted(*replayed, "dead letter")
        ));
        if *refused_again > 0 {
            problems.push(format!(
                "sink {sink} rejected {} again; each has a new dead letter with the reason{advice}",
                counted(*refused_again, "record")
            ));
        }
    }
    for note in &notes {
        output.tell(&format!("{id}: {note}"));
    }
    if sinks.is_empty() && problems.is_empty() && notes.is_empty() {
        output.tell(&format!("{id}: found no dead letters of this pipeline"));
    }
    if output.json {
        let result = serde_json::json!({
            "pipeline": id,
            "sinks": sinks,
            "problems": problems,
            "notes": notes,
        });
        output.value(&result);
        return Ok(if problems.is_empty() {
            Exit::Done
        } else {
            Exit::NotPossible
        });
    }
    if problems.is_empty() {
        Ok(Exit::Done)
    } else {
        Err(incomplete(problems.join("\n  ")))
    }
}

/// The error for a replay that could not begin, or could not deliver every dead letter.
fn incomplete(message: impl ToString) -> Failure {
    Failure::not_possible(code::REPLAY_INCOMPLETE, message.to_string())
}
