//! Random histories of two hosts. Each database must give the same answers as the memory ledger,
//! which is the model.

use std::sync::Arc;

use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use weir_ledger::{
    Decided, Ledger, LedgerError, MemoryLedger, PostgresLedger, PostgresUrl, SqliteLedger,
};
use weir_protocol::{
    Answer, Confirmation, Decision, Epoch, Generation, Head, Replacement, Resolution, Verdict,
};

use crate::postgres;
use crate::support::*;

#[derive(Clone, Debug)]
enum Step {
    /// Raises the generation, from the newest one or from a wrong one.
    Raise {
        stale: bool,
    },
    /// Decides on the head, or on an older base, confirming some.
    Decide {
        stale_base: bool,
        stale_generation: bool,
        attempt: u32,
        confirm: Vec<Index>,
    },
    /// Sends an earlier decision again.
    Again(Index),
    Confirm {
        stale_generation: bool,
        epoch_off: bool,
        confirm: Vec<Index>,
    },
    Replace {
        lost: Index,
        attempt: u32,
        stale_generation: bool,
    },
    Attempt {
        ahead: u64,
        attempt: u32,
    },
    SaveScanState {
        stale_generation: bool,
        durable: bool,
    },
    Discharge(Index),
    Resolve {
        label: Index,
        answer: Answer,
    },
    End,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let rarely = || proptest::bool::weighted(0.1);
    let some = || proptest::collection::vec(any::<Index>(), 0..3);
    let step = prop_oneof![
        2 => rarely().prop_map(|stale| Step::Raise { stale }),
        8 => (rarely(), rarely(), 1..4_u32, some())
            .prop_map(|(stale_base, stale_generation, attempt, confirm)| Step::Decide { stale_base, stale_generation, attempt, confirm }),
        2 => any::<Index>().prop_map(Step::Again),
        3 => (rarely(), rarely(), some())
            .prop_map(|(stale_generation, epoch_off, confirm)| Step::Confirm { stale_generation, epoch_off, confirm }),
        3 => (any::<Index>(), 2..5_u32, rarely())
            .prop_map(|(lost, attempt, stale_generation)| Step::Replace { lost, attempt, stale_generation }),
        2 => (0..3_u64, 2..5_u32).prop_map(|(ahead, attempt)| Step::Attempt { ahead, attempt }),
        2 => (rarely(), any::<bool>()).prop_map(|(stale_generation, durable)| Step::SaveScanState { stale_generation, durable }),
        2 => any::<Index>().prop_map(Step::Discharge),
        2 => (any::<Index>(), prop_oneof![Just(Answer::Committed), Just(Answer::Lost)])
            .prop_map(|(label, answer)| Step::Resolve { label, answer }),
        1 => Just(Step::End),
    ];
    proptest::collection::vec(step, 1..60)
}

/// The parts of an answer that a caller can distinguish.
fn told<T>(answer: Result<T, LedgerError>, tell: impl FnOnce(T) -> String) -> String {
    match answer {
        Ok(value) => tell(value),
        Err(error) => format!("{}: {error}", error.code()),
    }
}

/// The state from which the test generates valid and invalid calls.
struct History {
    generation: u64,
    decisions: Vec<Decision>,
    /// Labels that were ever named, with their epochs and first records.
    named: Vec<(Confirmation, u64)>,
}

