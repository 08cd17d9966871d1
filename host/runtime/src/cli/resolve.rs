//! `weir resolve` and `weir rekey` record what an operator has found out about a target.
//!
//! `weir resolve PIPELINE LABEL --as committed|lost` records the outcome of a transaction that its
//! target has forgotten. In place of a label, it also takes the key of a deferred sink's part, or
//! the word `ids`. `weir rekey` gives a part a new idempotency key. Both commands only write to the
//! ledger, and take effect when the pipeline starts next.

use std::sync::Arc;

use serde_json::json;
use weir_config::{Draft, LedgerConfig, ProcessVariables};
use weir_ledger::{Ledger, LedgerError, Times};
use weir_pipeline::deferred::is_deferred;
use weir_pipeline::host_status::HostStatus;
use weir_pipeline::ids;
use weir_pipeline::lease::Lease;
use weir_pipeline::owed::{Owed, OwedState, OwedTransaction};
use weir_pipeline::progress::PipelineState;
use weir_protocol::notes::PartFact;
use weir_protocol::{Answer, Label, PipelineFacts, PipelineId, ProtocolError, Resolution};
use weir_service::units::grouped;

use super::Failure;
use super::access::{PipelineAccess, with_pipeline};
use super::args::{FoundAs, RekeyArgs, ResolveArgs, part_key};
use super::confirm::confirm;
use super::ledger::{history, ledger_failure, open_read_only};
use super::output::Output;
use crate::error::{Exit, code};

/// Runs `weir resolve`: after a confirmation, records in the ledger whether a transaction or a part
/// was committed or lost. For the label `ids`, see [`resolve_ids`].
pub(super) async fn resolve(args: ResolveArgs, output: Output) -> Result<Exit, Failure> {
    let config = Draft::read(&args.config.config, &ProcessVariables)?.ledger()?;
    with_pipeline(&config, &args.pipeline, async |access| {
        resolve_with(&args, access, output).await
    })
    .await
}

async fn resolve_with(
    args: &ResolveArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let reader = open_read_only(&access.config).await?;
    let facts = history(reader.as_ref(), &args.pipeline).await?;
    if args.label.as_str() == ids::SUBJECT {
        return resolve_ids(args, access, &facts, output).await;
    }
    let owed = Owed::of(&facts, &Times::default()).map_err(ledger_failure)?;
    if part_key(args.label.as_str()).is_ok() && facts.manifest.sinks.iter().any(is_deferred) {
        return resolve_part(args, access, output).await;
    }
    let found = owed
        .transactions
        .iter()
        .find(|owed| owed.label == args.label)
        .ok_or_else(|| not_open("resolve", &facts, &owed, &args.label))?;
    let sends_parts = facts.manifest.sink(&found.sink).is_some_and(is_deferred);
    let consequences = if sends_parts {
        consequences_for_parts
    } else {
        consequences
    };
    confirm(&consequences(found, args.found), args.yes)?;

    let answer = match args.found {
        FoundAs::Committed => Answer::Committed,
        FoundAs::Lost => Answer::Lost,
    };
    let resolution = Resolution {
        label: args.label.clone(),
        answer,
    };
    access
        .ledger()
        .await?
        .resolve(&args.pipeline, &resolution)
        .await
        .map_err(|error| match error {
            // The transaction was settled in the meantime, or already has a different resolution.
            LedgerError::Protocol(ProtocolError::Unnamed { .. }) => {
                not_open("resolve", &facts, &owed, &args.label)
            }
            error => ledger_failure(error),
        })?;
    if output.json {
        output.data(&json!({ "pipeline": args.pipeline, "resolution": resolution }).to_string());
    } else {
        output.tell(&format!(
            "{}: recorded. It takes effect when the pipeline starts next",
            args.label
        ));
    }
    if let Some(holder) = reader.holder().await.map_err(ledger_failure)?
        && !access.is_paused()
    {
        // A pipeline that retries a deferred sink's part does not stop by itself, so the operator
        // must not wait for that.
        let and_stopped = if sends_parts {
            ""
        } else {
            " and its pipeline has stopped"
        };
        output.tell(&format!(
            "{holder} holds the ledger's lease. If that host is running{and_stopped}, restart the \
             host, or pause and resume the pipeline"
        ));
    }
    Ok(Exit::Done)
}

