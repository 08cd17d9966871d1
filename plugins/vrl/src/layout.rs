//! Most JSON records have the same names in the same order as an earlier one. A map then needs to
//! decode, sort and escape no name. `weir_formats::Picker` cannot do this, because it does not tell
//! whether a record has other fields.

use std::cell::OnceCell;
use std::ops::Range;

use serde::de::IgnoredAny;
use vrl::compiler::Program;
use weir_formats::json;

use crate::splice::Template;
use crate::uses::Uses;
use crate::{input, numbers};

const MAX_LAYOUTS: usize = 8;
/// Once there are that many, one in so many unknown layouts replaces the oldest.
const LEARN_EVERY: usize = 64;
/// A larger record would keep too much memory.
const MAX_RECORD_BYTES: usize = 64 << 10;

#[derive(Default)]
pub(crate) struct Layouts {
    known: Vec<Layout>,
    misses: usize,
    /// Of the current record, in its order.
    values: Vec<Place>,
}

struct Layout {
    text: json::Layout,
    /// Sorted by name.
    members: Vec<Member>,
    template: OnceCell<Option<Template>>,
}

pub(crate) struct Member {
    pub(crate) name: String,
    /// `"name":` as the output spells it.
    pub(crate) label: Vec<u8>,
    pub(crate) is_used: bool,
    /// The index of its value.
    pub(crate) index: usize,
}

#[derive(Clone)]
pub(crate) struct Place {
    pub(crate) written: Range<usize>,
    /// The end of the part that the output can copy, if the value needs no other change.
    pub(crate) spelt_end: Option<usize>,
}

impl Layouts {
    /// The members of a valid object with a known layout, sorted by name. Each comes with its value as
    /// written, and as the output spells it if that is a plain copy.
    pub(crate) fn members<'a>(
        &'a mut self,
        record: &'a str,
        uses: &Uses,
    ) -> Option<impl ExactSizeIterator<Item = (&'a Member, &'a str, Option<&'a str>)> + use<'a>> {
        let Some(found) = self.known.iter().position(|layout| layout.cut(record, &mut self.values).is_some()) else {
            self.learn(record, uses);
            return None;
        };
        let values = &self.values;
        Some(self.known.get(found)?.members.iter().map(move |member| {
            let Place { written, spelt_end } = values.get(member.index).cloned().unwrap_or(Place { written: 0..0, spelt_end: None });
            let spelt = spelt_end.and_then(|end| record.get(written.start..end));
            (member, record.get(written).unwrap_or_default(), spelt)
        }))
    }

    /// For a program that only moves fields. See [`Template::fill`].
    pub(crate) fn splice(&mut self, program: &Program, record: &str, out: &mut Vec<u8>) -> Option<()> {
        let layout = self.known.iter().find(|layout| layout.cut(record, &mut self.values).is_some())?;
        layout.template.get_or_init(|| Template::learn(program, &layout.members)).as_ref()?.fill(record, &self.values, out)
    }

    fn learn(&mut self, record: &str, uses: &Uses) {
        self.misses = (self.misses + 1) % LEARN_EVERY;
        if record.len() <= MAX_RECORD_BYTES
            && (self.known.len() < MAX_LAYOUTS || self.misses == 0)
            && let Some(layout) = Layout::of(record.as_bytes(), uses)
        {
            self.known.truncate(MAX_LAYOUTS - 1);
            self.known.insert(0, layout);
        }
    }
}

impl Layout {
    fn of(record: &[u8], uses: &Uses) -> Option<Self> {
        let values: Vec<&str> = json::members(record).ok()?.map(|(_, value)| value).collect();
        let mut text = json::Layout::default();
        text.learn_members(record, values.iter().copied());
        let members = input::members(record).ok()?.into_iter().map(|(name, value)| {
            let mut label = Vec::new();
            json::write_text(&name, &mut label);
            label.push(b':');
            let index = values.binary_search_by_key(&value.as_ptr(), |value| value.as_ptr()).ok()?;
            Some(Member { is_used: uses.field(&name).is_some(), name: name.into_owned(), label, index })
        });
        Some(Self { text, template: OnceCell::new(), members: members.collect::<Option<_>>()? })
    }

    /// Fails unless the record has this layout, and valid values.
    fn cut(&self, record: &str, values: &mut Vec<Place>) -> Option<()> {
        values.clear();
        let end = self.text.walk(record.as_bytes(), 0, |start, ()| {
            let (length, spelt) = first_value(record.as_bytes().get(start..)?)?;
            values.push(Place { written: start..start + length, spelt_end: spelt.map(|length| start + length) });
            Some(start + length)
        })?;
        (end == record.len()).then_some(())
    }
}

/// The length of the value that a text begins with, and of the part that the output can copy.
#[inline(always)]
fn first_value(text: &[u8]) -> Option<(usize, Option<usize>)> {
    let plain = match text {
        [b'"', inside @ ..] => plain_text(inside).map(|length| (length + 2, Some(length + 2))),
        [b't', b'r', b'u', b'e', ..] | [b'n', b'u', b'l', b'l', ..] => Some((4, Some(4))),
        [b'f', b'a', b'l', b's', b'e', ..] => Some((5, Some(5))),
        [b'-' | b'0'..=b'9', ..] => numbers::plain_decimal(text),
        [b'{' | b'[', ..] => None,
        _ => return None,
    };
    plain.or_else(|| Some((other_value(text)?, None)))
}

#[inline(never)]
fn other_value(text: &[u8]) -> Option<usize> {
    let mut values = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}

/// The bytes before the closing quote, if none is a backslash or a control character.
#[inline(always)]
fn plain_text(bytes: &[u8]) -> Option<usize> {
    Some(json::plain_text(bytes, 0)).filter(|end| bytes.get(*end) == Some(&b'"'))
}
