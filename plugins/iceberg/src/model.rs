//! The table in the SDK's model. Its statements are Spark's SQL, and only people read them.

use std::collections::BTreeMap;

use serde_json::Value;
use weir_sdk::Error;
use weir_sdk::formats::types::WIDE_PRECISION;
use weir_sdk::schema::{Clock, Type};
use weir_table::model::{self, Change, Column, Domain, Scalar, Target};

use crate::schema::{SINGLES, single};
use crate::table::Table;

pub(crate) fn of(table: Option<&Table>) -> model::Table {
    let known = |table: &Table| model::Table {
        columns: members(&table.schema),
        renamed: table.renamed.clone(),
        ..Default::default()
    };
    table.map(known).unwrap_or_default()
}

pub(crate) fn fields(json: &Value) -> impl Iterator<Item = &Value> {
    json["fields"].as_array().into_iter().flatten()
}

fn members(json: &Value) -> Vec<Column> {
    let member = |field: &Value| Column {
        not_null: field["required"] == true,
        has_default: !field["write-default"].is_null(),
        ..column(field["name"].as_str().unwrap_or_default(), &field["type"])
    };
    fields(json).map(member).collect()
}

fn column(name: &str, json: &Value) -> Column {
    match json
        .get("type")
        .unwrap_or(json)
        .as_str()
        .unwrap_or_default()
    {
        "list" => nested(
            name,
            Domain::List(column("element", &json["element"]).into()),
        ),
        "map" => nested(name, Domain::Map(column("value", &json["value"]).into())),
        "struct" => nested(name, Domain::Struct(members(json))),
        word => Column::new(
            name,
            word.replace(' ', ""),
            single(word)
                .map(|(kind, _)| Column::of(name, &kind).domain)
                .unwrap_or_default(),
        ),
    }
}

fn nested(name: &str, domain: Domain) -> Column {
    let mut column = Column::new(name, "", domain);
    column.sql = spark_type(&column);
    column
}

fn spark_type(column: &Column) -> String {
    match (&column.domain, &*column.sql) {
        (Domain::List(item), _) => format!("array<{}>", spark_type(item)),
        (Domain::Map(value), _) => format!("map<string, {}>", spark_type(value)),
        (Domain::Struct(parts), _) => format!(
            "struct<{}>",
            list(parts, |part| format!(
                "{}: {}",
                quoted(&part.name),
                spark_type(part)
            ))
        ),
        (_, "long") => "bigint".into(),
        (_, "timestamp") => "timestamp_ntz".into(),
        (_, "timestamptz") => "timestamp".into(),
        (_, own) => own.into(),
    }
}

pub(crate) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

fn path(outer: &[String], name: &String) -> String {
    Vec::from_iter(outer.iter().chain([name]).map(|name| quoted(name))).join(".")
}

fn list<T>(all: &[T], spell: impl Fn(&T) -> String) -> String {
    Vec::from_iter(all.iter().map(spell)).join(", ")
}

/// The present path of each field that had another in an earlier schema.
pub(crate) fn renamed(schemas: &[Value], current: &Value) -> BTreeMap<String, String> {
    let present = paths(current, "");
    let earlier = schemas.iter().flat_map(|schema| paths(schema, ""));
    earlier
        .filter_map(|(id, old)| Some((old, present.get(&id)?.clone())))
        .filter(|(old, new)| old != new)
        .collect()
}

/// By the ids of their fields.
fn paths(json: &Value, outer: &str) -> BTreeMap<i64, String> {
    let mut all = json
        .get("element")
        .or(json.get("value"))
        .map(|inner| paths(inner, outer))
        .unwrap_or_default();
    for field in fields(json) {
        let path = format!("{outer}{}", field["name"].as_str().unwrap_or_default());
        all.extend(paths(&field["type"], &format!("{path}.")));
        all.insert(field["id"].as_i64().unwrap_or_default(), path);
    }
    all
}

