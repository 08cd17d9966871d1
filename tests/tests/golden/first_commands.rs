//! `make demo` and `make test` must build and run the same on every machine. Otherwise CI can pass
//! while a fresh clone fails.
//!
//! These tests run the real Makefile in a temporary checkout. There, cargo and most scripts only
//! record how they are called.

use std::fs;
use std::path::Path;
use std::process::Command;

use weir_tests::paths::root;
use weir_tests::project::Project;

/// The files that decide which commands run. They are copied from the real checkout.
const REAL_FILES: [&str; 7] = [
    "Makefile",
    "tests/suites.txt",
    "scripts/common.sh",
    "scripts/side-by-side.sh",
    "scripts/stamps.py",
    "scripts/suite_table.py",
    "scripts/timed.sh",
];

/// The programs that would build, install or test something. [`RECORDER`] replaces each of them.
const RECORDED_PROGRAMS: [&str; 8] = [
    "bin/cargo",
    "scripts/build-rust.sh",
    "scripts/setup.sh",
    "scripts/prometheus.sh",
    "scripts/suites.py",
    "scripts/tools.sh",
    "target/debug/demo",
    "target/debug/weir",
];

/// A shell script that writes its command line and its environment to a new file in the folder
/// `$CALLS`.
const RECORDER: &str = r#"#!/bin/sh
{ echo "${0##*/} $*"; env | sort; } > "$(mktemp "$CALLS/XXXXXX")"
"#;

struct Checkout {
    project: Project,
}

impl Checkout {
    fn new() -> Self {
        let checkout = Self {
            project: Project::default(),
        };
        for name in REAL_FILES {
            checkout.install(&root().join(name), name);
        }
        let recorder = checkout.project.write("recorder", RECORDER);
        for name in RECORDED_PROGRAMS {
            checkout.install(&recorder, name);
        }
        for sink in ["doris", "file", "http", "kafka"] {
            checkout
                .project
                .write(&format!("plugins/{sink}/Cargo.toml"), "");
        }
        checkout
    }

    /// Copies a file into the checkout, as an executable. A child process writes the copy: if this
    /// process did, the child of a parallel test could inherit the open file, and running it would
    /// fail with "text file busy".
    fn install(&self, source: &Path, name: &str) {
        let mut install = Command::new("install");
        install.arg("-D").arg(source).arg(self.project.join(name));
        assert!(install.status().unwrap().success());
    }

    /// Runs a shell command, and returns the calls that it has made. They are sorted, because some
    /// run in parallel.
    fn calls_of(&self, command: &str) -> Vec<String> {
        let folder = self.project.folder("calls");
        let path = format!(
            "{}:{}",
            self.project.join("bin").display(),
            std::env::var("PATH").unwrap()
        );
        let mut shell = Command::new("sh");
        shell.args(["-c", command]).current_dir(self.project.path());
        // The `make` that runs this test has exported its own settings, which must not reach the
        // one under test.
        shell
            .env_clear()
            .env("HOME", std::env::var("HOME").unwrap());
        shell
            .env("PATH", path)
            .env("CALLS", &folder)
            .env("XDG_CACHE_HOME", self.project.join("cache"));
        let output = shell.output().unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );

        let mut calls = Vec::new();
        for entry in fs::read_dir(&folder).unwrap() {
            calls.push(fs::read_to_string(entry.unwrap().path()).unwrap());
        }
        fs::remove_dir_all(folder).unwrap();
        calls.sort();
        calls
    }
}

/// Returns the one call whose command line contains the text.
fn call_with<'a>(calls: &'a [String], text: &str) -> &'a str {
    let found = Vec::from_iter(
        calls
            .iter()
            .filter(|call| call.lines().next().unwrap().contains(text)),
    );
    assert_eq!(found.len(), 1, "{text} in {calls:#?}");
    found[0]
}

#[test]
fn neither_ci_nor_an_earlier_build_changes_the_demo_or_the_tests() {
    for (command, main_call) in [
        ("make demo", "--bin demo"),
        ("make test", "suites.py run test"),
    ] {
        let checkout = Checkout::new();
        let in_fresh_clone = checkout.calls_of(command);
        assert!(
            call_with(&in_fresh_clone, main_call)
                .contains("\nWEIR_BUILT_IN_SINKS=doris file http\n")
        );

        assert_eq!(
            checkout.calls_of(&format!("CI=true {command}")),
            in_fresh_clone
        );

        checkout
            .project
            .write("target/plugins/wasm32-wasip2/quick/kafka.wasm", "");
        checkout.project.write("build/plugins/kafka.wasm", "");
        assert_eq!(checkout.calls_of(command), in_fresh_clone);
    }
}

#[test]
fn make_test_sees_only_the_components_that_it_builds() {
    let checkout = Checkout::new();
    let outdated = checkout
        .project
        .write("build/test/test-guests/deleted-since.wasm", "");
    let of_other_targets = checkout.project.write("build/plugins/kafka.wasm", "");

    let calls = checkout.calls_of("make test");
    let sinks = "build-rust.sh build/test/plugins plugins/features plugins/doris plugins/file \
                 plugins/http\n";
    assert!(call_with(&calls, "plugins/doris").starts_with(sinks));
    assert!(call_with(&calls, "suites.py run test").contains("\nWEIR_BUILD=build/test\n"));
    assert!(!outdated.exists());
    assert!(of_other_targets.exists());
}

#[test]
fn a_suite_gets_all_sinks_even_in_one_command_with_make_test() {
    let calls = Checkout::new().calls_of("make test test-disks");
    assert!(call_with(&calls, "build-rust.sh build/plugins ").contains(" plugins/kafka"));
    let suite = call_with(&calls, "suites.py run disks");
    assert!(!suite.contains("\nWEIR_BUILT_IN_SINKS="), "{suite}");
    assert!(!suite.contains("\nWEIR_BUILD="), "{suite}");
}
