//! Errors from loading a plugin or starting the engine.

use std::fmt;

use weir_protocol::{Code, Fault, Retry};
use weir_records::PluginError;

/// A plugin that cannot be loaded, or an engine that cannot be made.
#[derive(Clone, Debug, thiserror::Error)]
pub enum EngineError {
    /// Something about the file, or about this machine.
    #[error("{subject}: {message}")]
    Load {
        /// The kind of failure. `weir explain <code>` describes it.
        code: Code,
        /// The file or folder.
        subject: String,
        /// What is wrong with it, and what to do.
        message: String,
    },
    /// The plugin's `describe` failed.
    #[error(transparent)]
    Describe(#[from] PluginError),
}

impl EngineError {
    pub(crate) fn load(code: Code, subject: impl fmt::Display, message: impl Into<String>) -> Self {
        Self::Load {
            code,
            subject: subject.to_string(),
            message: message.into(),
        }
    }

    /// The kind of failure.
    pub fn code(&self) -> Code {
        match self {
            Self::Load { code, .. } => *code,
            Self::Describe(error) => error.code(),
        }
    }

    /// Who has to act.
    pub fn fault(&self) -> Fault {
        self.code().fault
    }

    /// Whether a retry can succeed without intervention.
    pub fn retry(&self) -> Retry {
        self.code().retry
    }
}
