//! Each change comes behind an old record of its own epoch. Another partition has an old record
//! after the remedy.

use serde_json::{Value, json};
use weir_tests::kafka::Record;
use weir_tests::sql::with;

use super::cases::{self, outcome, plain, text};
use super::job::{Job, needs_resync};
use super::source::{Field, events, snapshot};
use super::target::{Kind, Row};

/// A schema, with a value for each field.
struct Shape(Vec<Field>, Value);

impl Shape {
    fn parse(cell: &str) -> Self {
        let mut shape = Self(vec![Field::parse("id int key required")], json!({}));
        for (field, value) in cell.split("; ").map(|part| part.split_once(" = ").unwrap()) {
            let field = Field::parse(field);
            shape.1[&field.column] = value.parse().unwrap();
            shape.0.push(field);
        }
        shape
    }

    fn insert(&self, id: i32) -> Vec<Record> {
        events("c", &self.0, &self.row(id))
    }

    fn row(&self, id: i32) -> Value {
        with(&self.1, &json!({ "id": id }))
    }

    /// Adds the new fields of `after` that have a default, as the source does for its stored rows.
    /// A copy that `is_marked` has null instead, because Weir is not certain of the default.
    fn with_defaults_of(mut self, after: &Self, is_marked: bool) -> Self {
        for field in &after.0 {
            if let Some(default) = &field.default {
                self.1[&field.column] = if is_marked {
                    Value::Null
                } else {
                    default.clone()
                };
                self.0.push(field.clone());
            }
        }
        self
    }

    fn is_in(&self, rows: &[Row], id: i32) -> bool {
        let spelled = |field: &Field, shown: String| {
            plain(
                if shown.starts_with('{') {
                    "json"
                } else {
                    &field.kind
                },
                &shown,
            )
        };
        let has = |row: &Row, field: &Field| {
            let [stored, sent] = [
                row.get(&field.column).cloned(),
                text(&self.1[&field.column]),
            ]
            .map(|shown| Some(spelled(field, shown?)));
            stored == sent
        };
        rows.iter().any(|row| {
            row["id"] == id.to_string() && self.0[1..].iter().all(|field| has(row, field))
        })
    }
}

pub(super) async fn check(kind: Kind) {
    let mut wrong = Vec::new();
    for [what, before, after, cell, keys, sql] in cases::read("changes")
        .into_iter()
        .filter(|case| outcome(&case[3], kind) != "none")
    {
        println!("{what}");
        let mut job = Job::new(
            kind,
            &if keys.is_empty() {
                json!({})
            } else {
                keys.parse().unwrap()
            },
            2,
        );
        let found = try_change(
            &mut job,
            kind,
            [&before, &after].map(|cell| Shape::parse(cell)),
            &sql,
        )
        .await;
        if found.as_deref() != Ok(outcome(&cell, kind)) {
            wrong.push(format!("{what}: {found:?}\n{}", job.log));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

async fn try_change(
    job: &mut Job,
    kind: Kind,
    [before, after]: [Shape; 2],
    sql: &str,
) -> Result<&'static str, String> {
    job.send(before.insert(0));
    job.run().await.map_or(Ok(()), Err)?;
    if !sql.is_empty() {
        job.target.run(sql);
    }
    job.send([before.insert(2), after.insert(4)].concat());
    let stop = job.run().await;
    if let Some(message) = &stop {
        // A deferred sink keeps both records in its spool.
        if sql.is_empty() && !kind.is_deferred() && job.target.rows().len() != 2 {
            return Err("the older record is not committed".into());
        }
        if needs_resync(message) {
            job.resync().await?;
            job.send(snapshot(&after.0, &[0, 1, 2, 4].map(|id| after.row(id))));
            job.run().await.map_or(Ok(()), Err)?;
            return compare(job, &after, &after).map(|()| "resync");
        }
        job.obey(message).await?;
    }
    job.send(before.insert(1));
    job.run().await.map_or(Ok(()), Err)?;
    let is_marked = !job.marks().await.is_empty();
    compare(job, &before.with_defaults_of(&after, is_marked), &after)?;
    Ok(match (stop, is_marked) {
        (Some(_), _) => "stopped",
        (None, true) => "warned",
        (None, false) => "equal",
    })
}

/// Checks the rows 0 to 2, which the source wrote before the change, and the newer row 4.
fn compare(job: &Job, older: &Shape, newer: &Shape) -> Result<(), String> {
    let rows = job.target.rows();
    if rows.len() == 4 && newer.is_in(&rows, 4) && (0..3).all(|id| older.is_in(&rows, id)) {
        Ok(())
    } else {
        Err(format!("{rows:?}"))
    }
}
