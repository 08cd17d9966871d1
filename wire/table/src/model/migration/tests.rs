#![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]

use weir_contract::migration::Answers;

use super::*;
use crate::ddl::Rules;
use crate::model::Column;
use crate::model::tests::{Plain, fields};

fn request() -> Request {
    Request {
        number: 2,
        may_stop: true,
        ..Request::default()
    }
}

fn pair(first: &str, second: &str) -> Vec<(String, String)> {
    vec![(first.to_owned(), second.to_owned())]
}

/// Plans a migration for a table with the columns of the schema `table`. Returns the statements and
/// the doubted fields, or the message of the stop.
fn planned(request: &Request, [table, old, new]: [&str; 3]) -> Result<String, String> {
    let mut options = Options {
        rules: Rules {
            is_keyed: true,
            ..Rules::default()
        },
        pipeline: "p".to_owned(),
        ..Options::default()
    };
    options.ddl.add_columns = true;
    let stored = fields(table);
    let columns = stored
        .columns()
        .iter()
        .map(|it| Column::of(&it.name, it.kind.as_ref().unwrap()));
    let table = Table {
        columns: columns.collect(),
        key: stored.key(),
        ..Table::default()
    };
    let plan = plan(
        request,
        (Some(&fields(old)), &fields(new)),
        &table,
        &options,
        &Plain,
        &|_| true,
    )?;
    let doubts = plan
        .applied
        .doubts
        .iter()
        .map(|(field, _)| format!("doubt {field}"));
    Ok(Vec::from_iter(plan.statements.into_iter().chain(doubts)).join("; "))
}

#[test]
fn a_wider_type_or_a_new_nullable_column_needs_nothing() {
    let old = "*id int; n decimal(6,1); f float";
    let new = "*id long; n decimal(9,2); f double; m string";
    assert_eq!(planned(&request(), [old, old, new]).unwrap(), "");
}

#[test]
fn an_unclear_migration_stops_or_is_doubted() {
    for (old, new, advice, doubt) in [
        (
            "*id int; n int",
            "*id int; m int",
            "--renamed n=m",
            "doubt m",
        ),
        (
            "*id int; n int",
            "*id int; n string",
            "run: ALTER n string",
            "doubt n",
        ),
        (
            "*id int; n long",
            "*id int; n timestamp",
            "--keep n",
            "doubt n",
        ),
        (
            "*id int; n decimal(6,2)",
            "*id int; n long",
            "weir resync p",
            "doubt n",
        ),
        ("*id int; n int", "*id uuid; n int", "--keep id", "doubt id"),
        (
            "*id int; *n int",
            "*id int; n int",
            "primary key",
            "doubt id",
        ),
        (
            "*id int; n int; s string; m int",
            "*id int; s string; n int",
            "--renamed m=n",
            "doubt n",
        ),
    ] {
        let message = planned(&request(), [old, old, new]).unwrap_err();
        assert!(message.contains(advice), "{new}: {message}");
        let continuing = Request {
            may_stop: false,
            ..request()
        };
        assert_eq!(
            planned(&continuing, [old, old, new]).unwrap(),
            doubt,
            "{new}"
        );
    }
}

#[test]
fn a_repeat_finishes_the_swap_of_two_columns() {
    let old = "*id int; n int; s string; m int";
    let new = "*id int; s string; n int";
    let confirmed = Request {
        answers: Answers {
            renamed: pair("m", "n"),
            ..Answers::default()
        },
        columns_at_stop: pair("n", "int"),
        ..request()
    };
    for (table, statements) in [
        (old, "RENAME n TO n_replaced_2; RENAME m TO n"),
        (
            "*id int; n_replaced_2 int; s string; m int",
            "RENAME m TO n",
        ),
        ("*id int; n_replaced_2 int; s string; n int", ""),
    ] {
        let without_doubt = Request {
            answers: Answers {
                dropped: vec!["n".to_owned()],
                ..confirmed.answers.clone()
            },
            ..confirmed.clone()
        };
        assert_eq!(
            planned(&without_doubt, [table, old, new]).unwrap(),
            statements
        );
    }
    let plan = planned(&confirmed, [old, old, new]).unwrap();
    assert_eq!(plan, "RENAME n TO n_replaced_2; RENAME m TO n");
}

#[test]
fn a_column_that_returns_does_not_get_its_old_values() {
    let request = Request {
        removed_earlier: vec!["n".to_owned()],
        ..request()
    };
    let plan = planned(&request, ["*id int; n int", "*id int", "*id int; n int"]);
    assert_eq!(plan.unwrap(), "RENAME n TO n_replaced_2");
}

#[test]
fn a_new_array_is_doubted() {
    let schemas = ["*id int", "*id int", "*id int; n list<int>"];
    assert_eq!(planned(&request(), schemas).unwrap(), "doubt n");
}

#[test]
fn only_a_certain_default_is_stored() {
    // `!` marks a required field.
    for (field, default, plan) in [
        (
            "n! long",
            "9007199254740993",
            "ADD n DEFAULT 9007199254740993",
        ),
        (
            "n! local_timestamp",
            "\"2026-03-01T12:00:00\"",
            "ADD n DEFAULT 2026-03-01 12:00:00",
        ),
        ("n long", "7", ""),
        ("n! string", "\"it\\\\'s\"", "doubt n"),
        ("n! timestamp", "\"2026-03-01T12:00:00Z\"", "doubt n"),
        ("n! local_timestamp", "\"1970-01-01T00:00:00\"", "doubt n"),
        (
            "n! uuid",
            "\"00000000-0000-0000-0000-000000000000\"",
            "doubt n",
        ),
    ] {
        let request = Request {
            defaults: pair("n", default),
            ..request()
        };
        let new = format!("*id int; {field}");
        assert_eq!(
            planned(&request, ["*id int", "*id int", &new]).unwrap(),
            plan
        );
    }
}
