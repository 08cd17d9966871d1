//! `weir rewrite PIPELINE LABEL...` asks the host to abort transactions that cannot commit, and to
//! write their records again in smaller ones.

use std::num::NonZeroU64;
use std::time::Duration;

use serde_json::json;
use weir_config::{Draft, ProcessVariables};
use weir_pipeline::codes::REWRITE_REFUSED;
use weir_pipeline::owed::{Owed, OwedState, OwedTransaction};
use weir_protocol::rewrite::{self, RewriteCandidate, RewriteNotes};
use weir_protocol::{Label, PipelineId, Transaction};
use weir_service::units::grouped;

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::args::{ConfigArgs, label};
use super::confirm::confirm;
use super::ledger::{history, ledger_failure, open_read_only};
use super::output::Output;
use super::resolve::not_open;
use crate::error::Exit;

#[derive(Debug, clap::Args)]
pub(super) struct RewriteArgs {
    /// The name of the pipeline
    pipeline: PipelineId,
    /// The labels of the transactions, as the error message or `weir transactions` shows them
    #[arg(value_parser = label, value_name = "LABEL", required = true)]
    labels: Vec<Label>,
    /// The maximum number of records in each new transaction. Default: half of the records of the
    /// old transaction
    #[arg(long, value_name = "N")]
    records: Option<NonZeroU64>,
    #[command(flatten)]
    config: ConfigArgs,
    /// Do not ask for confirmation
    #[arg(long)]
    yes: bool,
}

/// Runs `weir rewrite`: checks that each transaction may be aborted, and after a confirmation
/// records the requests in the ledger. The host repeats the check before it acts.
pub(super) async fn rewrite(args: RewriteArgs, output: Output) -> Result<Exit, Failure> {
    let config = Draft::read(&args.config.config, &ProcessVariables)?.ledger()?;
    let id = args.pipeline.clone();
    with_pipeline(&config, &id, async |access| {
        request_rewrite(args, access, output).await
    })
    .await
}

async fn request_rewrite(
    RewriteArgs {
        pipeline,
        labels,
        records: requested_records,
        yes,
        ..
    }: RewriteArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let facts = history(open_read_only(&access.config).await?.as_ref(), &pipeline).await?;
    let ledger = access.ledger().await?;
    let times = ledger.times(&pipeline).await.map_err(ledger_failure)?;
    let owed = Owed::of(&facts, &times).map_err(ledger_failure)?;
    let notes = ledger.notes(&pipeline).await.map_err(ledger_failure)?;
    let mut requests = Vec::new();
    let mut lines = Vec::new();
    for label in &labels {
        let found = owed
            .transactions
            .iter()
            .find(|owed| owed.label == *label)
            .ok_or_else(|| not_open("rewrite", &facts, &owed, label))?;
        let OwedTransaction {
            sink,
            lane,
            epoch,
            label,
            records,
            since,
            state,
            ..
        } = found.clone();
        let max_records = requested_records.map_or(records.div_ceil(2).max(1), NonZeroU64::get);
        let candidate = RewriteCandidate {
            age: since.map_or(Duration::MAX, |since| since.age),
            was_unknown: RewriteNotes::of(&notes, &label).was_unknown,
            found_lost: state == OwedState::Replay,
            pieces: records.div_ceil(max_records),
        };
        if let Some(manifest) = facts.manifest.sink(&sink)
            && let Err(why) = candidate.check(manifest)
        {
            let message = format!("cannot rewrite transaction {label}: {why}");
            return Err(Failure::Coded {
                code: REWRITE_REFUSED,
                message,
                exit: Exit::NotPossible,
            });
        }
        lines.push(format!(
            "Transaction {label} of sink {sink} has {} records. Each new transaction gets at most \
             {}.",
            grouped(records),
            grouped(max_records)
        ));
        let transaction = Transaction {
            sink,
            lane,
            epoch,
            label,
        };
        requests.push(rewrite::request(&transaction, max_records));
    }
    lines.push(
        "The host tries the commit once more. If that fails, it aborts the transaction, and reads \
         its records again."
            .to_owned(),
    );
    confirm(&lines.join("\n"), yes)?;
    // Read the generation again: the host may have restarted while the prompt was waiting.
    let generation = ledger
        .peek(&pipeline)
        .await
        .map_err(ledger_failure)?
        .map_or(facts.generation, |now| now.generation);
    ledger
        .write_notes(&pipeline, generation, &requests, &[])
        .await
        .map_err(ledger_failure)?;
    if output.json {
        output.data(&json!({ "pipeline": pipeline, "labels": labels }).to_string());
    } else {
        output.tell(
            "Recorded. The host rewrites the transaction the next time its commit fails. To keep \
             later transactions small, lower `checkpoint.records`",
        );
    }
    Ok(Exit::Done)
}
