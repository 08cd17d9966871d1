//! Sinks that break one promise each, and the case that catches each of them.

use std::collections::BTreeSet;

use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{Verification, sink_cases, verify};

/// What is broken, as `tests/guests/README.md` names it, and the cases that must notice. Every case
/// of the suite is in here.
const BREACHES: &[(&str, &[&str])] = &[
    ("open-cleans", &["open-changes-nothing-at-the-target", "a-prepared-transaction-outlives-every-instance"]),
    ("probe-writes", &["a-probe-writes-nothing"]),
    ("target-by-role", &["every-instance-names-the-same-target"]),
    ("counts-wrongly", &["an-epoch-of-several-batches-is-prepared-with-the-right-count"]),
    ("drops-records", &["an-epoch-of-several-batches-is-prepared-with-the-right-count"]),
    ("refuses-one-record", &["an-epoch-of-one-record-is-prepared-and-committed"]),
    ("refuses-many-batches", &["many-small-batches-make-one-epoch"]),
    ("refuses-large-batches", &["the-largest-batch-that-the-profile-allows-is-taken"]),
    ("refuses-bare-records", &["records-with-and-without-line-feeds-are-taken"]),
    ("traps-on-null", &["empty-and-null-values-are-taken-or-rejected"]),
    (
        "locks",
        &["two-lanes-write-at-the-same-time", "an-instance-that-dies-before-the-decision-leaves-nothing-that-an-abort-does-not-take-away"],
    ),
    ("one-epoch-only", &["an-epoch-is-written-while-the-one-before-waits-for-its-commit"]),
    ("refuses-long-labels", &["a-label-of-64-characters-is-taken"]),
    (
        "visible-at-precommit",
        &["a-prepared-transaction-is-invisible-until-its-commit", "an-abort-of-a-prepared-transaction-succeeds-and-may-be-repeated"],
    ),
    ("writes-through", &["an-abort-of-a-transaction-under-way-succeeds"]),
    ("prepares-in-two-steps", &["a-call-that-is-cut-off-before-the-decision-leaves-nothing-either"]),
    ("commits-in-two-steps", &["a-commit-whose-answer-was-lost-is-settled-by-another-instance"]),
    ("commits-each-time", &["a-commit-again-from-the-same-instance-is-already-committed"]),
    ("forgets-what-others-committed", &["a-commit-again-from-a-fresh-instance-is-already-committed"]),
    ("loses-races", &["commits-from-two-instances-at-once-both-succeed"]),
    ("abort-wants-known-labels", &["an-abort-of-an-unknown-label-succeeds"]),
    ("aborts-once", &["an-abort-of-a-prepared-transaction-succeeds-and-may-be-repeated"]),
    ("abort-takes-back-committed", &["an-abort-of-a-committed-transaction-is-a-conflict"]),
    ("abort-does-nothing", &["a-commit-after-an-abort-is-lost-for-ever"]),
    ("says-committed-for-aborted", &["a-commit-after-an-abort-is-lost-for-ever"]),
    ("lost-is-not-final", &["a-label-used-again-after-its-abort-is-refused-or-harmless"]),
    ("begin-takes-any-label", &["a-begin-of-a-label-that-is-taken-is-a-conflict"]),
    (
        "believes-any-handle",
        &["a-handle-that-is-not-the-transactions-own-commits-nothing", "the-handle-of-another-transaction-commits-nothing"],
    ),
    ("believes-others-handles", &["the-handle-of-another-transaction-commits-nothing"]),
    ("traps-on-garbage", &["a-handle-that-is-not-the-transactions-own-commits-nothing"]),
    ("writes-without-begin", &["a-call-out-of-order-is-refused-or-harmless"]),
    ("writes-in-any-role", &["a-call-to-an-instance-of-another-role-is-refused-or-harmless"]),
    ("keeps-epochs", &["memory-does-not-grow-with-the-number-of-epochs"]),
    ("buffers-epochs", &["memory-does-not-grow-with-the-length-of-an-epoch"]),
    ("never-returns", &["every-call-ends-within-its-limit"]),
];

