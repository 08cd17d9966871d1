//! The errors for obligations of earlier runs that the configuration cannot settle.

use std::time::Duration;

use weir_protocol::PipelineId;
use weir_protocol::decide::{Obligation, Owed, Unsettled};
use weir_protocol::question::{Question, SKIP};

use crate::base::clock::whole_seconds;
use crate::base::codes;
use crate::base::stop::Stop;
use crate::status::owed::{self, OwedTransaction};

impl Stop {
    /// The stop for obligations that the configuration cannot settle, with the ways out.
    pub(crate) fn unsettled(obligations: &[Obligation]) -> Self {
        let owed = obligations
            .iter()
            .map(|obligation| format!("\n  - {}", describe_obligation(obligation)))
            .collect::<String>();
        let mut ways = vec!["Start Weir once with the configuration of those runs".to_owned()];
        let renamed = obligations
            .iter()
            .find_map(|obligation| match &obligation.problem {
                Unsettled::TargetMoved { from, to } => Some((from, to)),
                Unsettled::SinkGone { .. }
                | Unsettled::FormatUnknown { .. }
                | Unsettled::SourceMoved { .. } => None,
            });
        if let Some((was, now)) = renamed {
            ways.push(format!(
                "If the target is the same and only its name has changed, add this to the \
                 pipeline: `same_target: [{{ was: \"{was}\", now: \"{now}\" }}]`"
            ));
        }
        let ways = ways
            .iter()
            .map(|way| format!("\n  * {way}"))
            .collect::<String>();
        let message = format!(
            "earlier runs left transactions that Weir cannot commit or abort with this \
             configuration:{owed}\n  What to do:{ways}"
        );
        Self::end_pipeline(codes::UNSETTLED_OBLIGATIONS, message).or_give_up(obligations)
    }

    /// Adds the question whether to give up these obligations, if any of them can be given up.
    pub(crate) fn or_give_up(self, obligations: &[Obligation]) -> Self {
        let question = Question::about(obligations.iter().filter_map(Obligation::event));
        if question.events.is_empty() {
            return self;
        }
        self.asking(question.choice(
            SKIP,
            "Choose this only if the target is permanently gone. Weir gives up its pending commits \
             and aborts, so the records of those commits are never delivered there.",
        ))
    }
}

/// Describes an obligation as a sentence.
pub(crate) fn describe_obligation(obligation: &Obligation) -> String {
    let owed = match &obligation.owed {
        Owed::Commit { sink, label } => {
            format!("sink {sink}: transaction {label} has a pending commit")
        }
        Owed::Sweep { sink, generation } => format!(
            "sink {sink}: generation {generation} may have left transactions that must be \
             aborted"
        ),
    };
    let problem = match &obligation.problem {
        Unsettled::SinkGone { from } => {
            format!("; the sink wrote to {from}, and the configuration has no such sink")
        }
        Unsettled::TargetMoved { from, to } => {
            format!("; the sink wrote to {from}, and the configuration now writes to {to}")
        }
        Unsettled::FormatUnknown { format } => {
            format!("; the sink's plugin cannot commit handles of format {format}")
        }
        Unsettled::SourceMoved { from, to } => {
            format!("; its records came from {from}, and the configuration now reads {to}")
        }
    };
    owed + &problem
}

/// Describes the obligations of a pipeline that is missing from the configuration.
/// `ran_with` is the configuration file that it last ran with, if the ledger knows it.
pub(crate) fn describe_missing(
    pipeline: &PipelineId,
    ran_with: Option<&str>,
    owed: &owed::Owed,
) -> String {
    let file = ran_with.map_or_default(|file| format!(" (it last ran with {file})"));
    let mut text = format!(
        "the ledger has pipeline {pipeline}, which this configuration does not have{file}. "
    );
    if owed.transactions.is_empty() {
        return text
            + "It has no pending commits, but it may have left prepared transactions at its \
               targets, which are aborted only when it runs again";
    }
    text += "It has pending commits, so these records may not be visible until this pipeline runs \
             again:";
    for transaction in &owed.transactions {
        text += &format!("\n  - {}", describe_transaction(transaction));
    }
    text + &format!(
        "\n  What to do:\n  * Add the pipeline again under its old name, with its source and \
         its sinks, and run it until `weir transactions {pipeline}` shows that nothing is \
         pending.\n  * If you do not want the records, or the target already has them, run \
         this for each transaction: `weir resolve {pipeline} LABEL --as committed`"
    )
}

/// Describes a decided transaction that no running pipeline will commit.
fn describe_transaction(transaction: &OwedTransaction) -> String {
    let OwedTransaction {
        sink,
        records,
        epoch,
        label,
        since,
        lifetime_ms,
        left_ms,
        ..
    } = transaction;
    let mut text = format!("sink {sink}: {records} records of epoch {epoch}, transaction {label}");
    if let Some(since) = since {
        text += &format!(", checkpoint completed {} ago", whole_seconds(since.age));
    }
    match (lifetime_ms, left_ms) {
        (None, _) => text + "; its target keeps them for ever",
        (Some(_), Some(0)) => text + "; its target may have forgotten them",
        (Some(_), Some(left)) => {
            text + &format!(
                "; its target keeps them for {} more",
                whole_seconds(Duration::from_millis(*left))
            )
        }
        (Some(lifetime), None) => {
            text + &format!(
                "; its target keeps them for {}",
                whole_seconds(Duration::from_millis(*lifetime))
            )
        }
    }
}
