//! The fields of a record that name its topic, its key and its partition.

use std::borrow::Cow;

use weir_sdk::error::refused;
use weir_sdk::formats::{Field, Picker, Rows, Slot};
use weir_sdk::{Error, Format, Input};

use crate::config::Config;

/// One for the topic, one for the key, one for the partition.
type Three<T> = [Option<T>; 3];

#[derive(Debug)]
pub(crate) struct Fields {
    picker: Picker,
    slots: Three<Slot>,
}

impl Fields {
    /// `None` if the config names no field.
    pub(crate) fn new(config: &Config, input: &Input) -> Result<Option<Self>, Error> {
        let names = [
            &config.topic_field,
            &config.key_field,
            &config.partition_field,
        ];
        let mut picker = match input.format {
            _ if names.iter().all(|name| name.is_none()) => return Ok(None),
            Format::Json => Picker::json(),
            Format::Csv => Picker::csv(
                input
                    .columns
                    .iter()
                    .map(|column| column.trim().to_owned())
                    .collect(),
                Rows::Loose,
            ),
            Format::Opaque | Format::Lines => {
                return Err(refused(
                    "these records have no fields; set `format: json` or `format: csv` at the \
                     source",
                ));
            }
        };
        let [topic, key, partition] = names.map(|name| {
            name.as_ref()
                .map(|name| picker.want(&Field::key(name)))
                .transpose()
                .map_err(refused)
        });
        Ok(Some(Self {
            slots: [topic?, key?, partition?],
            picker,
        }))
    }

    /// A string counts without its quotes, and any other value as it is written. `None` is null.
    /// The error says why the record is rejected.
    pub(crate) fn read(&mut self, record: Option<&[u8]>) -> Result<Three<Vec<u8>>, String> {
        let picked = self
            .picker
            .pick(record.ok_or("a tombstone has no fields")?)?;
        let [topic, key, partition] = self.slots.each_ref().map(|slot| match slot {
            None => Ok(None),
            Some(slot) if picked.lacks(slot) => {
                Err(format!("the record has no field {}", slot.field.name()))
            }
            Some(slot) => Ok(picked.bytes(slot)?.map(Cow::into_owned)),
        });
        Ok([topic?, key?, partition?])
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_the_text_of_its_field() {
        let config =
            weir_sdk::config::parse(r#"{"brokers":["b:1"],"topic":"t","key_field":"id"}"#).unwrap();
        let fields = |format| {
            Fields::new(
                &config,
                &Input {
                    format,
                    columns: vec!["name".into(), " id".into()],
                },
            )
        };
        for (format, record, key) in [
            (Format::Json, r#"{"id":"a\u00e4\""}"#, Ok(Some("aä\""))),
            (
                Format::Json,
                r#"{"x":{"id":1},"id": 12345678901234567890.10}"#,
                Ok(Some("12345678901234567890.10")),
            ),
            (Format::Json, r#"{"id":null}"#, Ok(None)),
            (
                Format::Json,
                r#"{"ID":1}"#,
                Err("the record has no field id"),
            ),
            (Format::Csv, "\"a,\nb\",\"x\"\"y\"", Ok(Some("x\"y"))),
            (Format::Csv, "a,", Ok(Some(""))),
            (Format::Csv, r"a,\N", Ok(None)),
            (Format::Csv, r#"a,"\N""#, Ok(Some(r"\N"))),
            (Format::Csv, "a", Err("the record has no field id")),
        ] {
            let expected = key
                .map(|key| [None, key.map(Vec::from), None])
                .map_err(String::from);
            assert_eq!(
                fields(format)
                    .unwrap()
                    .unwrap()
                    .read(Some(record.as_bytes())),
                expected,
                "{record}"
            );
        }
        assert!(fields(Format::Opaque).is_err());
    }
}
