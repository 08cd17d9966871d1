//! `weir migration PIPELINE` shows why a copy has stopped or may differ from its source. With flags,
//! it records what a migration of the source has done, or clears the warnings about the copy.

use std::sync::Arc;

use clap::Args;
use serde_json::json;
use weir_config::LedgerConfig;
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::schema_history::SchemaHistory;
use weir_protocol::PipelineId;
use weir_records::migration::Answers;

use super::Failure;
use super::access::with_pipeline;
use super::ledger::{history, open_read_only};
use super::output::Output;
use super::pause::{PauseArgs, end_pause, is_paused, living_host};
use crate::error::{Exit, code};

#[derive(Debug, Args)]
pub(super) struct MigrationArgs {
    /// The source has renamed this column, so Weir renames it in the copy; may be given several
    /// times
    #[arg(long, value_name = "OLD=NEW", value_parser = rename)]
    renamed: Vec<(String, String)>,
    /// The source has dropped this column, and no other column has its values; may be given several
    /// times
    #[arg(long, value_name = "COLUMN")]
    dropped: Vec<String>,
    /// The copy's values in this column are right as they are; may be given several times
    #[arg(long, value_name = "COLUMN")]
    keep: Vec<String>,
    /// Clear the warnings that the copy may differ: those about these columns, or else all
    #[arg(long, value_name = "COLUMN", num_args = 0..)]
    clear: Option<Vec<String>>,
    /// In a pipeline with `route`, the table that the flags are about. Default: the table that has
    /// stopped the pipeline, or for --clear all tables
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    #[command(flatten)]
    pub(super) pause: PauseArgs,
}

fn rename(text: &str) -> Result<(String, String), &'static str> {
    let (old, new) = text
        .split_once('=')
        .ok_or("write the old and the new name, as in lang=language")?;
    Ok((old.to_owned(), new.to_owned()))
}

impl MigrationArgs {
    fn answers(&self) -> Option<Answers> {
        let answers = Answers {
            renamed: self.renamed.clone(),
            dropped: self.dropped.clone(),
            kept: self.keep.clone(),
        };
        (answers != Answers::default()).then_some(answers)
    }

    /// Applies the flags to a pipeline's history.
    fn apply(&self, history: &mut SchemaHistory) -> Result<(), Failure> {
        let refuse = |why: String| {
            Failure::not_possible(
                code::MIGRATION_ANSWER,
                format!("pipeline {}: {why}", self.pause.pipeline),
            )
        };
        let stopped = history.stop().map(|(table, _)| table.to_owned());
        let history = match &self.table {
            Some(table) if history.of_table(table).is_none() => {
                return Err(refuse(format!(
                    "it keeps no copy of a routed table {table:?}"
                )));
            }
            Some(table) => history.of_table_mut(table),
            None => history,
        };
        if let Some(answers) = self.answers() {
            let table = stopped.filter(|_| self.table.is_none()).unwrap_or_default();
            history
                .of_table_mut(&table)
                .explain(answers)
                .map_err(refuse)?;
        }
        if let Some(columns) = &self.clear {
            let doubts = history.doubts();
            let has_doubt =
                |name: &String| doubts.iter().any(|it| it.column.as_ref() == Some(name));
            if let Some(name) = columns.iter().find(|name| !has_doubt(name)) {
                return Err(refuse(format!(
                    "there is no warning about the column {name:?}"
                )));
            }
            history.clear_doubts(columns);
        }
        Ok(())
    }
}

pub(super) async fn migration(args: MigrationArgs, output: Output) -> Result<Exit, Failure> {
    let id = &args.pause.pipeline;
    let config = args.pause.config.ledger()?;
    let reader = open_read_only(&config).await?;
    history(&*reader, id).await?;
    let mut schemas = SchemaHistory::read(&*reader, id).await?;
    if args.answers().is_none() && args.clear.is_none() {
        show(id, &schemas, output);
        return Ok(Exit::Done);
    }
    // Refuse a mistake before it can interrupt the pipeline.
    args.apply(&mut schemas)?;
    let was_paused = is_paused(&*reader, id).await?;
    let is_running = !was_paused && living_host(&*reader).await?.is_some();
    let recorded = change_history(&args.pause, &config, |schemas| args.apply(schemas)).await?;
    let doubts = recorded.doubts();
    let next = if is_running {
        ", and the pipeline starts again; `weir status` shows its progress"
    } else if was_paused {
        &format!("; the pipeline continues after `weir resume {id}`")
    } else {
        "; the pipeline continues at the next start"
    };
    output.result(
        &json!({ "pipeline": id, "recorded": true, "may_differ": doubts }),
        &format!("{id}: recorded{next}"),
    );
    Ok(Exit::Done)
}

/// Changes a pipeline's history in the ledger, and returns it. A running pipeline is paused meanwhile.
pub(super) async fn change_history(
    pause: &PauseArgs,
    config: &LedgerConfig,
    change: impl FnOnce(&mut SchemaHistory) -> Result<(), Failure>,
) -> Result<SchemaHistory, Failure> {
    let id = &pause.pipeline;
    let reader = open_read_only(config).await?;
    let is_running = !is_paused(&*reader, id).await? && living_host(&*reader).await?.is_some();
    if is_running {
        pause.complete().await?;
    }
    let work = async |ledger: &Arc<dyn Ledger>, _: &Lease| {
        let facts = history(&*reader, id).await?;
        let mut schemas = SchemaHistory::load(&**ledger, id).await?;
        change(&mut schemas)?;
        schemas.save(&**ledger, &facts).await?;
        Ok(schemas)
    };
    let changed = with_pipeline(config, id, async |access| access.with_lease(work).await).await;
    if is_running {
        end_pause(config, id).await?;
    }
    changed
}

fn show(id: &PipelineId, schemas: &SchemaHistory, output: Output) {
    let doubts = schemas.doubts();
    let stop = schemas.stop().map(|(_, message)| message);
    if output.json {
        let data = json!({ "pipeline": id, "stop": stop, "may_differ": doubts });
        return output.value(&data);
    }
    let stop = stop.map(|message| format!("{id}: stopped at a migration: {message}"));
    let doubts = doubts
        .iter()
        .map(|doubt| format!("{id}: {doubt}. {}", doubt.advice(id)));
    let lines = Vec::from_iter(stop.into_iter().chain(doubts));
    if lines.is_empty() {
        output.tell(&format!(
            "{id}: no migration waits, and Weir knows of no difference from the source"
        ));
    } else {
        output.data(&lines.join("\n"));
    }
}
