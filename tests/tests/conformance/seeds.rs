//! How `weir verify` reports a failed history, and how an author repeats it. A comment with an
//! issue's number names the report of the same situation in another tool.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::copies::{KEYS, write_config};
use crate::conformance::documents::{Documents, Outage};
use crate::conformance::verification::{HISTORIES, Verification, verify};

const DELETES: &str = "a-copy-removes-the-row-of-a-delete";
const IGNORES_DELETES: &str = "breach: ignores-deletes";

/// The sink `faithless-copy`, with its target and its `verify.yaml`.
struct Setup {
    project: Project,
    _server: Documents,
    plugin: String,
    config: String,
}

impl Setup {
    async fn new(options: &str, keys: &str, outage: Option<Outage>) -> Self {
        let project = Project::default();
        let server = Documents::start_with(outage).await;
        let config = write_config(&project, &server, options, keys);
        let plugin = paths::test_guests().join("faithless-copy.wasm");
        Self {
            project,
            _server: server,
            plugin: plugin.display().to_string(),
            config: config.display().to_string(),
        }
    }

    async fn verify(&self, case: &str, flags: &[&str]) -> Verification {
        let arguments = [&self.plugin, "--config", &self.config, "--only", case];
        verify(&[&arguments, flags].concat()).await
    }
}

/// For each record of the first case's history, whether it is a delete.
fn deletes_in_history(run: &Verification) -> Vec<bool> {
    let report = run.report();
    let lines = report["cases"][0]["history"].as_array().unwrap().iter();
    lines
        .filter_map(|line| line.as_str())
        .filter(|line| line.contains("__deleted"))
        .map(|line| line.contains(r#""__deleted":true"#))
        .collect()
}

/// proptest-rs/proptest#358, and crdoconnor/xeger#17 for the seed 0.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_history_is_shrunk_and_the_printed_command_repeats_it() {
    let setup = Setup::new(IGNORES_DELETES, KEYS, None).await;
    let first = setup.verify(DELETES, &["--seed", "0"]).await;
    assert!(first.stderr.contains("with the seed 0\n"), "{first:#?}");
    let (_, command) = first.stdout.split_once("repeat    weir verify ").unwrap();
    let arguments: Vec<&str> = command.split_whitespace().collect();

    let again = verify(&[&arguments[..], &["--json"]].concat()).await;
    assert_eq!(again.report()["cases"][0]["seed"], 0, "{again:#?}");
    assert_eq!(deletes_in_history(&again), [false, true], "{again:#?}");
}

/// hedgehogqa/haskell-hedgehog#372, HypothesisWorks/hypothesis#2340 and proptest-rs/proptest#91.
#[tokio::test(flavor = "multi_thread")]
async fn a_run_that_is_killed_has_printed_a_seed_that_repeats_it() {
    let setup = Setup::new("", KEYS, None).await;
    let mut command = Command::new(paths::binary("weir"));
    command.args(["verify", &setup.plugin, "--config", &setup.config]);
    command.stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let advice = lines.next_line().await.unwrap().unwrap();
    child.kill().await.unwrap();

    let flags = Vec::from_iter(advice.split('`').nth(1).unwrap().split(' '));
    let again = setup.verify(DELETES, &flags).await;
    let summary = format!("0 failed, 0 not applicable, with the seed {}\n", flags[1]);
    assert!(again.stderr.contains(&summary), "{again:#?}");
}

/// stan-dev/cmdstan#6.
#[tokio::test(flavor = "multi_thread")]
async fn a_seed_is_refused_if_json_would_change_it_and_so_is_a_count_of_zero() {
    let setup = Setup::new("", KEYS, None).await;
    for flags in [
        ["--seed", "9007199254740992", "--seeds", "1"],
        ["--seed", "-1", "--seeds", "1"],
        ["--seed", "1", "--seeds", "0"],
    ] {
        let run = setup.verify(DELETES, &flags).await;
        assert_eq!(run.code, Some(2), "{run:#?}");
    }
    let flags = ["--seed", "9007199254740991", "--seeds", "2", "--json"];
    let run = setup.verify(DELETES, &flags).await;
    assert_eq!(run.report()["seed"], 9_007_199_254_740_991_u64, "{run:#?}");
    assert!(run.stdout.contains("played 2 histories"), "{run:#?}");
}

/// Each of these waits for rows that stay wrong, and then for the shrinking.
mod faults_long {
    use super::*;

    /// fscheck/FsCheck#568.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_first_failure_is_reported_if_the_target_goes_down_during_the_shrinking() {
        for outage in [Outage::OfWrites, Outage::OfAllRequests] {
            let setup = Setup::new(IGNORES_DELETES, KEYS, Some(outage)).await;
            let run = setup.verify(DELETES, &["--json"]).await;
            let answered = run.report()["cases"][0]["answered"].to_string();
            assert!(answered.contains("such as"), "{outage:?}: {run:#?}");
            let deletes = deletes_in_history(&run);
            assert!(deletes.contains(&true) && deletes.len() > 2, "{run:#?}");
        }
    }

    /// HypothesisWorks/hypothesis#232, schemathesis/schemathesis#1528 and c-cube/qcheck#37.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_failure_that_occurs_only_once_still_fails_the_run() {
        // From the first `start` on, the target has a row that the sink has not written.
        let failure = "failures: [{ kind: transient, start: [touch, started], stop: ['true'] }]";
        let setup = Setup::new("", &format!("{KEYS}\n{failure}"), None).await;
        let config = std::fs::read_to_string(&setup.config).unwrap();
        let stray_row = r#"<&3 && ([ ! -e started ] || echo {\"id\":7})"#;
        let config = config.replace("<&3", stray_row);
        setup.project.write("verify.yaml", config);
        let run = setup.verify(HISTORIES, &["--json"]).await;
        assert_eq!(run.code, Some(7), "{run:#?}");
        let answered = run.report()["cases"][0]["answered"].to_string();
        assert!(answered.contains(r#"id\":7"#), "{run:#?}");
        assert!(!deletes_in_history(&run).is_empty(), "{run:#?}");
    }
}
