//! Kafka to Kafka on a real broker, ended on both sides of each call to the sink and of each write
//! to the ledger that names offsets or transactions.

use weir_ledger::Step as LedgerStep;
use weir_pipeline::effect::Effect;
use weir_tests::kafka::{Kafka, Pipe, Record};

use crate::point::Step;
use crate::table::Row;

/// The points that CI tries on every change.
const AROUND_A_DECISION: [&str; 3] = [
    "sink.precommit.after",
    "ledger.decide.after",
    "sink.commit.after",
];
/// What has happened before the run that is ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Before {
    Nothing,
    /// A host died with a prepared transaction.
    Leftover,
    /// An operator aborted a decided transaction.
    Loss,
}

/// A crash to try.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Case {
    pub(crate) before: Before,
    pub(crate) point: &'static str,
    pub(crate) pass: u64,
}

impl Case {
    pub(crate) fn all() -> Vec<Self> {
        let mut cases = Vec::new();
        for step in Step::all() {
            let (before, passes): (_, &[u64]) = match step {
                // The first decision holds the beginnings.
                Step::Ledger(LedgerStep::Decide) => (Before::Nothing, &[1, 3]),
                Step::Effect(
                    Effect::Begin | Effect::Invoke | Effect::Precommit | Effect::Commit,
                ) => (Before::Nothing, &[2]),
                Step::Effect(Effect::Abort) => (Before::Leftover, &[1]),
                Step::Effect(
                    Effect::RefillBegin | Effect::RefillInvoke | Effect::RefillPrecommit,
                )
                | Step::Ledger(LedgerStep::RecordAttempt | LedgerStep::Replace) => {
                    (Before::Loss, &[1])
                }
                // This pipeline has no window.
                Step::Effect(Effect::WriteOutput | Effect::WriteState | Effect::RemoveFile) => {
                    continue;
                }
                // Its sink is not deferred.
                Step::Effect(
                    Effect::Send
                    | Effect::WriteMark
                    | Effect::StoreLateLetters
                    | Effect::RemoveSpool,
                ) => continue,
                // The Kafka sink has no timer, and keeps no copy of a table.
                Step::Effect(Effect::Tick | Effect::Migrate) | Step::Ledger(_) => continue,
            };
            cases.extend(passes.iter().flat_map(|&pass| {
                step.points().map(|point| Self {
                    before,
                    point: point.name,
                    pass,
                })
            }));
        }
        cases
    }

    pub(crate) fn is_short(self) -> bool {
        AROUND_A_DECISION.contains(&self.point)
    }

    pub(crate) fn name(self) -> String {
        format!(
            "{}::{}:{}",
            crate::modules(self.is_short(), "kafka"),
            self.point,
            self.pass
        )
    }

    pub(crate) async fn run(self) -> Row {
        let Self {
            before,
            point,
            pass,
        } = self;
        let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
        for first in (0..4900).step_by(700) {
            for commit in [false, true] {
                kafka.end(
                    &kafka.write_open(&pipe.input, (first..first + 700).map(Record::of)),
                    commit,
                );
            }
        }
        pipe.config("follow: false");
        match before {
            Before::Nothing => {}
            Before::Leftover => pipe.crash_at("sink.precommit.after").await,
            Before::Loss => {
                pipe.crash_at("sink.commit.before").await;
                kafka
                    .open_labels(&pipe.output)
                    .iter()
                    .for_each(|label| kafka.end(label, false));
            }
        }
        pipe.crash_at(&format!("{point}:{pass}")).await;
        let found = format!(
            "{} visible, {} open",
            pipe.numbers().len(),
            kafka.open_labels(&pipe.output).len()
        );
        pipe.run_as_configured(0).await;
        let mut numbers = pipe.numbers();
        if matches!(before, Before::Loss) {
            numbers.sort_unstable();
        }
        assert_eq!(
            (numbers, kafka.open_labels(&pipe.output)),
            ((0..4900).collect(), Vec::new())
        );
        Row {
            order: usize::MAX,
            point,
            ledger: "sqlite",
            pass,
            scenario: "kafka",
            found,
            again: "",
            outcome: "exactly once",
        }
    }
}
