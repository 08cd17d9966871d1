//! The ledger deletes the rows of dead letters that are replayed or discarded.

use std::fs;

use weir_ledger::letters::Book;
use weir_ledger::{Ledger, PostgresLedger, PostgresUrl, SqliteLedger};
use weir_tests::host::says;

use super::fixture::{Database, on_both_databases};
use super::job::{DEAD, JSON, Job, OUT, orders, sorted};

/// With ten records an epoch, these reach a snapshot after the ledger has deleted the first epochs.
const LAST_ID: u32 = 1_400;

on_both_databases! {
    a_replayed_letter_is_never_delivered_again_after_its_row_is_gone,
}

async fn book(job: &Job, database: Database, url: &str) -> Book {
    let ledger: std::sync::Arc<dyn Ledger> = match database {
        Database::Sqlite => {
            let opened = SqliteLedger::open(&job.project.join("weir.db"), false).await;
            std::sync::Arc::new(opened.unwrap().0)
        }
        Database::Postgres => {
            let opened = PostgresLedger::open(&PostgresUrl::parse(url).unwrap(), false).await;
            std::sync::Arc::new(opened.unwrap().0)
        }
    };
    let queues = ledger.queues().unwrap();
    queues.book(&"p".parse().unwrap()).await.unwrap()
}

fn correct(job: &Job, broken: &str, id: u32) {
    for file in job.files("dead") {
        let text = fs::read_to_string(&file).unwrap();
        let corrected = format!(r#""{{\"id\":{id}}}""#);
        fs::write(file, text.replace(&format!("\"{broken}\""), &corrected)).unwrap();
    }
}

async fn a_replayed_letter_is_never_delivered_again_after_its_row_is_gone(database: Database) {
    let job = Job::new(JSON, OUT, DEAD);
    let url = database.url();
    job.edit("weir.yaml", "sqlite://weir.db", &url);
    // The letter that stays unresolved lies between the two that are replayed.
    job.write("in/a", "first\nsecond\nthird\n".to_owned() + &orders(4..=9));
    job.run(0).await;
    correct(&job, "first", 1);
    correct(&job, "third", 3);
    job.weir(&["replay", "p"], 8).await;
    assert_eq!(book(&job, database, &url).await.listed.len(), 3);

    job.write("in/b", orders(10..=LAST_ID));
    job.run(0).await;
    let pruned = book(&job, database, &url).await;
    assert_eq!((pruned.listed.len(), pruned.closed.len()), (1, 0));

    correct(&job, "second", 2);
    says(
        &job.weir(&["replay", "p"], 0).await.stderr,
        &["replayed 1 dead letter"],
    );
    job.weir(&["replay", "p", "--accept", "read-again"], 0)
        .await;
    assert_eq!(job.lines("out"), sorted(&orders(1..=LAST_ID)));
}
