//! Validates and rewrites a batch before the sink writes it. A rejected record becomes null, so
//! that the other records keep their indexes.

mod edit;

use std::collections::BTreeMap;

use weir_formats::changes::DELETED;
use weir_formats::{Field, Picker, Rows, Value, json};

use super::{Checker, Column, Fault, Options, Scalar, boolean};
use crate::error::refused;
use crate::schema::{self, Respelled, Schema};
use crate::table::{Unknown, respell};
use crate::{Batch, Error, Format, Input, Rejection};
use edit::EditedBatch;
pub(super) use edit::ValueEdit;

/// The checks and rewrites that the values of one field need.
#[derive(Default)]
pub(super) struct FieldRule {
    /// The field's name in the records.
    pub(super) field: String,
    /// A column that holds exactly the field's type, with the name of the real column.
    pub(super) typed_column: Column,
    /// Whether the field is part of the key or is the version, so that it matters in a delete.
    pub(super) is_key: bool,
    /// Whether the values must be checked against the field's declared type.
    pub(super) is_declared: bool,
    /// Whether a record is rejected if the field is missing or null.
    pub(super) is_required: bool,
    /// Whether to reject a word, such as `NA`, because the column holds numbers or times.
    pub(super) refuses_words: bool,
    /// Whether text may use a syntax that only the server reads, such as `{1,2}` for an array.
    pub(super) allows_server_syntax: bool,
    /// The values that the real column holds, if it is narrower than the field's type.
    pub(super) narrow: Option<Column>,
    /// The parts of the real column that would store text as a number.
    pub(super) numerals: Option<Column>,
    /// The path of each part in `narrow` or `numerals`, with a message that describes the mismatch
    /// and gives the statement that fixes it.
    pub(super) remedies: Vec<(String, String)>,
    /// The statement that makes the column nullable, if it is `NOT NULL` and the field is optional.
    pub(super) drop_not_null_sql: Option<String>,
    /// How the field's values are rewritten for the column.
    pub(super) edit: Option<ValueEdit>,
    /// Whether the field is renamed to the name of its column.
    pub(super) renames: bool,
    /// Whether a time that arrives as a number stays a number, because its column is numeric.
    pub(super) keeps_numeric_times: bool,
}

/// Why a value cannot be written. Each variant holds the message for the user.
enum Violation {
    /// The value violates its own type, so the record is rejected.
    BadRecord(String),
    /// The value is valid, but the table cannot hold it.
    TableMismatch(String),
}

impl FieldRule {
    pub(super) fn new(field: &schema::Column, column: &str) -> Self {
        let typed_column = field.kind.as_ref().map_or_else(
            || Column::new(column, "", Scalar::Other),
            |kind| Column::of(column, kind),
        );
        Self {
            field: field.name.clone(),
            typed_column,
            ..Self::default()
        }
    }

    /// Returns the rule, or `None` if it neither checks nor rewrites anything.
    pub(super) fn if_needed(self) -> Option<Self> {
        let checks = self.is_declared || self.is_required || self.may_stop();
        (checks || self.edit.is_some() || self.renames || self.keeps_numeric_times).then_some(self)
    }

    /// Whether a value of this field can show that the table must change, and so stop the pipeline.
    pub(super) fn may_stop(&self) -> bool {
        self.narrow.is_some() || self.numerals.is_some() || self.drop_not_null_sql.is_some()
    }

