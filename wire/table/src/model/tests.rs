#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test may stop at the first surprise"
)]

use weir_formats::json;

use super::*;
use crate::ddl::Rules;
use weir_contract::schema::{self, Schema};

/// A target whose column types have the names of the schema's types. It widens only to `long`.
pub(super) struct Plain;

impl Target for Plain {
    fn column(&self, name: &str, kind: &Type, _: &[&Type]) -> Column {
        Column::of(name, kind)
    }

    fn create(&self, _: &Table) -> Result<String, Error> {
        Ok("CREATE".into())
    }

    fn add(&self, _: &[Change]) -> String {
        "ADD".into()
    }

    fn alter(&self, _: &Table, change: &Change) -> String {
        format!("ALTER {} {}", change.new.name, change.new.sql)
    }

    fn add_with_default(&self, column: &Column, default: &Constant) -> Option<String> {
        Some(format!("ADD {} DEFAULT {}", column.name, default.text()))
    }

    fn rename_column(&self, _: &Table, old: &str, new: &str) -> Option<String> {
        Some(format!("RENAME {old} TO {new}"))
    }

    fn widens(&self, change: &Change) -> bool {
        change.new.sql == "long"
    }
}

/// Parses a schema from `NAME TYPE; …`. A star before a name marks a key field.
pub(super) fn fields(text: &str) -> Schema {
    let field = |(name, kind): (&str, &str)| schema::Column {
        key: name.starts_with('*'),
        required: name.ends_with('!'),
        ..schema::Column::new(name.trim_matches(['*', '!']), kind.parse::<Type>().unwrap())
    };
    text.split("; ")
        .filter_map(|part| part.split_once(' '))
        .map(field)
        .collect()
}

fn compared(table: &str, schema: &str) -> String {
    let mut options = Options {
        rules: Rules {
            is_keyed: true,
            ..Rules::default()
        },
        ..Options::default()
    };
    options.ddl.create = true;
    options.ddl.add_columns = true;
    options.keys.widen = true;
    let Answer::Create(table) = compare(&fields(table), &Table::default(), &options, &Plain).answer
    else {
        panic!("{table}")
    };
    let Comparison {
        answer,
        differences,
        ..
    } = compare(&fields(schema), &table, &options, &Plain);
    match answer {
        Answer::Change { add, widen } => format!("add {}, widen {}", add.len(), widen.len()),
        other => format!("{other:?} {differences:?}"),
    }
}

#[test]
fn a_schema_fits_changes_the_table_or_stops() {
    for (table, schema, parts) in [
        ("*id int; n long", "*id int; n int", ["Fits", "[]"]),
        (
            "*id int; user_id int",
            "*id int; userId int",
            ["Fits", "[]"],
        ),
        (
            "*id int; a int",
            "*id int; A int; a int",
            ["add 1", "widen 0"],
        ),
        (
            "*id int; n int",
            "*id int; n long; m int",
            ["add 1", "widen 1"],
        ),
        (
            "*id int; n int",
            "*id int; n string",
            ["Fits", "ALTER n string"],
        ),
        (
            "*id int; n decimal(6,1)",
            "*id int; n decimal(4,3)",
            ["Fits", "ALTER n decimal(8,3)"],
        ),
        (
            "*id int; shop int",
            "*id int; *shop int",
            ["Stop", "would replace each other"],
        ),
        (
            "*id int; *shop int",
            "*shop int; *id int",
            ["Fits", "Their order"],
        ),
        (
            "*id int; *shop int; n int",
            "*id int; n int",
            ["Stop", PLACEHOLDER],
        ),
    ] {
        let found = compared(table, schema);
        assert!(
            parts.iter().all(|part| found.contains(part)),
            "{schema} into {table}: {found}"
        );
    }
}

/// If the advised type held only the new values, old and new records would take turns asking for
/// their own type.
#[test]
fn the_advised_number_holds_both_types() {
    let numbers = [
        "int",
        "long",
        "float",
        "double",
        "decimal(4,3)",
        "decimal(30,0)",
        "decimal",
    ]
    .map(|name| name.parse::<Type>().unwrap());
    for (old, new) in numbers
        .iter()
        .flat_map(|old| numbers.iter().map(move |new| (old, new)))
    {
        let domain = |kind: &Type| Column::of("", kind).domain;
        let joined = domain(old).joined(new);
        assert!(
            [old, new]
                .iter()
                .all(|kind| domain(&joined).covers(&domain(kind))),
            "{old} and {new} give {joined}"
        );
    }
}

/// Whether a CSV field with the declared type `kind` is accepted.
fn takes_cell(kind: &str, cell: &str, round: &[String]) -> bool {
    let options = Options {
        header: Some(vec!["n".into()]),
        ..Options::default()
    };
    let field = schema::Column::new("n", kind.parse::<Type>().unwrap());
    let rule = field_rule::FieldRule {
        is_declared: true,
        ..field_rule::FieldRule::new(&field, "n")
    };
    let checker = Checker {
        round,
        ..Checker::default()
    };
    rule.check_value(&weir_formats::Value::Text(cell.into()), checker, &options)
        .is_ok()
}

#[test]
fn codes_are_no_numbers() {
    for (kind, cell) in [("long", "01067"), ("long", "+4930"), ("double", " -01.5")] {
        assert!(!takes_cell(kind, cell, &[]), "{cell}");
        assert!(takes_cell(kind, cell, &["n".into()]), "{cell}");
    }
    for (kind, cell) in [
        ("long", "0"),
        ("long", "3.0"),
        ("int", "2.000"),
        ("long", "0.000"),
        ("long", "2000.000"),
        ("double", "2.000"),
        ("double", "-0.5"),
        ("string", "01067"),
    ] {
        assert!(takes_cell(kind, cell, &[]), "{cell}");
    }
}

#[test]
fn a_fault_has_its_path_and_round_takes_that() {
    let column = Column::of(
        "items",
        &"list<struct<price decimal(4,1), n int>>".parse().unwrap(),
    );
    let value = json::value(r#"[{"price":1,"n":1},{"price":0.25,"n":1.5}]"#).unwrap();
    for (round, path) in [
        ("", Some("items.price")),
        ("items.price", Some("items.n")),
        ("items", None),
    ] {
        let fault = Checker {
            round: &[round.into()],
            ..Checker::default()
        }
        .check(&column, &value)
        .err();
        assert_eq!(fault.map(|fault| fault.path).as_deref(), path);
    }
}
