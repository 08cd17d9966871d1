//! The MySQL sink against real MySQL and MariaDB servers. `WEIR_SOAK=1` makes the tests of kills
//! and of bad rows large.

mod access;
mod changes;
mod constraints;
mod fencing;
mod gate;
mod migrations;
mod pipelines;
mod refusals;
mod replicas;
mod staging;
mod values;
mod verdicts;

use serde_json::Value;
use weir_tests::mysql::Database;
use weir_tests::rig::Rig;
use weir_tests::sql::target::Table;
use weir_tests::sql::with;

/// `RECORDS`, as [`Table::rows`] shows them.
const ROWS: [&str; 2] = ["1|one", "2|two"];

/// Declares a test for each server, of functions that take its `Flavor`.
macro_rules! on_both {
    ($($test:ident),+ $(,)?) => {$(
        mod $test {
            #[tokio::test(flavor = "multi_thread")]
            async fn mysql() {
                super::$test(weir_tests::mysql::Flavor::MySql).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn mariadb() {
                super::$test(weir_tests::mysql::Flavor::MariaDb).await;
            }
        }
    )+};
}
use on_both;

/// A rig on a new table. `keys` go into the sink's config.
async fn rig<'a>(db: &'a Database, columns: &str, keys: Value) -> Rig<Table<&'a Database>> {
    Rig::new(table(db, columns, &keys)).await
}

fn table<'a>(db: &'a Database, columns: &str, keys: &Value) -> Table<&'a Database> {
    let name = format!("t{}", fastrand::u32(..));
    db.sql(&format!("create table {name} ({columns})"));
    Table::of(db, &with(keys, &serde_json::json!({ "table": name })))
}

/// Sends the sink's next calls to another port of 127.0.0.1.
fn redirect<T>(rig: &mut Rig<T>, port: &Value) {
    rig.config["port"] = port.clone();
    rig.grants.tcp = vec![format!("127.0.0.1:{port}").parse().unwrap()];
}
