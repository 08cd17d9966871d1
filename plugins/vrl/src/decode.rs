//! Makes VRL's values of JSON that was checked.

use std::borrow::Cow;

use bytestring::ByteString;
use vrl::path::OwnedSegment;
use vrl::prelude::NotNan;
use vrl::value::{ObjectMap, Value};
use weir_formats::json::{self, Cursor, quick};
use weir_formats::short::is_same;
use weir_formats::{Value as Written, plain};

use crate::uses::Uses;
use crate::{nesting, numbers};

pub(crate) const NOT_UNICODE: &str = "the text is not valid Unicode";
/// The deepest nesting that is decoded without the full parser.
const USUAL_LEVELS: usize = 16;

/// The members of a nested object that the program does not use, sorted by name.
pub(crate) type Rest<'a> = Vec<(Cow<'a, str>, Unused<'a>)>;

#[derive(Debug)]
pub(crate) enum Unused<'a> {
    /// As written.
    Json(&'a str),
    /// The program uses some other fields of this object.
    Inside(Rest<'a>),
}

/// The text of a batch. A string that lies inside it needs no copy.
#[derive(Debug, Default)]
pub(crate) struct Text(pub(crate) ByteString);

impl Text {
    /// Takes the result of `json::value` or `csv::value`.
    pub(crate) fn value(&self, written: Option<Written>) -> Result<Value, String> {
        Ok(match written.ok_or(NOT_UNICODE)? {
            Written::Missing | Written::Null => Value::Null,
            Written::Boolean(word) => Value::Boolean(word == "true"),
            Written::Text(Cow::Borrowed(text)) => self.string(text),
            Written::Text(Cow::Owned(text)) => text.into(),
            // VRL reads `-0` as a float.
            Written::Number(number)
                if let Some(integer) =
                    plain::units(number.as_bytes(), 0).filter(|_| number != "-0") =>
            {
                Value::Integer(integer)
            }
            Written::Number(number)
                if let Some(Ok(float)) = plain::double(number.as_bytes()).map(NotNan::new) =>
            {
                Value::Float(float)
            }
            Written::Number(number) if let Ok(integer) = number.parse() => Value::Integer(integer),
            Written::Number(number) => {
                numbers::check(number)?;
                Value::Float(
                    number
                        .parse()
                        .ok()
                        .and_then(|float| NotNan::new(float).ok())
                        .ok_or("cannot read the number")?,
                )
            }
            Written::Nested(text) if let Some(value) = self.usual(&mut Cursor::new(text), 0) => {
                value
            }
            Written::Nested(text) => {
                numbers::check(text)?;
                serde_json::from_str(text)
                    .map_err(|error| format!("cannot read the value: {error}"))?
            }
        })
    }

    /// Decodes the cursor's next value in one pass. `None` leaves deep nesting, and any value that
    /// VRL cannot hold, to the full parser, which words the error.
    fn usual(&self, cursor: &mut Cursor<'_>, level: usize) -> Option<Value> {
        match cursor.peek()? {
            b'{' | b'[' if level == USUAL_LEVELS => None,
            b'{' => {
                let mut fields = ObjectMap::new();
                cursor.enter();
                while cursor.has_more(b'}')? {
                    let name = unicode(cursor.name()?).ok()?;
                    fields.insert(name.as_ref().into(), self.usual(cursor, level + 1)?);
                }
                Some(Value::Object(fields))
            }
            b'[' => {
                let mut items = Vec::new();
                cursor.enter();
                while cursor.has_more(b']')? {
                    items.push(self.usual(cursor, level + 1)?);
                }
                Some(items.into())
            }
            _ => match cursor.value()? {
                (written, true) if written.starts_with('"') => {
                    Some(self.string(written.get(1..written.len() - 1)?))
                }
                (written, _) => self.value(json::value(written)).ok(),
            },
        }
    }

    pub(crate) fn string(&self, text: &str) -> Value {
        let is_inside = self.0.as_bytes().as_ptr_range().contains(&text.as_ptr());
        if is_inside {
            Value::String(self.0.slice_ref(text))
        } else {
            text.into()
        }
    }

    /// Decodes only the used fields of an object, and also returns the others.
    pub(crate) fn used<'a>(
        &self,
        written: &'a str,
        uses: &Uses,
    ) -> Result<(Value, Rest<'a>), String> {
        if matches!(uses, Uses::All) || !written.starts_with('{') {
            return Ok((self.value(json::value(written))?, Rest::new()));
        }
        let (mut fields, mut rest) = (ObjectMap::new(), Rest::new());
        for (name, written) in members(written)? {
            let Some(uses) = uses.field(&name) else {
                rest.push((name, Unused::Json(written)));
                continue;
            };
            let (value, inside) = self.used(written, uses).map_err(in_field(&name))?;
            fields.insert(name.as_ref().into(), value);
            rest.extend((!inside.is_empty()).then_some((name, Unused::Inside(inside))));
        }
        // Without a placeholder, `del` with `compact` could take the object for empty.
        if let Some((first, _)) = rest
            .iter()
            .find(|(_, each)| matches!(each, Unused::Json(_)))
        {
            fields.insert(first.as_ref().into(), Value::Null);
        }
        Ok((Value::Object(fields), rest))
    }
}

