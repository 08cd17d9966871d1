//! The hidden file that says which folder this is.
//!
//! Missing files of a transaction may be in another folder, for example when a mount is missing. So
//! the handle has the folder's id, and `commit` compares it with the marker.

use serde::{Deserialize, Serialize};

use crate::error::{During, Error};
use crate::folder::{Cause, Folder, OutputFile, if_present, write_all};

/// The marker's file name.
pub const NAME: &str = ".weir-folder";
/// Each attempt to create the marker writes a file of its own, with its id in the name.
const UNFINISHED_PREFIX: &str = ".weir-folder.";
const UNFINISHED_SUFFIX: &str = ".new";
/// Far more than a marker has.
const LIMIT_BYTES: u64 = 4096;
const FORMAT: &str = "weir-folder-1";
const NOTE: &str = "Made by a Weir file sink. It tells this folder from an empty mount point. Do \
                    not remove it, and do not copy it into another folder.";

/// Which folder this is: 16 random bytes as 32 lower-case hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FolderId(String);

impl FolderId {
    /// An id from random bytes.
    pub fn new(random: [u8; 16]) -> Self {
        Self(format!("{:032x}", u128::from_be_bytes(random)))
    }

    /// Returns none if the text is not a valid id.
    pub fn parse(text: &str) -> Option<Self> {
        let digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        (text.len() == 32 && text.bytes().all(digit)).then(|| Self(text.to_owned()))
    }

    /// The digits.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

#[derive(Serialize, Deserialize)]
struct Content {
    format: String,
    id: String,
    #[serde(default)]
    note: String,
}

/// Returns the folder's id, or none if the folder has no marker.
pub fn read(folder: &impl Folder) -> Result<Option<FolderId>, Error> {
    let Some(bytes) = folder
        .read(NAME, 0, LIMIT_BYTES)
        .during(|| format!("read the folder's marker file {NAME}"))?
    else {
        return Ok(None);
    };
    let id = match serde_json::from_slice(&bytes) {
        Ok(Content { format, id, .. }) if format == FORMAT => FolderId::parse(&id),
        _ => None,
    };
    id.map(Some).ok_or(Error::Marker(NAME))
}

/// Returns the folder's id, and creates it from `random` if needed. Two writers that do this at
/// once get the same id.
pub fn ensure(folder: &impl Folder, random: [u8; 16]) -> Result<FolderId, Error> {
    if let Some(id) = read(folder)? {
        // Protects the marker from jobs that delete old files. A failure is harmless: prepared
        // files are found without the marker.
        folder.touch(NAME).ok();
        return Ok(id);
    }
    let id = FolderId::new(random);
    make(folder, &id)?;
    // Another writer may have been first. If the marker is gone again, the files of the transaction
    // still prove their folder.
    Ok(read(folder)?.unwrap_or(id))
}

/// Writes the marker under another name and links it. So it appears whole, and never replaces
/// another marker.
fn make(folder: &impl Folder, id: &FolderId) -> Result<(), Error> {
    let unfinished = format!("{UNFINISHED_PREFIX}{}{UNFINISHED_SUFFIX}", id.as_str());
    let content = Content {
        format: FORMAT.to_owned(),
        id: id.as_str().to_owned(),
        note: NOTE.to_owned(),
    };
    let mut bytes = serde_json::to_vec(&content).map_err(|_| Error::Marker(NAME))?;
    bytes.push(b'\n');
    let step = || format!("create the folder's marker file {NAME}");
    let mut file = folder.create(&unfinished).during(step)?;
    write_all(&mut file, &bytes, 0).during(step)?;
    file.sync().during(step)?;
    drop(file);
    match folder.link(&unfinished, NAME) {
        Err(fault) if fault.cause != Cause::Exists => return Err(fault).during(step),
        _ => {}
    }
    // The folder is not synced here: no handle has the id before `precommit` has done so.
    if_present(folder.remove(&unfinished)).during(step)?;
    Ok(())
}

/// Whether a name is an unfinished marker. It is safe to remove: a live writer retries.
pub fn is_unfinished(name: &str) -> bool {
    let id = name
        .strip_prefix(UNFINISHED_PREFIX)
        .and_then(|rest| rest.strip_suffix(UNFINISHED_SUFFIX));
    id.is_some_and(|id| FolderId::parse(id).is_some())
}
