//! The examples in C++ and in Zig pass `weir verify`, and deliver each record once through kills.

use serde_json::{Value, json};
use weir_tests::languages::{run, run_with_kills, slow_pipeline};
use weir_tests::paths;
use weir_tests::project::Project;

use crate::conformance::verification::verify;

async fn is_right(name: &str, config: &Value) {
    let project = Project::default();
    let (out, tested, plugin) = (
        project.folder("out"),
        project.folder("tested"),
        project.join(&format!("plugins/{name}.wasm")),
    );
    run(
        &paths::root().join("guest-examples").join(name),
        &format!("make OUT={}", plugin.display()),
    )
    .await;

    let pipeline = slow_pipeline(&format!(
        "plugin: {name}, config: {config}, grant: {{ folders: {{ /out: ./out }} }}"
    ));
    let files = || {
        std::fs::read_dir(&out)
            .unwrap()
            .filter(|entry| entry.as_ref().unwrap().file_name().as_encoded_bytes()[0] != b'.')
    };
    let sent = run_with_kills(&project.config(&project.join("plugins"), &pipeline), || {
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
    let file = project.write(
        "verify.yaml",
        json!({ "config": config, "grant": { "folders": { "/out": tested } }, "read": read })
            .to_string(),
    );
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

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_zig_needs_no_sdk() {
    is_right("files-zig", &json!({})).await;
}

mod new_sinks_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_sink_in_cpp_links_with_the_c_sdk() {
        run(&paths::root().join("guest-examples/files-cpp"), "make test").await;
        is_right("files-cpp", &json!({ "directory": "/out" })).await;
    }
}
