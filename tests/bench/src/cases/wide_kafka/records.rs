//! The two kinds of records, and the types of their columns in each target.

use serde_json::{Value, json};

use crate::cases::shapes::{BASKETS, Shape, TRIPS};

pub(super) struct Records {
    pub(super) name: &'static str,
    pub(super) shape: Shape,
    /// The names of the fields, in their order, with spaces between those of the same type.
    fields: &'static [(&'static str, FieldType)],
}

#[derive(Clone, Copy)]
enum FieldType {
    Long,
    Double,
    Timestamp,
    Text,
    Nested,
}

pub(super) const WIDE: Records = Records {
    name: "19 fields",
    shape: TRIPS,
    fields: &[
        ("vendor", FieldType::Long),
        ("began ended", FieldType::Timestamp),
        ("passengers", FieldType::Long),
        ("distance", FieldType::Double),
        ("tariff", FieldType::Long),
        ("forwarded", FieldType::Text),
        ("origin destination payment", FieldType::Long),
        ("fare extra tax tip tolls", FieldType::Double),
        ("surcharge total congestion airport", FieldType::Double),
    ],
};

pub(super) const NESTED: Records = Records {
    name: "nested",
    shape: BASKETS,
    fields: &[
        ("id", FieldType::Long),
        ("created", FieldType::Timestamp),
        ("customer items", FieldType::Nested),
        ("note", FieldType::Text),
    ],
};

impl Records {
    /// The name and the type of each column. `types` has a target's types for integers,
    /// floating-point numbers, timestamps, text and JSON.
    pub(super) fn columns<T: Copy>(&self, types: [T; 5]) -> Vec<(&'static str, T)> {
        let [long, double, timestamp, text, nested] = types;
        let mut columns = Vec::new();
        for (names, field_type) in self.fields {
            let column_type = match field_type {
                FieldType::Long => long,
                FieldType::Double => double,
                FieldType::Timestamp => timestamp,
                FieldType::Text => text,
                FieldType::Nested => nested,
            };
            columns.extend(names.split(' ').map(|name| (name, column_type)));
        }
        columns
    }

    /// The definitions of the columns for `CREATE TABLE`, with a target's `types`.
    pub(super) fn definitions(&self, types: [&str; 5]) -> String {
        let columns = self.columns(types).into_iter();
        Vec::from_iter(columns.map(|(name, sql)| format!("{name} {sql}"))).join(", ")
    }

    /// The schema for Kafka Connect. `None` for nested records, which the JDBC sink cannot write.
    pub(super) fn connect_schema(&self) -> Option<Value> {
        let [long, double, text] = ["int64", "double", "string"].map(Some);
        let field = |(name, kind): (&str, Option<&str>)| {
            Some(json!({ "field": name, "type": kind?, "optional": true }))
        };
        let columns = self.columns([long, double, text, text, None]);
        let fields: Vec<Value> = columns.into_iter().map(field).collect::<Option<_>>()?;
        Some(json!({ "type": "struct", "fields": fields }))
    }
}