    fn check_value(
        &self,
        value: &Value<'_>,
        checker: Checker<'_>,
        options: &Options,
    ) -> Result<(), Violation> {
        let Column {
            name,
            sql: kind,
            domain,
            ..
        } = &self.typed_column;
        let is_cell = options.header.is_some();
        let is_empty = is_cell && matches!(value, Value::Text(text) if text.is_empty());
        let is_null = matches!(value, Value::Null | Value::Missing)
            || (is_empty && domain.scalar() != Some(Scalar::Text(None)));
        if is_null && self.is_required {
            return Err(Violation::BadRecord(format!(
                "column {name}: the field is missing or null, but `types` says that it is required"
            )));
        }
        if let Some(sql) = &self.drop_not_null_sql
            && *value == Value::Null
        {
            return Err(Violation::TableMismatch(format!(
                "the column {name:?} cannot hold the value of a record, which is null; run: {sql}"
            )));
        }
        if is_null || is_empty {
            return Ok(());
        }
        if self.refuses_words && matches!(value, Value::Text(text) if is_word(text)) {
            return Err(Violation::BadRecord(format!(
                "column {name}: its type is {kind:.200}, and the value is a word"
            )));
        }
        let as_declared = || match value {
            Value::Text(text) if self.allows_server_syntax && !text.starts_with('[') => Ok(()),
            Value::Text(text) if is_cell && domain.scalar() == Some(Scalar::Json) => {
                json::check(text.as_bytes(), json::Depth::Any).map_err(|_| Fault {
                    path: name.clone(),
                    why: "the value is not valid JSON",
                })
            }
            _ => Checker {
                is_declared: true,
                checks_fields: options.rules.unknown_fields == Unknown::Reject,
                ..checker
            }
            .check(&self.typed_column, value),
        };
        if self.is_declared {
            as_declared().map_err(|fault| {
                Violation::BadRecord(format!("{fault}; its declared type is {kind:.200}"))
            })?;
        }
        let Err(Fault { path, .. }) = self
            .narrow
            .iter()
            .chain(&self.numerals)
            .try_for_each(|column| checker.check(column, value))
        else {
            return Ok(());
        };
        // A wider column would not help a value that is invalid for the field's own type. Such a
        // value passes here, and the sink rejects it.
        let is_within = |part: &str| {
            path.strip_prefix(part)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        if let Some((part, remedy)) = self.remedies.iter().find(|(part, _)| is_within(part))
            && checker.check(&self.typed_column, value).is_ok()
        {
            return Err(Violation::TableMismatch(format!(
                "the column {part:?} {remedy}"
            )));
        }
        Ok(())
    }
}

/// Applies the field rules of one schema to each batch of that schema.
pub(crate) struct BatchValidator {
    field_rules: Vec<FieldRule>,
    /// The fields whose numbers are rewritten as times: all except those in numeric columns.
    time_fields: Schema,
    /// Whether the schema is that of a change stream, with the field `__deleted`.
    has_deletes: bool,
}

impl BatchValidator {
    pub(super) fn new(schema: &Schema, field_rules: Vec<FieldRule>) -> Self {
        let time_fields = schema.filtered(|name| {
            !field_rules
                .iter()
                .any(|rule| rule.keeps_numeric_times && rule.field == name)
        });
        Self {
            field_rules,
            time_fields,
            has_deletes: schema.get(DELETED).is_some(),
        }
    }

    /// Creates a validator for files and new tables, whose columns are exactly the schema's fields.
    /// `enforces` has the meaning of [`Target::enforces`](super::Target::enforces).
    pub(crate) fn without_table(
        schema: &Schema,
        options: &Options,
        enforces: fn(&schema::Type) -> bool,
    ) -> Self {
        let rule = |field: &schema::Column| {
            let is_declared = options.is_declared(&field.name);
            let rule = FieldRule {
                is_key: field.key,
                is_declared: is_declared && !enforces(field.kind.as_ref()?),
                is_required: is_declared && field.required,
                edit: schema
                    .details()
                    .bits
                    .contains(&field.name)
                    .then_some(ValueEdit::ReverseBytes),
                ..FieldRule::new(field, &field.name)
            };
            rule.if_needed()
        };
        Self::new(schema, schema.columns().iter().filter_map(rule).collect())
    }

    /// Creates a validator that rejects words in numeric and time columns, for a table whose server
    /// parses the text itself.
    pub(super) fn rejecting_words(columns: &[Column], options: &Options) -> Self {
        let is_number_or_time =
            |scalar: Scalar| scalar.is_number() || matches!(scalar, Scalar::Time(..));
        let rule = |column: &Column| {
            let field = options
                .rules
                .columns
                .get(&column.name)
                .unwrap_or(&column.name)
                .clone();
            FieldRule {
                field,
                typed_column: column.clone(),
                refuses_words: true,
                ..FieldRule::default()
            }
        };
        Self::new(
            &Schema::default(),
            columns
                .iter()
                .filter(|column| column.domain.scalar().is_some_and(is_number_or_time))
                .map(rule)
                .collect(),
        )
    }

