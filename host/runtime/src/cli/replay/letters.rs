//! Reads dead letters from files of JSON lines. The file source does the reading, so the files may
//! be compressed, or may have been saved by an editor.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use data_encoding::BASE64;
use serde::{Deserialize, Deserializer};
use serde_json::json;
use serde_json::value::RawValue;
use weir_pipeline::dead_letters::{Stage, stage_of};
use weir_protocol::{Hash, Label, Positions, Refusal, SinkId};
use weir_records::batch::{Metadata, UNKNOWN_TIMESTAMP};
use weir_records::source::SourceError;
use weir_service::sample::Sample;
use weir_sources::{SourceConfig, SourceState};

use super::{Failure, LeftOut, LeftOutReason, incomplete};

/// A dead letter as one line of a file holds it. The optional keys may also be null, because an
/// export from a table writes null for a missing key.
#[derive(Clone, Deserialize)]
pub(super) struct StoredLetter {
    /// The dead letter's file and its number in that file, for messages.
    #[serde(skip)]
    pub(super) location: String,
    /// The pipeline that refused the record. For a record that was refused again, this is the id of
    /// the replay queue.
    pub(super) pipeline: String,
    pub(super) split: Option<String>,
    /// The source's description of where the record came from, such as the path of a file.
    pub(super) place: Option<String>,
    pub(super) record: Option<u64>,
    pub(super) refusals: Vec<StoredRefusal>,
    pub(super) stage: Option<Stage>,
    pub(super) columns: Option<Vec<String>>,
    pub(super) value_is_cut: Option<bool>,
    /// The files of `set_aside`, which releases up to 0.6.0 have written, have
    /// [`StoredRefusal::stored_nothing`] here.
    stored_nothing: Option<bool>,
    /// The record's value as text. `None` if the key is missing, and `Some(None)` if the value is
    /// null.
    #[serde(default, deserialize_with = "deserialize_value")]
    value: Option<Option<String>>,
    value_base64: Option<Base64Bytes>,
    key: Option<String>,
    key_base64: Option<Base64Bytes>,
    headers: Option<Vec<LetterHeader>>,
}

/// One refusal in a dead letter's line.
#[derive(Clone, Deserialize)]
pub(super) struct StoredRefusal {
    pub(super) sink: Option<SinkId>,
    pub(super) reason: String,
    stage: Option<Stage>,
    /// Whether a deferred sink's target is known to have stored no record of the refused part.
    stored_nothing: Option<bool>,
}

/// A header of a dead letter's record, such as a Kafka header.
#[derive(Clone, Deserialize)]
struct LetterHeader {
    name: String,
    value: Option<String>,
    value_base64: Option<Base64Bytes>,
}

/// Bytes that the JSON holds as a Base64 string.
#[derive(Clone, Deserialize)]
#[serde(try_from = "String")]
struct Base64Bytes(Vec<u8>);

impl TryFrom<String> for Base64Bytes {
    type Error = data_encoding::DecodeError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        BASE64.decode(text.as_bytes()).map(Self)
    }
}

/// Reads a dead letter's `value`. Any JSON other than a string or null is taken as its own text,
/// because a person who corrects a JSON record may write the object without quoting it.
fn deserialize_value<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<Option<String>>, D::Error> {
    let written = Box::<RawValue>::deserialize(from)?;
    Ok(Some(
        serde_json::from_str(written.get()).unwrap_or_else(|_| Some(written.get().to_owned())),
    ))
}

/// The bytes of a field that a dead letter holds either as text or as Base64. The text wins if both
/// are present.
fn text_or_base64<'a>(text: Option<&'a str>, encoded: Option<&'a Base64Bytes>) -> Option<&'a [u8]> {
    text.map(str::as_bytes)
        .or(encoded.map(|encoded| &*encoded.0))
}

impl StoredLetter {
    /// Whether the target of a deferred sink is known to lack the record.
    pub(super) fn is_certainly_missing(&self) -> bool {
        let marks = self.refusals.iter().map(|it| it.stored_nothing);
        marks
            .chain([self.stored_nothing])
            .any(|it| it == Some(true))
    }

