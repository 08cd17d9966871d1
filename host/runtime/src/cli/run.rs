//! `weir run` starts a host. It runs the pipelines, together with the admin server, the progress
//! display, the signal handlers and the reloader, and prints a summary at the end.

use std::io::{self, IsTerminal};

use indicatif::MultiProgress;
use serde_json::{Value, json};
use tokio::sync::{Notify, watch};
use weir_pipeline::checkpoint::Checkpoints;
use weir_pipeline::lease::Wait;
use weir_pipeline::progress::Progress;
use weir_pipeline::shutdown;
use weir_pipeline::stop::{Stop, Then};
use weir_protocol::PipelineId;
use weir_service::admin;
use weir_service::supervisor::{self, Outcome, RunOptions};
use weir_service::units::{counted, grouped};

use super::Failure;
use super::args::RunArgs;
use super::display;
use super::load::{load_draft, refuse_foreign_ledger, selected};
use super::output::Output;
use super::refused_plugins::commit_other_sinks;
use super::reload::Reloader;
use super::topics::Discovery;
use super::watch::ConfigWatcher;
use crate::error::Exit;
use crate::signals::{self, Hangups};

/// Runs the pipelines and reports their progress.
pub(super) async fn run(
    args: RunArgs,
    output: Output,
    display: MultiProgress,
) -> Result<Exit, Failure> {
    let hangups = Hangups::listen().map_err(no_signals)?;
    let mut watcher = ConfigWatcher::new(args.config.path());
    let draft = watcher.read()?;
    let loaded = match load_draft(draft.clone(), &args.engine).await {
        Ok(loaded) => loaded,
        Err(failure) => {
            // The operator must fix the configuration first, so only its error is reported.
            drop(Box::pin(commit_other_sinks(draft, &args)).await);
            return Err(failure);
        }
    };
    refuse_foreign_ledger(&loaded.config).await?;
    let loaded = loaded.with_copies(Discovery::Patient).await?;
    let config = &loaded.config;
    for (id, _) in config
        .patterns
        .iter()
        .filter(|(_, it)| it.copies.is_empty() && it.problems.is_empty())
    {
        tracing::warn!(pipeline = %id, "no Kafka topic matches the pattern of `each` yet; waiting for one");
    }
    let checkpoints = Checkpoints::new(selected(config, &args.pipeline)?.into_keys());
    let listener = match config.admin {
        Some(address) => Some(admin::listen(address).await?),
        None => None,
    };
    let (progress, watched) = watch::channel(Progress::default());
    let server = listener.map(|listener| {
        tokio::spawn(admin::serve(
            listener,
            watched.clone(),
            checkpoints.clone(),
            config.admin_hides_values,
        ))
    });
    let shown = !args.no_progress && io::stderr().is_terminal();
    let display = shown.then(|| tokio::spawn(display::show(watched.clone(), display)));
    let wait = if args.no_wait {
        Wait::No
    } else {
        Wait::StandBy
    };
    let is_bounded = config
        .pipelines
        .values()
        .all(|it| !it.source.kind().follows());
    let ledger = config.ledger.clone();
    let lease_period = config.lease.period;
    let (mut reloader, pipelines) = Reloader::new(
        loaded,
        watcher,
        args.engine,
        args.pipeline.clone(),
        progress.clone(),
    );
    let (stopper, shutdown) = shutdown::channel();
    let reload = Notify::new();
    let (newer_configuration, newer) = watch::channel(None);
    let options = RunOptions {
        newer_configuration,
        pipelines,
        only: args.pipeline,
        progress,
        checkpoints,
        wait,
    };
    let mut is_late = false;
    let time_limit = async {
        if let Some(limit) = args.time_limit {
            weir_service::clock::sleep(limit.into()).await;
            tracing::warn!("stopping: the time limit of {limit} is over");
            is_late = true;
            stopper.finish();
        }
        std::future::pending::<std::convert::Infallible>().await
    };
    // `biased` polls the signal branch first, so its handlers are installed before the ledger
    // opens.
    let result = tokio::select! {
        biased;
        error = signals::handle(hangups, &stopper, &reload) => return Err(no_signals(error)),
        result = supervisor::run(&ledger, lease_period, options, shutdown) => result,
        never = reloader.run(&reload, args.watch, newer) => match never {},
        never = time_limit => match never {},
    };
    let result = result.map(|outcome| reloader.with_refused_topics(outcome));
    drop(reloader);
    if let Some(display) = display {
        // The senders of the progress were dropped, so the display draws the last state and ends.
        let _ = display.await;
    }
    if let Some(server) = server {
        server.abort();
    }
    let last = watched.borrow().clone();
    let outcome = unless_all_refused(result?, &last);
    print_summary(&outcome, &last, output);
    if is_late && !output.json {
        output.tell("the time limit ended this run; the next run continues from there");
    }
    let may_differ = last.pipelines.values().any(|it| !it.doubts.is_empty());
    Ok(match exit(&outcome) {
        Exit::PipelineStopped => Exit::PipelineStopped,
        _ if is_late => Exit::TimeLimit,
        Exit::Done if is_bounded && may_differ => Exit::MayDiffer,
        exit => exit,
    })
}

