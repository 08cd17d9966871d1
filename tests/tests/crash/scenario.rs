//! What leads up to a crash. Each scenario passes steps that the others do not.

use std::time::Duration;

use tokio::task::block_in_place;

use crate::found::{Found, Ledger};
use crate::rig::{Buried, Input, PIPELINE, Rig};

/// Both files. Of the lines that are no JSON some scenarios make dead letters.
const FILES: &str = "file: { path: in/*.jsonl, format: json, validate: true }";

/// How long the emulated Doris remembers what is visible, and a little more.
const LONGER_THAN_DORIS_REMEMBERS: Duration = Duration::from_secs(50_000);

/// What a pipeline goes through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// From a new ledger to the end of the source, with an epoch for about every hundred records.
    Run,
    /// The same for longer than a heartbeat and than a confirmation waits for the next decision.
    Slow,
    /// The same with a file sink that joins the epochs of each second into one file.
    Roll,
    /// A host was ended in the middle of an epoch, one sink prepared and the other not; the next
    /// one takes back what is left of it.
    Leftovers,
    /// Two epochs are decided and one sink shows neither, because its target was out of reach; the
    /// host is ended, and the target forgets both before the next start, which fills them again
    /// from the source.
    Lost,
    /// One epoch, of which Doris refuses a record without saying which, and another one cannot be
    /// decoded: the host looks for the first, and both are dead letters.
    Narrow,
    /// The same epoch is decided, its dead letters go to Doris, too, and Doris forgets it all
    /// before the next start, which fills again what it wrote to either table.
    LostLetters,
    /// The pipeline has come to its end, and a person sets it back to its beginning, so that
    /// everything is read again and shown twice.
    Rewind,
    /// A host was ended when everything was visible and before it could note so; the target forgets
    /// its transactions, the next host stops because it cannot find out, and a person says what has
    /// become of them.
    Resolve,
    /// Six epochs through a window. Both sinks get its rows, and a third gets the late records.
    Window,
    /// Two of those epochs are decided, and Doris forgets their rows and late records. The next
    /// start fills them again from the window's files.
    LostWindow,
    /// Twenty epochs add to a window's state, and the seventeenth folds the changes. With
    /// PostgreSQL, the state is in the ledger.
    Chain,
}

