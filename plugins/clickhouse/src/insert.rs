//! Checks a part and inserts it: in RowBinary if its values allow that, and otherwise as text.

use std::cell::Cell;

use weir_sdk::deferred::Part;
use weir_sdk::error::{Cause, bad_data};
use weir_sdk::formats::{csv, json};
use weir_sdk::schema::Schema;
use weir_sdk::{Batch, Error, ErrorKind, Format, Input, Rejection, schema};
use weir_table::{Converter, Mapping};

use crate::columns::{self, InsertColumn};
use crate::config::Config;
use crate::row_binary::{self, BinaryRows};
use crate::text_rows::TextRows;
use crate::{ClickHouse, KnownTable};

/// After this many refusals, the cause is probably not a changed table, and an instance of the sink
/// sends only JSON.
pub(crate) const MAX_BINARY_REFUSALS: u32 = 3;

/// The body of an insert.
struct Body {
    bytes: Vec<u8>,
    is_binary: bool,
    /// Whether the insert drops a field, or has NULL or a zero for a missing one. That is wrong if
    /// the table has since got a column or a DEFAULT.
    relies_on_columns: bool,
}

impl KnownTable {
    pub(crate) fn mapping(
        &self,
        config: &Config,
        input: &Input,
    ) -> Result<Mapping<InsertColumn>, Error> {
        columns::mapping(&self.table, &self.columns, &self.times, config, input)
    }

    /// Appends a batch as text, and returns the records that do not fit.
    pub(crate) fn write_text(
        &self,
        (config, mapping): (&Config, &Mapping<InsertColumn>),
        schema: Option<&Schema>,
        batch: Batch<'_>,
        out: &mut Vec<u8>,
    ) -> Result<Vec<Rejection>, Error> {
        let dialect = TextRows {
            options: &config.options,
            times: &self.times,
            ranges: &self.ranges,
            is_csv: mapping.is_csv(),
        };
        let mut converter = Converter::new(dialect, mapping).with_schema(schema);
        let write = |(index, record)| {
            out.extend((!mapping.is_csv()).then_some(b'{'));
            Some(converter.append(record, out).err()?.reject(index))
        };
        Ok(batch.values()?.filter_map(write).collect())
    }
}

impl ClickHouse {
    /// Sends a part. `is_fresh` says whether the sink has looked at the table for this part.
    pub(crate) fn send_part(
        &mut self,
        key: &str,
        part: Part<'_>,
        mut known: KnownTable,
        is_fresh: bool,
    ) -> Result<(), Error> {
        let body = match self.encode(&known, part) {
            Ok(body) if is_fresh || !body.relies_on_columns || self.is_current(&known)? => body,
            Err(error) if is_fresh => return Err(stored_nothing(error)),
            // Look at the table again before a record is blamed, because the table may have changed.
            _ => {
                let known = self.prepare_table()?;
                return self.send_part(key, part, known, true);
            }
        };
        let inserter = known.binary_inserter.as_mut().filter(|_| body.is_binary);
        let inserter = inserter.unwrap_or(&mut known.text_inserter);
        match inserter.deliver_body(key, body.bytes) {
            Ok(_) => {
                self.ready = Some(known);
                Ok(())
            }
            Err(error) if error.kind == ErrorKind::Unavailable => Err(error),
            Err(refusal) if body.is_binary || !is_fresh => {
                self.repeat_as_text(key, part, &refusal, body.is_binary)
            }
            Err(refusal) => Err(refusal),
        }
    }

    fn is_current(&mut self, known: &KnownTable) -> Result<bool, Error> {
        let columns = self.catalogue.columns(&known.table);
        Ok(columns.map_err(stored_nothing)? == known.columns)
    }

