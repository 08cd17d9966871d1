//! Reads named fields of a JSON or CSV record as text. A missing or null field is empty.

use std::borrow::Cow;
use std::fmt;

use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use weir_sdk::{Format, csv};

use crate::error::Error;

pub(super) enum Fields {
    /// No field is needed, so the record is not parsed.
    None,
    Json(Vec<String>),
    /// The index of each column, and the number of fields up to the last of them.
    Csv(Vec<usize>, usize),
}

impl Fields {
    pub(super) fn new(names: Vec<String>, format: Format, columns: &[String]) -> Result<Self, Error> {
        let Some(first) = names.first() else { return Ok(Self::None) };
        match format {
            Format::Json => Ok(Self::Json(names)),
            Format::Csv if !columns.is_empty() => {
                let unknown = |name| Error::Config(format!("the input has no column `{name}`; its columns are {}", columns.join(", ")));
                let wanted = names.iter().map(|name| columns.iter().position(|column| column == name).ok_or_else(|| unknown(name)));
                let wanted = wanted.collect::<Result<Vec<_>, _>>()?;
                let needed = wanted.iter().max().map_or(0, |last| last + 1);
                Ok(Self::Csv(wanted, needed))
            }
            _ => Err(Error::Config(format!("the field `{first}` needs JSON input, or CSV input with a header"))),
        }
    }

    /// Returns one value for each name, or the reason to reject the record.
    pub(super) fn read<'a>(&self, record: &'a [u8]) -> Result<Vec<Cow<'a, [u8]>>, String> {
        match self {
            Self::None => Ok(Vec::new()),
            Self::Csv(wanted, needed) => {
                let mut values = vec![Cow::<[u8]>::default(); wanted.len()];
                for (index, field) in csv::fields(record).take(*needed).enumerate() {
                    let field = field?.unwrap_or_default();
                    values.iter_mut().zip(wanted).filter(|(_, wanted)| **wanted == index).for_each(|(value, _)| value.clone_from(&field));
                }
                Ok(values)
            }
            Self::Json(names) => {
                let object = Object::parse(record).ok_or("the record is not a JSON object, so it has no fields for `prefix`")?;
                let unfit = |name| format!("the field `{name}` is not a valid string, a number or a boolean");
                names.iter().map(|name| text(object.find(name).unwrap_or("null")).ok_or_else(|| unfit(name))).collect()
            }
        }
    }
}

/// A JSON object whose values stay unparsed, so that a number keeps its spelling.
struct Object<'a>(Vec<(Text<'a>, &'a RawValue)>);

/// A JSON string, copied only if it has escapes.
#[derive(Deserialize)]
struct Text<'a>(#[serde(borrow)] Cow<'a, str>);

impl<'a> Object<'a> {
    fn parse(json: &'a [u8]) -> Option<Self> {
        serde_json::Deserializer::from_slice(json).deserialize_map(Self(Vec::with_capacity(16))).ok()
    }

    /// `a.b` is the key `a.b` if the object has it, else the key `b` of the object `a`.
    fn find(&self, name: &str) -> Option<&'a str> {
        let get = |name: &str| self.0.iter().rfind(|(key, _)| key.0 == name).map(|&(_, value)| value.get());
        get(name).or_else(|| {
            let (outer, inner) = name.split_once('.')?;
            Self::parse(get(outer)?.as_bytes())?.find(inner)
        })
    }
}

impl<'a> Visitor<'a> for Object<'a> {
    type Value = Self;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("an object")
    }

    fn visit_map<M: MapAccess<'a>>(mut self, mut map: M) -> Result<Self, M::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}

fn text(json: &str) -> Option<Cow<'_, [u8]>> {
    match json.as_bytes() {
        b"null" => Some(Cow::default()),
        [b'{' | b'[', ..] => None,
        string @ [b'"', ..] => Some(match serde_json::from_slice::<Text<'_>>(string).ok()?.0 {
            Cow::Borrowed(text) => text.as_bytes().into(),
            Cow::Owned(text) => text.into_bytes().into(),
        }),
        scalar => Some(scalar.into()),
    }
}
