//! Command-line transcripts in `tests/golden`: `cli`, `steps` with the VRL plugin, and `operators`
//! with a ledger. `TRYCMD=overwrite` updates them.

use std::path::Path;

use weir_ledger::{Decided, Holder, Ledger as _, SqliteLedger};
use weir_protocol::{Generation, Head, PipelineId};

use super::built::built;
use super::ledger::{confirm, decision, manifest};

fn transcripts() -> trycmd::TestCases {
    let cases = trycmd::TestCases::new();
    cases
        .register_bin(
            "weir",
            trycmd::schema::Bin::Path(env!("CARGO_BIN_EXE_weir").into()),
        )
        .env("NO_COLOR", "1")
        .env("WEIR_LOG", "");
    cases
}

#[test]
fn commands_answer_as_their_transcripts_say() {
    let cases = crate::root().join("tests/golden/cli");
    transcripts()
        .case(cases.join("*.trycmd"))
        .case(cases.join("*.toml"));
}

/// The transcripts' configurations find the ledgers in `LEDGERS`: one that no host runs, and one
/// whose host is this process.
#[tokio::test]
async fn commands_on_a_ledger_answer_as_their_transcripts_say() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("out")).unwrap();
    let free = ledger(&folder.path().join("free.db")).await;
    let held = ledger(&folder.path().join("held.db")).await;
    let holder = Holder {
        lease_ms: 10_000,
        ..Holder::this_process().unwrap()
    };
    held.take_lease(&holder, None).await.unwrap();

    let plugins = built("plugins", "make plugins");
    let text = |path: &Path| path.to_str().unwrap().to_owned();
    let cases = transcripts();
    cases
        .env("LEDGERS", text(folder.path()))
        .env("PLUGINS", text(&plugins))
        .insert_var("[LEDGERS]", text(folder.path()))
        .unwrap()
        .insert_var("[PLUGINS]", text(&plugins))
        .unwrap()
        .insert_var("[ID]", free.id().to_string())
        .unwrap()
        .insert_var("[HOLDER]", holder.to_string())
        .unwrap()
        .case(crate::root().join("tests/golden/operators/*.trycmd"));
    tokio::task::spawn_blocking(move || cases.run())
        .await
        .unwrap();
}

/// A ledger with two pipelines of two epochs each. `orders` has one unconfirmed transaction, and
/// `settled` has none.
async fn ledger(path: &Path) -> SqliteLedger {
    let (ledger, _) = SqliteLedger::open(path, true).await.unwrap();
    for (name, confirmed) in [("orders", 1), ("settled", 2)] {
        let pipeline = PipelineId::try_from(name.to_owned()).unwrap();
        ledger
            .raise_generation(&pipeline, Generation(0), &manifest())
            .await
            .unwrap();
        let first = decision(&ledger, &pipeline, Head::GENESIS, 1_000);
        assert!(matches!(
            ledger.decide(&first, &[]).await.unwrap(),
            Decided::Made(_)
        ));
        let second = decision(&ledger, &pipeline, first.head().unwrap(), 2_000);
        assert!(matches!(
            ledger.decide(&second, &confirm(&first, 2)).await.unwrap(),
            Decided::Made(_)
        ));
        ledger
            .confirm(&pipeline, Generation(1), &confirm(&second, confirmed))
            .await
            .unwrap();
    }
    ledger
}

#[test]
fn every_shell_gets_a_script_that_completes_and_an_editor_the_schema() {
    let weir = |arguments: &[&str]| {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_weir"))
            .args(arguments)
            .output()
            .unwrap();
        assert!(output.status.success(), "{arguments:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        assert!(weir(&["completions", shell]).contains("epochs"), "{shell}");
    }
    let schema: serde_json::Value = serde_json::from_str(&weir(&["schema"])).unwrap();
    assert_eq!(schema, weir_config::editor_schema());
    let short = serde_json::json!({ "pipelines": { "a": { "source": "kafka://k:9092/t", "sinks": { "b": { "plugin": "file" } } } } });
    assert!(jsonschema::is_valid(&schema, &short));
    assert!(
        jsonschema::meta::is_valid(&schema),
        "the schema of the configuration is not a JSON Schema"
    );
}

mod with_vrl {
    use super::*;

    #[test]
    fn steps_are_checked_tested_and_tried_without_writing_anything() {
        let scratch = tempfile::tempdir().unwrap();
        let plugins = built("steps", "make steps");
        let text = |path: &Path| path.to_str().unwrap().to_owned();
        transcripts()
            .env("PLUGINS", text(&plugins))
            .env("SCRATCH", text(scratch.path()))
            .env("SECRET", "hunter2")
            .insert_var("[SCRATCH]", text(scratch.path()))
            .unwrap()
            .case(crate::root().join("tests/golden/steps/*.trycmd"))
            .run();
        assert_eq!(std::fs::read_dir(scratch.path()).unwrap().count(), 0);
    }
}

mod with_all_plugins {
    #[test]
    fn the_built_in_sinks_are_listed() {
        super::transcripts().case(crate::root().join("tests/golden/built-in/*.trycmd"));
    }
}