/// Lets a pipeline continue although its idempotent sinks may hold other records under the ids that
/// it will write next.
async fn resolve_ids(
    args: &ResolveArgs,
    access: &PipelineAccess,
    facts: &PipelineFacts,
    output: Output,
) -> Result<Exit, Failure> {
    let risk = match args.found {
        FoundAs::Committed => {
            "If a record's number has changed, it overwrites a different record in the target, and \
             some records remain duplicated."
        }
        FoundAs::Lost => {
            "If you have not deleted the records that the error lists, some of them may remain \
             duplicated in the target."
        }
    };
    confirm(
        &format!(
            "Pipeline {} will write its next records to its idempotent sinks.\n{risk}",
            args.pipeline
        ),
        args.yes,
    )?;
    let had_notes = if is_stopped(&access.config, &args.pipeline).await? {
        ids::forget(&*access.ledger().await?, facts)
            .await
            .map_err(ledger_failure)?
    } else {
        // A running generation needs its note about undecided records. Taking the lease ensures
        // that no host runs the pipeline.
        let forget = async |ledger: &Arc<dyn Ledger>, _: &Lease| {
            ids::forget(&**ledger, facts).await.map_err(ledger_failure)
        };
        access.with_lease(forget).await?
    };
    if output.json {
        output.data(&json!({ "pipeline": args.pipeline, "resolved": had_notes }).to_string());
    } else {
        let what = if had_notes {
            "recorded. It takes effect when the pipeline starts next"
        } else {
            "no sink holds records of an incomplete checkpoint"
        };
        output.tell(&format!("{}: {what}", args.pipeline));
    }
    Ok(Exit::Done)
}

/// Whether the host status in the ledger reports `pipeline` as stopped.
async fn is_stopped(config: &LedgerConfig, pipeline: &PipelineId) -> Result<bool, Failure> {
    let statuses = open_read_only(config)
        .await?
        .host_status()
        .await
        .map_err(ledger_failure)?
        .map(|bytes| HostStatus::read(&bytes))
        .unwrap_or_default();
    Ok(statuses
        .get(pipeline)
        .is_some_and(|status| status.state == PipelineState::Stopped))
}

