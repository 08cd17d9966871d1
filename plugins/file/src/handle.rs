//! The handle of a plain transaction: the facts that another process needs to commit it.

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::marker::FolderId;
use crate::name::{Extension, Prefix, Published};

/// The formats that this version commits. It writes the first. Versions that wrote the second kept
/// no [`record`](crate::record) of their commits.
pub const FORMATS: [&str; 2] = [WITH_RECORD, WITHOUT_RECORD];
const WITH_RECORD: &str = "file-2";
const WITHOUT_RECORD: &str = "file-1";

/// A prepared transaction. Its size does not depend on the number of files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handle {
    /// The folder that has the temporary files.
    pub folder: FolderId,
    /// Their final names.
    pub published: Published,
    /// The number of files. They are numbered from 0.
    pub files: u32,
    /// Their sizes together, in bytes.
    pub bytes: u64,
    /// Whether every version that could commit it keeps a record of that.
    pub recorded: bool,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Raw {
    format: String,
    folder: String,
    prefix: String,
    extension: String,
    numbered: bool,
    files: u32,
    bytes: u64,
}

impl Handle {
    /// The bytes for the host: a JSON object.
    pub fn to_bytes(&self) -> Result<Vec<u8>, Error> {
        let raw = Raw {
            format: if self.recorded {
                WITH_RECORD
            } else {
                WITHOUT_RECORD
            }
            .to_owned(),
            folder: self.folder.as_str().to_owned(),
            prefix: self.published.prefix.as_str().to_owned(),
            extension: self.published.extension.as_str().to_owned(),
            numbered: self.published.numbered,
            files: self.files,
            bytes: self.bytes,
        };
        serde_json::to_vec(&raw).map_err(|error| Error::Handle(error.to_string()))
    }

    /// Checks the names like those of a config, because the ledger may be damaged.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let raw: Raw =
            serde_json::from_slice(bytes).map_err(|error| Error::Handle(error.to_string()))?;
        if !FORMATS.contains(&raw.format.as_str()) {
            return Err(Error::Handle(format!(
                "its format is {:?}, and this version supports {}",
                raw.format,
                FORMATS.join(" and ")
            )));
        }
        let bad = |what: &str| Error::Handle(format!("its {what} is invalid"));
        if raw.files == 0 || (raw.files > 1 && !raw.numbered) {
            return Err(bad("number of files"));
        }
        Ok(Self {
            folder: FolderId::parse(&raw.folder).ok_or_else(|| bad("folder"))?,
            published: Published {
                prefix: Prefix::parse(&raw.prefix).ok_or_else(|| bad("prefix"))?,
                extension: Extension::parse(&raw.extension).ok_or_else(|| bad("extension"))?,
                numbered: raw.numbered,
            },
            files: raw.files,
            bytes: raw.bytes,
            recorded: raw.format == WITH_RECORD,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]
    use super::*;

    const WRITTEN: &str = r#"{"format":"file-2","folder":"000102030405060708090a0b0c0d0e0f","prefix":"orders","extension":"jsonl","numbered":true,"files":3,"bytes":123456789012}"#;

    #[test]
    fn each_format_is_frozen_as_long_as_it_has_its_name() {
        let mut handle = Handle {
            folder: FolderId::new([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]),
            published: Published {
                prefix: Prefix::parse("orders").unwrap(),
                extension: Extension::parse("jsonl").unwrap(),
                numbered: true,
            },
            files: 3,
            bytes: 123_456_789_012,
            recorded: true,
        };
        assert_eq!(
            String::from_utf8(handle.to_bytes().unwrap()).unwrap(),
            WRITTEN
        );
        assert_eq!(Handle::parse(WRITTEN.as_bytes()).unwrap(), handle);
        handle.recorded = false;
        assert_eq!(
            Handle::parse(WRITTEN.replace("file-2", "file-1").as_bytes()).unwrap(),
            handle
        );
    }

    #[test]
    fn a_damaged_handle_is_refused_and_names_no_file_outside() {
        for (old, new) in [
            ("file-2", "file-3"),
            ("\"orders\"", "\"../orders\""),
            ("jsonl", "a/b"),
            ("000102", "xx0102"),
            ("\"files\":3", "\"files\":0"),
            ("\"files\":3", "\"files\":-1"),
            ("true", "false"),
            ("}", ",\"more\":1}"),
            ("}", ""),
        ] {
            let damaged = WRITTEN.replace(old, new);
            assert_ne!(damaged, WRITTEN);
            assert!(Handle::parse(damaged.as_bytes()).is_err(), "{damaged}");
        }
        assert!(Handle::parse(b"").is_err());
    }
}
