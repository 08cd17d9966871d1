//! The two kinds of plugin.

use std::fmt;
use std::path::Path;

use serde::Serialize;
use weir_records::codes;

use crate::limits::{MAX_STEP_TRANSFER_BYTES, MAX_TRANSFER_BYTES};
use crate::{EngineError, Inspection, Plugin, StepPlugin};

/// The contract that a component implements.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// `weir:sink`
    Sink,
    /// `weir:step`
    Step,
}

impl Kind {
    /// The most bytes that one call may carry to the host.
    pub(crate) fn transfer_bytes(self) -> usize {
        match self {
            Self::Sink => MAX_TRANSFER_BYTES,
            Self::Step => MAX_STEP_TRANSFER_BYTES,
        }
    }

    /// The error for a plugin of this kind that is used as the other kind.
    pub(crate) fn misplaced(self, path: &Path) -> EngineError {
        let message = match self {
            Self::Sink => "it is a sink plugin, not a step; use it under `sinks`",
            Self::Step => "it is a step plugin, not a sink; use it under `steps`",
        };
        EngineError::load(codes::CONTRACT_MISSING, path.display(), message)
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Sink => "sink",
            Self::Step => "step",
        })
    }
}

/// A loaded plugin of either kind.
#[derive(Clone, Debug)]
pub enum AnyPlugin {
    /// It writes to a target.
    Sink(Plugin),
    /// It filters, changes or splits records.
    Step(StepPlugin),
}

impl AnyPlugin {
    /// The facts read from its file.
    pub fn inspection(&self) -> &Inspection {
        match self {
            Self::Sink(sink) => sink.inspection(),
            Self::Step(step) => step.inspection(),
        }
    }

    /// Fails for a step.
    pub fn into_sink(self) -> Result<Plugin, EngineError> {
        match self {
            Self::Sink(sink) => Ok(sink),
            Self::Step(step) => Err(Kind::Step.misplaced(&step.inspection().path)),
        }
    }

    /// Fails for a sink.
    pub fn into_step(self) -> Result<StepPlugin, EngineError> {
        match self {
            Self::Sink(sink) => Err(Kind::Sink.misplaced(&sink.inspection().path)),
            Self::Step(step) => Ok(step),
        }
    }
}