/// Records whether the target holds a deferred sink's part, after the target has forgotten the
/// part's idempotency key.
async fn resolve_part(
    args: &ResolveArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<Exit, Failure> {
    let key = args.label.as_str();
    let (fact, text) = match args.found {
        FoundAs::Committed => (
            PartFact::Found,
            format!(
                "Part {key} will not be sent again. If the target lacks its records, they stay \
                 missing."
            ),
        ),
        FoundAs::Lost => (
            PartFact::Missing,
            format!(
                "Part {key} and the later parts of its transaction will be sent. If the target \
                 holds any of them, they will be duplicated."
            ),
        ),
    };
    confirm(&text, args.yes)?;
    write_part_note(access, &args.pipeline, fact, key, output).await
}

/// Runs `weir rekey`: records that the target holds nothing under a part's idempotency key and will
/// not accept that key, so that the part gets a new one.
pub(super) async fn rekey(
    RekeyArgs {
        pipeline,
        key,
        config,
        yes,
    }: RekeyArgs,
    output: Output,
) -> Result<Exit, Failure> {
    let config = Draft::read(&config.config, &ProcessVariables)?.ledger()?;
    confirm(
        &format!(
            "Part {key} will get a new idempotency key. If the target holds the part's records, \
             or accepts them before the next start, they will be duplicated."
        ),
        yes,
    )?;
    with_pipeline(&config, &pipeline, async |access| {
        write_part_note(access, &pipeline, PartFact::Rekeyed, &key, output).await
    })
    .await
}

/// Writes `fact` about the part with this `key` to the ledger, and tells the operator.
async fn write_part_note(
    access: &PipelineAccess,
    pipeline: &PipelineId,
    fact: PartFact,
    key: &str,
    output: Output,
) -> Result<Exit, Failure> {
    let facts = history(open_read_only(&access.config).await?.as_ref(), pipeline).await?;
    // The new note replaces any earlier answer that the part was found or is missing.
    let older =
        [PartFact::Found, PartFact::Missing].map(|answer| answer.note(key, facts.head.epoch));
    access
        .ledger()
        .await?
        .write_notes(
            pipeline,
            facts.generation,
            &[fact.note(key, facts.head.epoch)],
            &older,
        )
        .await
        .map_err(ledger_failure)?;
    if output.json {
        output.data(&json!({ "pipeline": pipeline, "key": key }).to_string());
    } else {
        output.tell(&format!(
            "{key}: recorded. It takes effect when the pipeline starts next, so restart a running \
             host, or pause and resume the pipeline"
        ));
    }
    Ok(Exit::Done)
}

/// The confirmation prompt for resolving a transaction: what Weir will do, and what happens if the
/// answer is wrong.
fn consequences(owed: &OwedTransaction, found: FoundAs) -> String {
    let OwedTransaction {
        label, sink, epoch, ..
    } = owed;
    let records = grouped(owed.records);
    match found {
        FoundAs::Committed => format!(
            "Transaction {label} of epoch {epoch} will count as committed. Weir will not ask sink \
             {sink} to commit it again.\nIf its {records} records are not visible there, they \
             stay missing."
        ),
        FoundAs::Lost => format!(
            "Transaction {label} of epoch {epoch} will count as lost. Weir asks sink {sink} to \
             commit it once more. If the outcome is still unknown, its {records} records are read \
             again and written in a new transaction.\nIf the old transaction is in fact visible, \
             the records will be duplicated."
        ),
    }
}

/// The confirmation prompt for resolving a transaction of a deferred sink, whose target may already
/// hold some of the transaction's parts.
fn consequences_for_parts(owed: &OwedTransaction, found: FoundAs) -> String {
    let OwedTransaction {
        label, sink, epoch, ..
    } = owed;
    let records = grouped(owed.records);
    match found {
        FoundAs::Committed => format!(
            "Transaction {label} of epoch {epoch} will count as committed. Sink {sink} will send \
             no more of its parts.\nThose of its {records} records that the target has not \
             accepted stay missing."
        ),
        FoundAs::Lost => format!(
            "Transaction {label} of epoch {epoch} will count as lost. Sink {sink} tries to send \
             its remaining parts once more. If that fails, the transaction's {records} records \
             are read again, and divided into parts by the sink's current limits.\nIf the limits \
             have changed, the parts get new idempotency keys, so the records that the target has \
             already accepted will be duplicated."
        ),
    }
}

/// The error for a `label` that names no open transaction. The message says why, and lists the open
/// transactions. `verb` is the command, such as `resolve`.
pub(super) fn not_open(verb: &str, facts: &PipelineFacts, owed: &Owed, label: &Label) -> Failure {
    let confirmed = facts
        .confirmations
        .iter()
        .any(|confirmation| confirmation.label == *label);
    let replaced = facts
        .replacements
        .iter()
        .any(|replacement| replacement.lost == *label);
    let why = if confirmed {
        "its target has already confirmed it"
    } else if replaced {
        "it was lost, and another transaction replaces it"
    } else {
        "it is already resolved, or it belongs to no completed checkpoint in the ledger"
    };
    let open: Vec<String> = owed.transactions.iter().map(list_item).collect();
    let help = if open.is_empty() {
        "; the pipeline has no pending commits".to_owned()
    } else {
        format!(
            "; the transactions with a pending commit are:{}",
            open.concat()
        )
    };
    let message = format!("cannot {verb} transaction {label}: {why}{help}");
    Failure::Coded {
        code: code::TRANSACTION_NOT_OPEN,
        message,
        exit: Exit::NotPossible,
    }
}

/// Formats an open transaction as an item of the list in an error message.
fn list_item(owed: &OwedTransaction) -> String {
    let suffix = match owed.state {
        OwedState::Commit => "",
        OwedState::Replay => ", resolved as lost",
    };
    format!(
        "\n  - {} of sink {}, epoch {}{suffix}",
        owed.label, owed.sink, owed.epoch
    )
}
