//! Sinks that were written for a released SDK.

use weir_tests::host::says;
use weir_tests::languages::update_a_sink;
use weir_tests::letters;
use weir_tests::project::Project;

/// The sinks of 0.4.0 log their columns. Returns the folder that holds them.
async fn update_both(language: &str) -> Project {
    update_a_sink("0.3.0", language).await;
    let outside = update_a_sink("0.4.0", language).await;
    let (_, log) = load(&outside, language, "{\"id\":1,\"price\":2.5}\n", "").await;
    says(
        &log,
        &["column id: long key", "column price: decimal(12,2)"],
    );
    outside
}

/// Loads a JSON file with types. `keys` are further keys of the pipeline. Also returns the log.
async fn load(outside: &Project, language: &str, input: &str, keys: &str) -> (Project, String) {
    let project = Project::default();
    project.write("in.json", input);
    project.folder("out");
    project.folder("refused");
    let sink = format!(
        "plugin: in-{language}, config: {{ directory: /out }}, grant: {{ folders: {{ /out: ./out \
         }} }}"
    );
    let source = "source: { file: { path: in.json, format: json } }, types: { id: long key, \
                  price: 'decimal(12,2)' }";
    project.config(
        &outside.join(&format!("in-{language}/plugins")),
        &format!("p: {{ {source}, sinks: {{ out: {{ {sink} }} }}, {keys} }}"),
    );
    let log = project.run(0).await;
    (project, log)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_c_builds_unchanged() {
    update_both("c").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_go_builds_unchanged() {
    let outside = update_both("go").await;
    crate::upgrade::from_0_4_0::finish_spool_with_schemas(&outside.join("in-go/plugins")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_python_builds_unchanged() {
    update_both("python").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_rust_builds_unchanged() {
    let outside = update_both("rust").await;
    // Its hint makes a record of each item, and its sign lets the host split the part.
    let list = r#"[{"id":1},{"id":2,"note":"refused"},{"id":3}]"#;
    let (project, log) = load(&outside, "rust", list, letters::TO_FOLDER).await;
    let refused = Vec::from_iter(
        letters::in_folder(&project.join("refused"))
            .iter()
            .map(letters::Letter::value),
    );
    assert_eq!(refused, [br#"{"id":2,"note":"refused"}"#], "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_typescript_builds_unchanged() {
    update_both("typescript").await;
}
