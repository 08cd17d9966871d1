//! The `format` step.

use std::sync::Arc;

use async_trait::async_trait;
use weir_formats::json::Depth;
use weir_formats::{Field, Picker, Slot, Value, csv, json};
use weir_records::source::SourceError;
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{Column, ColumnBuilder, Format, Input, Rejection};

use crate::MissingFields;
use crate::codes::STEP_INPUT;
use crate::fields::{picker, want};

/// The one field of a line.
const MESSAGE: &str = "message";
/// The most bytes that one batch may become.
const MAX_OUTPUT_BYTES: usize = 1024 * 1024 * 1024;

/// Converts records between JSON, CSV and lines. Null records pass unchanged. So do records that
/// have the format already, unless `columns` selects from them.
///
/// * A line, or an opaque record, has the one field `message`. Fields must be UTF-8.
/// * **To JSON:** each CSV field becomes text, and an unquoted `\N` becomes null. Columns without a
///   name are left out.
/// * **To CSV:** JSON must be an object, and needs `columns`. A missing field and null become `\N`.
///   Numbers keep their digits, and objects and lists become JSON text. No header is written.
/// * **To lines:** an object whose only field is the text `message` becomes that text. Other JSON
///   is written on one line, and a CSV row stays as it is. A result with a line feed is rejected.
#[derive(Clone, Debug)]
pub struct Convert {
    name: String,
    to: Format,
    columns: Vec<String>,
    missing: Arc<MissingFields>,
}

#[async_trait]
impl Step for Convert {
    fn name(&self) -> &str {
        &self.name
    }

    fn definition(&self) -> String {
        format!("{:?} {:?}", self.to, self.columns)
    }

    fn missing_fields(&self, min_records: u64) -> Vec<String> {
        self.missing.describe(&self.name, min_records)
    }

    async fn open(&self, input: &Input) -> Result<Box<dyn StepInstance>, SourceError> {
        let selects = !self.columns.is_empty();
        let mut output = Input {
            format: self.to,
            columns: Vec::new(),
        };
        let conversion = match (input.format, self.to) {
            (_, to) if selects && to != Format::Csv => {
                return Err(unfit(
                    "`columns` needs `to: csv`. To select fields, use a `map` step",
                ));
            }
            (from, to) if from == to && !selects => {
                output.columns.clone_from(&input.columns);
                Conversion::Unchanged
            }
            (_, Format::Opaque) => Conversion::Unchanged,
            (Format::Json, Format::Lines) => Conversion::JsonToLine,
            (_, Format::Lines) => Conversion::ToLine,
            (Format::Json, Format::Csv) if !selects => {
                return Err(unfit(
                    "JSON has no fixed columns. List the CSV columns, for example `format: { to: \
                     csv, columns: [id, price] }`",
                ));
            }
            (_, Format::Json) => Conversion::ToJson(Fields::new(input, &self.fields(input)?)?),
            (_, Format::Csv) => {
                let fields = self.fields(input)?;
                output.columns = fields.iter().map(Field::name).collect();
                Conversion::ToCsv(Fields::new(input, &fields)?)
            }
        };
        Ok(Box::new(Converter {
            conversion,
            output,
            missing: self.missing.clone(),
        }))
    }
}

impl Convert {
    /// `name` is for messages. `columns` are the fields to write, only for CSV. There `a.b` also
    /// finds a field named `"a.b"`, as in a window's rows.
    pub fn new(name: String, to: Format, columns: Vec<String>) -> Self {
        Self {
            name,
            to,
            columns,
            missing: Arc::default(),
        }
    }

    fn fields(&self, input: &Input) -> Result<Vec<Field>, SourceError> {
        if self.columns.is_empty() {
            let named = input
                .columns
                .iter()
                .filter(|name| !name.is_empty())
                .map(|name| Field::key(name));
            return Ok(if input.format == Format::Csv {
                named.collect()
            } else {
                vec![Field::key(MESSAGE)]
            });
        }
        let mut fields: Vec<Field> = Vec::new();
        for column in &self.columns {
            let field: Field = column.parse().map_err(unfit)?;
            if fields.iter().any(|earlier| earlier.name() == field.name()) {
                return Err(unfit(format!("`columns` has `{column}` twice. Remove one")));
            }
            fields.push(field);
        }
        Ok(fields)
    }
}

fn unfit(message: impl Into<String>) -> SourceError {
    SourceError::stop(STEP_INPUT, message.into())
}

struct Converter {
    conversion: Conversion,
    output: Input,
    missing: Arc<MissingFields>,
}

