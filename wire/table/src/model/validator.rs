//! Validates and rewrites a batch before the sink writes it. A rejected record becomes null, so
//! that the other records keep their indexes.

mod edit;

use std::collections::BTreeMap;

use weir_formats::changes::DELETED;
use weir_formats::{Field, Picker, Rows, Value};

use super::field_rule::{FieldRule, Violation};
use super::{Checker, Column, Options, OrdinaryRecords, OrdinaryValues, Scalar, boolean};
use crate::faults::RecordFaults;
use crate::respell;
use edit::EditedBatch;
pub(super) use edit::ValueEdit;
use weir_contract::context::is_repair;
use weir_contract::error::refused;
use weir_contract::schema::{self, Respelled, Schema};
use weir_contract::{Batch, Error, Format, Input, Rejection};

/// Applies the field rules of one schema to each batch of that schema.
pub struct BatchValidator {
    field_rules: Vec<FieldRule>,
    /// For each field with a rule, the JSON values that pass it unchanged.
    ordinary_values: BTreeMap<String, OrdinaryValues>,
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
        let mut ordinary_values = BTreeMap::new();
        for rule in &field_rules {
            let values = ordinary_values.entry(rule.field.clone());
            let values = values.or_insert(OrdinaryValues::ALL);
            *values = values.and(rule.ordinary_values());
        }
        Self {
            field_rules,
            ordinary_values,
            time_fields,
            has_deletes: schema.get(DELETED).is_some(),
        }
    }

    /// Creates a validator for files and new tables, whose columns are exactly the schema's fields.
    /// `enforces` has the meaning of [`Target::enforces`](super::Target::enforces).
    pub fn without_table(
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
    pub fn pass(
        &self,
        options: &Options,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let header = options
            .header
            .as_ref()
            .map(|first| weir_contract::host::header().unwrap_or_else(|| first.clone()));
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
        let mut ordinary = OrdinaryRecords::default();
        for (index, record) in batch.values()? {
            let Some(record) = record.filter(|record| !ordinary.contains(record)) else {
                continue;
            };
            // Skip a record that cannot be parsed. The sink will reject it.
            let Ok(fields) = picker.pick(record) else {
                continue;
            };
            let is_delete = marker
                .as_ref()
                .and_then(|marker| boolean(&fields.bytes(marker).ok()??))
                == Some(true);
            let mut edits = Vec::new();
            let mut faults = RecordFaults::default();
            let mut is_rejected = false;
            for (rule, slot) in &active_rules {
                let Ok(value) = fields.get(slot) else {
                    continue;
                };
                // A sink that applies deletes uses only their key and version. A sink that appends
                // them as rows also keeps their other values, if they have any.
                let is_absent = || matches!(value, Value::Missing | Value::Null);
                if is_delete && !rule.is_key && (options.rules.deleted.is_some() || is_absent()) {
                    continue;
                }
                let reason = match rule.check_value(&value, checker, options) {
                    Ok(()) => None,
                    Err(Violation::TableMismatch(why))
                        if options.follows() && !is_rejected && !is_repair() =>
                    {
                        return Err(refused(why));
                    }
                    Err(Violation::TableMismatch(why)) => Some(why.into()),
                    Err(Violation::BadRecord(reason)) => Some(reason),
                };
                match reason {
                    Some(reason) if !is_repair() => {
                        faults.note(&rule.typed_column.name, Err(reason));
                        is_rejected = true;
                    }
                    Some(why) if !std::mem::replace(&mut has_warned, true) => weir_contract::warn!(
                        "Weir is writing a lost transaction again, and accepts a record as the \
                         first attempt did, although {why}"
                    ),
                    _ => {}
                }
                let new = rule.edit.and_then(|edit| edit.apply(&value, input.format));
                edits.extend(new.map(|new| (rule.field.as_str(), new)));
            }
            if let Err(reason) = faults.finish() {
                rejections.push(reason.reject(index));
                edited.remove(index);
            } else if !edits.is_empty() {
                edited.replace(index, &edits);
            } else if input.format == Format::Json && !is_delete {
                // A delete is no example for other records, because it may lack required fields.
                ordinary.learn(record, |field| self.ordinary_values_of(field));
            }
        }
        Ok(rejections)
    }

    fn ordinary_values_of(&self, field: &str) -> OrdinaryValues {
        let values = self.ordinary_values.get(field);
        values.copied().unwrap_or(OrdinaryValues::ALL)
    }
}
