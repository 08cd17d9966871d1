//! Lists what a run of the suite could not test, for the last lines of its report.

use serde::Serialize;
use weir_config::verify::{FailureKind, FailureTrigger, Operation, TargetFailure};
use weir_records::schema::Wanted;
use weir_records::{Format, Guarantee};

use crate::bench::TestBench;
use crate::history::UNCHECKED_REFUSALS;

/// Something that a passing plugin may still get wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Unchecked {
    /// The behaviour that was not tested.
    pub what: String,
    /// Why the behaviour was not tested, and how to enable the test if that is possible.
    pub why: String,
}

impl Unchecked {
    /// Takes the two halves of the report's line "not checked: `what`, because `why`".
    pub fn new(what: impl Into<String>, why: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            why: why.into(),
        }
    }
}

/// What the suite cannot test with this plugin and config, whichever cases run.
pub(super) fn of(bench: &TestBench) -> Vec<Unchecked> {
    let profile = &bench.profile;
    let guarantee = bench.plugin.description().guarantee;
    let copy = bench.samples.copy();
    let may_be_a_table = bench.plugin.needs_ordered_epochs() || profile.schemas != Wanted::Nothing;
    let is_response = |it: &TargetFailure| matches!(it.trigger, FailureTrigger::Response(_));
    let has_only_responses = !bench.failures.is_empty() && bench.failures.iter().all(is_response);
    // Each row has a condition, what stays unchecked under that condition, and why.
    let rows = [
        (
            !bench.target.can_inspect(),
            "missing, duplicated or changed records",
            "the config has no `read`; add a command that prints the records",
        ),
        (
            bench.target.can_inspect() && !bench.target.can_read(),
            "the contents of records",
            "the config has only `count`; add a `read` command that prints the records",
        ),
        (
            guarantee == Guarantee::Idempotent,
            "that records stay hidden until their commit",
            "the plugin is idempotent, and may make them visible early",
        ),
        (
            guarantee == Guarantee::AtLeastOnce,
            "duplicated records, and crashes before a commit",
            "the plugin promises only at-least-once",
        ),
        (
            guarantee == Guarantee::Deferred,
            "how long the target remembers idempotency keys",
            "the suite repeats each key soon after its first use",
        ),
        (
            guarantee == Guarantee::Deferred,
            "that a repeated request has the same bytes",
            "the suite sees only what the target keeps",
        ),
        (
            profile.keys || profile.timestamps || profile.headers,
            "record keys, timestamps and headers at the target",
            "the suite compares only values",
        ),
        (
            bench.refused.is_none(),
            UNCHECKED_REFUSALS,
            "the config has no `refused`; write a record there that the target rejects",
        ),
        (
            has_only_responses,
            "a request in which some items fail and others succeed",
            "a `response` under `failures` applies to one item; add an entry with `start` and \
             `stop`",
        ),
        (
            may_be_a_table && bench.samples.table().is_none(),
            "values by type, and new columns",
            "the config has no `types` for JSON records",
        ),
        (
            bench.samples.table().is_some(),
            "column names with capitals, spaces or dots",
            "a sink may rename such columns; put them into `types` if yours must keep them",
        ),
        (
            may_be_a_table && copy.is_none(),
            "upserts, deletes and their order",
            "the config has no `types` with a primary key",
        ),
        (
            copy.is_some_and(|table| !table.has_deletes()),
            "deletes",
            "the config has `deletes: false`",
        ),
        (
            copy.is_some_and(|table| !table.shows_updates()),
            "the values of updates",
            "`input` has one record; add another",
        ),
        (
            copy.is_some_and(|table| !table.has_versions()),
            "changes that arrive out of order",
            "the config has no `version`",
        ),
        (
            copy.is_some_and(|table| table.has_versions() && table.has_deletes()),
            "an older change after a delete",
            "a target may forget the version of a deleted row",
        ),
        (
            bench.plugin.exports_timer(),
            "the plugin's timer",
            "the suite does not call it",
        ),
        (
            true,
            "that records survive a crash of the target",
            "the suite injects faults only between the plugin and the target",
        ),
    ];
    let rejected = bench.rejection.get().map(|reason| {
        Unchecked::new(
            "some ordinary records",
            format!("the plugin rejected them: {reason}"),
        )
    });
    rejected
        .into_iter()
        .chain([other_formats(bench.samples.input.format)])
        .chain(undescribed_failures(bench))
        .chain(
            rows.into_iter()
                .filter(|(applies, ..)| *applies)
                .map(|(_, what, why)| Unchecked::new(what, why)),
        )
        .collect()
}

/// The input formats that a run has not tried. A plugin does not declare which formats it accepts.
pub(super) fn other_formats(tried: Format) -> Unchecked {
    let others = match tried {
        Format::Json => "`csv`, `lines` and `opaque`",
        Format::Csv => "`json`, `lines` and `opaque`",
        Format::Lines => "`json`, `csv` and `opaque`",
        Format::Opaque => "`json`, `csv` and `lines`",
    };
    Unchecked::new(
        format!("the input formats {others}"),
        "a run has one `input.format`; repeat it with each format that the plugin accepts",
    )
}

/// The failures of single items that the config does not describe. A permanent failure of an upsert
/// is not among them, because `refused` stands for it.
fn undescribed_failures(bench: &TestBench) -> Vec<Unchecked> {
    let has_deletes = bench
        .samples
        .copy()
        .is_some_and(|table| table.has_deletes());
    let kinds = [
        (
            FailureKind::Transient,
            "transient",
            &[Operation::Upserts, Operation::Deletes][..],
        ),
        (FailureKind::Permanent, "permanent", &[Operation::Deletes]),
    ];
    let mut all = Vec::new();
    for (kind, adjective, operations) in kinds {
        let mut names = Vec::new();
        for &operation in operations {
            let is_described = bench.failures.iter().any(|failure| {
                failure.kind == kind && failure.only.is_none_or(|only| only == operation)
            });
            if !is_described && (operation == Operation::Upserts || has_deletes) {
                names.push(operation_name(bench, operation));
            }
        }
        if !names.is_empty() {
            all.push(Unchecked::new(
                format!("{adjective} failures of single {}", names.join(" and ")),
                format!(
                    "`failures` has no such entry with `kind: {adjective}`; add one if the target \
                     reports a status for each item"
                ),
            ));
        }
    }
    all
}

/// The report's word for an operation.
pub(crate) fn operation_name(bench: &TestBench, operation: Operation) -> &'static str {
    match operation {
        Operation::Upserts if bench.samples.copy().is_none() => "records",
        Operation::Upserts => "upserts",
        Operation::Deletes => "deletes",
    }
}
