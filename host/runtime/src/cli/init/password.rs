//! Keeps the password from the URL of `--to` out of the configuration, which refers to an
//! environment variable or a private file instead.

use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use weir_config::{ProcessVariables, Variables as _};
use weir_records::secrets::is_secret_name;

use super::not_written;
use crate::cli::Failure;

/// Where `weir run` will find the target's password.
pub(super) enum PasswordSource<'a> {
    /// The environment variable of this name already holds the password.
    Variable(String),
    /// The password `text` goes into the file `name`, beside the configuration.
    File { name: String, text: &'a str },
}

impl<'a> PasswordSource<'a> {
    /// Chooses an environment variable with a secret's name that already holds the password `text`,
    /// or else the file `PIPELINE.password`.
    pub(super) fn of(text: &'a str, pipeline: &str) -> Self {
        let is_plain = |name: &String| {
            name.chars()
                .all(|character| character.is_ascii_alphanumeric() || character == '_')
        };
        let holds_it = |name: &String| {
            is_plain(name)
                && is_secret_name(name)
                && ProcessVariables.get(name).as_deref() == Some(text)
        };
        let variable = ProcessVariables.names().into_iter().filter(holds_it).min();
        variable.map_or_else(
            || Self::File {
                name: format!("{pipeline}.password"),
                text,
            },
            Self::Variable,
        )
    }

    /// The text between `${` and `}` with which the configuration refers to the password.
    pub(super) fn variable(&self) -> String {
        match self {
            Self::Variable(name) => name.clone(),
            Self::File { name, .. } => format!("file:{name}"),
        }
    }

    /// Writes the password file, if one is needed, and returns its path. Only its owner can read
    /// it. An existing file is reused if it holds the same password, and is an error otherwise.
    pub(super) fn store(&self, config: &Path) -> Result<Option<PathBuf>, Failure> {
        let Self::File { name, text } = self else {
            return Ok(None);
        };
        let path = config.with_file_name(name);
        let line = format!("{text}\n");
        if fs::read_to_string(&path).is_ok_and(|old| old == line) {
            return Ok(Some(path));
        }
        let created = File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path);
        created
            .and_then(|mut file| file.write_all(line.as_bytes()))
            .map_err(|error| not_written(&path, &error))?;
        Ok(Some(path))
    }
}
