//! The unusual fields that a history can give a record, and which of them the sink accepts.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_config::verify::TargetFailure;
use weir_records::Format;
use weir_records::schema::{Column, Type};

use super::themes::Dimension;
use crate::samples::Samples;
use crate::table::{TestRow, values};

/// The most fields that are set to null or left out. Each can cost an epoch.
const MAX_OPTIONAL_FIELDS: usize = 32;
/// The lengths of long texts, longest first. They exceed the usual limits of 65,535, 4,000 and 255.
pub(super) const LONG_TEXTS: [usize; 3] = [70_000, 5_000, 300];

/// Changes one field of an ordinary record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Edit {
    pub(super) field: Arc<str>,
    /// The field's value as JSON, or `None` to leave the field out.
    pub(super) value: Option<Arc<str>>,
}

/// What histories may vary for one sink and one config.
#[derive(Debug, Default)]
pub(super) struct Variations {
    pub(super) dimensions: BTreeSet<Dimension>,
    pub(super) nulls: Vec<Edit>,
    pub(super) missing_fields: Vec<Edit>,
    pub(super) values: Vec<Edit>,
    /// The longest text that the sink accepts.
    pub(super) long_text: Option<Edit>,
    /// A text that is too long for the target, although it fits into a batch.
    pub(super) oversized_text: Option<Edit>,
    /// The indexes of the pairs of similar keys that the sink accepts.
    pub(super) key_pairs: Vec<usize>,
    /// The most records in one batch.
    pub(super) largest_batch: usize,
    pub(super) failures: Vec<TargetFailure>,
    /// Whether committed records may be written again. That is not so for a transactional sink.
    pub(super) may_repeat: bool,
}

impl Edit {
    fn new(field: &str, value: Option<&str>) -> Self {
        Self {
            field: field.into(),
            value: value.map(Arc::from),
        }
    }

    pub(super) fn apply(&self, row: TestRow) -> TestRow {
        match &self.value {
            Some(value) => row.with(&self.field, &**value),
            None => row.without(&self.field),
        }
    }
}

/// Whether the test records are JSON objects, so that they have fields to vary.
pub(super) fn has_fields(samples: &Samples) -> bool {
    samples.input.format == Format::Json && samples.are_objects()
}

/// For each field that need not have a value, an edit that gives it `value`.
pub(super) fn optional_fields(samples: &Samples, value: Option<&str>) -> Vec<Edit> {
    let row = TestRow::read(&samples.ordinary(0));
    let is_optional = |(index, name): &(usize, &str)| match samples.schema() {
        Some(schema) => schema
            .get(name)
            .is_none_or(|column| !column.key && !column.metadata && !column.required),
        // Without types, the first field stays, because it is usually the record's id.
        None => *index > 0,
    };
    let names = row.names().enumerate().filter(is_optional);
    let edits = names.map(|(_, name)| Edit::new(name, value));
    edits.take(MAX_OPTIONAL_FIELDS).collect()
}

/// The unusual values of each type, for the first field of that type.
pub(super) fn unusual_values(samples: &Samples) -> Vec<Edit> {
    let mut edits = Vec::new();
    for column in typed_fields(samples) {
        let all = values::edges().chain(values::further());
        let valid = all.filter(|edge| edge.is_valid && column.kind.as_ref() == Some(&edge.kind));
        edits.extend(valid.map(|edge| Edit::new(&column.name, Some(&edge.value))));
        if let Some(Type::Decimal(..)) = column.kind {
            edits.push(Edit::new(&column.name, Some(r#""0""#)));
        }
    }
    if samples.table().is_none() && samples.are_generated {
        edits.push(Edit::new("quantity", Some("0")));
    }
    edits
}

/// A text of about this many bytes for the first text field, if there is such a field.
pub(super) fn long_text(samples: &Samples, bytes: usize) -> Option<Edit> {
    let fields = typed_fields(samples);
    let column = fields.iter().find(|it| it.kind == Some(Type::String))?;
    // Each "ü" has two bytes, so a sink that counts characters gets the length wrong.
    let text = format!(r#""{}""#, "long üüü".repeat(bytes / 11));
    Some(Edit::new(&column.name, Some(&text)))
}

/// The first field of each known type. Without `types`, a value must arrive in its original JSON
/// type, so only the text field of the generated orders qualifies.
fn typed_fields(samples: &Samples) -> Vec<Column> {
    let Some(table) = samples.table() else {
        let product = Column::new("product", Type::String);
        return Vec::from_iter(samples.are_generated.then_some(product));
    };
    let mut fields: Vec<Column> = Vec::new();
    for column in table.others() {
        if fields.iter().all(|known| known.kind != column.kind) {
            fields.push(column.clone());
        }
    }
    fields
}
