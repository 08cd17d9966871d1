//! The definitions that Doris refuses (FE `CreateTableInfo.java`, `SchemaChangeHandler.java`,
//! `ColumnType.java`).

use super::Outcome;
use crate::options::Settings;
use crate::table::{Column, ColumnType, KeyType, TableSpec};

pub(super) fn check_table(spec: &TableSpec, settings: &Settings) -> Outcome<()> {
    let table = &spec.table;
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    require(
        settings.dialect.is_newest()
            || table.starts_with(|it: char| it.is_ascii_alphabetic())
                && table.chars().all(is_plain),
        &format!("Incorrect table name '{table}'. Table name regex is '^[a-zA-Z][a-zA-Z0-9-_]*$'"),
    )?;
    let mut seen = std::collections::BTreeSet::new();
    for Column { name, .. } in &spec.columns {
        check_name(name, settings)?;
        require(
            seen.insert(name.to_lowercase()),
            &format!("Duplicate column name: {name}"),
        )?;
    }
    for (key, column) in spec.keys.iter().zip(&spec.columns) {
        require(
            *key == column.name,
            "Key columns should be a ordered prefix of the schema.",
        )?;
        check_key(column)?;
    }
    let find = |name: &String| {
        spec.find(name)
            .ok_or_else(|| format!("Unknown column '{name}'"))
    };
    let may_place = |name: &String| spec.key_type == KeyType::Duplicate || spec.keys.contains(name);
    if let Some((name, _)) = &spec.clauses.partitions {
        require(
            !find(name)?.nullable,
            "AUTO RANGE PARTITION doesn't support NULL column",
        )?;
        require(
            may_place(name),
            "Merge-on-Write table's partition column must be KEY column",
        )?;
    }
    for name in spec.hashed() {
        require(
            may_place(&find(name)?.name),
            &format!("Distribution column[{name}] is not key column"),
        )?;
    }
    let can_order = |column: &Column| {
        column.kind.bits().is_some()
            || matches!(column.kind, ColumnType::Date | ColumnType::Datetime)
    };
    require(
        spec.sequence
            .as_ref()
            .map(find)
            .transpose()?
            .is_none_or(can_order),
        "Sequence type only support integer types and date types",
    )
}

pub(super) fn check_name(name: &str, settings: &Settings) -> Outcome<()> {
    require(
        settings.enable_unicode_name_support || name.is_ascii() && !name.contains('('),
        &format!("Incorrect column name '{name}'"),
    )
}

pub(super) fn check_change(spec: &TableSpec, old: &Column, new: &Column) -> Outcome<()> {
    let name = &old.name;
    require(
        !spec.hashed().contains(name),
        &format!("Can not modify distribution column[{name}]"),
    )?;
    require(old.default == new.default, "Can not change default value")?;
    require(
        can_convert(old, new),
        &format!("Can not change {} to {}", old.primitive(), new.primitive()),
    )?;
    if spec.keys.contains(name) {
        check_key(new)
    } else {
        Ok(())
    }
}

/// Without the changes that narrow a column.
fn can_convert(old: &Column, new: &Column) -> bool {
    use ColumnType::{Char, Date, Datetime, Decimal, Double, Float, Json, String};
    match (old.kind, new.kind) {
        (from, to) if from == to => old.parts == new.parts,
        (from, to) if from.bits().is_some() => {
            to.bits() > from.bits() || matches!(to, Float | Double | String)
        }
        pair => matches!(
            pair,
            (Float | Double | Decimal | Char | Json, String)
                | (Float, Double)
                | (String, Json)
                | (Date, Datetime)
                | (Datetime, Date)
        ),
    }
}

fn check_key(
    Column {
        name, kind, length, ..
    }: &Column,
) -> Outcome<()> {
    match (kind, length) {
        (ColumnType::Float | ColumnType::Double, _) => {
            Err("Float or double can not used as a key, use decimal instead.".to_owned())
        }
        (ColumnType::String, None) => Err(format!(
            "String Type should not be used in key column[{name}]."
        )),
        _ => require(
            !kind.is_nested() && !matches!(kind, ColumnType::Json | ColumnType::Variant),
            &format!("{kind:?}Type type should not be used in key column[{name}]."),
        ),
    }
}

fn require(holds: bool, complaint: &str) -> Outcome<()> {
    if holds {
        Ok(())
    } else {
        Err(complaint.to_owned())
    }
}
