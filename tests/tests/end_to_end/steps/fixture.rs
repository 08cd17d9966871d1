//! A pipeline `orders` from the folder `in`, through steps, into the folder `out`.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tokio::sync::OnceCell;
use weir_tests::host::{CommandEnd, Host, weir};
use weir_tests::paths;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use crate::end_to_end::fixture::files_show;

pub(super) const JSON: &str = "file: { path: in/*, format: json, follow: false }";
pub(super) const CSV: &str = "file: { path: in/*, format: csv }";
pub(super) const LINES: &str = "file: { path: in/*, format: lines }";
/// Counts the orders of each minute.
pub(super) const COUNT: &str = "time: created
steps:
  - window: { every: 1m, rows: { orders: count }, wait: 0s, silence: 1h, late: drop }";

pub(super) struct Pipeline {
    pub(super) project: Project,
    pub(super) config: PathBuf,
}

impl Pipeline {
    /// `keys` are more lines of the pipeline.
    pub(super) fn new(source: &str, keys: &str) -> Self {
        let project = Project::default();
        for folder in ["in", "out", "late", "dead"] {
            project.folder(folder);
        }
        let config = project.config(&paths::steps(), &yaml("orders", source, keys));
        Self { project, config }
    }

    /// The same, with `vrl.wasm` in the cache. Otherwise each parallel test would compile it.
    pub(super) async fn with_vrl(source: &str, keys: &str) -> Self {
        static COMPILED: OnceCell<CommandEnd> = OnceCell::const_new();
        COMPILED
            .get_or_init(async || {
                Self::new(JSON, "steps: [filter: .a == 1]")
                    .succeeds(&["check"])
                    .await
            })
            .await;
        Self::new(source, keys)
    }

    pub(super) fn edit(&self, old: &str, new: &str) {
        edit(&self.config, old, new);
    }

    pub(super) fn append(&self, file: &str, text: impl AsRef<[u8]>) {
        let mut file = File::options()
            .create(true)
            .append(true)
            .open(self.project.join("in").join(file))
            .unwrap();
        file.write_all(text.as_ref()).unwrap();
    }

    pub(super) async fn succeeds(&self, command: &[&str]) -> CommandEnd {
        self.ends(command, 0, &[]).await
    }

    /// Runs a command that must end with this exit code, and with these texts on stderr.
    pub(super) async fn ends(&self, command: &[&str], code: i32, texts: &[&str]) -> CommandEnd {
        let end = weir(&self.config, command).await;
        let is_right = end.code == Some(code) && texts.iter().all(|text| end.stderr.contains(text));
        assert!(
            is_right,
            "{command:?}: expected {code} and {texts:?}, got {:?}:\n{}{}",
            end.code, end.stdout, end.stderr
        );
        end
    }

    /// Starts a host that follows the files, and waits until `out` has this many rows. Later
    /// commands do not follow.
    pub(super) async fn follow_until(&self, rows: u64) -> Host {
        self.edit("follow: false", "follow: true");
        let host = Host::start(&self.config, &[]);
        files_show(&self.project, rows).await;
        self.edit("follow: true", "follow: false");
        host
    }

    /// The visible lines of a folder, sorted.
    pub(super) fn lines(&self, folder: &str) -> Vec<String> {
        let files = fs::read_dir(self.project.join(folder))
            .unwrap()
            .map(Result::unwrap);
        let visible = files.filter(|file| !file.file_name().as_encoded_bytes().starts_with(b"."));
        let text: String = visible
            .map(|file| fs::read_to_string(file.path()).unwrap())
            .collect();
        let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    }

    /// The rows of [`COUNT`], such as `12:00 3`.
    pub(super) fn counts(&self) -> Vec<String> {
        let rows = self
            .lines("out")
            .into_iter()
            .map(|line| serde_json::from_str::<Value>(&line).unwrap());
        rows.map(|row| {
            format!(
                "{} {}",
                &row["window_start"].as_str().unwrap()[11..16],
                row["orders"]
            )
        })
        .collect()
    }

    pub(super) async fn window_status(&self) -> Value {
        self.succeeds(&["status", "--json"]).await.json()["pipelines"]["orders"]["window"].take()
    }
}

/// One entry of `pipelines`.
pub(super) fn yaml(name: &str, source: &str, keys: &str) -> String {
    let (keys, sink) = (keys.replace('\n', "\n  "), files("out"));
    format!(
        "{name}:\n  source: {{ {source} }}\n  checkpoint: {{ interval: 50ms }}\n  sinks: {{ out: \
         {sink} }}\n  {keys}\n"
    )
}

/// A sink into a folder of the project.
pub(super) fn files(folder: &str) -> String {
    format!(
        "{{ plugin: file, config: {{ directory: /to, prefix: p }}, grant: {{ folders: {{ /to: \
         ./{folder} }} }} }}"
    )
}

/// JSON lines with these times of day.
pub(super) fn orders_at(times: &[&str]) -> String {
    times
        .iter()
        .map(|time| json!({ "created": format!("2024-01-01 {time}") }).to_string() + "\n")
        .collect()
}

pub(super) async fn stop(host: Host) {
    host.terminate();
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
}

/// Copies a folder's contents with their times, as a backup does.
pub(super) fn copy_folder(from: &Path, to: &Path) {
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .arg(from.join("."))
            .arg(to)
            .status()
            .unwrap()
            .success()
    );
}
