//! Which suites CI chooses, in a small repository whose suites only note that they have run.

use std::fs;
use std::process::{Command, Output};

use serde_json::Value;
use weir_tests::host::says;
use weir_tests::paths::root;
use weir_tests::project::Project;

const TABLE: &str = "[test]\nreads = *\n[lint-go]\nreads = *.go\n[a]\nminutes = 10\npaths = \
                     a/*\n[b]\nminutes = 20\npaths = b/*\nreads = a/*\n[long]\nminutes = \
                     100\nsetup = 100\n";
/// The file `ignored/NAME` holds further commands of a suite.
const MAKEFILE: &str = "test lint-go test-a test-b test-long:\n\t@name=$(@:test-%=%); \
                        \"$$SCRIPT\" run $$name sh -c \"echo $$name >> ignored/ran; touch \
                        ignored/$$name; . ignored/$$name\"\n";

struct Repository {
    project: Project,
    commits: u32,
}

impl Repository {
    fn new() -> Self {
        let project = Project::default();
        for (name, text) in [
            ("table", TABLE),
            ("Makefile", MAKEFILE),
            (".gitignore", "ignored"),
            ("a/x", ""),
            ("b/x", ""),
        ] {
            project.write(name, text);
        }
        let mut repository = Self {
            project,
            commits: 0,
        };
        repository.commit("shared");
        repository
    }

    /// One in which everything has passed, in exactly the table's time.
    fn tested() -> Self {
        let repository = Self::new();
        assert_eq!(repository.runs("all"), "test lint-go a b long");
        repository.set_pace(1.0);
        repository
    }

    fn shell(&self, commands: &str) -> Output {
        let mut shell = Command::new("sh");
        shell
            .args(["-ec", commands])
            .current_dir(self.project.path())
            .env_remove("ONLY")
            .env_remove("WEIR_TEST_BINARIES")
            .env_remove("MAKEFLAGS");
        shell
            .env("SCRIPT", root().join("scripts/stamps.py"))
            .env("WEIR_STAMPS", "ignored/stamps")
            .env("WEIR_TEST_SUITES", "table");
        shell
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .output()
            .unwrap()
    }

    /// Changes a file in a commit of its own.
    fn commit(&mut self, file: &str) {
        self.commits += 1;
        self.project.write(file, self.commits.to_string());
        let date = format!(
            "GIT_COMMITTER_DATE='{} +0000'",
            1_700_000_000 + self.commits
        );
        assert!(
            self.shell(&format!(
                "git init; git add -A; {date} git -c user.name=tests -c user.email= commit -m x"
            ))
            .status
            .success()
        );
    }

    fn order(&self, order: &str) -> Output {
        self.project.write("ignored/ran", "");
        self.shell(&format!("\"$SCRIPT\" {order}"))
    }

    /// The suites that an order runs, in their order.
    fn runs(&self, order: &str) -> String {
        self.order(order);
        fs::read_to_string(self.project.join("ignored/ran"))
            .unwrap()
            .trim()
            .replace('\n', " ")
    }

    /// The targets that `make release-check` names.
    fn missing(&self) -> String {
        let output = self.order("check");
        let message = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.success(), message.is_empty(), "{message}");
        message
            .lines()
            .next()
            .unwrap_or_default()
            .replace("stamps: not passed on this tree: ", "")
    }

    fn set_pace(&self, pace: f64) {
        for name in ["a", "b", "long"].map(|suite| format!("ignored/stamps/{suite}")) {
            let mut stamp: Value = fs::read_to_string(self.project.join(&name))
                .unwrap()
                .parse()
                .unwrap();
            stamp["pace"] = pace.into();
            self.project.write(&name, stamp.to_string());
        }
    }
}

fn within(minutes: u32) -> String {
    format!("until $(($(date +%s) + 60 * {minutes}))")
}

