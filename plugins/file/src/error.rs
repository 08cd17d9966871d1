//! The sink's errors. Each has a kind, which says who must act and whether a retry helps.

use weir_sdk::ErrorKind;

use crate::config::Directory;
use crate::folder::{Cause, Fault};
use crate::name::Label;

/// Why a call failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Error {
    /// The config breaks a rule. The host has checked the schema, so this is a rule that the schema
    /// cannot express, or no schema was used.
    #[error("config: {0}")]
    Config(String),

    /// No granted folder holds the directory.
    #[error(
        "{directory} is not inside a granted folder: add it under `grant: {{ folders: … }}` of \
         this sink"
    )]
    NotGranted {
        /// The directory of the config.
        directory: Directory,
    },

    /// The directory cannot be opened. It is never made: a missing folder is most often a missing
    /// mount.
    #[error("cannot open the folder {directory}: {fault}")]
    NoFolder {
        /// The directory of the config.
        directory: Directory,
        /// The file system's error.
        fault: Fault,
    },

    /// A probe found that no file can be made in the folder.
    #[error("the folder {directory} cannot be written: {fault}")]
    NotWritable {
        /// The directory of the config.
        directory: Directory,
        /// The file system's error.
        fault: Fault,
    },

    /// Files of the transaction are missing, and the folder is not the one that they were prepared
    /// in.
    #[error(
        "files of {label} are missing in {directory}, and this is not the folder in which they \
         were prepared: its marker file {marker} {found}, but should say {expected}. Mount or \
         restore the right folder; if the files were deleted, report the loss with `weir \
         resolve`",
        found = .found.as_ref().map_or("is missing".to_owned(), |id| format!("says {id}"))
    )]
    OtherFolder {
        /// The directory of the config.
        directory: Directory,
        /// The label of the transaction.
        label: Label,
        /// The marker's file name.
        marker: &'static str,
        /// The id in the handle.
        expected: String,
        /// The id in the folder, if it has one.
        found: Option<String>,
    },

    /// A step on the file system failed.
    #[error("cannot {step}: {fault}")]
    Step {
        /// A verb and its object.
        step: String,
        /// The file system's error.
        fault: Fault,
    },

    /// The marker exists but is malformed.
    #[error("the folder's marker file {0} is damaged: restore it or remove it")]
    Marker(&'static str),

    /// `begin` found a file of the label.
    #[error("the label {label} is already in use: the folder has {name}")]
    Taken {
        /// The label of the transaction.
        label: Label,
        /// The file.
        name: String,
    },

    /// `abort` found a published file of the label.
    #[error("the transaction {label} is committed: the folder has {name}")]
    Committed {
        /// The label of the transaction.
        label: Label,
        /// The file.
        name: String,
    },

    /// A file exists under both names. A rename would overwrite a file of unknown origin.
    #[error(
        "both {temporary} and {published} exist: another program copied or created one of them. \
         Keep the right one and remove the other"
    )]
    Both {
        /// The temporary name.
        temporary: String,
        /// The published name.
        published: String,
    },

    /// A prepared file has another size than when it was prepared.
    #[error(
        "the prepared files of {label} have {found} bytes instead of {expected}: another program \
         changed them"
    )]
    Changed {
        /// The label of the transaction.
        label: Label,
        /// The bytes that the handle says.
        expected: u64,
        /// The bytes that are there.
        found: u64,
    },

    /// A hidden file changed its size after it was finished.
    #[error(
        "{name} has {found} bytes instead of {expected}: another program changed it. Restore the \
         file"
    )]
    Resized {
        /// The file's path.
        name: String,
        /// Its size when it was finished.
        expected: u64,
        /// Its size now.
        found: u64,
    },

    /// Committed records were deleted or changed while they waited for a roll.
    #[error(
        "committed records may be lost: hidden files in {first} were deleted or changed (damaged \
         folders: {count}). Does a job delete old or hidden files? Restore the files and remove \
         `.damaged` from the folder's name, or remove the folder to accept the loss"
    )]
    Damaged {
        /// The path of one damaged folder.
        first: String,
        /// The number of damaged folders in the queue.
        count: usize,
    },

    /// The queue had entries, and its folder is gone. The sink never removes that folder.
    #[error(
        "committed records may be lost: the folder {0} was removed. Restore it, and stop the job \
         that removes hidden folders"
    )]
    QueueGone(String),

    /// A library failed to compress or serialise in memory.
    #[error("cannot encode the output: {0}")]
    Encode(String),

    /// A file that was written is not there at `precommit`, or has another size. Nothing is decided
    /// yet, so the records are read again.
    #[error(
        "{name} was removed or changed while it was written: does a job delete the folder's \
         hidden files?"
    )]
    Disturbed {
        /// The temporary name.
        name: String,
    },

    /// `roll_bytes` is too small for the epoch, or the template gives too many names.
    #[error(
        "a transaction may have at most {limit} files: raise roll_bytes, use fields with fewer \
         distinct values in prefix, or checkpoint more often"
    )]
    TooManyFiles {
        /// The limit.
        limit: u32,
    },

    /// Records are invalid, and the batch does not say which.
    #[error("{0}")]
    BadData(String),

    /// A handle that no version of this plugin wrote.
    #[error("the handle is not valid for this plugin: {0}")]
    Handle(String),

    /// The host broke the contract.
    #[error("the host violated the plugin contract: {0}")]
    Contract(String),
}