/// Components of their own, because `describe` knows no config.
const DESCRIPTIONS: &[(&str, &str)] =
    &[("describe-changes", "a-repeated-describe-gives-the-same-answer"), ("describe-unsound", "the-description-is-sound")];

/// What only version 0.2.0 of the contract has. The component opens and does no more.
const PROFILES: &[(&str, &str)] =
    &[("names-by-role", "every-instance-names-the-same-target"), ("labels-by-role", "every-instance-names-the-same-target")];

/// Runs the suite, or some of its cases, on a test component in a new folder.
async fn run(component: &str, breach: Option<&str>, only: &[&str]) -> Verification {
    let project = Project::default();
    project.folder("out");
    let breach = breach.map(|breach| format!(", breach: {breach}")).unwrap_or_default();
    let config = format!(
        "config: {{ directory: /out{breach} }}\ngrant: {{ folders: {{ /out: ./out }} }}\nlimits: {{ memory: 128MiB, call: 5s }}\n\
         input: {{ format: lines }}\ncount: [\"sh\", \"-c\", \"cat out/*.data 2>/dev/null | wc -l\"]\n"
    );
    let config = project.write("verify.yaml", config);
    let plugin = paths::test_guests().join(format!("{component}.wasm"));
    let mut arguments = vec![plugin.to_str().unwrap(), "--config", config.to_str().unwrap(), "--json"];
    for case in only {
        arguments.extend(["--only", case]);
    }
    verify(&arguments).await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_faithless_sink_is_faithful_where_nothing_is_asked_of_it() {
    let run = run("faithless", None, &[]).await;
    assert_eq!((run.cases("failed"), run.cases("not-applicable"), run.code), (vec![], vec![], Some(0)), "{run:#?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suite_shows_what_a_plugin_says_of_its_target() {
    let run = run("profile", None, &["every-instance-names-the-same-target"]).await;
    let notes = &run.report()["cases"][0]["notes"];
    assert_eq!(*notes, serde_json::json!(["target: `nowhere`", "also-known-as: no other name", "labels-kept-s: for ever, or not said"]));
}

#[tokio::test(flavor = "multi_thread")]
async fn each_broken_promise_is_caught_by_the_case_that_is_meant_for_it() {
    let mut table = String::new();
    let mut missed = Vec::new();
    for (component, breach, cases) in rows() {
        let run = run(component, breach, &cases).await;
        let failed = run.cases("failed");
        let what = breach.unwrap_or(component);
        for case in cases {
            let caught = failed.iter().any(|failed| failed == case);
            table += &format!("{what:30} {case:90} {}\n", if caught { "caught" } else { "MISSED" });
            if !caught || run.code != Some(7) {
                missed.push(format!("{what}: {run:#?}"));
            }
        }
    }
    println!("{table}");
    assert!(missed.is_empty(), "{table}\n{}", missed.join("\n"));
}

/// Component, breach, cases.
fn rows() -> Vec<(&'static str, Option<&'static str>, Vec<&'static str>)> {
    let breaches = BREACHES.iter().map(|(breach, cases)| ("faithless", Some(*breach), cases.to_vec()));
    let profiles = PROFILES.iter().map(|(breach, case)| ("profile", Some(*breach), vec![*case]));
    breaches.chain(DESCRIPTIONS.iter().map(|(component, case)| (*component, None, vec![*case]))).chain(profiles).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_case_is_shown_to_catch_something() {
    let caught: BTreeSet<&str> = rows().into_iter().flat_map(|(_, _, cases)| cases).collect();
    let all = sink_cases().await;
    let all: BTreeSet<&str> = all.iter().map(String::as_str).collect();
    assert_eq!(caught, all);
}
