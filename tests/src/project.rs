//! A folder with a `weir.yaml`, a ledger, inputs and outputs, as a user has it.

use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::host::Host;

/// The folder of a project that has called [`Project::replace_plugin`].
const REPLACED_PLUGINS: &str = "replaced-plugins";

/// A project folder. The default one is temporary, and is removed when dropped.
#[derive(Debug)]
pub struct Project {
    folder: PathBuf,
    _temporary: Option<TempDir>,
}

impl Default for Project {
    fn default() -> Self {
        let temporary = TempDir::with_prefix("weir-test-").unwrap();
        Self {
            folder: temporary.path().to_owned(),
            _temporary: Some(temporary),
        }
    }
}

impl Project {
    /// In a folder that the caller makes and removes.
    pub fn at(folder: PathBuf) -> Self {
        Self {
            folder,
            _temporary: None,
        }
    }

    /// With the files of a `.tar.gz`.
    pub fn unpack(archive: &Path) -> Self {
        let (project, mut tar) = (Self::default(), std::process::Command::new("tar"));
        assert!(
            tar.arg("-xzf")
                .arg(archive)
                .arg("--no-same-owner")
                .current_dir(project.path())
                .status()
                .unwrap()
                .success()
        );
        project
    }

    /// Its folder.
    pub fn path(&self) -> &Path {
        &self.folder
    }

    /// A path in it.
    pub fn join(&self, name: &str) -> PathBuf {
        self.path().join(name)
    }

    /// Makes a folder in it.
    pub fn folder(&self, name: &str) -> PathBuf {
        let path = self.join(name);
        std::fs::create_dir_all(&path).unwrap();
        path
    }

    /// Writes a file in it, and creates the folders above that.
    pub fn write(&self, name: &str, contents: impl AsRef<[u8]>) -> PathBuf {
        let path = self.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(&path, contents).unwrap();
        path
    }

    /// The decisions of a pipeline that its ledger still keeps, as `weir epochs --json` lists them.
    /// None before there is a ledger.
    pub fn epochs(&self, pipeline: &str) -> Vec<serde_json::Value> {
        let mut command = std::process::Command::new(crate::paths::binary("weir"));
        command
            .args([
                "epochs", pipeline, "--last", "1000000", "--json", "--config",
            ])
            .arg(self.join("weir.yaml"));
        let output = command.output().unwrap();
        if !output.status.success() {
            return Vec::new();
        }
        let epochs: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
        epochs["decisions"].as_array().unwrap().clone()
    }

    /// The newest decided epoch of a pipeline, or 0.
    pub fn last_epoch(&self, pipeline: &str) -> u64 {
        let decisions = if self.join("weir.db").exists() {
            self.epochs(pipeline)
        } else {
            Vec::new()
        };
        decisions
            .iter()
            .map(|decision| decision["epoch"].as_u64().unwrap())
            .max()
            .unwrap_or_default()
    }

    /// Writes `weir.yaml`: a ledger in this folder, the plugins of a folder, and these pipelines,
    /// which are indented under `pipelines:`.
    pub fn config(&self, plugins: &Path, pipelines: &str) -> PathBuf {
        self.config_with("ledger: sqlite://weir.db", plugins, pipelines)
    }

    /// The same with other lines before the plugins: the ledger, and whatever else is to be set.
    pub fn config_with(&self, head: &str, plugins: &Path, pipelines: &str) -> PathBuf {
        let indented: String = pipelines
            .lines()
            .map(|line| format!("  {line}\n"))
            .collect();
        let own = self.join(REPLACED_PLUGINS);
        let plugins = if own.exists() { &own } else { plugins };
        let text = format!(
            "{head}\nplugins: {}\npipelines:\n{indented}",
            plugins.display()
        );
        self.write("weir.yaml", text)
    }

    /// Lets each later configuration use the shipped sinks, but `file` in place of the one called
    /// `name`.
    pub fn replace_plugin(&self, name: &str, file: &Path) {
        let folder = self.folder(REPLACED_PLUGINS);
        let replaced = format!("{name}.wasm");
        for entry in std::fs::read_dir(crate::paths::plugins()).unwrap() {
            let entry = entry.unwrap();
            let source = if entry.file_name() == *replaced {
                file
            } else {
                &entry.path()
            };
            std::os::unix::fs::symlink(source, folder.join(entry.file_name())).unwrap();
        }
    }

    /// Writes `weir.yaml` with the pipeline `orders`, which has short epochs and quick restarts.
    /// Its source, its sink and its other keys are the contents of YAML flow mappings.
    pub fn quick_config(&self, source: &str, sink: &str, keys: &str) -> PathBuf {
        let quick = "checkpoint: { interval: 100ms, records: 1000 }, restart: { backoff: 100ms, \
                     max_backoff: 1s }";
        self.config(
            &crate::paths::plugins(),
            &format!(
                "orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {quick}, \
                 {keys} }}"
            ),
        )
    }

    /// Runs `weir.yaml` to its end. Asserts the exit code, and returns the log of all runs.
    pub async fn run(&self, code: i32) -> String {
        let end = Host::start(&self.join("weir.yaml"), &[]).wait().await;
        assert_eq!(end.code, Some(code), "{}", end.log);
        end.log
    }

    /// Deletes the ledger `weir.db`, as a user might. The witness files stay.
    pub fn remove_ledger(&self) {
        std::fs::remove_file(self.join("weir.db")).unwrap();
        for log in ["weir.db-wal", "weir.db-shm"] {
            std::fs::remove_file(self.join(log)).ok();
        }
    }

    /// Answers the open questions that have this choice.
    pub async fn answer(&self, choice: &str) {
        crate::host::answer(&self.join("weir.yaml"), choice).await;
    }

    /// Runs it until the host ends itself at a fault point.
    pub async fn crash_at(&self, point: &str) {
        let end = Host::start_to_crash(&self.join("weir.yaml"), point)
            .wait()
            .await;
        assert_eq!(end.code, None, "it did not get to {point}: {}", end.log);
    }
}
