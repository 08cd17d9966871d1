//! Checks a part and inserts it: in RowBinary if its values allow that, and otherwise as text.

use weir_sdk::deferred::Part;
use weir_sdk::error::Cause;
use weir_sdk::{Batch, Column, Error, ErrorKind, Format, Input, RecordBatch, schema};

use crate::fields::{self, Fields};
use crate::row_binary::{BinaryBody, BinaryInsert};
use crate::{ClickHouse, KnownTable};

/// After this many refusals, the cause is probably not a changed table, and an instance of the sink
/// sends only JSON.
pub(crate) const MAX_BINARY_REFUSALS: u32 = 3;

/// A part in the spelling of the table. It has no batches if they need no other.
type Spelled = (Input, Vec<RecordBatch>);

impl ClickHouse {
    /// Returns the part in RowBinary, or `None` if it must be checked and sent as text.
    fn encode(&mut self, known: &KnownTable, part: Part<'_>) -> Option<BinaryBody> {
        let (_, columns) = known.binary.as_ref()?;
        (part.input.format == Format::Json).then_some(())?;
        let may_drop = |name: &str| fields::allow_unknown(&self.config, name).is_ok();
        let mut insert = BinaryInsert::new(columns, &may_drop);
        let mut schemas = schema::in_hand().into_iter();
        for batch in part.batches() {
            let schema = schemas.next().flatten();
            let mut encoded = None;
            let rejections = self.keeper.pass(schema.as_deref(), batch, |batch| {
                encoded = known.fields.encode(batch, &mut insert);
                Ok(Vec::new())
            });
            encoded.filter(|()| rejections.is_ok_and(|all| all.is_empty()))?;
        }
        insert.finish()
    }

    /// Sends a part in RowBinary if it can, and otherwise as text. `is_fresh` says whether the sink
    /// has looked at the table for this part.
    pub(crate) fn send_part(
        &mut self,
        key: &str,
        part: Part<'_>,
        mut known: KnownTable,
        is_fresh: bool,
    ) -> Result<(), Error> {
        let body = self.encode(&known, part);
        let Some((body, (inserter, _))) = body.zip(known.binary.as_mut()) else {
            return self.send_as_text(key, part, known, is_fresh);
        };
        if body.relies_on_columns && !is_fresh {
            let columns = self.catalogue.columns(&known.table);
            if columns.map_err(stored_nothing)? != known.fields.columns {
                let known = self.prepare_table()?;
                return self.send_part(key, part, known, true);
            }
        }
        match inserter.deliver_body(key, body.bytes) {
            Ok(_) => {
                self.ready = Some(known);
                Ok(())
            }
            Err(error) if error.kind == ErrorKind::Unavailable => Err(error),
            Err(refusal) => self.repeat_as_text(key, part, &refusal),
        }
    }

    /// Looks at the table again before it blames a record, because the table may have changed.
    fn send_as_text(
        &mut self,
        key: &str,
        part: Part<'_>,
        mut known: KnownTable,
        is_fresh: bool,
    ) -> Result<(), Error> {
        let (input, batches) = match self.check(&known.fields, part) {
            Ok(spelled) => spelled,
            Err(error) if is_fresh => return Err(stored_nothing(error)),
            Err(_) => {
                let known = self.prepare_table()?;
                return self.send_part(key, part, known, true);
            }
        };
        let mut part = if batches.is_empty() {
            part
        } else {
            Part::new(&input, &batches)
        };
        part.input = &input;
        known.text_inserter.deliver(key, part)?;
        self.ready = Some(known);
        Ok(())
    }

    /// The server refuses RowBinary if the table has changed. So the sink looks at the table again,
    /// and repeats the insert as text, under the same token.
    fn repeat_as_text(&mut self, key: &str, part: Part<'_>, refusal: &Error) -> Result<(), Error> {
        let known = self.prepare_table();
        let sent = known.and_then(|known| self.send_as_text(key, part, known, true));
        let Err(error) = sent else {
            self.binary_refusals += 1;
            if let Some(known) = &mut self.ready
                && self.binary_refusals >= MAX_BINARY_REFUSALS
            {
                known.binary = None;
            }
            return Ok(());
        };
        // The host splits a part that has stored nothing, so that must be true of both inserts.
        let has_stored_nothing = |error: &Error| error.known_cause() == Some(Cause::StoredNothing);
        if has_stored_nothing(&error) && !has_stored_nothing(refusal) {
            return Err(Error {
                cause: None,
                ..error
            });
        }
        Err(error)
    }

    fn check(&mut self, fields: &Fields, part: Part<'_>) -> Result<Spelled, Error> {
        let input = fields.respelled(part.input);
        let schemas = schema::in_hand();
        let may_change = schemas.iter().any(Option::is_some);
        let mut changed = Vec::new();
        for (batch, schema) in part.batches().zip(&schemas) {
            let rejections = self.keeper.pass(schema.as_deref(), batch, |batch| {
                let rejections = fields.check(&self.config, &input, schema.as_deref(), batch)?;
                changed.push(
                    match fields.respelled_values(&input, schema.as_deref(), batch)? {
                        Some(values) => Some(RecordBatch {
                            values,
                            ..copy(batch)
                        }),
                        None => may_change.then(|| copy(batch)),
                    },
                );
                Ok(rejections)
            })?;
            if let Some(first) = rejections.first() {
                return Err(fields::refusal(batch, first));
            }
        }
        if changed.iter().all(Option::is_none) {
            return Ok((input, Vec::new()));
        }
        let batches = changed
            .into_iter()
            .zip(part.batches())
            .map(|(changed, batch)| changed.unwrap_or_else(|| copy(batch)));
        Ok((input, batches.collect()))
    }
}

pub(crate) fn stored_nothing(error: Error) -> Error {
    error.with_cause(Cause::StoredNothing)
}

fn copy(
    Batch {
        split,
        first,
        count,
        framing,
        bytes,
        ends,
        absent,
        ..
    }: Batch<'_>,
) -> RecordBatch {
    let values = Column {
        bytes: bytes.into(),
        ends: ends.into(),
        absent: absent.into(),
    };
    RecordBatch {
        split: split.into(),
        first,
        count,
        framing,
        values,
        keys: None,
        timestamps: None,
        headers: None,
    }
}
