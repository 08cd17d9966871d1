//! The cases of [`crate::kafka`], with a real PostgreSQL, MySQL or MariaDB as the target. An upsert
//! settles like a staged insert, and would hide duplicates.

use std::sync::{Arc, Mutex};

use libtest_mimic::Trial;
use tokio::runtime::Runtime;
use weir_tests::mysql::Flavor;
use weir_tests::project::Project;
use weir_tests::sql::{Database, Product};

use crate::kafka::{Before, Case};
use crate::table::Row;

const RECORDS: u64 = 4900;
const OF_MYSQL: [&str; 4] = [
    "mysql-prepared",
    "mariadb-prepared",
    "mariadb-staged",
    "mysql-staged",
];

/// The short cases take turns at the scenarios of the MySQL sink.
pub(crate) fn trials(runtime: &Arc<Runtime>, rows: &Arc<Mutex<Vec<Row>>>) -> Vec<Trial> {
    let trial = |case: Case, scenario: &'static str, modules: String| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        Trial::test(
            format!("{modules}::{scenario}::{}:{}", case.point, case.pass),
            move || {
                let row = match scenario.split_once('-').unwrap() {
                    ("postgres", mode) => runtime.block_on(run(
                        weir_tests::database::Database::default(),
                        mode,
                        case,
                        scenario,
                    )),
                    ("mysql", mode) => {
                        runtime.block_on(run(Flavor::MySql.database(), mode, case, scenario))
                    }
                    (_, mode) => {
                        runtime.block_on(run(Flavor::MariaDb.database(), mode, case, scenario))
                    }
                };
                rows.lock().unwrap().push(row);
                Ok(())
            },
        )
    };
    let (mut trials, mut turns) = (Vec::new(), OF_MYSQL.into_iter().cycle());
    for case in Case::all() {
        let short = if case.is_short() { turns.next() } else { None };
        trials
            .extend(["postgres-prepared", "postgres-staged"].map(|scenario| {
                trial(case, scenario, crate::modules(case.is_short(), "postgres"))
            }));
        trials.extend(OF_MYSQL.map(|scenario| {
            trial(
                case,
                scenario,
                crate::modules(short == Some(scenario), "mysql"),
            )
        }));
    }
    trials
}

async fn run<P: Product>(
    db: Database<P>,
    mode: &str,
    Case {
        before,
        point,
        pass,
    }: Case,
    scenario: &'static str,
) -> Row {
    let project = Project::default();
    let keys = db.table("orders", P::ORDERS, mode);
    project.quick_config(
        &format!("generate: {{ records: {RECORDS} }}"),
        &db.sink(&keys),
        "",
    );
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
    Row {
        order: usize::MAX,
        point,
        ledger: "sqlite",
        pass,
        scenario,
        found,
        again: "",
        outcome: "exactly once",
    }
}
