//! A configuration, and the host that runs it.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail};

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
    fn binary(self) -> &'static str {
        match self {
            Self::Weir => "weir",
            Self::Native => "weir-native",
        }
    }
}

/// A folder for one configuration after the other: `weir.yaml`, its ledger, its outputs.
pub(crate) struct Project {
    folder: PathBuf,
    cache: PathBuf,
}

impl Project {
    /// In a folder, which is emptied before each run. Compiled plugins are kept beside it.
    pub(crate) fn new(folder: PathBuf, cache: PathBuf) -> Self {
        Self { folder, cache }
    }

    /// Removes the compiled plugins, so that the next start compiles them.
    pub(crate) fn forget_compiled(&self) -> anyhow::Result<()> {
        if self.cache.exists() {
            std::fs::remove_dir_all(&self.cache)?;
        }
        Ok(())
    }

    /// A path in it.
    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Empties the folder, writes a configuration, and creates the sinks' folders. `head` goes
    /// before `pipelines:`. Pass the pipelines unindented.
    pub(crate) fn write(&self, head: &str, plugins: &Path, pipelines: &str, outputs: &[&str]) -> anyhow::Result<()> {
        empty(&self.folder)?;
        for output in outputs {
            std::fs::create_dir_all(self.join(output))?;
        }
        let indented: String = pipelines.lines().map(|line| format!("  {line}\n")).collect();
        let text = format!("{head}\nplugins: {}\npipelines:\n{indented}", plugins.display());
        Ok(std::fs::write(self.join("weir.yaml"), text)?)
    }

    /// The command that runs it, with an empty environment but for the log's level.
    pub(crate) fn command(&self, host: Host) -> anyhow::Result<Command> {
        let mut command = Command::new(binary(host.binary())?);
        command.arg("run").arg("--config").arg(self.join("weir.yaml")).arg("--cache").arg(&self.cache).arg("--no-progress");
        command.env_clear().env("NO_COLOR", "1").env("WEIR_LOG", "info");
        Ok(command)
    }

    /// Compiles its plugins into the cache, which is not to be measured.
    pub(crate) fn warm(&self) -> anyhow::Result<()> {
        let mut command = Command::new(binary("weir")?);
        command.arg("check").arg("--config").arg(self.join("weir.yaml")).arg("--cache").arg(&self.cache).env_clear();
        measure::run(&mut command, &self.join("log")).map(|_| ())
    }

    /// Runs it to its end, right after its configuration was written. The figures are of the
    /// process.
    pub(crate) fn run(&self, host: Host) -> anyhow::Result<Usage> {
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

/// A binary that was built beside this one.
pub(crate) fn binary(name: &str) -> anyhow::Result<PathBuf> {
    let path = std::env::current_exe()?.with_file_name(name);
    if !path.is_file() {
        bail!("the binary {name} is not beside this one; run `make build` first");
    }
    Ok(path)
}

/// A folder of components below `build/`, such as `plugins`.
pub(crate) fn components(kind: &str, make: &str) -> anyhow::Result<PathBuf> {
    let folder = root()?.join("build").join(kind);
    if !folder.is_dir() {
        bail!("{} is not there; run `{make}` first", folder.display());
    }
    Ok(folder)
}

/// The root of the checkout.
pub(crate) fn root() -> anyhow::Result<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).context("this program was built outside its checkout")?;
    Ok(root.to_owned())
}
