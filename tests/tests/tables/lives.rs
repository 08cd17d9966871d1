//! Random lives of a table: inserts, updates, deletes, migrations, and kills. The operator knows
//! what each migration has done, and picks the remedy that fits it.

mod migrations;
mod model;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use weir_tests::moments::SEED_VARIABLE;
use weir_tests::soak::size;
use weir_tests::sql::with;

use super::job::{Job, OLD_VALUE, commands, needs_resync};
use super::target::{Kind, Row};
use model::{Key, Model};

const ROUNDS: usize = 2;
const CHANGES_PER_ROUND: usize = 3;
const POINTS: [&str; 9] = [
    "sink.migrate.before",
    "sink.migrate.after",
    "ledger.schema-history.before:2",
    "ledger.schema-history.after",
    "sink.begin.after",
    "sink.invoke.after",
    "sink.precommit.after",
    "sink.commit.before",
    "sink.commit.after",
];

pub(super) async fn check(kind: Kind) {
    let seeds = std::env::var(SEED_VARIABLE).map_or(0..size(4, 100), |seed| {
        seed.parse().map(|seed| seed..seed + 1).unwrap()
    });
    // A life mostly waits.
    let half = |first| failures(kind, seeds.clone().skip(first).step_by(2).collect());
    assert_eq!(tokio::join!(half(0), half(1)), (vec![], vec![]));
}

async fn failures(kind: Kind, seeds: Vec<u64>) -> Vec<u64> {
    let mut failed = Vec::new();
    for seed in seeds {
        let end = live(kind, seed, &json!({}), Operator::Careful)
            .await
            .inspect_err(|_| failed.push(seed));
        println!(
            "{} with {SEED_VARIABLE}={seed}: {}",
            kind.name(),
            end.map_or_else(|why| why, |stops| format!("equal, after {stops} stops"))
        );
    }
    failed
}

#[derive(Clone, Copy, PartialEq)]
enum Operator {
    Careful,
    /// Tells Weir that no migration has changed a value.
    Careless,
}

/// Returns the number of stops.
async fn live(kind: Kind, seed: u64, keys: &Value, operator: Operator) -> Result<usize, String> {
    let mut draw = fastrand::Rng::with_seed(seed);
    let mut job = Job::new(
        kind,
        &with(&json!({ "widen": draw.bool() }), keys),
        draw.u32(1..=2),
    );
    let mut model = Model::new(draw.fork(), kind.applies_changes());
    let mut stops = Vec::new();
    for _ in 0..ROUNDS {
        job.send(model.live(CHANGES_PER_ROUND));
        loop {
            if draw.bool() {
                job.crash_at(draw.choice(POINTS).unwrap()).await;
            }
            let Some(message) = job.run().await else {
                break;
            };
            if stops.contains(&message) || stops.len() > 2 * ROUNDS * CHANGES_PER_ROUND {
                return Err(format!("the remedy does not help: {}", job.log));
            }
            answer(&mut job, &mut model, &message, operator).await?;
            stops.push(message);
        }
    }
    if kind.applies_changes() {
        compare_copy(&mut job, &mut model).await?;
    } else {
        compare_log(&job, &model)?;
    }
    Ok(stops.len())
}

/// Chooses among the remedies in a message.
async fn answer(
    job: &mut Job,
    model: &mut Model,
    message: &str,
    operator: Operator,
) -> Result<(), String> {
    let is_true = |command: &&str| model.confirms(command);
    if let Some(command) = commands(message, "migration").find(is_true) {
        return job.succeed(command).await.map(drop);
    }
    let is_unexplained = commands(message, "migration").any(|it| !it.contains("--keep"));
    let has_other_values = operator == Operator::Careful
        && message.contains("migration-unclear")
        && model.has_rewritten_a_column_of(message);
    if is_unexplained || has_other_values || needs_resync(message) {
        job.resync().await?;
        job.send(model.snapshot());
        return Ok(());
    }
    job.obey(message).await
}

/// A copy may differ only in the columns for which Weir says so, and in none after a resync.
async fn compare_copy(job: &mut Job, model: &mut Model) -> Result<(), String> {
    let compare = |job: &Job, model: &Model, marks: &[String]| {
        let is_marked =
            |_: &Key, column: &str| marks.iter().any(|it| it.eq_ignore_ascii_case(column));
        let compared = model.compare(&job.target.rows(), is_marked);
        compared.map_err(|why| format!("the target differs: {why}\n{}", job.log))
    };
    let marks = job.marks().await;
    compare(job, model, &marks)?;
    if marks.is_empty() {
        return Ok(());
    }
    job.resync().await?;
    job.send(model.snapshot());
    job.run().await.map_or(Ok(()), Err)?;
    compare(job, model, &[])?;
    match job.marks().await.as_slice() {
        [] => Ok(()),
        marks => Err(format!("a resync has left the marks {marks:?}")),
    }
}

/// In a log of changes, a warning excuses only the cells that the source has never sent.
fn compare_log(job: &Job, model: &Model) -> Result<(), String> {
    let rows = job.target.rows();
    if rows.len() != model.sent {
        return Err(format!(
            "the log has {} rows for {} records",
            rows.len(),
            model.sent
        ));
    }
    let is_excused = |key: &Key, column: &str| {
        let names_it = |line: &str| {
            line.contains("WARN") && line.to_lowercase().contains(&format!("{column:?}"))
        };
        model.is_untold(key, column) && job.log.lines().any(names_it)
    };
    let compared = model.compare(&apply(rows), is_excused);
    compared.map_err(|why| format!("the target differs: {why}\n{}", job.log))
}

/// The table that a log stands for.
fn apply(mut log: Vec<Row>) -> Vec<Row> {
    log.sort_by_key(|row| row["__version"].parse::<i64>().unwrap());
    let latest: BTreeMap<_, _> = log.into_iter().map(|row| (key(&row), row)).collect();
    latest
        .into_values()
        .filter(|row| row["__deleted"] == "false")
        .collect()
}

fn key(row: &Row) -> Key {
    ["id", "shop"].map(|column| {
        row.get(column)
            .map_or(OLD_VALUE, String::as_str)
            .parse()
            .unwrap()
    })
}

mod on_postgres {
    use super::*;

    /// Each config or operator makes the sink behave as if it had a fault.
    #[tokio::test(flavor = "multi_thread")]
    async fn three_planted_faults_fail_a_life() {
        'faults: for (fault, keys, operator) in [
            (
                "a grown key goes unnoticed",
                json!({ "key": ["id"] }),
                Operator::Careful,
            ),
            ("converted values stay old", json!({}), Operator::Careless),
            (
                "a new column is dropped",
                json!({ "add_columns": false, "unknown_fields": "ignore", "missing_fields": "default" }),
                Operator::Careful,
            ),
        ] {
            for seed in 0..30 {
                if live(Kind::Postgres, seed, &keys, operator)
                    .await
                    .is_err_and(|why| why.starts_with("the target differs"))
                {
                    println!("{fault}: seed {seed}");
                    continue 'faults;
                }
            }
            panic!("no life notices that {fault}");
        }
    }
}
