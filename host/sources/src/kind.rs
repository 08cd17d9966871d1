//! The trait that every kind of source implements, and the macro that lists the kinds for the
//! configuration.

use std::any::{Any, TypeId};
use std::collections::HashMap;
use std::fmt::Debug;
use std::path::Path;
use std::sync::{Arc, Mutex};

use weir_protocol::Code;
use weir_records::source::{Source, SourceError};
use weir_records::{Format, Input};

use crate::tasks::lock;

/// The configuration of one kind of source.
pub trait SourceKind: Debug + Send + Sync {
    /// Creates the source for `lanes` lanes, without opening its input. Relative paths are resolved
    /// against `folder`. Each generation of a pipeline passes the same `state`.
    fn open(
        &self,
        folder: &Path,
        lanes: u32,
        state: &SourceState,
    ) -> Result<Box<dyn Source>, SourceError>;

    /// The format of the source's records.
    fn format(&self) -> Format;

    /// Describes the input without reading it, so the column names are empty.
    fn input(&self) -> Input {
        Input {
            format: self.format(),
            columns: Vec::new(),
        }
    }

    /// Finds a configuration error that the schema cannot express.
    fn contradiction(&self, _folder: &Path) -> Option<Contradiction> {
        None
    }

    /// Describes a setting that exceeds Weir's limits. A run accepts it, because the limit may
    /// never be reached.
    fn too_much(&self) -> Option<String> {
        None
    }

    /// Why an older change of a key can reach the sinks after a newer one, and what to do about it.
    /// A sink that writes by key puts the text into a warning.
    fn missing_order(&self, _lanes: u32) -> Option<String> {
        None
    }

    /// Warnings about settings that are probably mistakes.
    fn warnings(&self) -> Vec<String> {
        Vec::new()
    }

    /// Whether a record that looks valid may still need its decoder.
    fn rewrites_values(&self) -> bool {
        false
    }

    /// Decodes a dead letter's value with the current configuration, and returns the record.
    /// Returns `None` if the value cannot be decoded. `columns` names the fields of a CSV
    /// row. `is_decoded` says that an earlier configuration has already decoded the value.
    fn decode_again(&self, value: &[u8], _columns: &[String], is_decoded: bool) -> Option<Vec<u8>> {
        (is_decoded || !self.rewrites_values()).then(|| value.to_vec())
    }

    /// The separator in the source's CSV files. A detected one is known only after a source that
    /// was opened with `state` has prepared its input.
    fn separator(&self, _state: &SourceState) -> Option<char> {
        None
    }

    /// Whether the source waits for new records when it reaches the end of its input.
    fn follows(&self) -> bool {
        false
    }

    /// Whether the source's records are change events, with the field `__deleted`.
    fn gives_changes(&self) -> bool {
        false
    }

    /// Whether the schemas of its change events lack the defaults of all columns.
    fn hides_defaults(&self) -> bool {
        false
    }

    /// Whether the source can attach a schema with typed columns to its records.
    fn has_schemas(&self) -> bool {
        false
    }

    /// Whether a change can lack a field whose stored value must stay.
    fn omits_unchanged(&self) -> bool {
        false
    }

    /// The name of the field that holds a record's version, if the source adds such a field.
    fn version_field(&self) -> Option<&str> {
        None
    }

    /// Whether the source adds that field for a sink, although no option asks for it.
    fn has_automatic_version(&self) -> bool {
        false
    }

    /// Decodes the input values of a test, for `weir test`. All records get the same `key`.
    fn rehearse(
        &self,
        _key: Option<&[u8]>,
        values: Vec<Option<Vec<u8>>>,
    ) -> Result<Rehearsed, SourceError> {
        Ok(Rehearsed::unchanged(values))
    }
}

/// The result of decoding the input of `weir test`. A value of `None` is a null record.
#[derive(Debug, Default)]
pub struct Rehearsed {
    /// The records that the steps get.
    pub records: Vec<Option<Vec<u8>>>,
    /// The values that cannot be decoded, each with the reason.
    pub undecodable: Vec<(Option<Vec<u8>>, String)>,
}

impl Rehearsed {
    pub(crate) fn unchanged(records: Vec<Option<Vec<u8>>>) -> Self {
        Self {
            records,
            undecodable: Vec::new(),
        }
    }
}

/// What a pipeline's source keeps from one generation to the next. Clones share the same state.
///
/// Each kind of source stores a value of its own type here, so this module needs to know no kind.
#[derive(Clone, Debug, Default)]
pub struct SourceState(Arc<Mutex<HashMap<TypeId, Box<dyn Any + Send + Sync>>>>);

impl SourceState {
    /// Makes the next generation start as in a new process.
    pub fn clear(&self) {
        lock(&self.0).clear();
    }

    /// Returns a clone of the stored `T`, and stores a default one at the first call. `T` must be a
    /// handle whose clones share their contents.
    pub(crate) fn get<T: Any + Clone + Default + Send + Sync>(&self) -> T {
        let mut states = lock(&self.0);
        let state = states
            .entry(TypeId::of::<T>())
            .or_insert_with(|| Box::new(T::default()));
        // The key is the value's type, so the downcast always succeeds.
        state.downcast_ref::<T>().cloned().unwrap_or_default()
    }
}

/// A configuration error at one of a source's keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The key at which the error is reported.
    pub key: &'static str,
    /// The error code. `None` selects the general code for a bad value.
    pub code: Option<Code>,
    /// Describes the error.
    pub message: String,
    /// Describes the fix.
    pub help: String,
    /// Whether `message` is printed after the value as the user wrote it, and completes that
    /// sentence.
    pub is_about_value: bool,
}

/// The value of the schema keyword `x-weir-removed`, which all sources share.
pub(crate) fn removed_options() -> serde_json::Value {
    serde_json::json!({
        "abandon": "remove it; Weir asks a question at each loss, which you answer with `weir \
                    resolve`. Move a pattern to `may_vanish`, and replace `incomplete:TOPIC` with \
                    `unchanged: reject`",
    })
}
