//! The scratch folder `.weir-dev`, which holds everything that the runs of `weir dev` store on this
//! machine.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use weir_config::StateLocation;
use weir_config::{Config, LedgerConfig, SinkConfig};

use super::not_possible;
use crate::cli::Failure;

const NAME: &str = ".weir-dev";

/// The folder `.weir-dev` of one project.
pub(super) struct ScratchFolder {
    project: PathBuf,
}

impl ScratchFolder {
    /// Locates the scratch folder beside the configuration file, which must exist. Creates nothing.
    pub(super) fn beside(config: &Path) -> Result<Self, Failure> {
        let project = std::path::absolute(config)
            .ok()
            .filter(|file| file.is_file())
            .and_then(|file| Some(file.parent()?.to_owned()));
        let missing = || {
            not_possible(format!(
                "{} is missing. Go to the project's folder, or create a project with `weir new`",
                config.display()
            ))
        };
        Ok(Self {
            project: project.ok_or_else(missing)?,
        })
    }

    pub(super) fn project(&self) -> &Path {
        &self.project
    }

    /// The folder below which the sinks write, instead of into their configured folders.
    pub(super) fn output(&self) -> PathBuf {
        self.join("run/folders")
    }

    /// Creates the scratch folder, and locks it. The lock lasts while the returned file is open.
    pub(super) fn claim(&self) -> Result<File, Failure> {
        let created = fs::create_dir_all(self.join("plugins"))
            .and_then(|()| fs::write(self.join(".gitignore"), "*\n"));
        let lock = created
            .and_then(|()| File::create(self.join("lock")))
            .map_err(unusable)?;
        match lock.try_lock() {
            Err(TryLockError::WouldBlock) => Err(not_possible(
                "another `weir dev` is running in this project. Stop it first".to_owned(),
            )),
            // Some file systems have no locks.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(lock),
        }
    }

    /// Removes the files of the last run. Returns a folder with links to the plugins that the build
    /// has made, and to all other plugins in the folder `installed`.
    pub(super) fn renew(&self, installed: Option<PathBuf>) -> Result<PathBuf, Failure> {
        let run = self.join("run");
        let plugins = self.join("run/plugins");
        if run.exists() {
            fs::remove_dir_all(&run).map_err(unusable)?;
        }
        fs::create_dir_all(&plugins).map_err(unusable)?;
        // A new project has no plugin folder until its first `make`. If creating it fails, the
        // check of the configuration reports that.
        let _ = installed.as_ref().map(fs::create_dir);
        let folders = [self.join("plugins")].into_iter().chain(installed);
        for entry in folders.flat_map(fs::read_dir).flatten().flatten() {
            let link = plugins.join(entry.file_name());
            if !link.is_symlink() {
                std::os::unix::fs::symlink(entry.path(), link).map_err(unusable)?;
            }
        }
        Ok(plugins)
    }

    /// Changes `config` so that the ledger, the state of windows, the spools and all folders that
    /// sinks write to are in the scratch folder.
    pub(super) fn redirect(&self, config: &mut Config) -> Result<(), Failure> {
        config.ledger = LedgerConfig::Sqlite {
            path: self.join("run/ledger.db"),
        };
        for pipeline in config.pipelines.values_mut() {
            pipeline.is_trial = true;
            if let Some(place) = &mut pipeline.state {
                *place = StateLocation::Folder(self.join("run/state"));
            }
            if let Some(folder) = &mut pipeline.spool {
                *folder = self.join("run/spool");
            }
            for sink in pipeline.sinks.values_mut().chain(&mut pipeline.dead_letter) {
                self.redirect_sink(sink).map_err(unusable)?;
            }
        }
        Ok(())
    }

    fn redirect_sink(&self, sink: &mut SinkConfig) -> io::Result<()> {
        let granted = sink
            .grants
            .folders
            .iter_mut()
            .filter(|folder| folder.write)
            .map(|folder| &mut folder.host);
        for folder in granted {
            // Drop `/` and `..` from the path, so that it cannot lead out of the scratch folder.
            let below = folder
                .strip_prefix(&self.project)
                .unwrap_or(folder)
                .iter()
                .filter(|name| *name != "/" && *name != "..");
            *folder = self.output().join(PathBuf::from_iter(below));
            fs::create_dir_all(folder)?;
        }
        Ok(())
    }

    fn join(&self, path: &str) -> PathBuf {
        self.project.join(NAME).join(path)
    }
}

fn unusable(error: io::Error) -> Failure {
    not_possible(format!(
        "cannot write into the folder {NAME}: {error}. Check its permissions, or delete it"
    ))
}
