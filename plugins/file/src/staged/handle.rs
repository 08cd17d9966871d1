//! The handle of a staged transaction. The names are in the stage, so the handle stays small.

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::marker::FolderId;
use crate::name::Label;

/// Versions without stages refuse this format.
const FORMAT: &str = "file-2-staged";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StagedHandle {
    format: String,
    pub(super) label: String,
    pub(super) folder: String,
    /// The size of the manifest, or of the segment's file.
    pub(super) bytes: u64,
    /// Present if the stage is a segment.
    pub(super) roll_interval_ms: Option<u32>,
}

impl StagedHandle {
    pub(super) fn encode(
        label: &Label,
        folder: &FolderId,
        bytes: u64,
        roll_interval_ms: Option<u32>,
    ) -> Result<Vec<u8>, Error> {
        let handle = Self {
            format: FORMAT.to_owned(),
            label: label.to_string(),
            folder: folder.as_str().to_owned(),
            bytes,
            roll_interval_ms,
        };
        serde_json::to_vec(&handle).map_err(Error::encode)
    }

    /// Returns none for any other kind of handle.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice::<Self>(bytes)
            .ok()
            .filter(|handle| handle.format == FORMAT)
    }
}
