//! The binary alone in an empty folder. `make test-install` does the same with each way to install
//! it.

use std::process::Stdio;

use serde_json::Value;
use tokio::process::Command;
use weir_protocol::Hash;
use weir_tests::compare::{Comparison, Records};
use weir_tests::host::eventually;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::end_to_end::fixture::generated_orders;

fn weir(project: &Project, arguments: &str) -> Command {
    let mut command = Command::new(paths::binary("weir"));
    command
        .args(arguments.split(' '))
        .current_dir(project.path())
        .env_clear()
        .stdin(Stdio::null())
        .kill_on_drop(true);
    // Without a cache, each command would compile the sinks.
    command
        .envs(std::env::vars_os().filter(|(name, _)| name == "HOME" || name == "XDG_CACHE_HOME"));
    command
}

/// Runs a command that must end with that exit code, and returns its output.
async fn expect(project: &Project, arguments: &str, code: i32) -> String {
    let output = weir(project, arguments).output().await.unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "weir {arguments}: {text}");
    text
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_configuration_runs_as_it_is_and_survives_a_kill() {
    let project = Project::default();
    assert!(
        expect(&project, "init", 0)
            .await
            .contains("change these options")
    );
    assert_eq!(
        std::fs::read_to_string(project.join("weir.yaml"))
            .unwrap()
            .lines()
            .count(),
        8
    );
    let read = generated_orders(100_000).await;
    let shown = || -> Records {
        let mut shown = read.same_hashes();
        shown.add_folder(&project.join("out"), None);
        shown
    };
    let mut first = weir(&project, "run").stderr(Stdio::null()).spawn().unwrap();
    eventually("a file is visible", async || !shown().is_empty()).await;
    first.kill().await.unwrap();
    assert!(shown().len() < read.len(), "the kill came too late");
    std::fs::rename(project.join("weir.yaml"), project.join("mine.yaml")).unwrap();
    expect(&project, "check mine.yaml", 0).await;
    expect(&project, "run mine.yaml --config mine.yaml", 2).await;
    expect(&project, "run mine.yaml", 0).await;
    assert_eq!(
        read.compare(&shown()),
        Comparison {
            found: 100_000,
            missing: 0,
            duplicated: 0
        }
    );
}

#[tokio::test]
async fn init_overwrites_nothing_and_explain_knows_its_error() {
    let project = Project::default();
    let mine = project.write("weir.yaml", "mine");
    assert!(
        expect(&project, "init", 8)
            .await
            .starts_with("error[init-not-written]")
    );
    assert_eq!(std::fs::read_to_string(mine).unwrap(), "mine");
    assert!(
        expect(&project, "explain error[init-not-written]", 0)
            .await
            .starts_with("# init-not-written\n")
    );
    assert!(
        expect(&project, "explain init-not-writen", 2)
            .await
            .contains("did you mean `init-not-written`?")
    );
}

#[tokio::test]
async fn output_that_cannot_be_written_is_a_failure() {
    let (project, full) = (
        Project::default(),
        std::fs::File::options()
            .write(true)
            .open("/dev/full")
            .unwrap(),
    );
    assert_eq!(
        weir(&project, "schema")
            .stdout(full)
            .stderr(Stdio::null())
            .status()
            .await
            .unwrap()
            .code(),
        Some(1)
    );
}

#[tokio::test]
async fn the_list_of_plugins_compiles_no_sink_and_agrees_with_their_descriptions() {
    let project = Project::default();
    let table = expect(&project, "plugins --cache compiled", 0).await;
    let compiled = std::fs::read_dir(project.join("compiled")).unwrap();
    assert_eq!(compiled.count(), 0);

    let described = expect(&project, "plugins --json", 0).await;
    let described: Value = serde_json::from_str(&described).unwrap();
    let sinks = described["plugins"].as_array().unwrap();
    assert!(sinks.len() >= 3, "{described}");
    for sink in sinks {
        let text = |pointer| sink.pointer(pointer).unwrap().as_str().unwrap();
        let class = match text("/description/guarantee") {
            "exactly-once" => "transactional",
            other => other,
        };
        let cells = [
            text("/name"),
            text("/description/version"),
            class,
            &text("/file/digest")[..12],
            "built-in",
            text("/description/summary"),
        ];
        let expected = cells.join(" ");
        let mut rows = table
            .lines()
            .map(|row| Vec::from_iter(row.split_whitespace()).join(" "));
        assert!(rows.any(|row| row == expected), "{expected}\n{table}");
    }
}

mod with_all_plugins {
    use super::*;

    #[tokio::test]
    async fn a_file_in_the_plugin_folder_adds_a_sink_or_replaces_a_built_in_one() {
        let project = Project::default();
        expect(&project, "init", 0).await;
        assert!(
            expect(&project, "plugins inspect file", 0)
                .await
                .contains("built-in")
        );
        let other = std::fs::read(paths::guests().join("count-rust.wasm")).unwrap();
        project.folder("plugins");
        project.write("plugins/mine.wasm", &other);
        project.write("plugins/file.wasm", &other);
        let listed: Value =
            serde_json::from_str(&expect(&project, "plugins --json", 0).await).unwrap();
        let found = |name: &str| {
            let file = &listed["plugins"]
                .as_array()
                .unwrap()
                .iter()
                .find(|plugin| plugin["name"] == name)
                .unwrap()["file"];
            (
                file["built_in"] == true,
                file["digest"] == Hash::of(&other).to_string(),
            )
        };
        assert_eq!(
            ["doris", "http", "kafka", "mysql", "postgres", "s3"].map(found),
            [(true, false); 6]
        );
        assert_eq!(["file", "mine"].map(found), [(false, true); 2]);
        assert!(
            expect(&project, "plugins inspect file", 0)
                .await
                .contains("plugins/file.wasm")
        );
        assert!(
            expect(&project, "run", 3).await.contains("prefix"),
            "the replacement has no such key"
        );

        std::fs::remove_file(project.join("plugins/file.wasm")).unwrap();
        std::os::unix::fs::symlink("missing", project.join("plugins/file.wasm")).unwrap();
        assert!(
            expect(&project, "run", 3).await.contains("plugin-file"),
            "a broken replacement is an error"
        );
    }
}
