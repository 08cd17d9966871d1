//! The exit codes of the `weir` process.

use std::process::ExitCode;

/// Exit codes, for scripts. The numbers are stable, and docs/reference/cli.md lists them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// Success. For `run`, every decided epoch is committed.
    Done = 0,
    /// A bug, or a problem with this machine.
    Internal = 1,
    /// The command line is wrong.
    Usage = 2,
    /// The configuration, or a plugin that it names, was refused. Nothing was opened.
    ConfigRefused = 3,
    /// The ledger cannot be used, or another host holds it.
    LedgerRefused = 4,
    /// A pipeline stopped with an error. Its decided epochs are safe.
    PipelineStopped = 5,
    /// The host stopped on request with commits outstanding. The next run commits them first.
    CommitsOutstanding = 6,
    /// A plugin breaks the contract, a pipeline fails a test, or nothing could be tested.
    NotConformant = 7,
    /// The state of a target, a host or the ledger does not allow the request.
    NotPossible = 8,
    /// `run --time-limit` ran out of time.
    TimeLimit = 9,
    /// A bounded run has ended, but a copy may differ from its source.
    MayDiffer = 10,
}

impl Exit {
    /// All exit codes, in ascending order.
    pub const ALL: &'static [Exit] = &[
        Self::Done,
        Self::Internal,
        Self::Usage,
        Self::ConfigRefused,
        Self::LedgerRefused,
        Self::PipelineStopped,
        Self::CommitsOutstanding,
        Self::NotConformant,
        Self::NotPossible,
        Self::TimeLimit,
        Self::MayDiffer,
    ];

    /// The exit status of the process.
    pub fn number(self) -> u8 {
        self as u8
    }

    /// A one-line description for the help.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Done => "success; for `run`, all completed checkpoints are committed",
            Self::Internal => "internal error: a bug, or a problem with this machine",
            Self::Usage => "the command line is wrong",
            Self::ConfigRefused => "the configuration or a plugin was rejected; nothing was opened",
            Self::LedgerRefused => "the ledger cannot be used, or another host holds it",
            Self::PipelineStopped => {
                "a pipeline stopped with an error; its completed checkpoints are safe"
            }
            Self::CommitsOutstanding => {
                "stopped on request with pending commits; the next run finishes them first"
            }
            Self::NotConformant => "`verify` and `test`: a case failed, or nothing could be tested",
            Self::NotPossible => {
                "the state of a target, a host or the ledger does not allow the request"
            }
            Self::TimeLimit => {
                "`run --time-limit` ran out of time; the next run continues from there"
            }
            Self::MayDiffer => {
                "`run` has delivered all records, but a copy may differ from its source"
            }
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        ExitCode::from(exit.number())
    }
}
