//! The host is ended at every fault point, before and after each step that is durable or changes a
//! target, and started again; then both targets must show the input, each record once, with nothing
//! left behind.
//!
//! `make crash` runs this and prints the table of all points with what happened at each. A single
//! case runs by its name, or by a part of it: `make test ONLY=ledger.decide.after`.
//!
//! Modules in reading order: [`point`] lists the points, and the scenarios that pass each;
//! [`scenario`] is what leads up to the crash; [`case`] is one crash with its restart; [`rig`] the
//! pipeline and its two targets; [`found`] what a crash leaves, and [`expect`] what it must;
//! [`kafka`] the same for Kafka, [`routed`] for many tables, and [`deferred`] for a deferred sink;
//! [`notes`] what a ledger holds besides its facts; [`window`] the input and files of a window;
//! [`table`] the results; [`sources`] reads the sources, so that no step is without points and no
//! point without a step.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on must say so and end"
)]

mod case;
mod deferred;
mod expect;
mod found;
mod kafka;
mod notes;
mod point;
mod rig;
mod routed;
mod s3;
mod scenario;
mod sources;
mod sql;
mod table;
mod window;

use std::sync::{Arc, Mutex};

use libtest_mimic::{Arguments, Failed, Trial};

use case::Case;
use table::Row;

/// Cases at the same time, for each processor: most of a case is waiting until what a dead host
/// sent must have settled.
const CASES_PER_PROCESSOR: usize = 4;

fn main() {
    let mut arguments = Arguments::from_args();
    if arguments.test_threads.is_none() {
        let processors = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
        arguments.test_threads = Some(CASES_PER_PROCESSOR * processors);
    }
    if !arguments.list
        && let Err(problem) = rig::check_binaries()
    {
        eprintln!("error: {problem}");
        std::process::exit(1);
    }
    let runtime = Arc::new(tokio::runtime::Runtime::new().unwrap());
    let rows = Arc::new(Mutex::new(Vec::new()));
    let cases = Case::all()
        .into_iter()
        .map(|case| trial(case, runtime.clone(), rows.clone()));
    let on_kafka = kafka::Case::all().into_iter().map(|case| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        // On the test's own thread, since its Kafka client blocks.
        Trial::test(case.name(), move || {
            let row = runtime.block_on(case.run());
            rows.lock().unwrap().push(row);
            Ok(())
        })
    });
    let on_sql = sql::trials(&runtime, &rows);
    let on_webhook = deferred::trials(&runtime, &rows);
    let on_s3 = s3::trials(&runtime, &rows);
    let all = cases
        .chain(on_kafka)
        .chain(on_sql)
        .chain(on_webhook)
        .chain(on_s3)
        .chain(routed::trials(&runtime, &rows))
        .chain(sources::trials());
    let conclusion = libtest_mimic::run(&arguments, all.collect());
    let mut rows = std::mem::take(&mut *rows.lock().unwrap());
    rows.sort_by_key(|row: &Row| row.order);
    print!("{}", table::render(&rows));
    conclusion.exit();
}

/// The modules in a case's name, by which tests/suites.txt gives it to a suite or to the long
/// tests.
fn modules(is_short: bool, server: &str) -> String {
    format!(
        "crash::{}::on_{server}",
        if is_short { "short" } else { "further" }
    )
}

/// One case as a test.
fn trial(case: Case, runtime: Arc<tokio::runtime::Runtime>, rows: Arc<Mutex<Vec<Row>>>) -> Trial {
    Trial::test(case.name(), move || {
        // A separate task turns a panic in the case into a result.
        let (row, result) = runtime
            .block_on(async { tokio::spawn(case.run()).await })
            .map_err(|panic| Failed::from(panic.to_string()))?;
        rows.lock().unwrap().push(row);
        result.map_err(Failed::from)
    })
}
