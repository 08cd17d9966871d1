//! Cuts a JSON record into its values. Most records have the same names in the same order as an
//! earlier one, and so share its [`Order`].

use std::cell::OnceCell;

use weir_formats::json::{self, quick};
use weir_formats::short::{Interner, append};

use crate::input::{Form, ValueLocation};
use crate::order::Order;
use crate::paths::Span;
use crate::splice::Template;
use crate::uses::Named;
use crate::{decode, numbers};

/// All layouts are forgotten when they are so many, or when their names have this size together.
const MAX_LAYOUTS: usize = 1024;
const MAX_NAME_BYTES: usize = 256 << 10;
/// With more white space for each value, the text between them would take too much memory.
const MAX_GAP_BYTES: usize = 32;
/// It ends a name, and no text has it.
const NAME_END: u8 = u8::MAX;

#[derive(Default)]
pub(crate) struct Layouts {
    /// The names of each known layout.
    keys: Interner,
    known: Vec<Layout>,
    /// The index of the last record's.
    last: usize,
    key: Vec<u8>,
}

pub(crate) struct Layout {
    /// It is learnt from the second record, because some names never come again. A value that the
    /// program names has the place of its field.
    text: OnceCell<json::Layout<Option<usize>>>,
    pub(crate) order: Order,
    pub(crate) template: OnceCell<Option<Template>>,
}

impl Layouts {
    /// Checks that the record is an object, replaces `values`, and sets the `spans` of the
    /// program's paths.
    #[inline]
    pub(crate) fn cut(
        &mut self,
        record: &str,
        program: &Named,
        values: &mut Vec<ValueLocation>,
        spans: &mut [Span],
    ) -> Result<&Layout, String> {
        let fits = self
            .known
            .get(self.last)
            .and_then(|last| last.cut(record, program, values, spans))
            .is_some();
        if !fits {
            self.last = self.find(record, program, values)?;
        }
        let layout = self.known.get(self.last).ok_or("the layout is missing")?;
        if !fits {
            layout
                .find_paths(record, program, values, spans)
                .ok_or("a value is not valid JSON")?;
        }
        Ok(layout)
    }

    #[inline(never)]
    fn find(
        &mut self,
        record: &str,
        program: &Named,
        values: &mut Vec<ValueLocation>,
    ) -> Result<usize, String> {
        if self.scan(record, values).is_none() {
            self.scan_fully(record, values)?;
        }
        if let Some((index, layout)) = self
            .keys
            .get(&self.key)
            .and_then(|index| Some((index, self.known.get(index)?)))
        {
            layout.text.get_or_init(|| {
                let mut text = json::Layout::default();
                if record.len()
                    <= self.key.len()
                        + values
                            .iter()
                            .map(|value| value.written.len() + MAX_GAP_BYTES)
                            .sum::<usize>()
                {
                    let mut notes =
                        Vec::from_iter(values.iter().map(|value| (value.written.clone(), None)));
                    for (place, index) in layout.order.named.iter().enumerate() {
                        index
                            .and_then(|index| notes.get_mut(index))
                            .into_iter()
                            .for_each(|(_, note)| *note = Some(place));
                    }
                    text.learn(record.as_bytes(), notes);
                }
                text
            });
            return Ok(index);
        }
        if self.known.len() == MAX_LAYOUTS || self.keys.bytes() > MAX_NAME_BYTES {
            (self.keys, self.known) = Default::default();
        }
        let names = self
            .key
            .split(|byte| *byte == NAME_END)
            .take(values.len())
            .map(|name| str::from_utf8(name).unwrap_or_default());
        self.known.push(Layout {
            text: OnceCell::new(),
            order: Order::new(names.enumerate().collect(), program),
            template: OnceCell::new(),
        });
        Ok(self.keys.add(&self.key))
    }

    /// Sets the key and the values of an ordinary object.
    fn scan(&mut self, record: &str, values: &mut Vec<ValueLocation>) -> Option<()> {
        self.key.clear();
        values.clear();
        quick::members(record, |name, written, is_plain| {
            append(&mut self.key, name);
            self.key.push(NAME_END);
            values.push(locate(record, written, is_plain));
            Some(())
        })
    }

    fn scan_fully(&mut self, record: &str, values: &mut Vec<ValueLocation>) -> Result<(), String> {
        self.key.clear();
        values.clear();
        for (name, written) in json::members(record.as_bytes())? {
            self.key
                .extend(decode::unicode(name)?.bytes().chain([NAME_END]));
            values.push(locate(record, written, false));
        }
        Ok(())
    }
}

impl Layout {
    pub(crate) fn has_repeated(&self) -> bool {
        self.text.get().is_some()
    }

    /// Fails unless the record has this layout, and valid values.
    #[inline(always)]
    fn cut(
        &self,
        text: &str,
        program: &Named,
        values: &mut Vec<ValueLocation>,
        spans: &mut [Span],
    ) -> Option<()> {
        let record = text.as_bytes();
        values.clear();
        let end = self.text.get()?.walk(record, 0, |start, place| {
            let rest = record.get(start..)?;
            let (length, form) = match rest.first()? {
                b'-' | b'0'..=b'9'
                    if let Some((length, spelt)) = numbers::plain_decimal(record, start) =>
                {
                    (length, spelt.map_or(Form::Other, Form::Spelt))
                }
                first @ (b'{' | b'[')
                    if let Some(field) = place.and_then(|place| program.fields.get(place)) =>
                {
                    field
                        .paths
                        .find(text, start, spans)
                        .map(|(end, is_plain)| (end - start, form(*first, end - start, is_plain)))?
                }
                first => quick::value(record, start)
                    .map(|(end, is_plain)| (end - start, form(*first, end - start, is_plain)))?,
            };
            values.push(ValueLocation {
                written: start..start + length,
                form,
            });
            Some(start + length)
        })?;
        (end == record.len()).then_some(())
    }

    /// For a record that was cut before its layout was known.
    #[inline(never)]
    fn find_paths(
        &self,
        record: &str,
        program: &Named,
        values: &[ValueLocation],
        spans: &mut [Span],
    ) -> Option<()> {
        for (field, index) in program
            .fields
            .iter()
            .zip(&self.order.named)
            .filter(|(field, _)| !field.reads.is_empty())
        {
            if let Some(ValueLocation {
                written,
                form: Form::Nested | Form::Other,
            }) = index.and_then(|index| values.get(index))
            {
                field.paths.find(record, written.start, spans)?;
            }
        }
        Some(())
    }
}

/// Locates the JSON value `written`, which must be a slice of `record`.
#[inline(always)]
fn locate(record: &str, written: &str, is_plain: bool) -> ValueLocation {
    let start = json::range_in(record.as_bytes(), written).start;
    let bytes = written.as_bytes();
    let form = match bytes.first() {
        Some(b'-' | b'0'..=b'9') => numbers::plain_decimal(record.as_bytes(), start)
            .and_then(|(_, spelt)| spelt)
            .map_or(Form::Other, Form::Spelt),
        first => form(first.copied().unwrap_or_default(), bytes.len(), is_plain),
    };
    ValueLocation {
        written: start..start + bytes.len(),
        form,
    }
}

/// For all but numbers without an exponent.
#[inline(always)]
fn form(first: u8, length: usize, is_plain: bool) -> Form {
    match first {
        _ if !is_plain => Form::Other,
        b'{' | b'[' => Form::Nested,
        _ => Form::Spelt(length),
    }
}