async fn step(ledgers: &[Arc<dyn Ledger>; 2], history: &mut History, step: &Step) -> [String; 2] {
    let ours = |stale: bool| Generation(history.generation.saturating_sub(u64::from(stale)));
    let chosen = |choice: &[Index]| -> Vec<Confirmation> {
        if history.named.is_empty() {
            vec![]
        } else {
            choice
                .iter()
                .map(|index| index.get(&history.named).0.clone())
                .collect()
        }
    };
    let host = |generation| Host {
        ledger: ledgers[0].clone(),
        generation,
        manifest: manifest(),
        state: weir_protocol::PipelineState::from_facts(&empty_facts(ledgers[0].id())).unwrap(),
        pipeline: pipeline(),
    };
    let name = pipeline();
    let mut answers = [String::new(), String::new()];
    let mut news = (None, None);
    for (ledger, answer) in ledgers.iter().zip(&mut answers) {
        *answer = match step {
            Step::Raise { stale } => told(
                ledger
                    .raise_generation(&name, ours(*stale), &manifest())
                    .await,
                |facts| format!("{facts:?}"),
            ),
            Step::Decide {
                stale_base,
                stale_generation,
                attempt,
                confirm,
            } => {
                let back = usize::from(*stale_base) + 1;
                let base = history
                    .decisions
                    .len()
                    .checked_sub(back)
                    .and_then(|at| history.decisions.get(at));
                let head = base.map_or(Head::GENESIS, |base| base.head().unwrap());
                let mut decision = host(ours(*stale_generation)).draft_with(*attempt);
                let epoch = head.epoch.next();
                decision.handles = vec![handle(
                    host(ours(*stale_generation)).transaction(epoch, *attempt),
                    head.epoch.0 * RECORDS,
                )];
                decision.positions = [(split(), position(epoch.0 * RECORDS))].into();
                (decision.epoch, decision.base, decision.base_hash) =
                    (epoch, head.epoch, head.hash);
                decision.snapshot = epoch.0 % 16 == 1;
                told(
                    ledger.decide(&decision, &chosen(confirm)).await,
                    |decided| match decided {
                        Decided::Made(made) => {
                            news.0 = Some(made.into_inner());
                            "made".to_owned()
                        }
                        Decided::Refused { generation, head } => {
                            format!("refused {generation} {head:?}")
                        }
                    },
                )
            }
            Step::Again(index) if !history.decisions.is_empty() => told(
                ledger.decide(index.get(&history.decisions), &[]).await,
                |decided| match decided {
                    Decided::Made(_) => "made".to_owned(),
                    Decided::Refused { generation, head } => {
                        format!("refused {generation} {head:?}")
                    }
                },
            ),
            Step::Confirm {
                stale_generation,
                epoch_off,
                confirm,
            } => {
                let mut confirmations = chosen(confirm);
                for confirmation in confirmations.iter_mut().filter(|_| *epoch_off) {
                    confirmation.epoch = confirmation.epoch.next();
                }
                told(
                    ledger
                        .confirm(&name, ours(*stale_generation), &confirmations)
                        .await,
                    |()| "confirmed".to_owned(),
                )
            }
            Step::Replace {
                lost,
                attempt,
                stale_generation,
            } if !history.named.is_empty() => {
                let (lost, first) = lost.get(&history.named).clone();
                let handle = handle(
                    host(ours(*stale_generation)).transaction(lost.epoch, *attempt),
                    first,
                );
                let replacement = Replacement::new(lost.label, handle);
                told(
                    ledger
                        .replace(&name, ours(*stale_generation), &replacement)
                        .await,
                    |durable| {
                        news.1 = Some((durable.into_inner(), first));
                        "replaced".to_owned()
                    },
                )
            }
            Step::Attempt { ahead, attempt } => {
                let epoch = Epoch(
                    history
                        .decisions
                        .last()
                        .map_or(0, |decision| decision.epoch.0)
                        + ahead,
                );
                let attempt = host(ours(false)).attempt(epoch, *attempt);
                told(
                    ledger
                        .record_attempt(&name, ours(false), &attempt, &[])
                        .await,
                    |()| "recorded".to_owned(),
                )
            }
            Step::SaveScanState {
                stale_generation,
                durable,
            } => {
                let written = ledger
                    .save_scan_state(
                        &name,
                        ours(*stale_generation),
                        &history.decisions.len().to_be_bytes(),
                        *durable,
                    )
                    .await;
                told(written, |()| "seen".to_owned())
                    + &told(ledger.scan_state(&name).await, |scan_state| {
                        format!("{scan_state:?}")
                    })
            }
            Step::Discharge(index) => {
                let owed_by = Generation(
                    index.index(usize::try_from(history.generation).unwrap() + 1) as u64,
                );
                told(ledger.discharge(&name, ours(false), owed_by).await, |()| {
                    "discharged".to_owned()
                })
            }
            Step::End => told(ledger.step_down(&name, ours(false)).await, |()| {
                "stepped down".to_owned()
            }),
            Step::Resolve { label, answer } if !history.named.is_empty() => {
                let resolution = Resolution {
                    label: label.get(&history.named).0.label.clone(),
                    answer: *answer,
                };
                told(ledger.resolve(&name, &resolution).await, |()| {
                    "resolved".to_owned()
                })
            }
            Step::Again(_) | Step::Replace { .. } | Step::Resolve { .. } => String::new(),
        };
    }
    if let (Step::Raise { .. }, [answer, _]) = (step, &answers)
        && answer.starts_with("Durable")
    {
        history.generation += 1;
    }
    if let Some(made) = news.0 {
        let handle = &made.handles[0];
        history
            .named
            .push((confirmation(handle), handle.slices[0].first));
        history.decisions.push(made);
    }
    if let Some((replacement, first)) = news.1 {
        let transaction = replacement.handle.transaction;
        history.named.push((
            Confirmation {
                epoch: transaction.epoch,
                label: transaction.label,
                verdict: Verdict::AlreadyCommitted,
            },
            first,
        ));
    }
    answers
}

