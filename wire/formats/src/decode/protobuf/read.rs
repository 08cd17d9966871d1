//! Walks one record along its schema. Fields come in any order and any number of times, so it first
//! lists the values of a message, and then writes each field. Each listed value has taken two bytes
//! of the record.

mod ordered;

use std::collections::BTreeMap;
use std::ops::Range;

use super::wire::{Input, SIZED, Step, Value, zigzag};
use super::{Field, Kind, MAX_DEPTH, Number, Plan, Schema, Shape, WellKnown};
use crate::decode::{MAX_OUTPUT_BYTES, TOO_LARGE, scalar};
use crate::json;
use crate::short::append;

/// Enough for most records, and small enough for a quick allocation.
const USUAL_VALUES: usize = 32;
const MISFIT: &str = "a field's type differs from the type in its schema";

/// Some of [`Reader::values`].
type Values = Range<usize>;

/// Where a map's entries begin in the output, and how many entries the maps around it have.
#[derive(Clone, Copy)]
struct OpenMap {
    start: usize,
    outer: usize,
}

pub(super) struct Reader<'a> {
    schema: &'a Schema,
    /// Those of the current message, behind those of the messages around it.
    values: Vec<Value<'a>>,
    /// Likewise for maps: where each written entry begins, where its value begins, and where it
    /// ends.
    entries: Vec<[usize; 3]>,
    out: &'a mut Vec<u8>,
    depth: usize,
    /// False once the fast path has given up.
    is_ordered: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(schema: &'a Schema, out: &'a mut Vec<u8>) -> Self {
        Self {
            schema,
            values: Vec::new(),
            entries: Vec::new(),
            out,
            depth: 0,
            is_ordered: true,
        }
    }

    pub(super) fn read_object(mut self, message: usize, bytes: &'a [u8]) -> Result<(), String> {
        if self.try_ordered(message, bytes) {
            Ok(())
        } else {
            self.read(message, bytes, Self::object)
        }
    }

    pub(super) fn read(
        mut self,
        message: usize,
        bytes: &'a [u8],
        write: impl FnOnce(&mut Self, &'a Plan, Values) -> Step,
    ) -> Result<(), String> {
        self.values.reserve(USUAL_VALUES);
        self.values.push(Value {
            bytes,
            ..Value::default()
        });
        self.inside(message, 0..1, write)
            .map_err(|why| format!("its Protobuf cannot be read: {why}"))
    }

    /// Lists the values of a message by field. Several parts make one message.
    fn inside(
        &mut self,
        message: usize,
        parts: Values,
        write: impl FnOnce(&mut Self, &'a Plan, Values) -> Step,
    ) -> Step {
        let plan = self
            .schema
            .messages
            .get(message)
            .ok_or("a message is not defined")?;
        let start = self.values.len();
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err("it is nested more than 100 levels deep");
        }
        parts
            .into_iter()
            .try_for_each(|part| self.list(plan, Input(self.value(part).bytes)))?;
        if plan.has_oneof {
            self.choose(plan, start);
        }
        if let Some(own) = self
            .values
            .get_mut(start..)
            .filter(|own| !own.is_sorted_by_key(|value| value.field))
        {
            own.sort_by_key(|value| value.field);
        }
        write(self, plan, start..self.values.len())?;
        self.values.truncate(start);
        self.depth -= 1;
        self.check_size()
    }

    /// Like every reader of Protobuf, it skips a number that the schema lacks.
    #[inline(always)]
    fn list(&mut self, plan: &Plan, mut input: Input<'a>) -> Step {
        while !input.0.is_empty() {
            let tag = input.varint()?;
            let number = tag >> 3;
            let value = input.value(tag as u8 & 7)?;
            let usual = number.checked_sub(1).ok_or("a field has the number 0")? as usize;
            let index = match plan.fields.get(usual) {
                Some(field) if field.number == number => usual,
                _ => plan
                    .fields
                    .binary_search_by_key(&number, |field| field.number)
                    .unwrap_or(usize::MAX),
            };
            let Some(field) = plan.fields.get(index) else {
                continue;
            };
            if tag != field.tag && (value.wire_type, field.shape) != (SIZED, Shape::List) {
                return Err(MISFIT);
            }
            self.values.push(Value {
                field: index as u32,
                ..value
            });
        }
        Ok(())
    }

    /// A member of a `oneof` clears all that came before it in other members.
    fn choose(&mut self, plan: &Plan, start: usize) {
        const CLEARED: u32 = u32::MAX;
        let own = self.values.split_at_mut(start).1;
        let oneof = |value: &Value<'_>| plan.fields.get(value.field as usize)?.oneof;
        if own
            .iter()
            .filter_map(oneof)
            .is_sorted_by(|one, next| one < next)
        {
            return;
        }
        let mut chosen = BTreeMap::new();
        for value in own.iter_mut().rev() {
            if let Some(last) = oneof(value)
                .map(|oneof| chosen.entry(oneof).or_insert(value.field))
                .filter(|last| **last != value.field)
            {
                (*last, value.field) = (CLEARED, CLEARED);
            }
        }
    }

    fn object(&mut self, plan: &'a Plan, mut values: Values) -> Step {
        let only = match plan.known {
            None => return self.fields(plan, values, |_, _| ()),
            Some(WellKnown::Wrapper | WellKnown::Document) => 0,
            Some(WellKnown::Value) => values
                .clone()
                .next()
                .map_or(0, |first| self.value(first).field),
            Some(known) => {
                let own = self.values.get(values).unwrap_or_default();
                return known.write(
                    |field| {
                        own.iter()
                            .rfind(|value| value.field == field)
                            .copied()
                            .unwrap_or_default()
                    },
                    self.out,
                );
            }
        };
        self.field(
            plan.fields.get(only as usize).ok_or(MISFIT)?,
            self.take(only, &mut values),
        )
    }

    #[inline]
    pub(super) fn fields(
        &mut self,
        plan: &'a Plan,
        mut values: Values,
        mut found: impl FnMut(&str, Range<usize>),
    ) -> Step {
        self.out.push(b'{');
        for (index, field) in (0..).zip(&plan.fields) {
            append(self.out, &field.label);
            let start = self.out.len();
            self.field(field, self.take(index, &mut values))?;
            found(&field.name, start..self.out.len());
        }
        self.out.push(b'}');
        Ok(())
    }

    /// The values of one field, from the start of `left`.
    #[inline(always)]
    fn take(&self, field: u32, left: &mut Values) -> Values {
        let start = left.start;
        while left.start < left.end && self.value(left.start).field == field {
            left.start += 1;
        }
        start..left.start
    }

    #[inline(always)]
    fn value(&self, at: usize) -> Value<'a> {
        self.values.get(at).copied().unwrap_or_default()
    }

    #[inline(always)]
    fn field(&mut self, field: &Field, values: Values) -> Step {
        match (field.shape, field.kind) {
            (Shape::Optional, _) if values.is_empty() => append(self.out, &field.unset),
            (Shape::Map, Kind::Message(entry)) => self.map(entry, values)?,
            (Shape::List, kind) => self.items(kind, values)?,
            (_, kind) => self.single(kind, values)?,
        }
        Ok(())
    }

    /// The last value counts, but the parts of a message merge.
    #[inline(always)]
    fn single(&mut self, kind: Kind, values: Values) -> Step {
        let last = self.last(values.clone());
        match kind {
            Kind::Message(message)
                if values.len() == 1 && self.try_ordered(message, last.bytes) =>
            {
                Ok(())
            }
            Kind::Message(message) => self.inside(message, values, Self::object),
            _ => self.scalar(kind, last),
        }
    }

    #[inline(always)]
    fn last(&self, mut values: Values) -> Value<'a> {
        values
            .next_back()
            .map(|at| self.value(at))
            .unwrap_or_default()
    }

    #[inline(always)]
    fn scalar(&mut self, kind: Kind, value: Value<'_>) -> Step {
        match kind {
            Kind::Number(number, _) => self.number(number, value.bits),
            Kind::String => json::write_text(
                json::utf8(value.bytes).map_err(|_| "a string is not UTF-8")?,
                self.out,
            ),
            Kind::Bytes => self.schema.bytes.write(value.bytes, self.out),
            Kind::Message(_) => return Err(MISFIT),
        }
        Ok(())
    }

    fn items(&mut self, kind: Kind, values: Values) -> Step {
        self.out.push(b'[');
        for at in values {
            if let (
                Kind::Number(number, wire_type),
                Value {
                    wire_type: SIZED,
                    bytes,
                    ..
                },
            ) = (kind, self.value(at))
            {
                self.packed(number, wire_type, bytes)?;
            } else {
                self.single(kind, at..at + 1)?;
                self.end_item()?;
            }
        }
        self.close(b']');
        Ok(())
    }

    fn packed(&mut self, number: Number, wire_type: u8, bytes: &[u8]) -> Step {
        let mut items = Input(bytes);
        while !items.0.is_empty() {
            self.number(number, items.value(wire_type)?.bits);
            self.end_item()?;
        }
        Ok(())
    }

    fn map(&mut self, entry: usize, values: Values) -> Step {
        let map = self.open_map();
        for at in values {
            self.inside(entry, at..at + 1, |reader, plan, mut own| {
                let [key, value] = plan.fields.as_slice() else {
                    return Err(MISFIT);
                };
                reader.entry(key.kind, reader.last(reader.take(0, &mut own)), |reader| {
                    reader.single(value.kind, own)
                })
            })?;
        }
        self.close_map(map);
        Ok(())
    }

    #[inline(always)]
    fn open_map(&mut self) -> OpenMap {
        self.out.push(b'{');
        OpenMap {
            start: self.out.len(),
            outer: self.entries.len(),
        }
    }

    /// The key becomes a string.
    #[inline(always)]
    fn entry(&mut self, kind: Kind, key: Value<'_>, value: impl FnOnce(&mut Self) -> Step) -> Step {
        let begin = self.out.len();
        let quote = (kind != Kind::String).then_some(b'"');
        self.out.extend(quote);
        self.scalar(kind, key)?;
        self.out.extend(quote);
        self.out.push(b':');
        let label = self.out.len();
        value(self)?;
        self.end_item()?;
        self.entries.push([begin, label, self.out.len()]);
        Ok(())
    }

    /// Sorts its entries by key. The last entry of a key counts.
    fn close_map(&mut self, OpenMap { start, outer }: OpenMap) {
        let own = self.entries.split_at_mut(outer).1;
        let written = self.out.as_slice();
        let label = |&[begin, label, _]: &[usize; 3]| written.get(begin..label);
        if !own.is_sorted_by(|one, next| label(one) < label(next)) {
            own.sort_by_key(label);
            let mut sorted = Vec::with_capacity(written.len() - start);
            for &[begin, _, end] in own
                .chunk_by(|one, next| label(one) == label(next))
                .filter_map(<[_]>::last)
            {
                sorted.extend_from_slice(written.get(begin..end).unwrap_or_default());
            }
            self.out.truncate(start);
            self.out.append(&mut sorted);
        }
        self.entries.truncate(outer);
        self.close(b'}');
    }

    fn number(&mut self, number: Number, bits: u64) {
        let mut digits = itoa::Buffer::new();
        let out = &mut *self.out;
        let whole = match number {
            Number::Boolean => {
                return out.extend_from_slice(if bits == 0 { b"false" } else { b"true" });
            }
            Number::Float => return scalar::write_float(f32::from_bits(bits as u32), out),
            Number::Double => return scalar::write_float(f64::from_bits(bits), out),
            Number::Uint64 => return out.extend_from_slice(digits.format(bits).as_bytes()),
            Number::Enum(index) => match self
                .schema
                .enums
                .get(index)
                .and_then(|names| names.get(&(bits as i32)))
            {
                Some(name) => return out.extend_from_slice(name),
                None => return json::write_text(digits.format(bits as i32), out),
            },
            Number::Int32 => (bits as i32).into(),
            Number::Int64 => bits.cast_signed(),
            Number::Uint32 => (bits as u32).into(),
            Number::Zigzag32 => zigzag((bits as u32).into()),
            Number::Zigzag64 => zigzag(bits),
        };
        out.extend_from_slice(digits.format(whole).as_bytes());
    }

    fn end_item(&mut self) -> Step {
        self.out.push(b',');
        self.check_size()
    }

    fn close(&mut self, bracket: u8) {
        self.out.pop_if(|last| *last == b',');
        self.out.push(bracket);
    }

    fn check_size(&self) -> Step {
        if self.out.len() > MAX_OUTPUT_BYTES {
            Err(TOO_LARGE)
        } else {
            Ok(())
        }
    }
}
