//! Checks for the examples that write files of lines into the folder `/out`.

use std::path::Path;

use serde_json::{Value, json};
use weir_tests::languages::{run_with_kills, slow_pipeline};
use weir_tests::project::Project;

use crate::conformance::verification::verify;

/// The sink must deliver each record once through kills, and pass `weir verify`.
pub(super) async fn delivers_once_and_passes_verify(plugin: &Path, config: &Value) {
    let project = Project::default();
    let out = project.folder("out");
    let plugins = project.folder("plugins");
    std::fs::copy(plugin, plugins.join("example.wasm")).unwrap();

    let pipeline = slow_pipeline(&format!(
        "plugin: example, config: {config}, grant: {{ folders: {{ /out: ./out }} }}"
    ));
    let files = || {
        std::fs::read_dir(&out)
            .unwrap()
            .filter(|entry| entry.as_ref().unwrap().file_name().as_encoded_bytes()[0] != b'.')
    };
    let sent = run_with_kills(&project.config(&plugins, &pipeline), || {
        files().count() as u64
    })
    .await;
    let mut shown = sent.same_hashes();
    shown.add_folder(&out, None);
    let compared = sent.compare(&shown);
    assert_eq!(
        (compared.found, compared.missing, compared.duplicated),
        (sent.len(), 0, 0)
    );

    let tested = project.folder("tested");
    let read = json!([
        "find",
        tested,
        "-name",
        "[!.]*.jsonl",
        "-exec",
        "cat",
        "{}",
        "+"
    ]);
    let setup =
        json!({ "config": config, "grant": { "folders": { "/out": tested } }, "read": read });
    passes_verify(plugin, &setup).await;
}

/// `setup` is the content of `verify.yaml`.
pub(super) async fn passes_verify(plugin: &Path, setup: &Value) {
    let project = Project::default();
    let file = project.write("verify.yaml", setup.to_string());
    let verified = verify(&[
        plugin.to_str().unwrap(),
        "--config",
        file.to_str().unwrap(),
        "--json",
    ])
    .await;
    assert_eq!(
        (verified.cases("failed"), verified.code),
        (vec![], Some(0)),
        "{verified:#?}"
    );
}
