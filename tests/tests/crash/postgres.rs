//! The cases of [`crate::kafka`], with a real PostgreSQL as the target. An upsert settles like a
//! staged insert, and would hide duplicates.

use std::sync::{Arc, Mutex};

use libtest_mimic::Trial;
use tokio::runtime::Runtime;
use weir_tests::database::{Database, ORDERS};
use weir_tests::project::Project;

use crate::kafka::{Before, Case};
use crate::table::Row;

const RECORDS: u64 = 4900;

pub(crate) fn trials(runtime: &Arc<Runtime>, rows: &Arc<Mutex<Vec<Row>>>) -> Vec<Trial> {
    let trial = |case: Case, scenario: &'static str| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        Trial::test(format!("sqlite::{scenario}::{}:{}", case.point, case.pass), move || {
            let row = runtime.block_on(run(case, scenario));
            rows.lock().unwrap().push(row);
            Ok(())
        })
    };
    Case::all().into_iter().flat_map(|case| [trial(case, "postgres-prepared"), trial(case, "postgres-staged")]).collect()
}

async fn run(Case { before, point, pass }: Case, scenario: &'static str) -> Row {
    let (db, project) = (Database::default(), Project::default());
    let keys = db.table("orders", ORDERS, scenario.trim_start_matches("postgres-"));
    project.quick_config(&format!("generate: {{ records: {RECORDS} }}"), &db.sink(&keys), "");
    match before {
        Before::Nothing => {}
        Before::Leftover => project.crash_at("sink.precommit.after").await,
        Before::Loss => {
            project.crash_at("sink.commit.before").await;
            db.roll_back_by_hand().await;
        }
    }
    project.crash_at(&format!("{point}:{pass}")).await;
    let found = format!("{} visible, {} open", db.count("orders"), db.unfinished());
    project.run(0).await;
    db.assert_exactly_once("orders", RECORDS).await;
    Row { order: usize::MAX, point, ledger: "sqlite", pass, scenario, found, again: "", outcome: "exactly once" }
}
