//! `weir epochs PIPELINE` lists decided epochs and their commit state. It does not disturb a
//! running host.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use weir_ledger::Times;
use weir_protocol::window::StateChange;
use weir_protocol::{Answer, Decision, Label, PipelineFacts, PreparedHandle, Replacement, Verdict};
use weir_service::units::{grouped, size};

use super::Failure;
use super::args::EpochsArgs;
use super::ledger::{history, open_read_only};
use super::output::{Output, table};
use crate::error::Exit;

/// Shows a pipeline's decisions.
pub(super) async fn epochs(args: EpochsArgs, output: Output) -> Result<Exit, Failure> {
    let reader = open_read_only(&args.config.ledger()?).await?;
    let facts = history(reader.as_ref(), &args.pipeline).await?;
    let times = reader.times(&args.pipeline).await?;
    let shown = facts.decisions.len().saturating_sub(args.last);
    let decisions = facts.decisions.get(shown..).unwrap_or_default();
    let states = CommitStates::of(&facts);
    if output.json {
        let decisions = decisions
            .iter()
            .map(|decision| decision_json(decision, &times, &states))
            .collect::<Result<Vec<_>, _>>()?;
        let debts: Vec<Value> = facts
            .debts
            .iter()
            .map(|debt| json!({ "generation": debt.generation, "after_epoch": debt.base }))
            .collect();
        output.value(&json!({
            "pipeline": facts.pipeline,
            "ledger": facts.ledger,
            "generation": facts.generation,
            "head": facts.head,
            "decisions": decisions,
            "debts": debts,
        }));
        return Ok(Exit::Done);
    }
    let has_window = decisions.iter().any(|decision| decision.state.is_some());
    let rows: Vec<Vec<String>> = decisions
        .iter()
        .map(|decision| row(decision, &states, has_window))
        .collect();
    let of_window: &[&str] = if has_window { &["ROWS", "LATE"] } else { &[] };
    output.data(&table(
        &[
            &["EPOCH", "GENERATION", "RECORDS", "BYTES"],
            of_window,
            &["DEAD LETTERS", "HANDLES", "STATE"],
        ]
        .concat(),
        &rows,
    ));
    if decisions.is_empty() {
        output.tell(&format!(
            "{}: no checkpoint has completed yet",
            facts.pipeline
        ));
    }
    for debt in &facts.debts {
        output.tell(&format!(
            "generation {} may have left open transactions of epochs after {}; their abort is \
             pending",
            debt.generation, debt.base
        ));
    }
    Ok(Exit::Done)
}

/// An index, by transaction label, of what has happened to a pipeline's decided transactions.
struct CommitStates<'a> {
    verdicts: BTreeMap<&'a Label, Verdict>,
    replaced: BTreeMap<&'a Label, &'a Replacement>,
    /// Transactions that count as committed because an operator resolved them or abandoned their
    /// target.
    resolved: BTreeSet<&'a Label>,
}

impl<'a> CommitStates<'a> {
    fn of(facts: &'a PipelineFacts) -> Self {
        Self {
            verdicts: facts
                .confirmations
                .iter()
                .map(|confirmation| (&confirmation.label, confirmation.verdict))
                .collect(),
            replaced: facts
                .replacements
                .iter()
                .map(|replacement| (&replacement.lost, replacement))
                .collect(),
            resolved: facts
                .resolutions
                .iter()
                .filter(|resolved| resolved.answer == Answer::Committed)
                .map(|resolved| &resolved.label)
                .collect(),
        }
    }

    /// The transaction that replaces `handle` after a repair or a rewrite. If several replace it,
    /// this is the first.
    fn replacement(&self, handle: &PreparedHandle) -> Option<&'a PreparedHandle> {
        self.replaced
            .get(&handle.transaction.label)
            .map(|replacement| &replacement.handle)
    }

    /// The labels of the transactions that now hold the records of `handle`, after following all
    /// replacements.
    fn labels(&self, handle: &PreparedHandle) -> Vec<Label> {
        match self.replaced.get(&handle.transaction.label) {
            Some(replacement) => replacement
                .handles()
                .flat_map(|new| self.labels(new))
                .collect(),
            None => vec![handle.transaction.label.clone()],
        }
    }

    /// The commit verdict of `handle`. If it was replaced, this is the verdict of the last
    /// replacement. Returns `None` until all transactions that hold its records are confirmed.
    fn verdict(&self, handle: &PreparedHandle) -> Option<Verdict> {
        self.labels(handle)
            .iter()
            .map(|label| self.verdicts.get(label).copied())
            .collect::<Option<Vec<_>>>()?
            .pop()
    }

    /// Whether `handle` is settled only because an operator has resolved or abandoned at least one
    /// of its transactions.
    fn is_settled_by_hand(&self, handle: &PreparedHandle) -> bool {
        let is_settled =
            |label| self.resolved.contains(&label) || self.verdicts.contains_key(&label);
        self.verdict(handle).is_none() && self.labels(handle).into_iter().all(is_settled)
    }
}

