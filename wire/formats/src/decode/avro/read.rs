//! Walks one datum along its schema. No count or length in the datum reserves memory, and each step
//! takes a byte or counts towards a limit.

use std::ops::Range;

use super::{Field, MAX_DEPTH, MAX_EMPTY_VALUES, Meaning, Node, Schema};
use crate::decode::{MAX_OUTPUT_BYTES, TOO_LARGE, scalar};
use crate::json;
use crate::short::append;

type Step<T = ()> = Result<T, &'static str>;

const TOO_SHORT: &str = "it ends too early";
const NO_UTF8: &str = "a string is not UTF-8";

pub(super) struct Reader<'a> {
    named: &'a [Node],
    input: Input<'a>,
    out: &'a mut Vec<u8>,
    depth: usize,
    empty_values: usize,
    /// Whether a field of the outermost record has held JSON text, which is copied as it is written.
    has_outer_document: bool,
}

impl<'a> Reader<'a> {
    /// Fails unless `read` takes all bytes.
    pub(super) fn read_all<T>(
        schema: &'a Schema,
        bytes: &'a [u8],
        out: &'a mut Vec<u8>,
        read: impl FnOnce(&mut Self) -> Step<T>,
    ) -> Result<T, String> {
        let mut reader = Self {
            named: &schema.named,
            input: Input(bytes),
            out,
            depth: 0,
            empty_values: 0,
            has_outer_document: false,
        };
        let read = read(&mut reader).and_then(|read| reader.input.end().and(Ok(read)));
        read.map_err(|why| {
            format!(
                "its Avro cannot be read after byte {}: {why}",
                bytes.len() - reader.input.0.len()
            )
        })
    }

    /// See [`Schema::write_fields`].
    pub(super) fn each_field(
        &mut self,
        root: &Node,
        fields: &[Field],
        mut found: impl FnMut(&str, Range<usize>),
    ) -> Step<bool> {
        if let Node::Union(branches) = root
            && matches!(self.input.choice(branches)?, None | Some(Node::Null))
        {
            return Err("its value is null instead of a record");
        }
        for Field { name, node, .. } in fields {
            let start = self.out.len();
            self.member(node)?;
            found(name, start..self.out.len());
        }
        Ok(!self.has_outer_document)
    }

    pub(super) fn value(&mut self, mut node: &Node) -> Step {
        if let Node::Union(branches) = node {
            node = self
                .input
                .choice(branches)?
                .ok_or("a union has no such branch")?;
        }
        let input = &mut self.input;
        let out = &mut *self.out;
        match node {
            Node::Null => out.extend_from_slice(b"null"),
            Node::Boolean => match input.array()? {
                [0] => out.extend_from_slice(b"false"),
                [1] => out.extend_from_slice(b"true"),
                _ => return Err("a boolean is neither 0 nor 1"),
            },
            Node::Int => append(out, itoa::Buffer::new().format(input.int()?).as_bytes()),
            Node::Long => append(out, itoa::Buffer::new().format(input.long()?).as_bytes()),
            Node::Float => scalar::write_float(f32::from_le_bytes(input.array()?), out),
            Node::Double => scalar::write_float(f64::from_le_bytes(input.array()?), out),
            Node::String(_) => json::write_utf8(input.bytes()?, out).ok_or(NO_UTF8)?,
            Node::Document => {
                self.has_outer_document |= self.depth == 0;
                scalar::write_document(input.string()?, out);
            }
            Node::Temporal(temporal) => temporal.write(input.long()?, out),
            Node::Bytes(None, meaning) => write_bytes(input.bytes()?, *meaning, out)?,
            Node::Bytes(Some(size), meaning) => write_bytes(input.take(*size)?, *meaning, out)?,
            Node::VariableDecimal => {
                let scale = input.long()?;
                scalar::write_decimal(input.bytes()?, scale, out)?;
            }
            Node::Enum(symbols) => {
                out.extend_from_slice(input.choice(symbols)?.ok_or("an enum has no such symbol")?)
            }
            Node::Array(item) => self.nested(*b"[]", |reader| reader.blocks(item, false))?,
            Node::Map(item) => self.nested(*b"{}", |reader| reader.blocks(item, true))?,
            Node::Record(fields) => self.nested(*b"{}", |reader| reader.fields(fields))?,
            Node::Named(index) => {
                self.value(self.named.get(*index).ok_or("a type is not defined")?)?
            }
            Node::Branch(index, name) => {
                self.nested(*b"{}", |reader| reader.named_fields(*index, name))?
            }
            Node::Union(_) => return Err("a union holds a union"),
        }
        Ok(())
    }

    fn nested(&mut self, [open, close]: [u8; 2], inside: impl FnOnce(&mut Self) -> Step) -> Step {
        self.depth += 1;
        if self.depth > MAX_DEPTH {
            return Err("it is nested more than 100 levels deep");
        }
        self.out.push(open);
        inside(self)?;
        self.out.push(close);
        self.depth -= 1;
        Ok(())
    }

