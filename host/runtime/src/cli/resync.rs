//! `weir resync PIPELINE` loads the copies of a database table again, from a new snapshot.
//!
//! `checks` refuses a pipeline that a snapshot would not refill, and `signal` writes the request
//! for Debezium. The operator moves the old tables aside between two calls of the command.

pub(super) mod checks;
pub(super) mod signal;

use std::collections::BTreeSet;

use clap::Args;
use serde_json::json;
use weir_pipeline::codes::PAUSE_INCOMPLETE;
use weir_pipeline::resync::ResyncPlan;
use weir_protocol::{PipelineId, PipelineState};
use weir_service::clock;
use weir_service::endpoints::ConfiguredPipeline;
use weir_sources::kafka::{KafkaSourceConfig, OffsetChoice, OffsetChoices};
use weir_steps::position::all_of_source;

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::confirm::confirm;
use super::ledger::{history, open_read_only};
use super::load::load;
use super::offsets::KafkaPipeline;
use super::output::Output;
use super::pause::{PauseArgs, end_pause, living_host};
use super::rewind::offsets::new_positions;
use super::rewind::{not_done, reposition};
use crate::error::{Exit, code};
use signal::Signal;

#[derive(Debug, Args)]
pub(super) struct ResyncArgs {
    /// In a pipeline with `route`, the table to load again. The other tables keep their events
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The source's table, as in public.orders. Default: the table that the events name
    #[arg(long, value_name = "SCHEMA.TABLE")]
    source_table: Option<String>,
    /// The table that Debezium's setting `signal.data.collection` names
    #[arg(long, value_name = "TABLE", default_value = "debezium_signal")]
    signal_table: String,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    pub(super) pause: PauseArgs,
}

pub(super) async fn resync(args: ResyncArgs, output: Output) -> Result<Exit, Failure> {
    let id = &args.pause.pipeline;
    let (mut config, plugins) = load(&args.pause.config.config, &args.pause.engine).await?;
    if let Some(pipeline) = config.pipelines.get_mut(id) {
        checks::keep_sinks_of_table(id, pipeline, args.table.as_deref())?;
    }
    let kafka = KafkaPipeline::of(&config, id)?;
    let endpoints = ConfiguredPipeline::new(id, kafka.pipeline, &config, &plugins);
    let reader = open_read_only(&config.ledger).await?;
    let facts = history(&*reader, id).await?;
    // These refusals come before the pause, so that they do not interrupt the pipeline.
    let time = clock::now_ms() / 1000;
    let suffix = format!("_before_{time}");
    checks::tables_to_move(&endpoints, &suffix).await?;
    checks::refuse_shared_tables(&*reader, &config, &facts).await?;
    let state = PipelineState::from_facts(&facts)?;
    let decided = all_of_source(state.positions());
    let partitions = kafka.source.offsets(kafka.folder, (&decided, None)).await?;
    let topics = BTreeSet::from_iter(partitions.into_iter().map(|it| it.topic));
    let newest = kafka.source.newest_events(kafka.folder).await?;
    let mut named = Vec::from_iter(newest.tables);
    named.retain(|it| args.table.as_ref().is_none_or(|table| *table == it.name));
    let (signals, topics) = match &args.table {
        _ if kafka.source.has_rows_in_lines() => (
            Vec::new(),
            args.table.clone().map_or(topics, |it| [it].into()),
        ),
        table
            if let [only] = named.as_slice()
                && args.source_table.is_none()
                && (table.is_some() || (topics.len() == 1 && !only.is_rerouted)) =>
        {
            let awaited = table.clone().map_or(topics, |it| [it].into());
            (vec![signal::for_table(&args, only, time)], awaited)
        }
        Some(table) => (
            vec![signal::for_routed_table(&args, table, time)?],
            [table.clone()].into(),
        ),
        None => (signal::for_topics(&args, &topics, time)?, topics),
    };

    pause(&args).await?;
    with_pipeline(&config.ledger, id, async |access| {
        require_moved(&args, &checks::tables_to_move(&endpoints, &suffix).await?)?;
        skip_older_events(&args, &kafka, access, topics).await
    })
    .await?;
    let without_create = checks::sinks_without_create(kafka.pipeline);
    if without_create.is_empty() {
        end_pause(&config.ledger, id).await?;
    }
    if output.json {
        let data =
            json!({ "pipeline": id, "paused": !without_create.is_empty(), "signals": signals });
        output.value(&data);
        return Ok(Exit::Done);
    }
    let next = match living_host(&*reader).await? {
        _ if !without_create.is_empty() => format!(
            "Create the table of sink {} in its newest shape, and run `weir resume {id}`",
            without_create.join(" and of sink ")
        ),
        Some(_) => "The pipeline runs again, and creates its tables from the next event".to_owned(),
        None => "The next `weir run` creates the tables".to_owned(),
    };
    output.tell(&format!(
        "{id}: the older events are skipped. {next}. The copy is incomplete until a new snapshot \
         has arrived."
    ));
    if signals.is_empty() {
        let table = args.table.iter().map(|it| format!(" --table={it}"));
        output.tell(&format!(
            "Send all rows of the table again, for example with `maxwell-bootstrap`. Canal does not \
             mark the end of such a snapshot, so then run `weir compare {id}{0}` or `weir migration \
             {id}{0} --clear`.",
            String::from_iter(table)
        ));
    }
    signals
        .iter()
        .for_each(|signal: &Signal| signal.print(output));
    Ok(Exit::Done)
}