#[test]
fn a_change_outdates_only_the_stamps_of_its_readers() {
    let repository = Repository::tested();
    for (change, missing) in [
        ("touch a/x ignored/other", ""),
        ("echo new > b/x", "test test-b"),
        ("rm a/x", "test test-a test-b"),
        ("touch b/new.go", "test lint-go test-b"),
        ("chmod +x shared", "test test-a test-b test-long"),
        ("touch unclaimed", "test test-a test-b test-long"),
        ("mv b/x b/y", "test test-b"),
        ("echo >> Makefile", "test lint-go test-a test-b test-long"),
        ("truncate -s 9 ignored/stamps/a", "test-a"),
    ] {
        repository.shell(&format!("git reset --hard; git clean -f; {change}"));
        assert_eq!(repository.missing(), missing, "{change}");
    }
}

#[test]
fn a_page_outdates_only_the_suites_that_name_it() {
    let repository = Repository::new();
    let table = "[test]\nreads = * *.md\n[a]\npaths = a/*\nreads = guide.md\n[b]\nreads = \
                 *\n[long]\nonly = *.lock\n";
    repository.project.write("table", table);
    repository.shell("git add table");
    assert_eq!(repository.runs("all"), "test a b long");
    for (change, missing) in [
        ("touch other.md a/README.md", "test"),
        ("touch guide.md", "test test-a"),
        ("touch unclaimed", "test test-a test-b"),
        ("touch Cargo.lock", "test test-a test-b test-long"),
    ] {
        repository.shell(&format!("git clean -f; {change}"));
        assert_eq!(repository.missing(), missing, "{change}");
    }
}

#[test]
fn the_latest_own_change_comes_first_and_then_the_longest_wait() {
    let mut repository = Repository::tested();
    assert_eq!(repository.runs(&within(999)), "");
    for file in ["a/x", "b/x", "shared"] {
        repository.commit(file);
    }
    assert_eq!(repository.runs(&within(999)), "b a long");
    repository.shell("make test-b");
    repository.commit("shared");
    assert_eq!(repository.runs(&within(999)), "a long b");
}

#[test]
fn a_suite_that_does_not_fit_on_this_machine_is_named() {
    let mut repository = Repository::tested();
    repository.commit("shared");
    repository.set_pace(3.0);
    let output = repository.order(&within(25));
    assert!(output.status.success());
    says(
        &String::from_utf8(output.stdout).unwrap(),
        &["left out for lack of time: test-a test-b test-long"],
    );
    repository.set_pace(1.0);
    assert_eq!(repository.runs(&within(15)), "a");
}

#[test]
fn a_first_run_also_counts_its_installs() {
    let repository = Repository::new();
    repository
        .project
        .write("table", &TABLE[TABLE.find("[long]").unwrap()..]);
    assert_eq!(
        [150, 250].map(|minutes| repository.runs(&within(minutes))),
        ["", "long"]
    );
}

#[test]
fn a_failed_suite_runs_whatever_the_budget_until_it_passes() {
    let repository = Repository::tested();
    repository.project.write("ignored/long", "false");
    assert!(!repository.shell("make test-long").status.success());
    assert!(!repository.order(&within(0)).status.success());
    assert_eq!(repository.missing(), "test-long");
    repository.project.write("ignored/long", "");
    assert_eq!(
        [0, 0].map(|minutes| repository.runs(&within(minutes))),
        ["long", ""]
    );
}

#[test]
fn the_run_of_all_goes_on_where_it_stopped() {
    let repository = Repository::new();
    repository.project.write("ignored/a", "false");
    repository.project.write("ignored/b", "kill -9 $PPID");
    assert_eq!(repository.runs("lints"), "lint-go");
    assert!(!repository.order("all").status.success());
    repository.shell("rm ignored/a ignored/b");
    assert_eq!(
        (repository.runs("all"), repository.missing()),
        ("a b".to_owned(), String::new())
    );
}

#[test]
fn a_part_of_a_suite_or_a_run_beside_an_edit_counts_for_nothing() {
    let mut repository = Repository::tested();
    repository.commit("b/x");
    assert!(
        repository
            .shell("make test; make test-b ONLY=some; make test-b WEIR_TEST_BINARIES=other")
            .status
            .success()
    );
    assert_eq!(repository.missing(), "test-b");
    repository.project.write("ignored/b", "echo edited > b/x");
    assert!(
        repository
            .shell("make test-b; git reset --hard")
            .status
            .success()
    );
    assert_eq!(repository.missing(), "test-b");
}
