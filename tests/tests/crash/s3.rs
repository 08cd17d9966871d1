//! The cases of [`crate::kafka`], with a bucket as the target. Each transaction has several files.

use std::sync::{Arc, Mutex};

use libtest_mimic::Trial;
use serde_json::json;
use tokio::runtime::Runtime;
use weir_tests::lake::Lake;
use weir_tests::project::Project;
use weir_tests::rig::Target as _;
use weir_tests::s3::{STORES, Store};

use crate::kafka::{Before, Case};
use crate::table::Row;

const RECORDS: u64 = 4900;

/// The short cases are on MinIO.
pub(crate) fn trials(runtime: &Arc<Runtime>, rows: &Arc<Mutex<Vec<Row>>>) -> Vec<Trial> {
    let trial = |case: Case, store: Store| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        let modules = crate::modules(case.is_short() && store == Store::MinIo, "s3");
        Trial::test(
            format!("{modules}::{}::{}:{}", store.name(), case.point, case.pass),
            move || {
                let row = runtime.block_on(run(store, case));
                rows.lock().unwrap().push(row);
                Ok(())
            },
        )
    };
    STORES
        .into_iter()
        .flat_map(|store| Case::all().into_iter().map(move |case| trial(case, store)))
        .collect()
}

async fn run(
    store: Store,
    Case {
        before,
        point,
        pass,
    }: Case,
) -> Row {
    let keys = json!({ "prefix": "quantity={quantity}/orders" });
    let (lake, project) = (Lake::new(store.bucket(), &keys), Project::default());
    project.quick_config(
        &format!("generate: {{ records: {RECORDS} }}"),
        &lake.sink(),
        "",
    );
    match before {
        Before::Nothing => {}
        Before::Leftover => project.crash_at("sink.precommit.after").await,
        Before::Loss => {
            project.crash_at("sink.commit.before").await;
            lake.bucket
                .uploads()
                .iter()
                .for_each(|upload| lake.bucket.abort(upload));
        }
    }
    project.crash_at(&format!("{point}:{pass}")).await;
    let found = format!(
        "{} files, {} uploads",
        lake.files().len(),
        lake.leftovers().len()
    );
    let resolved = lake.finish(&project).await;
    assert!(
        resolved <= usize::from(store == Store::MinIo),
        "{resolved} transactions were unknown"
    );
    lake.assert_exactly_once(RECORDS).await;
    let outcome = if resolved == 0 {
        "exactly once"
    } else {
        "exactly once, after `weir resolve`"
    };
    Row {
        order: usize::MAX,
        point,
        ledger: "sqlite",
        pass,
        scenario: store.name(),
        found,
        again: "",
        outcome,
    }
}