/// Pauses the pipeline. No older transaction may be pending, because it would reach the new table.
async fn pause(args: &ResyncArgs) -> Result<(), Failure> {
    let id = &args.pause.pipeline;
    args.pause.complete().await.map_err(|failure| match failure {
        Failure::Coded {
            code,
            message,
            exit,
        } if code == PAUSE_INCOMPLETE => Failure::Coded {
            code,
            message: format!(
                "{message}. The snapshot will replace the records of a pending commit, so you can \
                 instead give it up: `weir transactions {id}` shows its label, and `weir resolve \
                 {id} LABEL --as committed` drops it. Then run `weir resync {id}` again"
            ),
            exit,
        },
        other => other,
    })
}

/// Fails while an old table is in its place. `statements` has the one that moves each.
fn require_moved(args: &ResyncArgs, statements: &[checks::TableMove]) -> Result<(), Failure> {
    let id = &args.pause.pipeline;
    let flags = [("table", &args.table), ("source-table", &args.source_table)];
    let flags = flags
        .iter()
        .filter_map(|(flag, value)| Some(format!(" --{flag}={}", value.as_ref()?)));
    if statements.is_empty() {
        return Ok(());
    }
    let lines = statements.iter().map(|it| {
        format!(
            "\n  in the target of sink {}, run: {}",
            it.sink, it.statement
        )
    });
    Err(Failure::not_possible(
        code::RESYNC_TABLE_EXISTS,
        format!(
            "pipeline {id} is paused now, and nothing else has changed. Weir drops no table, so \
             move the old one aside, and then run `weir resync {id}{}` again:{}",
            String::from_iter(flags),
            String::from_iter(lines)
        ),
    ))
}

/// Asks for confirmation, and moves each partition to its end.
async fn skip_older_events(
    args: &ResyncArgs,
    kafka: &KafkaPipeline<'_>,
    access: &PipelineAccess,
    topics: BTreeSet<String>,
) -> Result<(), Failure> {
    let id = &args.pause.pipeline;
    reposition(access, id, async |ledger, lease, facts| {
        let of_table = String::from_iter(args.table.iter().map(|it| format!(" of the table {it}")));
        confirm(
            &format!(
                "Pipeline {id} will skip all events{of_table} that Kafka has now, and discard their \
                 unresolved dead letters. Its new tables stay incomplete until you have asked for a \
                 snapshot, as this command explains next."
            ),
            args.yes,
        )?;
        let state = PipelineState::from_facts(&facts)?;
        let scan_state = ledger.scan_state(id).await?;
        let stored = (&all_of_source(state.positions()), scan_state.as_deref());
        let choices = OffsetChoices {
            others: Some(OffsetChoice::Latest),
            ..OffsetChoices::default()
        };
        let moves = kafka
            .source
            .plan_seek(kafka.folder, stored, &choices)
            .await?;
        let (positions, seeks) = new_positions(state.positions(), &moves);
        let mut moved = state.positions().clone();
        moved.extend(positions.clone());
        let plan = ResyncPlan {
            next_records: KafkaSourceConfig::record_numbers(&all_of_source(&moved)),
            now_ms: clock::now_ms(),
            positions,
            seeks,
            topics,
            table: args.table.clone(),
            sinks: kafka.pipeline.sinks.keys().cloned().collect(),
        };
        let done = weir_pipeline::resync::resync(ledger, lease, &facts, plan).await;
        done.map_err(|why| not_done(&facts, why))
    })
    .await
}

fn not_possible(id: &PipelineId, why: &str) -> Failure {
    Failure::not_possible(
        code::RESYNC_NOT_POSSIBLE,
        format!("pipeline {id} cannot be loaded again from a snapshot: {why}"),
    )
}
