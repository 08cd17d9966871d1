//! The fast path, in one pass: for a message whose fields come in the order of their numbers, as
//! serializers write them. `None` leaves the message, and any mistake in it, to the plain reader.

use super::super::wire::{Input, SIZED, Value};
use super::super::{Field, Kind, MAX_DEPTH, Plan, Shape, WellKnown};
use super::{MISFIT, Reader};
use crate::short::append;

/// No field has this tag.
const END: u64 = 0;

/// The next field's tag, and the bytes behind it.
struct Cursor<'a> {
    tag: u64,
    input: Input<'a>,
}

impl<'a> Cursor<'a> {
    #[inline(always)]
    fn new(bytes: &'a [u8]) -> Option<Self> {
        let mut input = Input(bytes);
        Some(Self {
            tag: if bytes.is_empty() {
                END
            } else {
                input.varint().ok().filter(|tag| *tag != END)?
            },
            input,
        })
    }

    #[inline(always)]
    fn value(&mut self) -> Option<Value<'a>> {
        let value = self.input.value(self.tag as u8 & 7).ok()?;
        *self = Self::new(self.input.0)?;
        Some(value)
    }

    #[inline(always)]
    fn value_or_zero(&mut self, field: &Field) -> Option<Value<'a>> {
        if self.tag == field.tag {
            self.value()
        } else {
            Some(Value::default())
        }
    }
}

impl<'a> Reader<'a> {
    /// False appends nothing. It then tries no other message of the record, so that no byte is read
    /// more than twice.
    pub(super) fn try_ordered(&mut self, message: usize, bytes: &'a [u8]) -> bool {
        let start = self.out.len();
        let entries = self.entries.len();
        self.is_ordered = self.is_ordered && self.ordered(message, bytes, self.depth + 1).is_some();
        if !self.is_ordered {
            self.out.truncate(start);
            self.entries.truncate(entries);
        }
        self.is_ordered
    }

    fn ordered(&mut self, message: usize, bytes: &'a [u8], depth: usize) -> Option<()> {
        let plan = self
            .schema
            .messages
            .get(message)
            .filter(|_| depth <= MAX_DEPTH)?;
        let mut cursor = Cursor::new(bytes)?;
        match plan.known {
            None => self.ordered_fields(plan, &mut cursor, depth)?,
            Some(known) if plan.has_oneof || known == WellKnown::Value => return None,
            Some(WellKnown::Wrapper | WellKnown::Document) => {
                self.ordered_field(plan.fields.first()?, &mut cursor, depth)?
            }
            Some(known) => {
                let mut values = [Value::default(); 4];
                for (value, field) in values.iter_mut().zip(&plan.fields) {
                    *value = cursor.value_or_zero(field)?;
                }
                known
                    .write(
                        |field| values.get(field as usize).copied().unwrap_or_default(),
                        self.out,
                    )
                    .ok()?;
            }
        }
        self.check_size().ok().filter(|()| cursor.tag == END)
    }

    #[inline(always)]
    fn ordered_fields(&mut self, plan: &Plan, cursor: &mut Cursor<'a>, depth: usize) -> Option<()> {
        let mut last_oneof = None;
        self.out.push(b'{');
        for field in &plan.fields {
            if field.oneof.is_some()
                && cursor.tag == field.tag
                && std::mem::replace(&mut last_oneof, field.oneof) >= field.oneof
            {
                return None;
            }
            append(self.out, &field.label);
            self.ordered_field(field, cursor, depth)?;
        }
        self.out.push(b'}');
        Some(())
    }

    #[inline(always)]
    fn ordered_field(
        &mut self,
        field: &Field,
        cursor: &mut Cursor<'a>,
        depth: usize,
    ) -> Option<()> {
        match (field.shape, field.kind) {
            (Shape::Optional, _) if cursor.tag != field.tag => append(self.out, &field.unset),
            (Shape::Map, Kind::Message(entry)) => {
                self.ordered_map(field.tag, entry, cursor, depth + 1)?
            }
            (Shape::List, kind) => {
                self.out.push(b'[');
                if let Kind::Number(number, wire_type) = kind
                    && cursor.tag == field.tag & !7 | u64::from(SIZED)
                {
                    self.packed(number, wire_type, cursor.value()?.bytes).ok()?;
                }
                while cursor.tag == field.tag {
                    self.ordered_value(kind, cursor.value()?, depth)?;
                    self.end_item().ok()?;
                }
                self.close(b']');
            }
            (_, kind) => self.ordered_value(kind, cursor.value_or_zero(field)?, depth)?,
        }
        Some(())
    }

    #[inline(always)]
    fn ordered_value(&mut self, kind: Kind, value: Value<'a>, depth: usize) -> Option<()> {
        match kind {
            Kind::Message(message) => self.ordered(message, value.bytes, depth + 1),
            _ => self.scalar(kind, value).ok(),
        }
    }

    #[inline(always)]
    fn ordered_map(
        &mut self,
        tag: u64,
        entry: usize,
        cursor: &mut Cursor<'a>,
        depth: usize,
    ) -> Option<()> {
        let plan = self
            .schema
            .messages
            .get(entry)
            .filter(|plan| depth <= MAX_DEPTH && !plan.has_oneof)?;
        let [key, value] = plan.fields.as_slice() else {
            return None;
        };
        let map = self.open_map();
        while cursor.tag == tag {
            let mut own = Cursor::new(cursor.value()?.bytes)?;
            let name = own.value_or_zero(key)?;
            let content = own.value_or_zero(value).filter(|_| own.tag == END)?;
            self.entry(key.kind, name, |reader| {
                reader
                    .ordered_value(value.kind, content, depth)
                    .ok_or(MISFIT)
            })
            .ok()?;
        }
        self.close_map(map);
        Some(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::Reader;
    use crate::decode::Bytes;
    use crate::decode::protobuf::Schema;

    #[test]
    fn it_takes_fields_in_their_order_and_leaves_others() {
        let text = "syntax = 'proto3'; message M { int32 id = 1; repeated int32 sizes = 2; \
                    map<string, int32> stock = 3; M next = 4; }";
        let schema = Schema::parse(text, &[], Bytes::Base64).unwrap();
        let read = |bytes: &[u8]| {
            let mut out = Vec::new();
            let is_taken =
                Reader::new(&schema, &mut out).try_ordered(*schema.top.first().unwrap(), bytes);
            (is_taken, String::from_utf8(out).unwrap())
        };
        let json = r#"{"id":7,"sizes":[1,2],"stock":{"a":3},"next":{"id":0,"sizes":[],"stock":{},"next":null}}"#;
        assert_eq!(
            read(b"\x08\x07\x12\x02\x01\x02\x1a\x05\x0a\x01a\x10\x03\x22\x00"),
            (true, json.to_owned())
        );
        assert_eq!(read(b"\x12\x02\x01\x02\x08\x07"), (false, String::new()));
    }
}
