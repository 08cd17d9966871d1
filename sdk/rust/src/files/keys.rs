//! The configuration keys that all file sinks have. Their doc comments appear in each sink's JSON
//! Schema, where users read them.

use schemars::JsonSchema;
use serde::Deserialize;
use weir_formats::time::{TimeZone, Unit};

use super::lines::Separator;
#[cfg(feature = "parquet")]
use super::parquet;
use super::settings::FileFormat;
use super::{Compression, Extension, Settings, Template};
use crate::Error;
use crate::error::refused;

/// Flatten it into a sink's config. The sink adds the key `prefix` itself.
#[derive(Deserialize, JsonSchema)]
pub struct Keys {
    /// The format of the files. By default, the files have the format of the records. `parquet`
    /// needs `columns`, or records with types.
    pub(super) format: Option<FileFormat>,
    #[cfg(feature = "parquet")]
    #[serde(skip)]
    pub(super) is_for_table: bool,
    /// The file name extension, without the leading dot. The default is `jsonl` for JSON, `csv` for
    /// CSV, `parquet` for Parquet, `txt` for lines and `bin` for other input. Except for Parquet,
    /// compression adds `.gz` or `.zst`.
    #[schemars(pattern(r"^[A-Za-z0-9_-]{1,16}(\.[A-Za-z0-9_-]{1,16})?$"), extend("examples" = ["jsonl", "csv"]))]
    extension: Option<String>,
    /// Start a new file when a file has reached this many bytes, after compression. The files are
    /// then numbered: `<prefix>-<label>.<number>.<extension>`.
    #[schemars(range(min = 1, max = (1_u64 << 53) - 1), extend("examples" = [268435456]))]
    roll_bytes: Option<u64>,
    /// For CSV files: start each file with the names of the columns.
    #[serde(default = "yes")]
    header: bool,
    /// What to write after a record that does not end in a line feed. `line-feed` adds one to each
    /// record, and rejects a record that contains one (except in CSV and in valid JSON). `none`
    /// writes the records back to back.
    #[serde(default)]
    separator: Separator,
    /// The field that provides the date for `prefix`. A record is rejected if this field has no
    /// readable time. By default, the sink uses the record's timestamp, or the current time if the
    /// source has no timestamps.
    #[schemars(extend("examples" = ["created_at"]))]
    pub(super) time_field: Option<String>,
    /// The unit of a number in `time_field` or in a date or timestamp column, counted from 1970.
    /// Without this option, such a column rejects numbers, and the sink infers the unit of
    /// `time_field` from the size of the number.
    #[schemars(extend("enum" = ["s", "ms", "us", "ns"]))]
    time_unit: Option<String>,
    /// The time zone of the dates in `prefix`: a name, or an offset from UTC. The default is UTC.
    #[schemars(extend("examples" = ["Asia/Shanghai", "+08:00"]))]
    zone: Option<String>,
    /// The time zone of text that has no offset, in `time_field` or in a `timestamp` column. The
    /// default is `zone`. Without either, such a text for a `timestamp` column stops the pipeline.
    #[schemars(extend("examples" = ["UTC"]))]
    time_zone: Option<String>,
    /// How to compress the files. Parquet supports `snappy`, which is its default, `zstd`, `gzip`
    /// or `none`. Other formats support `none`, which is their default, `gzip` or `zstd`.
    pub(super) compression: Option<Codec>,
    /// For Parquet: the name and the type of each column, in their order. Each column gets the
    /// value of the field with the same name. `weir check --connect --columns` guesses them from
    /// the first records.
    #[cfg(feature = "parquet")]
    pub(super) columns: Option<parquet::Columns>,
    /// For Parquet: what to do with a record that has no field for a column.
    #[cfg(feature = "parquet")]
    #[schemars(extend("default" = "set_null"))]
    pub(super) missing_fields: Option<parquet::Missing>,
    /// For Parquet: what to do with a record that has a field without a column.
    #[cfg(feature = "parquet")]
    #[schemars(extend("default" = "reject"))]
    pub(super) unknown_fields: Option<weir_table::Unknown>,
    /// For Parquet: the time unit of numbers in individual columns. It overrides `time_unit` for
    /// those columns.
    #[cfg(feature = "parquet")]
    #[schemars(extend("examples" = [{ "born": "days", "updated": "ms" }]))]
    pub(super) column_units: Option<std::collections::BTreeMap<String, super::parquet::ColumnUnit>>,
    /// For Parquet: columns whose numbers may be rounded, and whose times may be truncated.
    #[cfg(feature = "parquet")]
    pub(super) round: Option<Vec<String>>,
    /// For Parquet: the order of day and month in dates such as 01/02/2024. dmy: the day is first.
    /// mdy: the month is first.
    #[cfg(feature = "parquet")]
    pub(super) date_order: Option<weir_table::DateOrder>,
    /// For Parquet: the decimal separator of numbers in CSV fields and JSON strings. comma:
    /// 1.234,5. point: 1,234.5.
    #[cfg(feature = "parquet")]
    pub(super) decimal_mark: Option<weir_table::DecimalMark>,
}

