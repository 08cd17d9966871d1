//! Reads the key-value metadata of a footer. Parquet has no type for durations and no mark for a
//! calendar, so Arrow, pandas and Spark note these there.

use parquet::basic::Type as Stored;
use parquet::file::metadata::FileMetaData;
use serde_json::Value;
use weir_formats::decode::parquet::{Meaning, Unit};

use super::arrow;

/// What a file's writer says about its columns.
#[derive(Default)]
pub(super) struct WriterHints {
    /// For each leaf column, its meaning if it is a duration. Empty if the footer does not say.
    durations: Vec<Option<Meaning>>,
    has_julian_dates: bool,
    has_julian_int96: bool,
    /// A warning for each column whose meaning Weir cannot convert.
    pub(super) warnings: Vec<String>,
}

impl WriterHints {
    pub(super) fn of(file: &FileMetaData) -> Self {
        let entry = |key: &str| {
            file.key_value_metadata()?
                .iter()
                .find(|entry| entry.key == key)
        };
        let text = |key: &str| entry(key)?.value.as_deref();
        let json = |key: &str| text(key)?.parse::<Value>().ok();
        let count = file.schema_descr().num_columns();
        let of_arrow = || {
            let units = arrow::duration_units(text("ARROW:schema")?, count)?;
            Some(
                units
                    .into_iter()
                    .map(|unit| unit.map(Meaning::Duration))
                    .collect(),
            )
        };
        let of_spark = || {
            let mut leaves = Vec::new();
            add_spark_leaves(
                &json("org.apache.spark.sql.parquet.row.metadata")?,
                &mut leaves,
            );
            (leaves.len() == count).then_some(leaves)
        };
        let version = text("org.apache.spark.version").and_then(|version| {
            let mut parts = version.split('.').map(str::parse::<u32>);
            parts.next()?.ok().zip(parts.next()?.ok())
        });
        let is_julian = |changed_in: (u32, u32), mark: &str| {
            entry(mark).is_some() || version.is_some_and(|version| version < changed_in)
        };
        Self {
            durations: of_arrow().or_else(of_spark).unwrap_or_default(),
            has_julian_dates: is_julian((3, 0), "org.apache.spark.legacyDateTime"),
            has_julian_int96: is_julian((3, 1), "org.apache.spark.legacyINT96"),
            warnings: json("pandas")
                .as_ref()
                .map(period_warnings)
                .unwrap_or_default(),
        }
    }

    /// Refines the meaning that Parquet's own schema gives the leaf column with this index.
    pub(super) fn refine(&self, index: usize, stored: Stored, meaning: Meaning) -> Meaning {
        match (meaning, stored) {
            (Meaning::Plain, Stored::INT32 | Stored::INT64) => self
                .durations
                .get(index)
                .copied()
                .flatten()
                .unwrap_or(meaning),
            (Meaning::Plain, Stored::INT96) if self.has_julian_int96 => {
                Meaning::JulianInstant(Unit::Nano)
            }
            (Meaning::Date, _) if self.has_julian_dates => Meaning::JulianDate,
            (Meaning::Instant(unit), _) if self.has_julian_dates => Meaning::JulianInstant(unit),
            _ => meaning,
        }
    }
}

/// Appends an entry for each leaf of a type in Spark's JSON notation.
fn add_spark_leaves(kind: &Value, leaves: &mut Vec<Option<Meaning>>) {
    if let Some(name) = kind.as_str() {
        leaves.push(name.strip_prefix("interval ").map(|range| {
            if range.starts_with("year") || range.starts_with("month") {
                Meaning::Months
            } else {
                Meaning::Duration(1000)
            }
        }));
        return;
    }
    let fields = kind
        .get("fields")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(|field| field.get("type"));
    let parts = ["elementType", "keyType", "valueType", "sqlType"]
        .into_iter()
        .filter_map(|key| kind.get(key));
    for inner in fields.chain(parts) {
        add_spark_leaves(inner, leaves);
    }
}

fn period_warnings(pandas: &Value) -> Vec<String> {
    let warning = |column: &Value| {
        let kind = column
            .get("numpy_type")?
            .as_str()
            .filter(|kind| kind.starts_with("period["))?;
        Some(format!(
            "the Parquet column {} has the pandas type {kind:?}, which Weir reads as the number \
             of periods since 1970. To load times, convert the column with `to_timestamp()` \
             before you write the file",
            column.get("field_name")?
        ))
    };
    pandas
        .get("columns")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .filter_map(warning)
        .collect()
}
