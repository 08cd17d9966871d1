//! `weir letters` and `weir replay`. `letters` reads the files, and `open` finds those that still
//! wait, with the help of `reading`. `list` shows them. `plan` makes records of the letters that
//! are safe to replay, this file puts those into the ledger, and `deliver` waits until the holder
//! of the lease has written them.

mod deliver;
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
use weir_config::{Config, PipelineConfig};
use weir_ledger::letters::Discard;
use weir_ledger::queues::{Queue, Queues, Taken};
use weir_protocol::{PipelineId, SinkId};
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::units::counted;

use super::Failure;
use super::args::{ConfigArgs, EngineArgs};
use super::confirm::confirm;
use super::ledger::{ledger_failure, open, open_read_only};
use super::load::{load, refuse_foreign_ledger, selected};
use super::output::Output;
use crate::error::{Exit, code};
use left_out::{LeftOut, LeftOutReason};
pub(super) use list::list;
use open::OpenLetters;
use plan::ReplayPlan;

/// A running host's decisions wait behind each write.
const LETTERS_PER_WRITE: usize = 100;

#[derive(Debug, Args)]
pub(super) struct LettersArgs {
    /// The pipeline
    pipeline: PipelineId,
    /// Files and folders with letters. Without them: the folders of `dead_letter` and `set_aside`
    paths: Vec<PathBuf>,
    /// Only the letters with this text in their reason
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// Only the letters for this sink
    #[arg(long, value_name = "NAME")]
    sink: Option<SinkId>,
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

#[derive(Debug, Args)]
pub(super) struct ReplayArgs {
    #[command(flatten)]
    letters: LettersArgs,
    /// Say what would happen, and write nothing
    #[arg(long)]
    dry: bool,
    /// Pass the records through today's source keys, such as `null`, and today's steps
    #[arg(long)]
    reprocess: bool,
    /// Give the letters up instead. The ledger notes that, and no file is deleted
    #[arg(long, conflicts_with_all = ["reprocess", "accept"])]
    discard: bool,
    /// With --discard: do not ask for confirmation
    #[arg(long, requires = "discard")]
    yes: bool,
    /// Also replay these letters, which can give wrong or doubled records
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    accept: Vec<ReplayRisk>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum ReplayRisk {
    /// The letter has only the start of its value
    Cut,
    /// Its record has no lasting id
    NoId,
    /// The target may hold records of its part
    MaybeStored,
    /// A rewind or a new ledger may read its record again
    ReadAgain,
}

#[derive(Default, Serialize)]
struct ReplayCounts {
    replayed: u64,
    replayed_before: u64,
    refused_again: u64,
}

/// A pipeline, its ledger and its letters.
struct ReplayContext {
    config: Config,
    endpoints: ConfiguredPipeline,
    store: Arc<dyn Queues>,
    letters: OpenLetters,
    left_out: LeftOut,
}

impl ReplayContext {
    /// With `needs_files`, the letters in the ledger's list are not enough.
    async fn of(
        args: &LettersArgs,
        accepted: &[ReplayRisk],
        needs_files: bool,
    ) -> Result<Self, Failure> {
        let ((config, plugins), id) = (
            load(&args.config.config, &args.engine).await?,
            &args.pipeline,
        );
        let pipeline = selected(&config, std::slice::from_ref(id))?
            .remove(id)
            .ok_or_else(|| incomplete("the pipeline is missing"))?;
        refuse_foreign_ledger(&config).await?;
        let store = open(&config.ledger)
            .await?
            .queues()
            .ok_or_else(|| incomplete("this ledger has no queues"))?;
        let paths = if args.paths.is_empty() {
            configured_folders(pipeline)
        } else {
            args.paths.clone()
        };
        if paths.is_empty() && needs_files {
            return Err(incomplete(
                "the pipeline writes no letters to a folder; export them as JSON lines, and name \
                 that file",
            ));
        }
        let (endpoints, mut left_out) = (
            ConfiguredPipeline::new(id, pipeline, &config, &plugins),
            LeftOut::default(),
        );
        // The ledger lists a letter before its file appears, so the files come first.
        let letters = letters::read(&paths, &mut left_out).await?;
        let facts = open_read_only(&config.ledger)
            .await?
            .peek(id)
            .await
            .map_err(ledger_failure)?;
        let letters =
            OpenLetters::of(&endpoints, &*store, facts.as_ref(), letters, args, accepted).await?;
        Ok(Self {
            config,
            endpoints,
            store,
            letters,
            left_out,
        })
    }
}

pub(super) async fn replay(args: ReplayArgs, output: Output) -> Result<Exit, Failure> {
    let found = ReplayContext::of(&args.letters, &args.accept, !args.discard).await?;
    if args.discard {
        return discard(&args, &found, output).await;
    }
    let ReplayContext {
        config,
        endpoints,
        store,
        letters,
        mut left_out,
    } = found;
    let plan = ReplayPlan::of(&endpoints, &store, &args, &letters.open, &mut left_out).await?;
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
        let mut before = queues_of(&*store, &endpoints.id).await?;
        enqueue(&*store, &plan, &mut counts).await?;
        let planned = plan.queues.values().map(|planned| planned.queue.clone());
        before.extend(Vec::from_iter(
            planned.filter(|new| before.iter().all(|old| old.id != new.id)),
        ));
        deliver::all(&config, &endpoints.plugins, &*store, &endpoints.id).await?;
        for queue in &before {
            counts.entry(queue.sink.clone()).or_default().refused_again +=
                deliver::refused_again(&config, &endpoints.config, queue).await?;
        }
    }
    report(&args, &endpoints, &counts, &letters, &left_out, output)
}

fn configured_folders(pipeline: &PipelineConfig) -> Vec<PathBuf> {
    let of_letters = pipeline.dead_letter.iter().flat_map(|sink| {
        let config: serde_json::Value = sink.config_json.parse().unwrap_or_default();
        let directory = PathBuf::from(
            config
                .get("directory")
                .and_then(serde_json::Value::as_str)
                .unwrap_or_default(),
        );
        sink.grants.folders.iter().filter_map(move |folder| {
            Some(
                folder
                    .host
                    .join(directory.strip_prefix(&folder.guest).ok()?),
            )
        })
    });
    of_letters
        .chain(
            pipeline
                .sinks
                .values()
                .filter_map(|sink| Some(sink.set_aside.as_ref()?.folder.clone())),
        )
        .collect()
}

async fn queues_of(store: &dyn Queues, pipeline: &PipelineId) -> Result<Vec<Queue>, Failure> {
    Ok(store
        .list()
        .await
        .map_err(ledger_failure)?
        .into_iter()
        .filter(|queue| queue.pipeline == *pipeline)
        .collect())
}

async fn enqueue(
    store: &dyn Queues,
    plan: &ReplayPlan,
    all: &mut BTreeMap<SinkId, ReplayCounts>,
) -> Result<(), Failure> {
    for planned in plan.queues.values() {
        let counts = all.entry(planned.queue.sink.clone()).or_default();
        for entries in planned.entries.chunks(LETTERS_PER_WRITE) {
            for taken in store
                .append(&planned.queue, entries)
                .await
                .map_err(ledger_failure)?
            {
                match taken {
                    Taken::Now => counts.replayed += 1,
                    Taken::Before => counts.replayed_before += 1,
                }
            }
        }
    }
    Ok(())
}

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
    let (id, count) = (&endpoints.id, letters.count());
    let number = counted(count, "letter");
    if !args.dry && count > 0 {
        let reasons = list::reason_table(&letters.open);
        confirm(
            &format!(
                "Pipeline {id} gives up {number}. Their records will never reach these \
                 sinks:\n{reasons}"
            ),
            args.yes,
        )?;
        let all = Vec::from_iter(letters.open.iter().flat_map(|open| {
            open.sinks.iter().map(|sink| Discard {
                letter: open.key.clone(),
                name: open.name.clone(),
                sink: sink.clone(),
            })
        }));
        for some in all.chunks(LETTERS_PER_WRITE) {
            store.discard(id, some).await.map_err(ledger_failure)?;
        }
    }
    if output.json {
        output.data(
            &serde_json::json!({ "pipeline": id, "discarded": count, "dry": args.dry }).to_string(),
        );
    }
    output.tell(&format!(
        "{id}: {} {number}; no file was changed",
        if args.dry {
            "would discard"
        } else {
            "discarded"
        }
    ));
    Ok(Exit::Done)
}