#[async_trait]
impl StepInstance for Converter {
    fn output(&self) -> &Input {
        &self.output
    }

    fn touched(&self) -> Option<weir_records::schema::Touched> {
        Some(Default::default())
    }

    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError> {
        let mut values = ColumnBuilder::default();
        let mut passed = Passed::default();
        let mut out = Vec::new();
        for (index, record) in (0..).zip(records.values()) {
            out.clear();
            if let Some(Err(reason)) = record.map(|record| self.conversion.write(record, &mut out))
            {
                passed.rejected.push(Rejection { index, reason });
                continue;
            }
            if values.bytes() + out.len() > MAX_OUTPUT_BYTES {
                return Err(unfit(format!(
                    "one batch became more than {MAX_OUTPUT_BYTES} bytes. Use fewer columns or \
                     shorter names"
                )));
            }
            values.push(record.map(|_| out.as_slice()));
            passed.origins.push(index);
        }
        let values = values.finish();
        if let Conversion::ToCsv(Fields::Picked { missing, .. }) = &self.conversion {
            self.missing.add(
                &missing.iter().map(|(name, _)| name.clone()).collect(),
                || values.values().flatten().count() as u64,
            );
        }
        Ok(Passed { values, ..passed })
    }
}

enum Conversion {
    Unchanged,
    ToLine,
    JsonToLine,
    ToJson(Fields),
    ToCsv(Fields),
}

impl Conversion {
    /// Fills the empty `out`, or gives the reason for rejecting the record.
    fn write(&mut self, record: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
        match self {
            Self::Unchanged | Self::ToLine => out.extend_from_slice(record),
            Self::JsonToLine => {
                json::check(record, Depth::Limited)?;
                json::write_compact(record, out);
                if let Some(message) = only_message(out) {
                    *out = message.into_bytes();
                }
            }
            Self::ToJson(fields) => {
                out.push(b'{');
                fields.visit(record, |name, value| {
                    json::write_name(name, out);
                    json::write(value, out);
                })?;
                out.push(b'}');
            }
            Self::ToCsv(fields) => {
                fields.visit(record, |_, value| {
                    csv::write(value, out);
                    out.push(b',');
                })?;
                out.pop();
            }
        }
        if matches!(self, Self::ToLine | Self::JsonToLine) && out.contains(&b'\n') {
            return Err("the text has a line feed, so it cannot be one line".to_owned());
        }
        Ok(())
    }
}

fn only_message(compact: &[u8]) -> Option<String> {
    json::unescape(
        compact
            .strip_prefix(b"{\"")?
            .strip_prefix(MESSAGE.as_bytes())?
            .strip_prefix(b"\":")?
            .strip_suffix(b"}")?,
    )
}

/// The fields to write.
enum Fields {
    Message,
    Picked {
        picker: Picker,
        slots: Vec<Named>,
        /// Those that no record has had so far.
        missing: Vec<Named>,
    },
}

/// A name, with its field as a path and as one name with dots.
type Named = (String, [Slot; 2]);

impl Fields {
    fn new(input: &Input, fields: &[Field]) -> Result<Self, SourceError> {
        let Some(mut picker) = picker(input) else {
            return match fields.iter().find(|field| field.name() != MESSAGE) {
                Some(field) => Err(unfit(format!(
                    "a line has no field `{field}`, only `{MESSAGE}`. Parse it with a `map` step \
                     first"
                ))),
                None => Ok(Self::Message),
            };
        };
        let slots = fields.iter().map(|field| {
            Ok((
                field.name(),
                [
                    want(&mut picker, field)?,
                    want(&mut picker, &Field::key(&field.name()))?,
                ],
            ))
        });
        let slots = slots.collect::<Result<Vec<_>, SourceError>>()?;
        Ok(Self::Picked {
            picker,
            missing: slots.clone(),
            slots,
        })
    }

    fn visit(
        &mut self,
        record: &[u8],
        mut write: impl FnMut(&str, &Value<'_>),
    ) -> Result<(), String> {
        match self {
            Self::Message => write(MESSAGE, &Value::Text(json::utf8(record)?.into())),
            Self::Picked {
                picker,
                slots,
                missing,
            } => {
                let record = picker.pick(record)?;
                missing.retain(|(_, slots)| slots.iter().all(|slot| record.lacks(slot)));
                for (name, [path, dotted]) in slots {
                    let value = record.get(path)?;
                    write(
                        name,
                        &if matches!(value, Value::Missing | Value::Null) {
                            record.get(dotted)?
                        } else {
                            value
                        },
                    );
                }
            }
        }
        Ok(())
    }
}