/// The members of an object, sorted by name. The last of two equal names wins.
pub(crate) fn members(object: &str) -> Result<Vec<(Cow<'_, str>, &str)>, String> {
    let (mut members, mut cursor) = (Vec::with_capacity(8), Cursor::new(object));
    cursor.enter();
    while cursor.has_more(b'}') == Some(true)
        && let Some((name, (written, _))) = cursor.name().zip(cursor.value())
    {
        members.push((unicode(name)?, written));
    }
    sort(&mut members, |(name, _)| name);
    Ok(members)
}

/// Only a name that cannot be decoded keeps its quotes.
pub(crate) fn unicode(name: Cow<'_, str>) -> Result<Cow<'_, str>, String> {
    match name {
        Cow::Borrowed(name) if name.starts_with('"') => {
            Err(format!("the name {name:.60} is not valid Unicode"))
        }
        name => Ok(name),
    }
}

/// Keeps the last of two equal names.
pub(crate) fn sort<T>(members: &mut Vec<T>, name: impl Fn(&T) -> &str) {
    members.sort_by(|one, other| name(one).bytes().cmp(name(other).bytes()));
    members.dedup_by(|later, earlier| {
        let is_same = is_same(name(later).as_bytes(), name(earlier).as_bytes());
        if is_same {
            std::mem::swap(earlier, later);
        }
        is_same
    });
}

/// The value at a path, as written.
pub(crate) fn find<'a>(outer: &'a str, path: &[OwnedSegment]) -> Option<&'a str> {
    path.iter().try_fold(outer, |outer, segment| {
        let mut cursor = Cursor::new(outer);
        let bracket = cursor.peek()?;
        cursor.enter();
        match (bracket, segment) {
            (b'{', OwnedSegment::Field(wanted)) => {
                let mut last = None;
                while cursor.has_more(b'}')? {
                    let (name, (written, _)) = (cursor.name()?, cursor.value()?);
                    last = if is_same(name.as_bytes(), wanted.as_bytes()) {
                        Some(written)
                    } else {
                        last
                    };
                }
                last
            }
            (b'[', OwnedSegment::Index(index)) => items(outer).nth(
                usize::try_from(*index)
                    .ok()
                    .or_else(|| items(outer).count().checked_add_signed(*index))?,
            ),
            _ => None,
        }
    })
}

/// The items of a list, as written.
pub(crate) fn items(list: &str) -> impl Iterator<Item = &str> {
    let mut cursor = Cursor::new(list);
    cursor.enter();
    std::iter::from_fn(move || Some(cursor.has_more(b']')?.then(|| cursor.value())??.0))
}

/// Whether each part of a value can be decoded, so that none needs to be before the program asks
/// for it.
pub(crate) fn is_readable(written: &str) -> bool {
    fn check(cursor: &mut Cursor<'_>, level: usize, text: &mut Vec<u8>) -> Option<()> {
        let Some(bracket @ (b'{' | b'[')) = cursor.peek() else {
            text.clear();
            return match cursor.value()? {
                (_, true) => Some(()),
                (string, _) if let [b'"', inside @ .., _] = string.as_bytes() => {
                    quick::unescape(inside, text)
                }
                (number, _) => numbers::check(number).ok(),
            };
        };
        cursor.enter();
        while cursor.has_more(if bracket == b'{' { b'}' } else { b']' })? {
            if bracket == b'{' {
                unicode(cursor.name()?).ok()?;
            }
            check(
                cursor,
                Some(level + 1).filter(|level| *level < nesting::MAX_LEVELS - 1)?,
                text,
            )?;
        }
        Some(())
    }
    check(&mut Cursor::new(written), 0, &mut Vec::new()).is_some()
}

/// Puts a field's name before a reason for rejecting a record.
pub(crate) fn in_field(name: &str) -> impl FnOnce(String) -> String {
    move |reason| match reason.strip_prefix("field `") {
        Some(inner) => format!("field `{name}.{inner}"),
        None => format!("field `{name}`: {reason}"),
    }
}