impl Error {
    pub(crate) fn encode(error: impl ToString) -> Self {
        Self::Encode(error.to_string())
    }

    /// Who must act.
    pub fn kind(&self) -> ErrorKind {
        match self {
            Self::Config(_)
            | Self::NotGranted { .. }
            | Self::NoFolder { .. }
            | Self::NotWritable { .. }
            | Self::OtherFolder { .. }
            | Self::Marker(_)
            | Self::Both { .. }
            | Self::Changed { .. }
            | Self::Resized { .. }
            | Self::Damaged { .. }
            | Self::QueueGone(_)
            | Self::TooManyFiles { .. } => ErrorKind::Refused,
            Self::Step { fault, .. } => match fault.cause {
                Cause::Denied | Cause::WrongKind | Cause::Unsupported => ErrorKind::Refused,
                Cause::Missing | Cause::Exists | Cause::Full | Cause::Failed => {
                    ErrorKind::Unavailable
                }
            },
            Self::Disturbed { .. } => ErrorKind::Unavailable,
            Self::Taken { .. } | Self::Committed { .. } => ErrorKind::Conflict,
            Self::BadData(_) => ErrorKind::BadData,
            Self::Encode(_) | Self::Handle(_) | Self::Contract(_) => ErrorKind::Broken,
        }
    }

    /// The file system's code. Empty for other errors.
    pub fn code(&self) -> &str {
        match self {
            Self::Step { fault, .. }
            | Self::NoFolder { fault, .. }
            | Self::NotWritable { fault, .. } => &fault.code,
            _ => "",
        }
    }
}

impl From<Error> for weir_sdk::Error {
    fn from(error: Error) -> Self {
        Self::new(error.kind(), &error).with_code(error.code())
    }
}

/// The SDK finds mistakes in the config, null values, and calls that break the contract.
impl From<weir_sdk::Error> for Error {
    fn from(error: weir_sdk::Error) -> Self {
        match error.kind {
            ErrorKind::Refused => Self::Config(error.message),
            ErrorKind::BadData => Self::BadData(error.message),
            _ => Self::Contract(error.message),
        }
    }
}

/// Says which step failed.
pub trait During<T> {
    /// `step`: a verb and its object, as in "cannot …".
    fn during(self, step: impl FnOnce() -> String) -> Result<T, Error>;
}

impl<T> During<T> for Result<T, Fault> {
    fn during(self, step: impl FnOnce() -> String) -> Result<T, Error> {
        self.map_err(|fault| Error::Step {
            step: step(),
            fault,
        })
    }
}
