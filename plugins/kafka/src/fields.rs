//! The fields of a record that name its topic, its key and its partition.

use std::collections::BTreeMap;

use serde_json::value::RawValue;
use weir_sdk::error::refused;
use weir_sdk::{Error, Format, Input, csv};

use crate::config::Config;

/// One for the topic, one for the key, one for the partition.
type Three<T> = [Option<T>; 3];

/// Which fields are read.
#[derive(Debug)]
pub(crate) enum Fields {
    None,
    Json(Three<String>),
    Csv(Three<usize>),
}

impl Fields {
    pub(crate) fn new(config: &Config, input: &Input) -> Result<Self, Error> {
        let names = [&config.topic_field, &config.key_field, &config.partition_field];
        let column = |name: &String| input.columns.iter().position(|column| column.trim() == name);
        match input.format {
            _ if names.iter().all(|name| name.is_none()) => Ok(Self::None),
            Format::Json => Ok(Self::Json(names.map(Clone::clone))),
            Format::Csv => match names.into_iter().flatten().find(|name| column(name).is_none()) {
                Some(missing) => Err(refused(format!("the source has no column {missing}; it has {}", input.columns.join(", ")))),
                None => Ok(Self::Csv(names.map(|name| name.as_ref().and_then(column)))),
            },
            Format::Opaque | Format::Lines => {
                Err(refused("these records have no fields; set `format: json` or `format: csv` at the source"))
            }
        }
    }

    /// Their values as text, `None` for null. The error says why the record is rejected.
    pub(crate) fn read(&self, record: Option<&[u8]>) -> Result<Three<Vec<u8>>, String> {
        match (self, record) {
            (Self::None, _) => Ok(Three::default()),
            (_, None) => Err("a tombstone has no fields".to_owned()),
            (Self::Json(names), Some(record)) => of_json(names, record),
            (Self::Csv(columns), Some(record)) => of_csv(*columns, record),
        }
    }
}

/// A string counts without its quotes, and any other value as it is written.
fn of_json(names: &Three<String>, record: &[u8]) -> Result<Three<Vec<u8>>, String> {
    let invalid = |error| format!("the record is not a JSON object: {error}");
    let object: BTreeMap<String, &RawValue> = serde_json::from_slice(record).map_err(invalid)?;
    let mut values = Three::default();
    for (value, name) in values.iter_mut().zip(names) {
        let Some(name) = name else { continue };
        *value = match object.get(name).ok_or_else(|| format!("the record has no field {name}"))?.get() {
            "null" => None,
            string if string.starts_with('"') => Some(serde_json::from_str::<String>(string).map_err(invalid)?.into_bytes()),
            other => Some(other.into()),
        };
    }
    Ok(values)
}

fn of_csv(columns: Three<usize>, record: &[u8]) -> Result<Three<Vec<u8>>, String> {
    let (mut fields, mut values) = (csv::fields(record), Three::default());
    for index in 0..=columns.into_iter().flatten().max().unwrap_or(0) {
        let text = fields.next().ok_or_else(|| format!("the row has only {index} fields"))??;
        for (value, _) in values.iter_mut().zip(columns).filter(|(_, column)| *column == Some(index)) {
            *value = text.as_deref().map(<[u8]>::to_vec);
        }
    }
    Ok(values)
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_the_text_of_its_field() {
        let config = weir_sdk::config::parse(r#"{"brokers":["b:1"],"topic":"t","key_field":"id"}"#).unwrap();
        let fields = |format| Fields::new(&config, &Input { format, columns: vec!["name".into(), " id".into()] });
        for (format, record, key) in [
            (Format::Json, r#"{"id":"a\u00e4\""}"#, Ok(Some("aä\""))),
            (Format::Json, r#"{"x":{"id":1},"id": 12345678901234567890.10}"#, Ok(Some("12345678901234567890.10"))),
            (Format::Json, r#"{"id":null}"#, Ok(None)),
            (Format::Json, r#"{"ID":1}"#, Err("the record has no field id")),
            (Format::Csv, "\"a,\nb\",\"x\"\"y\"", Ok(Some("x\"y"))),
            (Format::Csv, "a,", Ok(Some(""))),
            (Format::Csv, r"a,\N", Ok(None)),
            (Format::Csv, r#"a,"\N""#, Ok(Some(r"\N"))),
            (Format::Csv, "a", Err("the row has only 1 fields")),
        ] {
            let expected = key.map(|key| [None, key.map(Vec::from), None]).map_err(String::from);
            assert_eq!(fields(format).unwrap().read(Some(record.as_bytes())), expected, "{record}");
        }
        assert!(fields(Format::Opaque).is_err());
    }
}
