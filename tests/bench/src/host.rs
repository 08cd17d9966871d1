//! A configuration, and the host that runs it.

use std::cell::Cell;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Context as _;
use weir_tests::paths;
use weir_tests::project::Project;

use crate::against;
use crate::data::empty;
use crate::measure::{self, Process, Usage};

/// Which host.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Host {
    /// The one that is shipped.
    Weir,
    /// The one with sinks compiled into it.
    Native,
}

impl Host {
    fn binary(self) -> PathBuf {
        match self {
            Self::Weir => against::weir(),
            Self::Native => paths::binary("weir-native"),
        }
    }
}

/// Runs and measures one configuration after the other in a project.
pub(crate) struct Runner {
    project: Project,
    cache: PathBuf,
    /// Whether the binary of `--against` has compiled its plugins. Each case warms only our binary.
    is_other_warm: Cell<bool>,
}

impl Runner {
    /// In a folder, which is emptied before each run. Compiled plugins are kept beside it.
    pub(crate) fn new(folder: PathBuf, cache: PathBuf) -> Self {
        Self {
            project: Project::at(folder),
            cache,
            is_other_warm: Cell::new(false),
        }
    }

    /// Removes the compiled plugins, so that the next start compiles them.
    pub(crate) fn forget_compiled(&self) -> anyhow::Result<()> {
        if self.cache().exists() {
            std::fs::remove_dir_all(self.cache())?;
        }
        Ok(())
    }

    fn cache(&self) -> PathBuf {
        self.cache.join(against::own_name("weir"))
    }

    /// A path in it.
    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.project.join(name)
    }

    /// Empties the folder, writes a configuration, and creates the sinks' folders. `head` goes
    /// before `pipelines:`. Pass the pipelines unindented.
    pub(crate) fn write(
        &self,
        head: &str,
        plugins: &Path,
        pipelines: &str,
        outputs: &[&str],
    ) -> anyhow::Result<()> {
        empty(self.project.path())?;
        for output in outputs {
            self.project.folder(output);
        }
        self.project
            .config_with(head, &against::plugins(plugins), pipelines);
        Ok(())
    }

    /// Runs a file of CSV, Parquet or JSON lines into `out`. `keys` are indented lines of the
    /// pipeline, and `config` goes to the sink.
    pub(crate) fn copy_to_files(
        &self,
        input: &Path,
        keys: &str,
        config: &str,
    ) -> anyhow::Result<Usage> {
        let format = match input.extension().and_then(|ending| ending.to_str()) {
            Some("csv") => "csv, null: ''",
            Some("parquet") => "parquet",
            _ => "json",
        };
        let pipeline = format!(
            "orders:\n  source: {{ file: {{ path: '{}', format: {format} }} }}\n{keys}  \
                 sinks:\n    files: {{ plugin: file, config: {{ directory: /out, {config} }}, \
                 grant: {{ folders: {{ /out: ./out }} }} }}\n",
            input.display()
        );
        self.write(
            "ledger: sqlite://weir.db",
            &if keys.contains("steps:") {
                paths::steps()
            } else {
                paths::plugins()
            },
            &pipeline,
            &["out"],
        )?;
        self.run(Host::Weir)
    }

    /// The command that runs it, with an empty environment but for the log's level.
    pub(crate) fn command(&self, host: Host) -> anyhow::Result<Command> {
        let mut command = Command::new(host.binary());
        command
            .arg("run")
            .arg("--config")
            .arg(self.join("weir.yaml"))
            .arg("--cache")
            .arg(self.cache())
            .arg("--no-progress");
        command
            .env_clear()
            .env("NO_COLOR", "1")
            .env("WEIR_LOG", "info");
        Ok(command)
    }

    /// Compiles its plugins into the cache, which is not to be measured.
    pub(crate) fn warm(&self) -> anyhow::Result<()> {
        self.weir(&["check"]).map(|_| ())
    }

    /// Runs another command than `weir run` on its configuration.
    pub(crate) fn weir(&self, arguments: &[&str]) -> anyhow::Result<Usage> {
        let mut command = Command::new(against::weir());
        command
            .args(arguments)
            .arg("--config")
            .arg(self.join("weir.yaml"))
            .arg("--cache")
            .arg(self.cache())
            .env_clear();
        measure::run(&mut command, &self.join("log"))
    }

    /// Runs it to its end, right after its configuration was written. The figures are of the
    /// process.
    pub(crate) fn run(&self, host: Host) -> anyhow::Result<Usage> {
        if against::other().is_some() && !self.is_other_warm.replace(true) {
            self.warm()?;
        }
        measure::run(&mut self.command(host)?, &self.join("log"))
    }

    /// Starts it.
    pub(crate) fn start(&self, host: Host) -> anyhow::Result<Process> {
        Process::start(&mut self.command(host)?, &self.join("log"))
    }

    /// What it wrote to its log.
    pub(crate) fn log(&self) -> anyhow::Result<String> {
        std::fs::read_to_string(self.join("log")).context("cannot read the host's log")
    }
}