fn report(
    args: &ReplayArgs,
    endpoints: &ConfiguredPipeline,
    sinks: &BTreeMap<SinkId, ReplayCounts>,
    letters: &OpenLetters,
    left_out: &LeftOut,
    output: Output,
) -> Result<Exit, Failure> {
    let (id, mut problems, notes) = (&endpoints.id, left_out.lines(), letters.notes());
    let may_reprocess = !args.reprocess
        && (endpoints.config.source.kind().rewrites_values()
            || !endpoints.config.settings.steps.before.is_empty());
    let advice = if may_reprocess {
        ". To pass them through today's source keys and steps, add `--reprocess`"
    } else {
        ""
    };
    for (
        sink,
        ReplayCounts {
            replayed,
            replayed_before,
            refused_again,
        },
    ) in sinks
    {
        let (replay, pass) = if args.dry {
            ("would replay", "pass")
        } else {
            ("replayed", "passed")
        };
        output.tell(&format!(
            "{id}: sink {sink}: {replay} {}, and {pass} over {replayed_before} from earlier calls",
            counted(*replayed, "letter")
        ));
        if *refused_again > 0 {
            problems.push(format!(
                "sink {sink} refused {} again; each has a new letter, with the reason{advice}",
                counted(*refused_again, "record")
            ));
        }
    }
    notes
        .iter()
        .for_each(|note| output.tell(&format!("{id}: {note}")));
    if sinks.is_empty() && problems.is_empty() && notes.is_empty() {
        output.tell(&format!("{id}: found no letter of this pipeline"));
    }
    if output.json {
        output.data(&serde_json::json!({ "pipeline": id, "sinks": sinks, "problems": problems, "notes": notes }).to_string());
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

fn incomplete(message: impl ToString) -> Failure {
    Failure::Coded {
        code: code::REPLAY_INCOMPLETE,
        message: message.to_string(),
        exit: Exit::NotPossible,
    }
}