    /// How far the record had come when it was refused.
    pub(super) fn stage(&self) -> Stage {
        self.stage.unwrap_or_else(|| {
            let refusals = self.refusals.iter().map(|it| Refusal {
                sink: it.sink.clone(),
                reason: it.reason.clone(),
                stage: it.stage,
            });
            stage_of(&Vec::from_iter(refusals))
        })
    }

    pub(super) fn value(&self) -> Option<&[u8]> {
        text_or_base64(
            self.value.as_ref().and_then(Option::as_deref),
            self.value_base64.as_ref(),
        )
    }

    /// The hash of the record's value. A null value has the hash of an empty one.
    pub(super) fn hash(&self) -> Hash {
        Hash::of(self.value().unwrap_or_default())
    }

    /// Whether the dead letter names its record by a stable id. A dead letter from Flink does not:
    /// its split is the label of a transaction.
    pub(super) fn has_id(&self) -> bool {
        self.record.is_some()
            && self
                .split
                .clone()
                .is_some_and(|split| Label::try_from(split).is_err())
    }

    /// The record's key and headers. The timestamp is unknown in a replay.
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

/// Reads the dead letters of all pipelines from `paths`, which are files or folders. Lines that are
/// not dead letters are added to `left_out`.
pub(super) async fn read(
    paths: &[PathBuf],
    left_out: &mut LeftOut,
) -> Result<Vec<StoredLetter>, Failure> {
    let mut files = BTreeSet::new();
    let mut letters = Vec::new();
    for path in paths {
        collect_paths(path, &mut files)
            .map_err(|error| incomplete(format!("cannot read {}: {error}", path.display())))?;
    }
    for file in files.iter().filter(|path| path.is_file()) {
        let sample = read_records(file).await.map_err(incomplete)?;
        for (number, record) in (1..).zip(sample.0) {
            let location = format!("dead letter {number} of {}", file.display());
            if let Ok(Some(line)) = record
                && let Ok(letter) = serde_json::from_slice::<StoredLetter>(&line)
                && !letter.refusals.is_empty()
                && (letter.value.is_some() || letter.value_base64.is_some())
            {
                letters.push(StoredLetter { location, ..letter });
            } else {
                left_out.add(&LeftOutReason::NoLetter, &location);
            }
        }
    }
    Ok(letters)
}

/// Adds `path` and everything below it to `found`. In a folder, skips the files of open
/// transactions and the backup files of editors.
fn collect_paths(path: &Path, found: &mut BTreeSet<PathBuf>) -> std::io::Result<()> {
    if found.insert(path.canonicalize()?) && path.is_dir() {
        for entry in path.read_dir()? {
            let name = entry?.file_name();
            let shown = name.to_string_lossy();
            let is_hidden = shown.starts_with(['.', '_', '#']);
            let is_backup = ["~", ".bak", ".orig", ".tmp"]
                .iter()
                .any(|suffix| shown.ends_with(suffix));
            if !is_hidden && !is_backup {
                collect_paths(&path.join(name), found)?;
            }
        }
    }
    Ok(())
}

/// Reads all lines of one file with the file source.
async fn read_records(file: &Path) -> Result<Sample, SourceError> {
    // The source takes a glob pattern, so the special characters of the file name are escaped.
    let escape = |character: char| {
        if "*?[]{}".contains(character) {
            format!("[{character}]")
        } else {
            character.into()
        }
    };
    let name: String = file
        .file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .chars()
        .map(escape)
        .collect();
    let config: SourceConfig = serde_json::from_value(
        json!({ "file": { "path": name, "format": "json", "detect": true } }),
    )
    .map_err(|error| SourceError::stop(crate::error::code::INTERNAL, error.to_string()))?;
    let folder = file.parent().unwrap_or(file);
    let mut source = config.kind().open(folder, 1, &SourceState::default())?;
    let mut all = Sample::default();
    source.prepare().await?;
    for split in source.discover(&Positions::new()).await? {
        let mut reader = Some(source.open(&split, source.beginnings().get(&split)).await?);
        while reader.is_some() {
            all.0.extend(Sample::next(&mut reader).await?.0);
        }
    }
    Ok(all)
}
