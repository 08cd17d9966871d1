//! A host with an admin server, and the parts of its pipelines.

use std::ops::Range;
use std::path::PathBuf;

use serde_json::Value;
use weir_tests::compare::Records;
use weir_tests::host::{Host, eventually, weir};
use weir_tests::paths;
use weir_tests::project::Project;

use crate::end_to_end::admin::{get, metric};

/// The keys of a pipeline with short epochs and quick restarts.
pub(super) const QUICK: &str =
    "checkpoint: { interval: 500ms }, restart: { backoff: 500ms, max_backoff: 2s }";
/// A source that follows the files of [`Watched::add`].
pub(super) const FILES: &str = "file: { path: in/*, format: json, follow: true }";
/// A sink into the folder `out`.
pub(super) const FOLDER: &str = "plugin: file, config: { directory: /out, prefix: orders }, \
                                 grant: { folders: { /out: ./out } }";

/// One line of the option `pipelines`. The arguments are the contents of YAML flow mappings.
pub(super) fn pipeline(name: &str, source: &str, sink: &str, keys: &str) -> String {
    format!("{name}: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {keys} }}\n")
}

/// JSON records with these ids.
pub(super) fn records(ids: Range<u32>) -> impl Iterator<Item = String> {
    ids.map(|id| format!(r#"{{"id":{id}}}"#))
}

/// A running host, and the address of its admin server.
pub(super) struct Watched<'a> {
    pub(super) host: Host,
    pub(super) admin: String,
    project: &'a Project,
    config: PathBuf,
}

impl<'a> Watched<'a> {
    /// Writes the configuration, and starts a host. `head` has the lines before the pipelines.
    pub(super) async fn start(project: &'a Project, head: &str, pipelines: &str) -> Self {
        project.folder("in");
        project.folder("out");
        let head = format!("admin: 127.0.0.1:0\n{head}");
        project.config_with(&head, &paths::plugins(), pipelines);
        Self::another(project, "first").await
    }

    /// Starts one more host with the project's configuration.
    pub(super) async fn another(project: &'a Project, name: &str) -> Self {
        let config = project.join("weir.yaml");
        let host = Host::start_as(name, &config, &[], &[]);
        Self {
            admin: host.admin().await,
            host,
            project,
            config,
        }
    }

    /// Adds a file with these records to the source [`FILES`].
    pub(super) fn add(&self, ids: Range<u32>) {
        let name = format!("in/{}.jsonl", ids.start);
        let lines: String = records(ids).map(|record| record + "\n").collect();
        self.project.write(&name, lines);
    }

    /// Waits until the sink [`FOLDER`] shows exactly this many records.
    pub(super) async fn has_written(&self, count: u64) {
        eventually(&format!("the files show {count} records"), async || {
            let mut shown = Records::default();
            shown.add_folder(&self.project.join("out"), None);
            shown.len() == count
        })
        .await;
    }

    /// The value of a metric of the pipeline `orders`, or `None` if it is absent.
    pub(super) fn metric(&self, name: &str) -> Option<f64> {
        metric(&self.admin, &format!(r#"{name}{{pipeline="orders"}}"#))
    }

    /// The HTTP status of a path of the admin server.
    pub(super) fn status_of(&self, path: &str) -> u16 {
        get(&self.admin, path).0
    }

    /// Waits until a path of the admin server responds with this status.
    pub(super) async fn responds(&self, path: &str, status: u16) {
        eventually(&format!("{path} responds with {status}"), async || {
            self.status_of(path) == status
        })
        .await;
    }

    /// Waits until `/health` has this reason, and returns its message.
    pub(super) async fn has_reason(&self, reason: &str) -> String {
        let mut message = None;
        eventually(&format!("/health has the reason {reason}"), async || {
            let health: Value = serde_json::from_str(&get(&self.admin, "/health").1).unwrap();
            let mut reasons = health["reasons"].as_array().unwrap().iter();
            let found = reasons.find(|found| found["reason"] == reason);
            message = found.map(|found| found["message"].as_str().unwrap().to_owned());
            message.is_some()
        })
        .await;
        message.unwrap()
    }

    /// Runs a command on the host's configuration, and asserts its exit code.
    pub(super) async fn command(&self, arguments: &[&str], code: i32) {
        let end = weir(&self.config, arguments).await;
        assert_eq!(end.code, Some(code), "{end:?}");
    }

    /// Waits until `weir status` prints all these texts.
    pub(super) async fn status_says(&self, texts: &[&str]) {
        eventually(&format!("weir status says {texts:?}"), async || {
            tokio::time::sleep(std::time::Duration::from_millis(500)).await;
            let end = weir(&self.config, &["status"]).await;
            let printed = end.stdout + &end.stderr;
            texts.iter().all(|text| printed.contains(text))
        })
        .await;
    }
}