    fn fields(&mut self, fields: &[Field]) -> Step {
        for field in fields {
            append(self.out, &field.label);
            self.member(&field.node)?;
        }
        Ok(())
    }

    fn named_fields(&mut self, index: usize, name: &[u8]) -> Step {
        let Some(Node::Record(fields)) = self.named.get(index) else {
            return Err("a type is not defined");
        };
        self.out.extend_from_slice(name);
        self.out.extend((!fields.is_empty()).then_some(b','));
        self.fields(fields)
    }

    /// The items of an array or a map.
    fn blocks(&mut self, item: &Node, has_keys: bool) -> Step {
        let start = self.out.len();
        loop {
            let count = self.input.long()?;
            if count == 0 {
                return Ok(());
            } else if count < 0 {
                let _bytes_of_block = self.input.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                if self.out.len() > start {
                    self.out.push(b',');
                }
                if has_keys {
                    json::write_text(self.input.string()?, self.out);
                    self.out.push(b':');
                }
                self.member(item)?;
            }
        }
    }

    /// A field or an item.
    #[inline]
    fn member(&mut self, node: &Node) -> Step {
        let left = self.input.0.len();
        if self.out.len() > MAX_OUTPUT_BYTES {
            return Err(TOO_LARGE);
        }
        self.value(node)?;
        self.empty_values += usize::from(self.input.0.len() == left);
        if self.empty_values > MAX_EMPTY_VALUES {
            Err("more than 65,536 of its values are encoded in zero bytes")
        } else {
            Ok(())
        }
    }
}

/// The one that a value of a union has.
pub(super) fn branch<'a>(value: &[u8], branches: &'a [Node]) -> Option<&'a Node> {
    Input(value).choice(branches).ok()?
}

fn write_bytes(bytes: &[u8], meaning: Meaning, out: &mut Vec<u8>) -> Step {
    let mut input = Input(bytes);
    match meaning {
        Meaning::Plain(spelling) => spelling.write(bytes, out),
        Meaning::Decimal(scale, _) => scalar::write_decimal(bytes, scale, out)?,
        Meaning::BigDecimal => {
            scalar::write_decimal(input.bytes()?, input.long()?, out).and(input.end())?
        }
        Meaning::Uuid => {
            json::write_text(&crate::spell_uuid(u128::from_be_bytes(input.array()?)), out)
        }
        Meaning::Duration => crate::decode::temporal::write_interval(
            [input.array()?, input.array()?, input.array()?],
            out,
        ),
    }
    Ok(())
}

/// The bytes that are left.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    /// A zigzag number, seven bits in each byte.
    #[inline(always)]
    fn long(&mut self) -> Step<i64> {
        // Avro encodes most string lengths and union indexes in one byte, which needs no loop.
        let bits = match *self.0 {
            [byte @ ..0x80, ref rest @ ..] => {
                self.0 = rest;
                byte.into()
            }
            _ => self.varint()?,
        };
        Ok((bits >> 1).cast_signed() ^ -(bits & 1).cast_signed())
    }

    /// Reads a variable-length integer of any size, without decoding its zigzag sign.
    fn varint(&mut self) -> Step<u64> {
        let mut bits = 0_u64;
        for shift in (0..64).step_by(7) {
            let [byte] = self.array()?;
            bits |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 && (shift < 63 || byte < 2) {
                return Ok(bits);
            }
        }
        Err("a number has more than 64 bits")
    }

    #[inline]
    fn int(&mut self) -> Step<i32> {
        self.long()?
            .try_into()
            .map_err(|_| "an int has more than 32 bits")
    }

    /// The one of `all` whose index comes next.
    #[inline(always)]
    fn choice<'t, T>(&mut self, all: &'t [T]) -> Step<Option<&'t T>> {
        Ok(usize::try_from(self.long()?)
            .ok()
            .and_then(|index| all.get(index)))
    }

    #[inline(always)]
    fn bytes(&mut self) -> Step<&'a [u8]> {
        let length = self.long()?;
        self.take(length.try_into().map_err(|_| "a length is negative")?)
    }

    #[inline]
    fn string(&mut self) -> Step<&'a str> {
        json::utf8(self.bytes()?).map_err(|_| NO_UTF8)
    }

    #[inline]
    fn take(&mut self, length: usize) -> Step<&'a [u8]> {
        self.0.split_off(..length).ok_or(TOO_SHORT)
    }

    #[inline]
    fn array<const N: usize>(&mut self) -> Step<[u8; N]> {
        let (first, rest) = self.0.split_first_chunk().ok_or(TOO_SHORT)?;
        self.0 = rest;
        Ok(*first)
    }

    fn end(&self) -> Step {
        if self.0.is_empty() {
            Ok(())
        } else {
            Err("bytes are left over")
        }
    }
}
