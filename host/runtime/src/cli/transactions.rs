//! `weir transactions PIPELINE` lists unconfirmed transactions, undecided ones, and pending sweeps.

use std::time::Duration;

use serde_json::json;
use weir_pipeline::owed::{
    Owed, OwedState, OwedSweep, OwedTransaction, SweptSink, UndecidedTransaction,
};
use weir_protocol::PipelineFacts;
use weir_service::units::{ago, grouped, time};

use super::Failure;
use super::args::PipelineArgs;
use super::ledger::{history, open_read_only};
use super::output::{Output, table};
use crate::error::Exit;

/// One second, which is added to an age to round it up, because the table shows whole seconds.
const SECOND: Duration = Duration::from_secs(1);

pub(super) async fn transactions(args: PipelineArgs, output: Output) -> Result<Exit, Failure> {
    let draft = args.config.draft()?;
    let configured = draft.may_have(args.pipeline.as_str());
    let reader = open_read_only(&draft.ledger()?).await?;
    let facts = history(reader.as_ref(), &args.pipeline).await?;
    let times = reader.times(&args.pipeline).await?;
    let owed = Owed::of(&facts, &times)?;
    if output.json {
        let mut data = json!({
            "pipeline": facts.pipeline,
            "generation": facts.generation,
            "head": facts.head,
        });
        if let (Some(data), Ok(serde_json::Value::Object(owed))) =
            (data.as_object_mut(), serde_json::to_value(&owed))
        {
            data.extend(owed);
        }
        output.value(&data);
        return Ok(Exit::Done);
    }
    print_tables(&facts, &owed, configured, output);
    Ok(Exit::Done)
}

/// Prints the pending commits, the pending sweeps and the undecided transactions. `configured` says
/// whether the configuration file still has the pipeline.
fn print_tables(facts: &PipelineFacts, owed: &Owed, configured: bool, output: Output) {
    if !owed.transactions.is_empty() {
        let rows: Vec<Vec<String>> = owed.transactions.iter().map(transaction_row).collect();
        output.data(&table(
            &[
                "EPOCH", "SINK", "LANE", "RECORDS", "AGE", "LEFT", "TO DO", "LABEL",
            ],
            &rows,
        ));
    }
    if !owed.sweeps.is_empty() {
        let rows: Vec<Vec<String>> = owed.sweeps.iter().flat_map(sweep_rows).collect();
        output.data(&table(
            &[
                "GENERATION",
                "STARTED",
                "SINK",
                "EPOCHS",
                "LANES",
                "TRIES",
                "TO DO",
            ],
            &rows,
        ));
    }
    let owes = !owed.transactions.is_empty() || !owed.sweeps.is_empty();
    if owes && !configured {
        output.tell(&format!(
            "{}: this pipeline is not in the configuration, so Weir cannot commit or abort its \
             pending transactions; `weir explain unsettled-obligations` says what to do",
            facts.pipeline
        ));
    }
    if !owes && owed.under_way.is_none() {
        output.tell(&format!("{}: no pending commits or aborts", facts.pipeline));
    }
    if let Some(under_way) = &owed.under_way {
        let rows: Vec<Vec<String>> = under_way.transactions.iter().map(undecided_row).collect();
        output.data(&table(
            &["EPOCH", "SINK", "LANE", "AGE", "TO DO", "LABEL"],
            &rows,
        ));
        let generation = facts.generation;
        output.tell(&format!(
            "generation {generation} is running or was interrupted. The transactions of its \
             incomplete checkpoints may be prepared at the target; the next start aborts them"
        ));
    }
}

fn transaction_row(owed: &OwedTransaction) -> Vec<String> {
    let to_do = match (owed.state, &owed.replaces) {
        (OwedState::Commit, None) => "commit".to_owned(),
        (OwedState::Commit, Some(lost)) => format!("commit, instead of {lost}"),
        (OwedState::Replay, _) => "write again, resolved as lost".to_owned(),
    };
    vec![
        owed.epoch.to_string(),
        owed.sink.to_string(),
        owed.lane.to_string(),
        grouped(owed.records),
        owed.since
            .map_or_else(|| "unknown".to_owned(), |since| time(since.age)),
        match (owed.lifetime_ms, owed.left_ms) {
            (None, _) => "no limit".to_owned(),
            (Some(_), None) => "unknown".to_owned(),
            (Some(_), Some(left)) => time(Duration::from_millis(left)),
        },
        to_do,
        owed.label.to_string(),
    ]
}

fn undecided_row(undecided: &UndecidedTransaction) -> Vec<String> {
    vec![
        undecided.epoch.to_string(),
        undecided.sink.to_string(),
        undecided.lane.to_string(),
        undecided.after.map_or_else(
            || "unknown".to_owned(),
            |after| format!("under {}", time(after.age + SECOND)),
        ),
        "finish, or abort".to_owned(),
        undecided.label.to_string(),
    ]
}

/// The table rows of a pending sweep, one for each sink whose undecided transactions it aborts.
fn sweep_rows(owed: &OwedSweep) -> Vec<Vec<String>> {
    let epochs: Vec<String> = owed.epochs.iter().map(ToString::to_string).collect();
    let row = |sink: &SweptSink| {
        let tries = owed
            .attempts
            .iter()
            .filter(|attempt| attempt.sink == sink.sink)
            .count();
        vec![
            owed.generation.to_string(),
            owed.raised
                .map_or_else(|| "unknown".to_owned(), |raised| ago(raised.age)),
            sink.sink.to_string(),
            epochs.join(", "),
            owed.lanes.to_string(),
            tries.to_string(),
            format!("abort at {}", sink.shown),
        ]
    };
    owed.sinks.iter().map(row).collect()
}