impl Scenario {
    /// Its name in the table.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Scenario::Run => "run",
            Scenario::Slow => "slow",
            Scenario::Roll => "roll",
            Scenario::Leftovers => "leftovers",
            Scenario::Lost => "lost",
            Scenario::Narrow => "narrow",
            Scenario::LostLetters => "lost-letters",
            Scenario::Rewind => "rewind",
            Scenario::Resolve => "resolve",
            Scenario::Window => "window",
            Scenario::LostWindow => "lost-window",
            Scenario::Chain => "chain",
        }
    }

    /// What is read. An epoch ends soon after its limit, at a batch; a source that paces itself
    /// leaves the host the time to end it before the next one.
    pub(crate) fn input(self) -> Input {
        let input = |records, source| Input {
            records,
            source,
            checkpoint: "interval: 1h, records: 100",
            dead_letters: None,
            window: false,
            chained: false,
        };
        match self {
            Scenario::Run => input(2_000, "generate: { records: 2000, rate: 8000 }"),
            Scenario::Slow => input(200, "generate: { records: 200, rate: 60 }"),
            Scenario::Roll => input(1_500, "generate: { records: 1500, rate: 600 }"),
            Scenario::Leftovers | Scenario::Lost | Scenario::Rewind | Scenario::Resolve => {
                input(3_000, FILES)
            }
            Scenario::Narrow => Input {
                dead_letters: Some(Buried::InFiles),
                ..input(6, FILES)
            },
            Scenario::LostLetters => Input {
                dead_letters: Some(Buried::InDoris),
                ..input(6, FILES)
            },
            Scenario::Window | Scenario::LostWindow => Input {
                window: true,
                ..input(550, FILES)
            },
            Scenario::Chain => Input {
                window: true,
                chained: true,
                ..input(1_950, FILES)
            },
        }
    }

    /// How often each record is to be shown.
    pub(crate) fn copies(self) -> u64 {
        match self {
            Scenario::Rewind => 2,
            Scenario::Run
            | Scenario::Slow
            | Scenario::Leftovers
            | Scenario::Lost
            | Scenario::Resolve
            | Scenario::Chain => 1,
            Scenario::Narrow
            | Scenario::LostLetters
            | Scenario::Roll
            | Scenario::Window
            | Scenario::LostWindow => 1,
        }
    }

    /// Brings the pipeline to the start that is to crash.
    pub(crate) async fn lead_up(self, rig: &Rig) -> Result<bool, String> {
        match self {
            Scenario::Run
            | Scenario::Slow
            | Scenario::Narrow
            | Scenario::Window
            | Scenario::Chain => Ok(true),
            Scenario::Roll => {
                rig.roll_files_every("1s");
                Ok(true)
            }
            Scenario::Leftovers => crash(rig, "sink.precommit.after:5", &words(RUN)).await,
            Scenario::Lost | Scenario::LostWindow => lose(rig, "ledger.decide.after:2").await,
            Scenario::LostLetters => lose(rig, "ledger.decide.after:1").await,
            Scenario::Rewind => run_to_exit(rig, 0).await,
            Scenario::Resolve => {
                if !crash(rig, "ledger.confirm.before:1", &words(RUN)).await? {
                    return Ok(false);
                }
                block_in_place(|| {
                    rig.emulator
                        .client
                        .advance_clock(LONGER_THAN_DORIS_REMEMBERS)
                })
                .map_err(|error| error.to_string())?;
                // Doris no longer knows the label, so the pipeline stops with
                // `transaction-unknown`.
                run_to_exit(rig, 5).await
            }
        }
    }

    /// What is started next, asked again after each end: a person gives an order until it is done,
    /// and then runs the pipeline.
    pub(crate) async fn next(self, rig: &Rig) -> Result<Vec<String>, String> {
        let known = || async {
            Ledger::look(rig)
                .await?
                .ok_or_else(|| "the pipeline is not in the ledger".to_owned())
        };
        match self {
            Scenario::Run
            | Scenario::Slow
            | Scenario::Leftovers
            | Scenario::Lost
            | Scenario::Chain => Ok(words(RUN)),
            Scenario::Narrow
            | Scenario::LostLetters
            | Scenario::Roll
            | Scenario::Window
            | Scenario::LostWindow => Ok(words(RUN)),
            Scenario::Rewind if known().await?.rewound => Ok(words(RUN)),
            Scenario::Rewind => Ok(words(&["rewind", PIPELINE, "--to", "0", "--yes"])),
            Scenario::Resolve => match known().await?.open.iter().find(|(sink, _)| sink == "doris")
            {
                Some((_, label)) => Ok(words(&[
                    "resolve",
                    PIPELINE,
                    label,
                    "--as",
                    "committed",
                    "--yes",
                ])),
                None => Ok(words(RUN)),
            },
        }
    }
}

/// Runs the pipeline.
pub(crate) const RUN: &[&str] = &["run", "--pipeline", PIPELINE];

pub(crate) fn words(arguments: &[&str]) -> Vec<String> {
    arguments.iter().map(|word| (*word).to_owned()).collect()
}

/// Starts the host to be ended at a point. False: it came to its end without passing that, and
/// everything is as it has to be.
pub(crate) async fn crash(rig: &Rig, at: &str, arguments: &[String]) -> Result<bool, String> {
    let ended = rig.weir_until(at, arguments).await;
    if ended.crashed() {
        return Ok(true);
    }
    if ended.code != Some(0) {
        return Err(format!("it was to be ended at {at}: {ended:?}"));
    }
    if arguments == RUN {
        Found::look(rig).await?.check_complete()?;
    }
    Ok(false)
}

/// Runs the pipeline until it is ended at a point, without a commit at Doris, which then forgets
/// what is prepared.
async fn lose(rig: &Rig, at: &str) -> Result<bool, String> {
    rig.emulator.fail_commits(true).await;
    let crashed = crash(rig, at, &words(RUN)).await?;
    rig.emulator.fail_commits(false).await;
    rig.emulator.forget_prepared().await;
    Ok(crashed)
}

/// Runs the pipeline until it ends by itself.
async fn run_to_exit(rig: &Rig, code: i32) -> Result<bool, String> {
    let ended = rig.weir(&words(RUN)).await;
    if ended.code == Some(code) {
        Ok(true)
    } else {
        Err(format!("the lead-up did not end with {code}: {ended:?}"))
    }
}