fn empty_facts(ledger: weir_protocol::LedgerId) -> weir_protocol::PipelineFacts {
    weir_protocol::PipelineFacts {
        pipeline: pipeline(),
        ledger,
        generation: Generation(0),
        manifest: manifest(),
        head: Head::GENESIS,
        decisions: vec![],
        confirmations: vec![],
        replacements: vec![],
        resolutions: Vec::new(),
        debts: vec![],
        undecided_may_exist: false,
        attempts: vec![],
    }
}

/// Runs histories against both. `other` opens a new ledger.
fn answer_alike(cases: u32, other: impl AsyncFn(u32) -> Arc<dyn Ledger>) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    let config = Config {
        cases,
        failure_persistence: None,
        ..Config::default()
    };
    // The histories are fixed, so that a failure is reproducible and points to a code change.
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let made = std::cell::Cell::new(0);
    let number = std::cell::Cell::new(0);
    let result = runner.run(&steps(), |steps| {
        number.set(number.get() + 1);
        runtime.block_on(async {
            let other = other(number.get()).await;
            let memory = MemoryLedger::new(other.id());
            let ledgers: [Arc<dyn Ledger>; 2] = [Arc::new(memory), other];
            let mut history = History {
                generation: 0,
                decisions: vec![],
                named: vec![],
            };
            for (at, one) in steps.iter().enumerate() {
                let [memory, other] = step(&ledgers, &mut history, one).await;
                prop_assert_eq!(memory, other, "step {} of {:?}", at, steps);
                let facts = (
                    ledgers[0].peek(&pipeline()).await.unwrap(),
                    ledgers[1].peek(&pipeline()).await.unwrap(),
                );
                prop_assert_eq!(facts.0, facts.1, "after step {} of {:?}", at, steps);
            }
            made.set(made.get() + history.decisions.len());
            Ok(())
        })
    });
    result.unwrap();
    assert!(
        made.get() > 100,
        "only {} decisions were made: the histories show nothing",
        made.get()
    );
}

#[test]
fn memory_and_sqlite_answer_every_history_alike() {
    let folder = tempfile::tempdir().unwrap();
    answer_alike(40, async |number| {
        let path = folder.path().join(format!("{number}.db"));
        Arc::new(SqliteLedger::open(&path, true).await.unwrap().0) as Arc<dyn Ledger>
    });
}

mod faults_long {
    use super::*;

    #[test]
    fn memory_and_postgresql_answer_every_history_alike() {
        answer_alike(40, async |_| {
            let url = PostgresUrl::parse(&postgres::url_of_new_schema()).unwrap();
            Arc::new(PostgresLedger::open(&url, true).await.unwrap().0) as Arc<dyn Ledger>
        });
    }
}