pub(crate) struct Statements {
    /// The table, as messages name it.
    pub(crate) shown: String,
    /// Its name in SQL.
    pub(crate) relation: String,
}

impl Target for Statements {
    /// JSON and a decimal beyond 38 digits become strings, as in the other sinks of Parquet.
    fn column(&self, name: &str, kind: &Type, _: &[&Type]) -> Column {
        let domain = Domain::of(kind, &|name, kind| self.column(name, kind, &[]));
        match (
            kind,
            SINGLES
                .iter()
                .find(|(_, own)| Domain::of(own, &Column::of) == domain),
        ) {
            (_, Some((word, _))) => Column::new(name, *word, domain),
            (Type::Decimal(..=WIDE_PRECISION, _), _) => Column::of(name, kind),
            (Type::Json, _) => Column::new(name, "string", domain),
            _ if kind.is_nested() => nested(name, domain),
            _ => Column::new(name, "string", Scalar::Text(None)),
        }
    }

    fn create(&self, table: &model::Table) -> Result<String, Error> {
        Ok(format!(
            "create {} ({})",
            self.shown,
            list(&table.columns, |column| format!(
                "{} {}",
                column.name, column.sql
            ))
        ))
    }

    fn add(&self, columns: &[Change]) -> String {
        let declare = |Change { outer, new, .. }: &Change| {
            format!("{} {}", path(outer, &new.name), spark_type(new))
        };
        format!(
            "ALTER TABLE {} ADD COLUMNS {}",
            self.relation,
            list(columns, declare)
        )
    }

    /// Iceberg cannot give a column another kind of type, so a new one takes its place.
    fn alter(&self, _: &model::Table, change @ Change { outer, old, new }: &Change) -> String {
        let table = &self.relation;
        let column = path(outer, &new.name);
        let kind = spark_type(new);
        if old.as_ref().is_some_and(|old| old.sql == new.sql) {
            return format!("ALTER TABLE {table} ALTER COLUMN {column} DROP NOT NULL");
        }
        if self.widens(change) {
            return format!("ALTER TABLE {table} ALTER COLUMN {column} TYPE {kind}");
        }
        let former = format!("{}_before", new.name);
        let replace = format!(
            "ALTER TABLE {table} RENAME COLUMN {column} TO {}; ALTER TABLE {table} ADD COLUMN \
             {column} {kind}",
            quoted(&former)
        );
        // No UPDATE reaches into a list, so the older values of a part stay under the other name.
        if !outer.is_empty() {
            return replace;
        }
        format!(
            "{replace}; UPDATE {table} SET {column} = CAST({0} AS {kind}); ALTER TABLE {table} \
             DROP COLUMN {0}",
            path(outer, &former)
        )
    }

    /// Spark casts between times with and without a zone in the session's zone.
    fn keeps_values(&self, change @ Change { outer, old, new }: &Change) -> bool {
        let is_instant = |column: &Column| {
            column
                .domain
                .contains(&|scalar| matches!(scalar, Scalar::Time(Clock::Utc, _)))
        };
        // The statement for a nested part casts nothing.
        !outer.is_empty()
            || (change.is_exact()
                && old
                    .as_ref()
                    .is_none_or(|old| is_instant(old) == is_instant(new)))
    }

    fn widens(&self, Change { old, new, .. }: &Change) -> bool {
        let old = old.as_ref().unwrap_or(new);
        match old.domain.scalar().zip(new.domain.scalar()) {
            Some((Scalar::Signed(32), Scalar::Signed(64)) | (Scalar::Float, Scalar::Double)) => {
                true
            }
            Some((Scalar::Decimal(fewer, before), Scalar::Decimal(digits, scale))) => {
                before == scale && fewer <= digits
            }
            _ => old.sql == new.sql,
        }
    }

    fn has_nested_columns(&self) -> bool {
        true
    }
}