    /// Validates and rewrites a batch, and passes it to `write`. Returns the rejections of both
    /// steps, ordered by record index.
    pub(crate) fn pass(
        &self,
        options: &Options,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let header = options
            .header
            .as_ref()
            .map(|first| schema::table::header().unwrap_or_else(|| first.clone()));
        let input = Input {
            format: if header.is_some() {
                Format::Csv
            } else {
                Format::Json
            },
            columns: header.unwrap_or_default(),
        };
        let mut respelled = Respelled::default();
        let batch = respelled.of(batch, Some(&self.time_fields), &input);
        if self.field_rules.is_empty() {
            return write(batch);
        }
        let mut edited = EditedBatch::new(batch, &input);
        let rejected = self.check_records(options, batch, &input, &mut edited)?;
        let all: BTreeMap<_, _> = write(edited.finish())?
            .into_iter()
            .chain(rejected)
            .map(|rejection| (rejection.index, rejection))
            .collect();
        Ok(all.into_values().collect())
    }

    /// Applies the field rules to each record, and returns the rejections. Rewritten and rejected
    /// records are noted in `edited`.
    fn check_records(
        &self,
        options: &Options,
        batch: Batch<'_>,
        input: &Input,
        edited: &mut EditedBatch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        let mut picker = if input.format == Format::Csv {
            Picker::csv(input.columns.clone(), Rows::Exact)
        } else {
            Picker::json()
        };
        let names = respell(
            &Vec::from_iter(self.field_rules.iter().map(|rule| rule.field.clone())),
            &input.columns,
        );
        let active_rules: Vec<_> = self
            .field_rules
            .iter()
            .zip(names)
            .filter_map(|(rule, name)| Some((rule, picker.want(&Field::key(&name)).ok()?)))
            .collect();
        let marker = options
            .rules
            .deleted
            .as_deref()
            .or(self.has_deletes.then_some(DELETED));
        let marker = marker.and_then(|marker| picker.want(&Field::key(marker)).ok());
        let checker = Checker {
            spelling: options.spelling,
            round: &options.rules.round,
            ..Checker::default()
        };
        let mut rejections = Vec::new();
        let mut has_warned = false;
        'records: for (index, record) in batch.values()? {
            // Skip a record that cannot be parsed. The sink will reject it.
            let Some(Ok(fields)) = record.map(|record| picker.pick(record)) else {
                continue;
            };
            let is_delete = marker
                .as_ref()
                .and_then(|marker| boolean(&fields.bytes(marker).ok()??))
                == Some(true);
            let mut edits = Vec::new();
            for (rule, slot) in &active_rules {
                let Ok(value) = fields.get(slot) else {
                    continue;
                };
                // A sink that applies deletes uses only their key and version. A sink that appends
                // them as rows also keeps their other values, if they have any.
                let is_absent = || matches!(value, Value::Missing | Value::Null) && !rule.renames;
                if is_delete && !rule.is_key && (options.rules.deleted.is_some() || is_absent()) {
                    continue;
                }
                match rule.check_value(&value, checker, options) {
                    Ok(()) => {}
                    Err(Violation::BadRecord(why) | Violation::TableMismatch(why))
                        if crate::context::is_repair() =>
                    {
                        if !std::mem::replace(&mut has_warned, true) {
                            crate::warn!(
                                "a repair takes a record as its first attempt did, although {why}"
                            );
                        }
                    }
                    Err(Violation::TableMismatch(why)) if options.follows() => {
                        return Err(refused(why));
                    }
                    Err(Violation::BadRecord(reason) | Violation::TableMismatch(reason)) => {
                        rejections.push(Rejection { index, reason });
                        edited.remove(index);
                        continue 'records;
                    }
                }
                let new = rule.edit.and_then(|edit| edit.apply(&value, input.format));
                if new.is_some() || rule.renames {
                    edits.push((*rule, new));
                }
            }
            if !edits.is_empty() {
                edited.replace(index, &edits);
            }
        }
        Ok(rejections)
    }
}

/// Whether text has no digit, and is none of the words that a server or a sink reads as a number or
/// a time.
fn is_word(text: &str) -> bool {
    const VALUES: [&str; 12] = [
        "",
        "nan",
        "inf",
        "infinity",
        "true",
        "false",
        "epoch",
        "now",
        "today",
        "tomorrow",
        "yesterday",
        "allballs",
    ];
    let bare = text
        .trim()
        .strip_prefix(['+', '-'])
        .filter(|rest| !rest.is_empty())
        .unwrap_or(text.trim());
    !text.contains(|letter: char| letter.is_ascii_digit())
        && !VALUES.iter().any(|value| value.eq_ignore_ascii_case(bare))
}