/// The values of the `compression` option.
#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[cfg_attr(
    feature = "parquet",
    expect(missing_docs, reason = "the codecs have their usual names")
)]
#[cfg_attr(
    not(feature = "parquet"),
    allow(unreachable_pub, reason = "only tables export it")
)]
pub enum Codec {
    None,
    Gzip,
    Zstd,
    Snappy,
}

fn yes() -> bool {
    true
}

impl Keys {
    /// Validates the keys against each other and against the sink's `prefix`, and returns the
    /// settings for a [`Writer`](super::Writer). Every error has the kind `refused`.
    pub fn check(self, prefix: Template) -> Result<Settings, Error> {
        if self.roll_bytes == Some(0) {
            return Err(refused("roll_bytes must be more than 0"));
        }
        self.check_times(&prefix)?;
        let zone = time_zone("zone", self.zone.as_deref())?;
        let time_zone = time_zone("time_zone", self.time_zone.as_deref())?.or_else(|| zone.clone());
        let time_unit: Option<Unit> = self
            .time_unit
            .as_deref()
            .map(|text| checked("time_unit", text, text.parse().ok()))
            .transpose()?;
        #[cfg(not(feature = "parquet"))]
        if self.is_parquet() {
            return Err(refused(
                "this plugin was built without Parquet; turn on the SDK's feature `parquet`",
            ));
        }
        Ok(Settings {
            #[cfg(feature = "parquet")]
            table: parquet::Table::of(&self, time_zone.clone(), time_unit)?
                .map(std::sync::Arc::new),
            compression: self.outer_compression()?,
            extension: self
                .extension
                .as_deref()
                .map(|text| checked("extension", text, Extension::parse(text)))
                .transpose()?,
            format: self.format,
            prefix,
            roll_bytes: self.roll_bytes,
            header: self.header,
            separator: self.separator,
            time_field: self.time_field,
            time_unit,
            time_zone: time_zone.unwrap_or_default(),
            zone: zone.unwrap_or_default(),
        })
    }

    pub(super) fn is_parquet(&self) -> bool {
        self.format == Some(FileFormat::Parquet)
    }

    fn check_times(&self, prefix: &Template) -> Result<(), Error> {
        for (key, value) in [("time_field", &self.time_field), ("zone", &self.zone)] {
            if value.is_some() && !prefix.has_date() {
                return Err(refused(format!(
                    "{key} needs a date in prefix, for example dt=%Y-%m-%d/orders"
                )));
            }
        }
        for (key, value) in [
            ("time_unit", &self.time_unit),
            ("time_zone", &self.time_zone),
        ] {
            if value.is_some() && self.time_field.is_none() && !self.is_parquet() {
                return Err(refused(format!("{key} needs time_field")));
            }
        }
        Ok(())
    }

    /// Returns the compression of whole files. Parquet has none, because it compresses its pages.
    fn outer_compression(&self) -> Result<Compression, Error> {
        if self.is_parquet() {
            return Ok(Compression::None);
        }
        match self.compression {
            None | Some(Codec::None) => Ok(Compression::None),
            Some(Codec::Gzip) => Ok(Compression::Gzip),
            Some(Codec::Zstd) => Ok(Compression::Zstd),
            Some(Codec::Snappy) => Err(refused(
                "`compression: snappy` needs `format: parquet`; for other files, write gzip or \
                 zstd",
            )),
        }
    }
}

fn time_zone(key: &str, text: Option<&str>) -> Result<Option<TimeZone>, Error> {
    text.map(str::parse)
        .transpose()
        .map_err(|problem| refused(format!("{key}: {problem}")))
}

fn checked<T>(key: &str, text: &str, parsed: Option<T>) -> Result<T, Error> {
    parsed.ok_or_else(|| {
        refused(format!(
            "{key} cannot be {text:?}; `weir plugins inspect` shows the allowed values"
        ))
    })
}