    /// The server refuses an insert whose columns the table no longer has. So the sink looks at the
    /// table again, and repeats the insert as text, under the same token.
    fn repeat_as_text(
        &mut self,
        key: &str,
        part: Part<'_>,
        refusal: &Error,
        was_binary: bool,
    ) -> Result<(), Error> {
        let sent = self.prepare_table().and_then(|mut known| {
            let binary_inserter = known.binary_inserter.take();
            self.send_part(key, part, known, true)?;
            self.binary_refusals += u32::from(was_binary);
            if let Some(known) = &mut self.ready
                && self.binary_refusals < MAX_BINARY_REFUSALS
            {
                known.binary_inserter = binary_inserter;
            }
            Ok(())
        });
        // The host splits a part that has stored nothing, so that must be true of both inserts.
        let has_stored_nothing = |error: &Error| error.known_cause() == Some(Cause::StoredNothing);
        sent.map_err(|error| {
            if has_stored_nothing(&error) && !has_stored_nothing(refusal) {
                Error {
                    cause: None,
                    ..error
                }
            } else {
                error
            }
        })
    }

    /// Fails at the first record that does not fit.
    fn encode(&mut self, known: &KnownTable, part: Part<'_>) -> Result<Body, Error> {
        let mapping = known.mapping(&self.config, part.input)?;
        let has_missing_field = Cell::new(false);
        let binary = (known.binary_inserter.is_some() && part.input.format == Format::Json)
            .then(|| self.in_binary(&mapping, part, &has_missing_field))
            .flatten();
        let is_binary = binary.is_some();
        let bytes = binary.map_or_else(|| self.in_text(known, &mapping, part), Ok)?;
        let drops_field = !mapping.unknown_fields.borrow().is_empty();
        Ok(Body {
            bytes,
            is_binary,
            relies_on_columns: drops_field || (is_binary && has_missing_field.get()),
        })
    }

    /// Returns `None` if the part must be checked and sent as text.
    fn in_binary(
        &mut self,
        mapping: &Mapping<InsertColumn>,
        part: Part<'_>,
        has_missing_field: &Cell<bool>,
    ) -> Option<Vec<u8>> {
        let mut rows = Vec::new();
        for (batch, schema) in with_schemas(part) {
            let schema = schema.as_deref();
            let mut is_written = false;
            let rejections = self.keeper.pass(schema, batch, |batch| {
                let dialect = BinaryRows { has_missing_field };
                let mut converter = Converter::new(dialect, mapping).with_schema(schema);
                is_written = json::utf8(batch.bytes).is_ok()
                    && (batch.values()?).all(|(_, it)| converter.append(it, &mut rows).is_ok());
                Ok(Vec::new())
            });
            (is_written && rejections.ok()?.is_empty()).then_some(())?;
        }
        rows.splice(..0, row_binary::take_header(mapping)?);
        Some(rows)
    }

    fn in_text(
        &mut self,
        known: &KnownTable,
        mapping: &Mapping<InsertColumn>,
        part: Part<'_>,
    ) -> Result<Vec<u8>, Error> {
        let mut rows = Vec::new();
        if mapping.is_csv() {
            for name in mapping.columns() {
                csv::write_quoted(name.as_bytes(), &mut rows);
                rows.push(b',');
            }
            rows.pop();
            rows.push(b'\n');
        }
        for (batch, schema) in with_schemas(part) {
            let schema = schema.as_deref();
            let rejections = self.keeper.pass(schema, batch, |batch| {
                known.write_text((&self.config, mapping), schema, batch, &mut rows)
            })?;
            if let Some(Rejection { index, reason }) = rejections.first() {
                let id = batch.id(*index);
                return Err(bad_data(format!(
                    "the record {id} cannot be inserted: {reason}"
                )));
            }
        }
        Ok(rows)
    }
}

fn with_schemas(part: Part<'_>) -> impl Iterator<Item = (Batch<'_>, Option<std::rc::Rc<Schema>>)> {
    let schemas = schema::in_hand().into_iter().chain(std::iter::repeat(None));
    part.batches().zip(schemas)
}

pub(crate) fn stored_nothing(error: Error) -> Error {
    error.with_cause(Cause::StoredNothing)
}
