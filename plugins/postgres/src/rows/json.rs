//! Reads a JSON object. Values stay text, so numbers keep all their digits.

use std::borrow::Cow;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use super::{NULL, blame, put};
use crate::mapping::{Mapping, Written};

pub(super) fn append<'a>(mapping: &Mapping, record: &'a [u8], fields: &mut [Option<&'a str>], out: &mut Vec<u8>) -> Result<(), String> {
    fields.fill(None);
    let mut reader = serde_json::Deserializer::from_str(str::from_utf8(record).map_err(|_| "the record is not UTF-8")?);
    let fits = reader.deserialize_map(Fields { mapping, fields }).and_then(|fits| reader.end().map(|()| fits));
    fits.map_err(|error| format!("the record is not a JSON object: {error}"))??;
    mapping.written.iter().zip(fields).try_for_each(|(column, field)| match field {
        Some(json) => value(column, json, out),
        None => mapping.allow_missing(column).map(|()| out.extend_from_slice(NULL)),
    })
}

fn value(to: &Written, json: &str, out: &mut Vec<u8>) -> Result<(), String> {
    match json.as_bytes() {
        b"null" => {
            out.extend_from_slice(NULL);
            Ok(())
        }
        all if to.kind.is_json() => put(to, all, out),
        [b'{' | b'[', ..] => Err(blame(to, "a nested value needs a column of type json or jsonb")),
        [b'"', inside @ .., _] if inside.iter().all(|byte| *byte != b'\\') => put(to, inside, out),
        [b'"', ..] => {
            put(to, serde_json::from_str::<String>(json).map_err(|_| blame(to, "the string is not valid Unicode"))?.as_bytes(), out)
        }
        all => put(to, all, out),
    }
}

/// Sorts an object's values by column.
struct Fields<'a, 'b> {
    mapping: &'b Mapping,
    fields: &'b mut [Option<&'a str>],
}

#[derive(Deserialize)]
#[serde(transparent)]
struct Key<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'a> Visitor<'a> for Fields<'a, '_> {
    type Value = Result<(), String>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut object: M) -> Result<Self::Value, M::Error> {
        let (mut fits, mut next) = (Ok(()), 0);
        while let Some((Key(key), json)) = object.next_entry::<Key<'a>, &RawValue>()? {
            // Fields usually come in the order of the columns.
            let in_order = self.mapping.written.get(next).is_some_and(|column| column.field == key);
            let Some(place) = in_order.then_some(next).or_else(|| self.mapping.places.get(&*key).copied()) else {
                fits = fits.and_then(|()| self.mapping.allow_unknown(&key));
                continue;
            };
            if self.fields.get_mut(place).and_then(|field| field.replace(json.get())).is_some() {
                fits = Err(format!("the field {key:?} appears twice"));
            }
            next = place + 1;
        }
        Ok(fits)
    }
}
