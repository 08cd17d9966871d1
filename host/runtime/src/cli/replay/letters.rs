//! Reads dead letters from files, with the file source, so they may be compressed or saved by an
//! editor.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use serde::{Deserialize, Deserializer};
use serde_json::json;
use serde_json::value::RawValue;
use weir_pipeline::dead_letters::Stage;
use weir_protocol::{Hash, Label, Positions, Refusal};
use weir_records::batch::{Metadata, UNKNOWN_TIMESTAMP};
use weir_records::source::SourceError;
use weir_service::sample::Sample;
use weir_sources::{SourceConfig, SourceState};

use super::{Failure, LeftOut, LeftOutReason, incomplete};

/// A table's export has null for a missing key.
#[derive(Clone, Deserialize)]
pub(super) struct StoredLetter {
    /// Its number and its file, for messages.
    #[serde(skip)]
    pub(super) location: String,
    pub(super) pipeline: String,
    pub(super) split: Option<String>,
    pub(super) place: Option<String>,
    pub(super) record: Option<u64>,
    pub(super) refusals: Vec<Refusal>,
    pub(super) stage: Option<Stage>,
    pub(super) columns: Option<Vec<String>>,
    pub(super) value_is_cut: Option<bool>,
    pub(super) stored_nothing: Option<bool>,
    #[serde(default, deserialize_with = "value")]
    value: Option<Option<String>>,
    value_base64: Option<Base64Bytes>,
    key: Option<String>,
    key_base64: Option<Base64Bytes>,
    headers: Option<Vec<LetterHeader>>,
}

#[derive(Clone, Deserialize)]
struct LetterHeader {
    name: String,
    value: Option<String>,
    value_base64: Option<Base64Bytes>,
}

#[derive(Clone, Deserialize)]
#[serde(try_from = "String")]
struct Base64Bytes(Vec<u8>);

impl TryFrom<String> for Base64Bytes {
    type Error = data_encoding::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        BASE64.decode(text.as_bytes()).map(Self)
    }
}

/// A person who corrects a JSON record may write the object itself.
fn value<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<String>>, D::Error> {
    let written = Box::<RawValue>::deserialize(from)?;
    Ok(Some(
        serde_json::from_str(written.get()).unwrap_or_else(|_| Some(written.get().to_owned())),
    ))
}

fn text_or_base64<'a>(text: Option<&'a str>, encoded: Option<&'a Base64Bytes>) -> Option<&'a [u8]> {
    text.map(str::as_bytes)
        .or(encoded.map(|encoded| &*encoded.0))
}

impl StoredLetter {
    pub(super) fn value(&self) -> Option<&[u8]> {
        text_or_base64(
            self.value.as_ref().and_then(Option::as_deref),
            self.value_base64.as_ref(),
        )
    }

    pub(super) fn hash(&self) -> Hash {
        Hash::of(self.value().unwrap_or_default())
    }

    /// Flink's records have the label of their transaction as their split.
    pub(super) fn has_id(&self) -> bool {
        self.record.is_some()
            && self
                .split
                .clone()
                .is_some_and(|split| Label::try_from(split).is_err())
    }

    pub(super) fn metadata(&self) -> Metadata<'_> {
        let headers = self.headers.iter().flatten().map(|one| {
            [
                Some(one.name.as_bytes()),
                text_or_base64(one.value.as_deref(), one.value_base64.as_ref()),
            ]
        });
        Metadata {
            key: text_or_base64(self.key.as_deref(), self.key_base64.as_ref()),
            timestamp: UNKNOWN_TIMESTAMP,
            headers: headers.collect(),
        }
    }
}

/// The letters of all pipelines.
pub(super) async fn read(
    paths: &[PathBuf],
    left_out: &mut LeftOut,
) -> Result<Vec<StoredLetter>, Failure> {
    let (mut files, mut letters) = (BTreeSet::new(), Vec::new());
    for path in paths {
        collect_paths(path, &mut files)
            .map_err(|error| incomplete(format!("cannot read {}: {error}", path.display())))?;
    }
    for file in files.iter().filter(|path| path.is_file()) {
        for (number, record) in (1..).zip(records(file).await.map_err(incomplete)?.0) {
            let location = format!("letter {number} of {}", file.display());
            match record
                .ok()
                .flatten()
                .and_then(|line| serde_json::from_slice::<StoredLetter>(&line).ok())
            {
                Some(letter)
                    if !letter.refusals.is_empty()
                        && (letter.value.is_some() || letter.value_base64.is_some()) =>
                {
                    letters.push(StoredLetter { location, ..letter })
                }
                _ => left_out.add(&LeftOutReason::NoLetter, &location),
            }
        }
    }
    Ok(letters)
}

/// Passes over the files of open transactions, and the backups of editors.
fn collect_paths(path: &Path, found: &mut BTreeSet<PathBuf>) -> std::io::Result<()> {
    if found.insert(path.canonicalize()?) && path.is_dir() {
        for entry in path.read_dir()? {
            let name = entry?.file_name();
            let shown = name.to_string_lossy();
            if !shown.starts_with(['.', '_', '#'])
                && !["~", ".bak", ".orig", ".tmp"]
                    .iter()
                    .any(|end| shown.ends_with(end))
            {
                collect_paths(&path.join(name), found)?;
            }
        }
    }
    Ok(())
}

async fn records(file: &Path) -> Result<Sample, SourceError> {
    let literal = |letter: char| {
        if "*?[]{}".contains(letter) {
            format!("[{letter}]")
        } else {
            letter.into()
        }
    };
    let name: String = file
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .chars()
        .map(literal)
        .collect();
    let config: SourceConfig = serde_json::from_value(
        json!({ "file": { "path": name, "format": "json", "detect": true } }),
    )
    .map_err(|error| SourceError::stop(crate::error::code::INTERNAL, error.to_string()))?;
    let (mut source, mut all) = (
        config
            .kind()
            .open(file.parent().unwrap_or(file), 1, &SourceState::default())?,
        Sample::default(),
    );
    source.prepare().await?;
    for split in source.discover(&Positions::new()).await? {
        let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
        while reader.is_some() {
            all.0.extend(Sample::next(&mut reader).await?.0);
        }
    }
    Ok(all)
}
