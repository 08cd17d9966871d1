//! Running `weir verify` as a process.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use serde_json::Value;
use tokio::process::Command;
use weir_tests::paths;

/// Longest run of the whole suite on a machine that is busy with other tests.
const PATIENCE: Duration = Duration::from_secs(1200);

/// The beginning of the cases that only deferred sinks have.
const SENDER: &str = "a-sender-";

/// The beginnings of the cases that need `types` or `refused`.
const SET_UP: [&str; 3] = ["a-copy-", "a-table-", "a-record-that-the-target-refuses-"];

/// The case that plays all random histories.
pub(crate) const HISTORIES: &str = "random-histories-match-the-model";

/// The case that does not apply to a config with records of its own.
pub(crate) const AWKWARD: &str = "awkward-values-arrive-unchanged";

/// The cases that apply only to idempotent sinks.
pub(crate) const REPLAYS: [&str; 4] = [
    "a-replay-with-other-cuts-shows-each-record-once",
    "records-of-two-splits-with-the-same-numbers-are-kept-apart",
    "equal-records-with-other-numbers-are-kept-apart",
    "a-replay-after-an-interrupted-write-shows-each-record-once",
];

/// The cases for what a profile may ask for. All shipped sinks ask for the first.
pub(crate) const WISHES: [&str; 4] = [
    "records-behind-gaps-keep-their-numbers",
    "a-joint-commit-gives-each-transaction-its-own-verdict",
    "a-joint-commit-may-be-repeated-with-any-subset-and-after-single-commits",
    "the-largest-transaction-that-the-profile-allows-is-committed",
];

/// How a run of `weir verify` ended.
#[derive(Debug)]
pub(crate) struct Verification {
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs it with these arguments. Unless they choose a seed, the random histories have the seed in
/// the variable `VERIFY_SEED`, or else 1. `VERIFY_SEEDS` may ask for several seeds from there on.
pub(crate) async fn verify(arguments: &[&str]) -> Verification {
    let mut command = Command::new(paths::binary("weir"));
    command.arg("verify").args(arguments);
    if !arguments.contains(&"--seed") {
        for (flag, variable) in [("--seed", "VERIFY_SEED"), ("--seeds", "VERIFY_SEEDS")] {
            command.args([flag, std::env::var(variable).as_deref().unwrap_or("1")]);
        }
    }
    command
        .env("NO_COLOR", "1")
        .env_remove("WEIR_LOG")
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = tokio::time::timeout(PATIENCE, command.output()).await;
    let output = output
        .unwrap_or_else(|_| panic!("weir verify did not end within {PATIENCE:?}"))
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    Verification {
        code: output.status.code(),
        stdout: text(&output.stdout),
        stderr: text(&output.stderr),
    }
}

impl Verification {
    /// The report of a run with `--json`.
    pub(crate) fn report(&self) -> Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    /// The cases that ended so, in their order.
    pub(crate) fn cases(&self, outcome: &str) -> Vec<String> {
        let report = self.report();
        let cases = report["cases"]
            .as_array()
            .unwrap_or_else(|| panic!("{self:?}"))
            .iter();
        cases
            .filter(|case| case["outcome"] == outcome)
            .map(|case| case["case"].as_str().unwrap().to_owned())
            .collect()
    }

    /// The behaviours that the report lists as not checked.
    pub(crate) fn not_checked(&self) -> Vec<String> {
        self.report()["not_checked"]
            .as_array()
            .unwrap()
            .iter()
            .map(|entry| entry["what"].as_str().unwrap().to_owned())
            .collect()
    }
}

pub(crate) async fn sink_cases() -> Vec<String> {
    all_cases()
        .await
        .1
        .into_iter()
        .filter(|name| !name.starts_with(SENDER) && !needs_set_up(name))
        .collect()
}

/// The cases that need `types` or `refused`. Those that [`HISTORIES`] includes run only by name.
pub(crate) async fn table_cases() -> Vec<String> {
    all_cases()
        .await
        .1
        .into_iter()
        .filter(|name| needs_set_up(name))
        .collect()
}

fn needs_set_up(case: &str) -> bool {
    SET_UP.iter().any(|start| case.starts_with(start))
}

/// The cases that only deferred sinks have.
pub(crate) async fn sender_cases() -> Vec<String> {
    all_cases()
        .await
        .1
        .into_iter()
        .filter(|name| name.starts_with(SENDER))
        .collect()
}

pub(crate) async fn step_cases() -> Vec<String> {
    all_cases().await.0
}

/// The names of the cases for steps, and of those for sinks.
async fn all_cases() -> (Vec<String>, Vec<String>) {
    let listed = verify(&["--list"]).await;
    assert_eq!(listed.code, Some(0), "{listed:?}");
    listed
        .stdout
        .lines()
        .map(str::to_owned)
        .partition(|name| name.starts_with("a-step-"))
}

/// The components of a folder, by name.
pub(crate) fn components(folder: &Path) -> Vec<String> {
    let files = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut names: Vec<String> = files
        .filter(|path: &PathBuf| {
            path.extension()
                .is_some_and(|extension| extension == "wasm")
        })
        .map(|path| path.file_stem().unwrap().to_str().unwrap().to_owned())
        .collect();
    names.sort();
    names
}
