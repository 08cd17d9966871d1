//! The cases of [`crate::kafka`] for a pipeline with `route`, whose epochs each bring a new table.
//! Further cases crash around the generation that adds a table.

use std::sync::{Arc, Mutex};

use libtest_mimic::Trial;
use tokio::runtime::Runtime;
use weir_tests::compare::Records;
use weir_tests::emulator::Emulator;
use weir_tests::pipeline;
use weir_tests::project::Project;

use crate::kafka::{Before, Case};
use crate::point::Step;
use crate::table::Row;

const RECORDS: u64 = 4900;
const TABLES: u64 = 5;

pub(crate) fn trials(runtime: &Arc<Runtime>, rows: &Arc<Mutex<Vec<Row>>>) -> Vec<Trial> {
    let raising = Step::Ledger(weir_ledger::Step::RaiseGeneration).points();
    let for_new_table = raising.map(|point| Case {
        before: Before::Nothing,
        point: point.name,
        pass: 3,
    });
    let trial = |(case, is_short): (Case, bool)| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        let modules = crate::modules(is_short, "sqlite");
        let name = format!("{modules}::routed::{}:{}", case.point, case.pass);
        Trial::test(name, move || {
            let row = runtime.block_on(run(case));
            rows.lock().unwrap().push(row);
            Ok(())
        })
    };
    let usual = Case::all().into_iter().map(|case| {
        let is_short = case.is_short();
        (case, is_short)
    });
    usual
        .chain(for_new_table.map(|case| (case, true)))
        .map(trial)
        .collect()
}

fn table_of(id: u64) -> String {
    format!("t{}", id % (1 + id / 1000))
}

async fn run(
    Case {
        before,
        point,
        pass,
    }: Case,
) -> Row {
    let project = Project::default();
    let doris = Emulator::start(&project.folder("doris")).await;
    let line = |id| format!(r#"{{"id":{id},"kind":"{}"}}"#, table_of(id));
    project.write(
        "in/1.jsonl",
        String::from_iter((0..RECORDS).map(|id| line(id) + "\n")),
    );
    let tables = Vec::from_iter((0..TABLES).map(|number| format!("t{number}")));
    for table in &tables {
        doris.create_table("shop", table, &[]).await;
    }
    project.quick_config(
        "file: { path: in/*.jsonl, format: json }",
        &pipeline::doris(&doris, "shop", "'${route}'").join(", "),
        "route: { field: kind }",
    );
    match before {
        Before::Nothing => {}
        Before::Leftover => project.crash_at("sink.precommit.after").await,
        Before::Loss => {
            project.crash_at("sink.commit.before").await;
            doris.forget_prepared().await;
        }
    }
    project.crash_at(&format!("{point}:{pass}")).await;
    let found = format!("{} unfinished loads", doris.unfinished().await);
    project.run(0).await;
    for table in &tables {
        let mut due = Records::default();
        let own = (0..RECORDS).filter(|id| table_of(*id) == *table);
        own.for_each(|id| due.add(line(id).as_bytes()));
        let mut shown = due.same_hashes();
        doris.add_visible("shop", table, &mut shown).await;
        assert_eq!(due.compare(&shown), due.compare(&due), "{table}");
    }
    assert_eq!(doris.unfinished().await, 0);
    Row {
        order: usize::MAX,
        point,
        ledger: "sqlite",
        pass,
        scenario: "routed",
        found,
        again: "",
        outcome: "exactly once",
    }
}
