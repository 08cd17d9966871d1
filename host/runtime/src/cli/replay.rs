//! `weir replay PIPELINE [PATH…]`. `letters` reads the files, `plan` makes records of the letters that are safe to
//! replay, this file puts those into the ledger, and `deliver` waits until the holder of the lease has written them.

mod deliver;
mod left_out;
mod letters;
mod plan;

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use serde::Serialize;
use weir_ledger::queues::{Queue, Queues, Taken};
use weir_protocol::{PipelineId, SinkId};

use super::Failure;
use super::args::{ConfigArgs, EngineArgs};
use super::ledger::{open, refused};
use super::load::{load, refuse_foreign_ledger, selected};
use super::output::Output;
use crate::config::PipelineConfig;
use crate::endpoints::Configured;
use crate::error::{Exit, code};
use crate::units::counted;
use left_out::{LeftOut, Reason};
use plan::Plan;

/// A running host's decisions wait behind each write.
const LETTERS_PER_WRITE: usize = 100;

#[derive(Debug, Args)]
pub(super) struct ReplayArgs {
    /// The pipeline
    pipeline: PipelineId,
    /// Files and folders with letters. Without them: the folders of `dead_letter` and `set_aside`
    paths: Vec<PathBuf>,
    /// Also replay these letters, which can give wrong or doubled records
    #[arg(long, value_enum, value_delimiter = ',', value_name = "KIND")]
    accept: Vec<Risk>,
    #[command(flatten)]
    config: ConfigArgs,
    #[command(flatten)]
    engine: EngineArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Risk {
    /// The letter has only the start of its value
    Cut,
    /// Its record has no lasting id
    NoId,
    /// The target may hold records of its part
    MaybeStored,
}

#[derive(Default, Serialize)]
struct Counts {
    replayed: u64,
    replayed_before: u64,
    refused_again: u64,
}

pub(super) async fn replay(args: ReplayArgs, output: Output) -> Result<Exit, Failure> {
    let ((config, plugins), id) = (load(&args.config.config, &args.engine).await?, &args.pipeline);
    let pipeline = selected(&config, std::slice::from_ref(id))?.remove(id).ok_or_else(|| incomplete("the pipeline is missing"))?;
    refuse_foreign_ledger(&config).await?;
    let store = open(&config.ledger).await?.queues().ok_or_else(|| incomplete("this ledger has no queues"))?;
    let paths = if args.paths.is_empty() { usual_folders(pipeline)? } else { args.paths };
    let (ends, mut left_out) = (Configured::new(id, pipeline, &config, &plugins), LeftOut::default());
    let letters = letters::read(&paths, &mut left_out).await?;
    let plan = Plan::of(&ends, &store, &args.accept, letters, &mut left_out).await?;
    let mut before = queues_of(&*store, id).await?;
    let mut counts = enqueue(&*store, &plan, &mut left_out).await?;
    before.extend(
        plan.queues
            .values()
            .map(|planned| planned.queue.clone())
            .filter(|new| before.iter().all(|old| old.id != new.id))
            .collect::<Vec<_>>(),
    );
    deliver::all(&config, &plugins, &*store, id).await?;
    for queue in &before {
        counts.entry(queue.sink.clone()).or_default().refused_again += deliver::refused_again(&config, pipeline, queue).await?;
    }
    report(id, &counts, &left_out, output)
}

fn usual_folders(pipeline: &PipelineConfig) -> Result<Vec<PathBuf>, Failure> {
    let of_letters = pipeline.dead_letter.iter().flat_map(|sink| {
        let config: serde_json::Value = sink.config_json.parse().unwrap_or_default();
        let directory = PathBuf::from(config.get("directory").and_then(serde_json::Value::as_str).unwrap_or_default());
        sink.grants.folders.iter().filter_map(move |folder| Some(folder.host.join(directory.strip_prefix(&folder.guest).ok()?)))
    });
    let all: Vec<_> = of_letters.chain(pipeline.sinks.values().filter_map(|sink| Some(sink.set_aside.as_ref()?.folder.clone()))).collect();
    Some(all)
        .filter(|all| !all.is_empty())
        .ok_or_else(|| incomplete("the pipeline writes no letters to a folder; export them as JSON lines, and name that file"))
}

async fn queues_of(store: &dyn Queues, pipeline: &PipelineId) -> Result<Vec<Queue>, Failure> {
    Ok(store.list().await.map_err(refused)?.into_iter().filter(|queue| queue.pipeline == *pipeline).collect())
}

async fn enqueue(store: &dyn Queues, plan: &Plan, left_out: &mut LeftOut) -> Result<BTreeMap<SinkId, Counts>, Failure> {
    let mut all = BTreeMap::<_, Counts>::new();
    for planned in plan.queues.values() {
        let counts = all.entry(planned.queue.sink.clone()).or_default();
        for (entries, places) in planned.entries.chunks(LETTERS_PER_WRITE).zip(planned.places.chunks(LETTERS_PER_WRITE)) {
            for (taken, place) in store.append(&planned.queue, entries).await.map_err(refused)?.into_iter().zip(places) {
                match taken {
                    Taken::Now => counts.replayed += 1,
                    Taken::Before => counts.replayed_before += 1,
                    Taken::BeforeAnEdit => left_out.add(&Reason::Edited, place),
                }
            }
        }
    }
    Ok(all)
}

fn report(id: &PipelineId, sinks: &BTreeMap<SinkId, Counts>, left_out: &LeftOut, output: Output) -> Result<Exit, Failure> {
    let mut problems = left_out.lines();
    for (sink, Counts { replayed, replayed_before, refused_again }) in sinks {
        output.tell(&format!(
            "{id}: sink {sink}: replayed {}, and passed over {replayed_before} from earlier calls",
            counted(*replayed, "letter")
        ));
        problems.extend(
            (*refused_again > 0).then(|| {
                format!("sink {sink} refused {} again; each has a new letter, with the reason", counted(*refused_again, "record"))
            }),
        );
    }
    if sinks.is_empty() && problems.is_empty() {
        output.tell(&format!("{id}: found no letter of this pipeline"));
    }
    if output.json {
        output.data(&serde_json::json!({ "pipeline": id, "sinks": sinks, "problems": problems }).to_string());
        return Ok(if problems.is_empty() { Exit::Done } else { Exit::NotPossible });
    }
    if problems.is_empty() { Ok(Exit::Done) } else { Err(incomplete(problems.join("\n  "))) }
}

fn incomplete(message: impl ToString) -> Failure {
    Failure::Coded { code: code::REPLAY_INCOMPLETE, message: message.to_string(), exit: Exit::NotPossible }
}
