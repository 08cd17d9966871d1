//! The steps of a deferred sink, and the cases of [`crate::kafka`], with the `http` sink and a
//! target that ignores known keys. The target refuses the second part, so every run has its dead letters.

use std::sync::{Arc, Mutex};

use libtest_mimic::Trial;
use tokio::runtime::Runtime;
use weir_pipeline::effect::Effect;
use weir_tests::compare::Comparison;
use weir_tests::host::weir;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::{letters, orders, paths};

use crate::kafka::{Before, Case};
use crate::point::{Side, Step};
use crate::table::Row;

/// Five epochs of four parts.
const RECORDS: u64 = 490;
const EPOCH_RECORDS: u64 = 100;
const PART_RECORDS: u64 = 25;
const SPOOLS: &str = "weir.db.spool";

/// The steps that only a deferred sink has, and the passes at which the process is ended.
const OWN_STEPS: [(Effect, &[u64]); 4] = [
    (Effect::Send, &[1, 4, 7]),
    (Effect::WriteMark, &[1]),
    (Effect::StoreLateLetters, &[1]),
    (Effect::RemoveSpool, &[1]),
];

/// `deferred/splits.rs` of the system tests crashes a host around a note.
pub(crate) fn passes(step: Step) -> bool {
    step == Step::Ledger(weir_ledger::Step::WriteNotes)
        || OWN_STEPS.iter().any(|(own, _)| step == Step::Effect(*own))
}

/// The short cases are the last pass of each of the [`OWN_STEPS`].
pub(crate) fn trials(runtime: &Arc<Runtime>, rows: &Arc<Mutex<Vec<Row>>>) -> Vec<Trial> {
    let trial = |case: Case, own: Option<(Effect, Side)>, is_short: bool| {
        let (runtime, rows) = (runtime.clone(), rows.clone());
        Trial::test(
            format!(
                "{}::deferred::{}:{}",
                crate::modules(is_short, "webhook"),
                case.point,
                case.pass
            ),
            move || {
                let row = runtime.block_on(run(case, own));
                rows.lock().unwrap().push(row);
                Ok(())
            },
        )
    };
    let mut trials: Vec<Trial> = Case::all()
        .into_iter()
        .map(|case| trial(case, None, false))
        .collect();
    for (step, passes) in OWN_STEPS {
        for &pass in passes {
            for point in Step::Effect(step).points() {
                trials.push(trial(
                    Case {
                        before: Before::Nothing,
                        point: point.name,
                        pass,
                    },
                    Some((step, point.side)),
                    passes.last() == Some(&pass),
                ));
            }
        }
    }
    trials
}

async fn run(
    Case {
        before,
        point,
        pass,
    }: Case,
    own: Option<(Effect, Side)>,
) -> Row {
    let (project, webhook) = prepare().await;
    match before {
        Before::Nothing => {}
        Before::Leftover => project.crash_at("sink.precommit.after").await,
        Before::Loss => {
            project.crash_at("sink.send.after:3").await;
            std::fs::remove_dir_all(project.join(SPOOLS)).unwrap();
        }
    }
    project.crash_at(&format!("{point}:{pass}")).await;
    let decided: u64 = project
        .epochs("orders")
        .iter()
        .map(|epoch| epoch["records"].as_u64().unwrap())
        .sum();
    let found = format!(
        "{} stored, {decided} decided, {} spool files",
        webhook.count(),
        spool_files(&project).len()
    );
    assert!(webhook.count() <= decided, "{found}");
    if let Some((step, side)) = own {
        assert_eq!(
            times_made(step, &project, &webhook).await,
            pass - u64::from(side == Side::Before),
            "{found}"
        );
    }

    project.run(0).await;
    let expected = Comparison {
        found: RECORDS - PART_RECORDS,
        missing: PART_RECORDS,
        duplicated: 0,
    };
    assert_eq!(
        (
            webhook.compare(&orders::first(RECORDS).await),
            webhook.keys_with_two_bodies().len()
        ),
        (expected, 0)
    );
    let refused: Vec<u64> = letters::visible_in_folder(&project.join("refused"))
        .iter()
        .map(letters::Letter::record)
        .collect();
    assert_eq!(
        (refused, spool_files(&project)),
        ((PART_RECORDS..2 * PART_RECORDS).collect(), Vec::new())
    );
    Row {
        order: usize::MAX,
        point,
        ledger: "sqlite",
        pass,
        scenario: "deferred",
        found,
        again: "",
        outcome: "exactly once",
    }
}

async fn prepare() -> (Project, Webhook) {
    let (project, webhook) = (Project::default(), Webhook::start());
    let input = String::from_utf8(orders::lines(RECORDS).await).unwrap();
    let bad = input.lines().nth(PART_RECORDS as usize).unwrap().to_owned();
    webhook.reply(move |_, request| {
        if request.text().contains(&bad) {
            Reply::status(422, "no such product")
        } else {
            Reply::Accept
        }
    });
    project.folder("refused");
    let sink = webhook.sink(&format!("max_records: {PART_RECORDS}"));
    let pipeline = format!(
        "orders: {{ source: {{ generate: {{ records: {RECORDS} }} }}, checkpoint: {{ interval: \
         1h, records: {EPOCH_RECORDS} }}, sinks: {{ out: {{ {sink} }} }}, {} }}",
        letters::TO_FOLDER
    );
    project.config(&paths::plugins(), &pipeline);
    (project, webhook)
}

/// How often the traces show that a step was made. Of marks and removals, they show only the first.
async fn times_made(step: Effect, project: &Project, webhook: &Webhook) -> u64 {
    let has_file = |part: &str| spool_files(project).iter().any(|name| name.contains(part));
    match step {
        Effect::Send => webhook.requests().len() as u64,
        Effect::WriteMark => has_file(".mark").into(),
        Effect::StoreLateLetters => {
            let status = weir(&project.join("weir.yaml"), &["status"]).await;
            status.stderr.contains("unresolved").into()
        }
        Effect::RemoveSpool => (!has_file("-e1-")).into(),
        other => panic!("{other:?} is no step of a deferred sink"),
    }
}

/// The names of all spools and marks.
fn spool_files(project: &Project) -> Vec<String> {
    let entries = |folder: std::path::PathBuf| {
        std::fs::read_dir(folder)
            .into_iter()
            .flatten()
            .map(Result::unwrap)
    };
    let files =
        entries(project.join(SPOOLS)).flat_map(|ledger| entries(ledger.path().join("orders")));
    files
        .map(|file| file.file_name().into_string().unwrap())
        .collect()
}
