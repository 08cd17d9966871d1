//! The command's output and usage errors.

use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::{Verification, verify};

const CASE: &str = "a-commit-again-from-the-same-instance-is-already-committed";

async fn file(project: &Project, config: &str, more: &[&str]) -> Verification {
    project.folder("out");
    let config = project.write("verify.yaml", config);
    let plugin = paths::plugins().join("file.wasm");
    let mut arguments = vec![
        plugin.to_str().unwrap(),
        "--config",
        config.to_str().unwrap(),
    ];
    arguments.extend(more);
    verify(&arguments).await
}

const GOOD: &str =
    "config: { directory: /out, prefix: orders }\ngrant: { folders: { /out: ./out } }\n";

#[tokio::test(flavor = "multi_thread")]
async fn the_report_for_people_has_a_line_for_each_case_and_a_sum_on_stderr() {
    let run = file(
        &Project::default(),
        GOOD,
        &[
            "--only",
            CASE,
            "--only",
            "a-prepared-transaction-is-invisible-until-its-commit",
        ],
    )
    .await;
    assert_eq!(run.code, Some(0), "{run:#?}");
    let lines: Vec<&str> = run.stdout.lines().collect();
    let passed = lines
        .iter()
        .filter(|line| line.starts_with("passed          a-"))
        .count();
    assert!(
        passed == 2
            && lines.len() == 3
            && run
                .stdout
                .contains("    note      the suite did not inspect the target"),
        "{run:#?}"
    );
    let last: Vec<&str> = run
        .stderr
        .lines()
        .skip_while(|line| {
            !line.ends_with(": 2 passed, 0 failed, 0 not applicable, with the seed 1")
        })
        .skip(1)
        .collect();
    assert!(
        last.iter().all(|line| line.starts_with("not checked: ")),
        "{run:#?}"
    );
    for said in [
        " cases, because `--only` excluded them",
        "missing, duplicated or changed records, because the config has no `read`",
    ] {
        assert!(
            last.iter().any(|line| line.contains(said)),
            "{said}: {run:#?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_case_tells_what_was_called_what_is_demanded_and_what_was_answered() {
    let project = Project::default();
    project.folder("out");
    let config = project.write(
        "verify.yaml",
        "config: { directory: /out, breach: commits-each-time }\ngrant: { folders: { /out: ./out \
         } }\n",
    );
    let plugin = paths::test_guests().join("faithless.wasm");
    let run = verify(&[
        plugin.to_str().unwrap(),
        "--config",
        config.to_str().unwrap(),
        "--only",
        CASE,
    ])
    .await;
    assert_eq!(run.code, Some(7), "{run:#?}");
    for part in [
        format!("FAILED          {CASE} ("),
        "    called    commit of verify-".to_owned(),
        "    expected  already-committed: it is visible already".to_owned(),
        "    answered  committed\n".to_owned(),
    ] {
        assert!(run.stdout.contains(&part), "{part:?}: {run:#?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_use_is_told_with_a_code_and_its_place() {
    let deep = "{ format: json, records: ['{\"id\":1}', 'not json'] }";
    let bad: &[(&str, &[&str], i32, &str)] = &[
        (
            GOOD,
            &["--only", "a-commit-again"],
            2,
            "error[usage-unknown-case]: there is no case `a-commit-again`\n  help: did you mean \
             `a-commit-again-from-",
        ),
        (
            "config: { directory: /out, prefix: orders }\n",
            &[],
            3,
            "verify.yaml:1:1: error[config-grant-missing]: plugin file needs",
        ),
        (
            &GOOD.replace("prefix", "prefx"),
            &[],
            3,
            "verify.yaml:1:28: error[config-plugin-refuses]: plugin file refuses its config: \
             unknown option `prefx`",
        ),
        (
            &format!("{GOOD}imput: {{ format: json }}\n"),
            &[],
            3,
            "verify.yaml:3:1: error[config-unknown-key]",
        ),
        (
            &format!("{GOOD}input: {{ format: yaml }}\n"),
            &[],
            3,
            "verify.yaml:3:18: error[config-bad-value]",
        ),
        (
            &format!("{GOOD}input: {deep}\n"),
            &[],
            3,
            "verify.yaml:3:46: error[config-bad-value]: record 2 is not JSON",
        ),
        (
            &format!("{GOOD}input: {{ format: csv, records: ['1'] }}\n"),
            &[],
            3,
            "error[config-missing-key]: CSV records without",
        ),
        (
            &format!("{GOOD}input: {{ columns: [id] }}\n"),
            &[],
            3,
            "error[config-bad-value]: `columns` needs `records`",
        ),
        (
            &format!("{GOOD}input: {{ file: ./none.jsonl }}\n"),
            &[],
            3,
            "error[config-path-missing]: the file of records",
        ),
        (
            &format!("{GOOD}types: {{ id: lng }}\n"),
            &[],
            3,
            "verify.yaml:3:14: error[config-bad-value]: this is not a valid field type",
        ),
        (
            &format!("{GOOD}types: {{ day: date key }}\n"),
            &[],
            3,
            "error[config-bad-value]: this primary key has too few possible values",
        ),
        (
            &format!("{GOOD}types: {{ id: long key }}\ninput: {{ format: csv }}\n"),
            &[],
            3,
            "records of this format cannot have these types",
        ),
        (
            &format!("{GOOD}types: {{ id: long }}\ninput: {{ records: [7] }}\n"),
            &[],
            3,
            "each record must be a JSON object",
        ),
        (
            &format!("{GOOD}version: v\n"),
            &[],
            3,
            "error[config-bad-value]: this option applies only to changes",
        ),
        (
            &format!("{GOOD}refused: {{ id: 1 }}\ninput: {{ format: lines }}\n"),
            &[],
            3,
            "only JSON records have fields",
        ),
        (
            &format!("{GOOD}limits: {{ call: 0s }}\n"),
            &[],
            3,
            "verify.yaml:3:17: error[config-bad-value]: `call` is out of range",
        ),
        (
            &format!("{GOOD}count: [\"false\"]\n"),
            &[],
            7,
            "error[verify-count]: the command `false` ended with exit status: 1",
        ),
        (
            &format!("{GOOD}read: [\"false\"]\n"),
            &[],
            7,
            "error[verify-read]: the command `false` ended with exit status: 1",
        ),
        (
            &format!("{GOOD}read: cat out/*\n"),
            &[],
            3,
            "verify.yaml:3:7: error[config-",
        ),
        (
            &GOOD.replace("directory: /out", "directory: /out/missing"),
            &[],
            7,
            "error[verify-target]: the probe failed",
        ),
    ];
    let mut wrong = Vec::new();
    for (config, more, code, said) in bad {
        let run = file(&Project::default(), config, more).await;
        if run.code != Some(*code) || !run.stderr.contains(said) {
            wrong.push(format!("{config}expected {code} and {said}\n{run:#?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn records_of_a_file_are_written_in_turn() {
    let project = Project::default();
    project.write("lines.txt", "one\ntwo\n");
    let config = format!("{GOOD}input: {{ format: lines, file: ./lines.txt }}\n");
    let run = file(
        &project,
        &config,
        &[
            "--only",
            "an-epoch-of-several-batches-is-prepared-with-the-right-count",
        ],
    )
    .await;
    assert_eq!(run.code, Some(0), "{run:#?}");
    let shown: String = std::fs::read_dir(project.join("out"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "txt"))
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect();
    assert_eq!(shown, "one\ntwo\n".repeat(10));
}