/// Turns a successful outcome into a stop if some deferred sink has only made dead letters, and
/// sent no part. A run whose target refused everything must not look like a success.
pub(super) fn unless_all_refused(outcome: Outcome, last: &Progress) -> Outcome {
    let refused = last.pipelines.iter().filter_map(|(id, pipeline)| {
        let (sink, _) = pipeline.sinks.iter().find(|(_, sink)| {
            sink.dead_letters > 0 && sink.parts.is_some_and(|parts| parts.sent == 0)
        })?;
        let message = format!(
            "the target of sink {sink} rejected every part that this run sent. The records are \
             dead letters, and `weir letters {id}` lists the reasons; check the sink's config"
        );
        Some((
            id.clone(),
            Stop::new(
                weir_pipeline::codes::PART_REFUSED,
                Then::EndPipeline,
                message,
            ),
        ))
    });
    match (outcome, refused.collect::<Vec<_>>()) {
        (Outcome::Done, pipelines) if !pipelines.is_empty() => Outcome::Stopped { pipelines },
        (outcome, _) => outcome,
    }
}

/// The failure for signal handlers that cannot be installed.
pub(super) fn no_signals(error: io::Error) -> Failure {
    Failure::internal(format!("Weir cannot listen for signals: {error}"))
}

/// The exit code for the outcome of a run.
pub(super) fn exit(outcome: &Outcome) -> Exit {
    match outcome {
        Outcome::Done | Outcome::StoodBy => Exit::Done,
        Outcome::Outstanding { .. } => Exit::CommitsOutstanding,
        Outcome::Stopped { .. } => Exit::PipelineStopped,
    }
}

/// Prints the final summary, with the error of each stopped pipeline.
pub(super) fn print_summary(outcome: &Outcome, last: &Progress, output: Output) {
    if output.json {
        output.value(&json_summary(outcome, last));
    } else {
        print_counts(last, output);
        print_outcome(outcome, output);
    }
}

fn json_summary(outcome: &Outcome, last: &Progress) -> Value {
    let (name, details) = match outcome {
        Outcome::Done => ("done", json!({})),
        Outcome::StoodBy => ("stood-by", json!({})),
        Outcome::Outstanding { pipelines } => ("outstanding", json!({ "outstanding": pipelines })),
        Outcome::Stopped { pipelines } => {
            let describe = |(id, stop): &(PipelineId, Stop)| {
                json!({
                    "pipeline": id,
                    "code": stop.code,
                    "message": stop.message,
                })
            };
            let stopped: Vec<_> = pipelines.iter().map(describe).collect();
            ("stopped", json!({ "stopped": stopped }))
        }
    };
    let mut summary = json!({ "outcome": name, "pipelines": last.pipelines });
    if let Some(summary) = summary.as_object_mut()
        && let Some(more) = details.as_object()
    {
        summary.extend(more.clone());
    }
    summary
}

/// Prints how many records each pipeline has read, and how many of them were not delivered.
fn print_counts(last: &Progress, output: Output) {
    for (id, pipeline) in &last.pipelines {
        let letters = match pipeline.dead_letters {
            0 => String::new(),
            letters => format!(", {} of them dead letters", grouped(letters)),
        };
        let records = grouped(pipeline.records);
        // A run that has failed early has not read the last epoch from the ledger.
        let checkpoint = match pipeline.decided {
            0 => String::new(),
            epoch => format!(", last checkpoint at epoch {epoch}"),
        };
        let late = pipeline
            .late_dropped
            .map(|late| format!(", {} dropped", counted(late, "late record")))
            .unwrap_or_default();
        let skipped = pipeline
            .skipped_lines
            .map(|lines| format!(", {} skipped", counted(lines, "other line")))
            .unwrap_or_default();
        let left_out = pipeline
            .left_out
            .map(|records| format!(", {} left out by `route`", grouped(records)))
            .unwrap_or_default();
        output.tell(&format!(
            "{id}: {}, {records} records read{letters}{left_out}{late}{skipped}{checkpoint}",
            pipeline.state
        ));
        if !letters.is_empty() {
            let of = last
                .pipelines
                .keys()
                .find(|other| weir_pipeline::queue::is_of(id.as_str(), other.as_str()))
                .unwrap_or(id);
            output.tell(&format!("{id}: `weir letters {of}` lists the reasons"));
        }
        if pipeline.lost > 0 {
            output.tell(&format!(
                "{id}: {} records lost, as at-most-once allows; the log lists them",
                grouped(pipeline.lost)
            ));
        }
    }
}

/// Prints why the run has ended, unless all pipelines are done.
fn print_outcome(outcome: &Outcome, output: Output) {
    match outcome {
        Outcome::Done => {}
        Outcome::StoodBy => {
            output.tell("this host was stopped while it was a standby; it has not run any pipeline")
        }
        Outcome::Outstanding { pipelines } => {
            for id in pipelines {
                output.tell(&format!(
                    "{id}: some commits are still pending; the next run finishes them"
                ));
            }
        }
        Outcome::Stopped { pipelines } => {
            for (id, stop) in pipelines {
                output.error(
                    stop.code,
                    &format!("pipeline {id} stopped: {}", stop.message),
                );
            }
        }
    }
}
