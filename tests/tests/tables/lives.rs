//! Random lives of a table: inserts, updates, deletes, changes of its schema, and kills.

mod model;

use std::collections::BTreeMap;

use serde_json::{Value, json};
use weir_tests::moments::SEED_VARIABLE;
use weir_tests::soak::size;
use weir_tests::sql::with;

use super::job::{Job, OLD_VALUE};
use super::target::{Kind, Row};
use model::Model;

const ROUNDS: usize = 2;
const CHANGES_PER_ROUND: usize = 3;
const POINTS: [&str; 5] = [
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
        let end = live(kind, seed, &json!({}))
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

/// Returns the number of stops.
async fn live(kind: Kind, seed: u64, keys: &Value) -> Result<usize, String> {
    let mut draw = fastrand::Rng::with_seed(seed);
    let mut job = Job::new(
        kind,
        &with(&json!({ "widen": draw.bool() }), keys),
        draw.u32(1..=2),
    );
    let mut model = Model::new(draw.fork());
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
            job.obey(&message).await?;
            stops.push(message);
        }
    }
    let rows = job.target.rows();
    let count = rows.len();
    if !kind.applies_changes() && count != model.sent {
        return Err(format!(
            "the log has {count} rows for {} records",
            model.sent
        ));
    }
    let rows = if kind.applies_changes() {
        rows
    } else {
        apply(rows)
    };
    let is_named = |column: &str| {
        job.log.lines().any(|line| {
            line.contains("WARN") && line.to_lowercase().contains(&format!("{column:?}"))
        })
    };
    model
        .compare(&rows, is_named)
        .map_err(|why| format!("the target differs: {why}\n{}", job.log))?;
    Ok(stops.len())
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

fn key(row: &Row) -> [i32; 2] {
    ["id", "shop"].map(|column| {
        row.get(column)
            .map_or(OLD_VALUE, String::as_str)
            .parse()
            .unwrap()
    })
}

mod on_postgres {
    use super::*;

    /// Each config makes the sink behave as if it had a fault.
    #[tokio::test(flavor = "multi_thread")]
    async fn three_planted_faults_fail_a_life() {
        'faults: for (fault, keys) in [
            ("a grown key goes unnoticed", json!({ "key": ["id"] })),
            ("text is stored as a number", json!({ "round": ["a"] })),
            (
                "a new column is dropped",
                json!({ "add_columns": false, "unknown_fields": "ignore", "missing_fields": "default" }),
            ),
        ] {
            for seed in 0..30 {
                if live(Kind::Postgres, seed, &keys)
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