fn row<'a>(decision: &'a Decision, states: &CommitStates<'a>, has_window: bool) -> Vec<String> {
    let done = decision
        .handles
        .iter()
        .filter(|handle| states.verdict(handle).is_some())
        .count();
    let resolved = decision
        .handles
        .iter()
        .filter(|handle| states.is_settled_by_hand(handle))
        .count();
    let all = decision.prepared().count();
    let state = match (decision.rewound_to, done, all) {
        (Some(to), _, _) => format!("rewound to epoch {to}"),
        _ if decision.is_rewind() => "moved to other offsets".to_owned(),
        _ if !decision.once.is_empty() => "committed at most once".to_owned(),
        (None, _, 0) => "nothing to commit".to_owned(),
        (None, done, all) if done == all => "committed".to_owned(),
        (None, done, all) if done + resolved == all => {
            format!("finished, {resolved} of {all} by `weir resolve`")
        }
        (None, 0, _) => "not committed yet".to_owned(),
        (None, done, all) => format!("{done} of {all} committed"),
    };
    let (records, bytes) = read_in(decision);
    let mut cells = vec![
        decision.epoch.to_string(),
        decision.generation.to_string(),
        grouped(records),
        size(bytes),
    ];
    if has_window {
        cells.extend(
            change(decision)
                .map_or([0, 0], |change| [change.rows, change.late])
                .map(grouped),
        );
    }
    cells.extend([grouped(dead_letters(decision)), all.to_string(), state]);
    cells
}

fn change(decision: &Decision) -> Option<&StateChange> {
    decision.state.as_ref()?.change.as_ref()
}

/// How many of an epoch's records are dead letters.
pub(super) fn dead_letters(decision: &Decision) -> u64 {
    decision
        .prepared()
        .map(|handle| handle.dead_letters.len() as u64)
        .sum()
}

/// The numbers of records and bytes that were read in an epoch. Without a window, every sink gets
/// all records, so the totals of one sink are used.
fn read_in(decision: &Decision) -> (u64, u64) {
    if let Some(StateChange { read, .. }) = change(decision) {
        return (
            read.iter().map(|slice| slice.records).sum(),
            read.iter().map(|slice| slice.bytes).sum(),
        );
    }
    if !decision.routed.is_empty() {
        let read = || decision.routed.values().flat_map(|routes| &routes.read);
        return (
            read().map(|it| it.records).sum(),
            read().map(|it| it.bytes).sum(),
        );
    }
    let mut by_sink = BTreeMap::new();
    for handle in decision.prepared() {
        let sums: &mut (u64, u64) = by_sink.entry(&handle.transaction.sink).or_default();
        sums.0 = sums.0.saturating_add(handle.records_read());
        sums.1 = handle
            .slices
            .iter()
            .fold(sums.1, |sum, slice| sum.saturating_add(slice.bytes));
    }
    by_sink.into_values().max().unwrap_or_default()
}

fn decision_json(
    decision: &Decision,
    times: &Times,
    states: &CommitStates<'_>,
) -> Result<Value, Failure> {
    let head = decision.head()?;
    let (records, bytes) = read_in(decision);
    let handles: Vec<Value> = decision
        .handles
        .iter()
        .map(|handle| handle_json(handle, states))
        .collect();
    let once: Vec<Value> = decision.once.iter().map(once_json).collect();
    Ok(json!({
        "epoch": decision.epoch,
        "generation": decision.generation,
        "hash": head.hash,
        "base": decision.base,
        "base_hash": decision.base_hash,
        "snapshot": decision.snapshot,
        "rewound_to": decision.rewound_to,
        "decided": times.decided.get(&decision.epoch),
        "records": records,
        "bytes": bytes,
        "dead_letters": dead_letters(decision),
        "positions": decision.positions,
        "handles": handles,
        "once": once,
        "state": decision.state,
    }))
}

fn handle_json(handle: &PreparedHandle, states: &CommitStates<'_>) -> Value {
    json!({
        "sink": handle.transaction.sink,
        "lane": handle.transaction.lane,
        "label": handle.transaction.label,
        "format": handle.format,
        "handle_bytes": handle.handle.len(),
        "held": handle.held,
        "confirmed": states.verdict(handle),
        "replaced_by": states.replacement(handle).map(|handle| &handle.transaction.label),
        "slices": handle.slices,
        "rejected": handle.rejected,
        "dead_letters": handle.dead_letters,
    })
}

/// Describes an at-most-once transaction as JSON. It has no commit state, because the ledger does
/// not record its outcome.
fn once_json(once: &PreparedHandle) -> Value {
    json!({
        "sink": once.transaction.sink,
        "lane": once.transaction.lane,
        "label": once.transaction.label,
        "held": once.held,
        "slices": once.slices,
        "rejected": once.rejected,
    })
}
