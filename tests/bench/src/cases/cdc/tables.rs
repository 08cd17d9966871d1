//! The two tables whose changes are copied, and their rows.

use std::time::{Duration, UNIX_EPOCH};

use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::data::scattered;

/// The first second of 2026.
const FIRST_SECOND: u64 = 1_767_225_600;
const DAY_SECONDS: u64 = 86_400;
const WORDS: [&str; 8] = [
    "请放在门口",
    "易碎品，轻拿轻放",
    "上海市浦东新区",
    "second floor",
    "the 27\" screen",
    "Größe M",
    "express",
    "周末不在家",
];

pub(super) struct Table {
    pub(super) name: &'static str,
    /// The names of the columns after the primary key `id`, with spaces between those of one type.
    columns: &'static [(&'static str, Kind)],
}

#[derive(Clone, Copy)]
pub(super) enum Kind {
    Long,
    Int,
    Boolean,
    Double,
    Decimal,
    Date,
    LocalTimestamp,
    Timestamp,
    Text,
    Document,
    Texts,
}

pub(super) const WIDE: Table = Table {
    name: "wide",
    columns: &[
        ("customer seller", Kind::Long),
        ("status quantity region", Kind::Int),
        ("price discount tax", Kind::Decimal),
        ("weight", Kind::Double),
        ("is_gift", Kind::Boolean),
        ("promised", Kind::Date),
        ("created paid", Kind::LocalTimestamp),
        ("updated", Kind::Timestamp),
        ("title city street carrier note", Kind::Text),
    ],
};

pub(super) const NESTED: Table = Table {
    name: "nested",
    columns: &[
        ("created", Kind::LocalTimestamp),
        ("total", Kind::Decimal),
        ("basket", Kind::Document),
        ("tags", Kind::Texts),
        ("note", Kind::Text),
    ],
};

impl Table {
    /// All columns, beginning with the primary key.
    pub(super) fn columns(&self) -> impl Iterator<Item = (&'static str, Kind)> {
        let others = self.columns.iter();
        let others = others.flat_map(|(names, kind)| names.split(' ').map(|name| (name, *kind)));
        [("id", Kind::Long)].into_iter().chain(others)
    }

    /// The row with this key, after so many updates. `spell` makes a value of a type from a random
    /// number. A tenth of the values are null.
    pub(super) fn row(&self, id: u64, updates: u64, spell: fn(Kind, u64) -> Value) -> Value {
        let value = |(column, (name, kind)): (u64, (&'static str, Kind))| {
            let random = scattered((id * 64 + column) * 2 + updates) as u64;
            let value = match (column, random % 10) {
                (0, _) => spell(kind, id),
                (_, 0) => Value::Null,
                _ => spell(kind, random / 10),
            };
            (name, value)
        };
        (0..).zip(self.columns()).map(value).collect()
    }
}

impl Kind {
    /// The schema that Debezium gives a column of this type.
    pub(super) fn connect_schema(self) -> Value {
        let named = |kind: &str, name: &str| json!({ "type": kind, "name": name, "version": 1 });
        match self {
            Self::Long => json!({ "type": "int64" }),
            Self::Int => json!({ "type": "int32" }),
            Self::Boolean => json!({ "type": "boolean" }),
            Self::Double => json!({ "type": "double" }),
            Self::Decimal => json!({
                "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "version": 1,
                "parameters": { "scale": "2", "connect.decimal.precision": "12" },
            }),
            Self::Date => named("int32", "io.debezium.time.Date"),
            Self::LocalTimestamp => named("int64", "io.debezium.time.MicroTimestamp"),
            Self::Timestamp => named("string", "io.debezium.time.ZonedTimestamp"),
            Self::Text => json!({ "type": "string" }),
            Self::Document => named("string", "io.debezium.data.Json"),
            Self::Texts => {
                json!({ "type": "array", "items": { "type": "string", "optional": true } })
            }
        }
    }

    /// The type of the column in MySQL.
    pub(super) fn in_mysql(self) -> &'static str {
        match self {
            Self::Long => "bigint",
            Self::Int => "int",
            Self::Boolean => "tinyint(1)",
            Self::Double => "double",
            Self::Decimal => "decimal(12,2)",
            Self::Date => "date",
            Self::LocalTimestamp | Self::Timestamp => "datetime(6)",
            Self::Text => "varchar(255)",
            Self::Document | Self::Texts => "json",
        }
    }

    /// The type in which Flink SQL passes on Debezium's value. It converts no time and no decimal.
    pub(super) fn in_flink(self, is_avro: bool) -> &'static str {
        match self {
            Self::Long | Self::LocalTimestamp => "BIGINT",
            Self::Int | Self::Date => "INT",
            Self::Boolean => "BOOLEAN",
            Self::Double => "DOUBLE",
            Self::Decimal if is_avro => "DECIMAL(12,2)",
            Self::Decimal | Self::Timestamp | Self::Text | Self::Document => "STRING",
            Self::Texts => "ARRAY<STRING>",
        }
    }

    /// A value as Debezium writes it in JSON.
    pub(super) fn debezium_value(self, random: u64) -> Value {
        match self {
            Self::Long => json!(random % 100_000_000),
            Self::Int => json!(random % 500),
            Self::Boolean => json!(random.is_multiple_of(3)),
            Self::Double => json!(cents(random) as f64 / 100.0),
            Self::Decimal => json!(BASE64.encode(&cents(random).to_be_bytes()[5..])),
            Self::Date => json!(second(random) / DAY_SECONDS),
            Self::LocalTimestamp => json!(second(random) * 1_000_000),
            Self::Timestamp => json!(instant(random)),
            Self::Text => json!(words(random).join(" ")),
            Self::Document => json!(basket(random).to_string()),
            Self::Texts => json!(words(random)),
        }
    }

    /// A value as Canal writes it: always as a string.
    pub(super) fn canal_value(self, random: u64) -> Value {
        let text = match self {
            Self::Boolean => u8::from(random.is_multiple_of(3)).to_string(),
            Self::Decimal => format!("{}.{:02}", cents(random) / 100, cents(random) % 100),
            Self::Date => format!("{:.10}", instant(random)),
            Self::LocalTimestamp | Self::Timestamp => {
                format!("{:.26}", instant(random).replace('T', " "))
            }
            _ => match self.debezium_value(random) {
                Value::String(text) => text,
                other => other.to_string(),
            },
        };
        text.into()
    }
}

fn cents(random: u64) -> u64 {
    random % 500_000
}

fn second(random: u64) -> u64 {
    FIRST_SECOND + random % (365 * DAY_SECONDS)
}

fn instant(random: u64) -> String {
    let time = UNIX_EPOCH + Duration::from_secs(second(random));
    humantime::format_rfc3339_micros(time).to_string()
}

/// One to three phrases.
fn words(random: u64) -> Vec<&'static str> {
    let word = |place: u64| WORDS[(random >> (2 + 3 * place)) as usize % WORDS.len()];
    (0..=random % 3).map(word).collect()
}

fn basket(random: u64) -> Value {
    let item = |place: u64| {
        let random = scattered(random + place) as u64;
        let price = cents(random) as f64 / 100.0;
        json!({ "sku": format!("SKU-{}", random % 5000), "quantity": 1 + random % 9, "price": price })
    };
    json!({
        "customer": { "id": random % 200_000, "address": words(random).join(" ") },
        "items": Vec::from_iter((0..=random % 4).map(item)),
    })
}
