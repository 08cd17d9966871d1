//! Reconciles the schemas of Parquet files. The first file alone would give the table its columns,
//! so `types` must declare each column on which the files differ.

use std::collections::BTreeSet;

use weir_records::schema::{self, Schema, Type};
use weir_steps::guess::Column;
use weir_steps::json;

/// The distinct schemas of a source's files.
#[derive(Default)]
pub(super) struct FileSchemas {
    /// A column that has only nulls in a file has no type in that file's schema.
    schemas: Vec<Schema>,
    /// The ids that the source has given to these schemas.
    ids: BTreeSet<u64>,
    /// The time columns that have a value with nanoseconds.
    fine_times: BTreeSet<String>,
}

impl FileSchemas {
    pub(super) fn add(&mut self, schema: &Schema) {
        if !self.ids.insert(schema.id()) {
            return;
        }
        let column = |column: &schema::Column| schema::Column {
            kind: column
                .kind
                .clone()
                .filter(|_| !schema.has_only_nulls(&column.name)),
            ..column.clone()
        };
        self.schemas
            .push(schema.columns().iter().map(column).collect());
    }

    /// Notes the fields of a record that are times which microseconds cannot hold.
    pub(super) fn add_record(&mut self, schema: &Schema, record: &[u8]) {
        // Few records have seconds with more than six decimals, and only those are parsed.
        if !json::utf8(record).is_ok_and(has_seconds_with_nanos) {
            return;
        }
        for (name, written) in json::members(record).into_iter().flatten() {
            self.add_field(schema, &name, written);
        }
    }

    fn add_field(&mut self, schema: &Schema, name: &str, text: &str) {
        let is_time = || {
            matches!(
                schema.get(name).and_then(|column| column.kind.as_ref()),
                Some(Type::Time(..))
            )
        };
        let nanos = text
            .split_once('.')
            .and_then(|(_, fraction)| fraction.get(6..9));
        if nanos.is_some_and(|nanos| nanos != "000") && is_time() && !self.fine_times.contains(name)
        {
            self.fine_times.insert(name.to_owned());
        }
    }

    /// All columns of the files, each with whether `types` must declare it.
    pub(super) fn columns(&self) -> Vec<(Column, bool)> {
        let merge = |all: Schema, next: &Schema| all.merged(next);
        let forward = self.schemas.iter().fold(Schema::default(), merge);
        forward
            .columns()
            .iter()
            .map(|merged| self.column(merged))
            .collect()
    }

    fn column(&self, merged: &schema::Column) -> (Column, bool) {
        let name = &merged.name;
        let versions = Vec::from_iter(self.schemas.iter().map(|schema| schema.get(name)));
        let kinds = Vec::from_iter(
            versions
                .iter()
                .flatten()
                .filter_map(|column| column.kind.as_ref()),
        );
        let alone = |kind: &Type| Schema::from(vec![schema::Column::new(name, kind.clone())]);
        let covers = |wide: &Type| {
            kinds
                .iter()
                .all(|kind| alone(wide).merged(&alone(kind)).id() == alone(wide).id())
        };
        let is_number =
            |kind: &&Type| matches!(kind, Type::Int | Type::Long | Type::Float | Type::Double);
        let (kind, note, is_declared) = match &merged.kind {
            None => (&Type::String, Some("no record has a value"), true),
            Some(_) if self.fine_times.contains(name) => (
                &Type::String,
                Some("the times are finer than microseconds; a time type needs `round`"),
                true,
            ),
            Some(kind) if covers(kind) => (
                kind,
                None,
                versions
                    .iter()
                    .any(|version| Some(version) != versions.first()),
            ),
            Some(_) if kinds.iter().all(is_number) => (
                &Type::Double,
                Some("some files have integers, and others floating-point numbers"),
                true,
            ),
            Some(kind) => (
                kind,
                Some(
                    "the files give it different types, so the run stops at the first value that \
                     would change",
                ),
                false,
            ),
        };
        (
            Column {
                name: name.clone(),
                kind: kind.to_string(),
                note: note.map(str::to_owned),
            },
            is_declared,
        )
    }
}

/// Whether the text has a part such as `:05.1234567`.
fn has_seconds_with_nanos(text: &str) -> bool {
    text.match_indices('.').any(|(point, _)| {
        let (before, after) = text.as_bytes().split_at(point + 1);
        matches!(before, [.., b':', _, _, b'.']) && after.get(6).is_some_and(u8::is_ascii_digit)
    })
}
