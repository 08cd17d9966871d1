//! Starts and stops hosts for a script, and reads what the targets show.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use weir_ledger::Ledger;
use weir_pipeline::Settings;
use weir_pipeline::host::{Outcome, Pipeline};
use weir_pipeline::progress::{PipelineProgress, PipelineState, Progress};
use weir_pipeline::settings::DEAD_LETTER_SINK;
use weir_pipeline::stop::Stop;
use weir_protocol::window::StateFile;
use weir_protocol::{Code, Delivery, PipelineFacts};
use weir_records::source::SplitOrder;
use weir_steps::WindowStep;
use weir_steps::window::format_time;

use super::source::{Reading, ScriptedEnds, Splits};
use crate::dice::Dice;
use crate::endpoints::Ends;
use crate::flow::{self, Flow, LATE_SINK};
use crate::host::Host;
use crate::kinds::Kind;
use crate::plan::{Plan, SinkPlan, name, split};
use crate::shared::Shared;
use crate::sums::{Row, same};
use crate::target::{Stage, Target};
use crate::time::{LONG_AFTER_MS, Millis};
use crate::world::World;

pub(super) const ROWS_SINK: &str = "rows";
pub(super) const MINUTE_MS: i64 = 60_000;
/// How long a script waits for something that must happen.
const PATIENCE: Millis = 300_000;

pub(super) fn play(script: impl AsyncFnOnce(&mut Rig)) {
    play_seed(0, script);
}

/// The seed draws how long each call takes.
pub(super) fn play_seed(seed: u64, script: impl AsyncFnOnce(&mut Rig)) {
    crate::runtime(seed).block_on(async {
        let mut rig = Rig::new(seed);
        script(&mut rig).await;
        assert_eq!(rig.world.failure(), None, "seed {seed}");
    });
}

/// Changes to its fields take effect at the next start.
pub(super) struct Rig {
    pub(super) world: Arc<World>,
    pub(super) settings: Settings,
    pub(super) reading: Reading,
    /// The host's time of day when the script began.
    pub(super) clock_began_ms: i64,
    /// Takes the place of the world's ledger.
    pub(super) other_ledger: Option<Arc<dyn Ledger>>,
    splits: watch::Sender<Splits>,
    machine: usize,
    starts: u32,
    running: Option<Running>,
}

pub(super) struct Running {
    pub(super) host: Arc<Host>,
    progress: watch::Receiver<Progress>,
    task: JoinHandle<Result<Outcome, Stop>>,
}

impl Running {
    /// Waits until the host ends by itself.
    pub(super) async fn end(self) -> Result<(), Stop> {
        let ended = tokio::time::timeout(Duration::from_millis(PATIENCE), self.task)
            .await
            .expect("the host ends");
        self.host.end();
        match ended.unwrap()? {
            Outcome::Done => Ok(()),
            Outcome::Stopped { mut pipelines } => Err(pipelines.remove(0).1),
            other => panic!("the host ended with {other:?}"),
        }
    }
}

impl Rig {
    fn new(seed: u64) -> Self {
        let dice = Dice::new(seed);
        let sink = |id| {
            (
                name(id),
                SinkPlan {
                    settle: 100,
                    says_held: true,
                    dead_letters: id == DEAD_LETTER_SINK,
                    ..SinkPlan::default()
                },
            )
        };
        let plan = Plan {
            sinks: [ROWS_SINK, LATE_SINK, DEAD_LETTER_SINK].map(sink).into(),
            death_is_provable: true,
            letters_allowed: u64::MAX,
            lanes: [2; 2],
            deliveries: [Delivery::ExactlyOnce; 2],
            epoch_records: u64::MAX,
            epoch_interval: 1_000,
            flow: Flow::default(),
            ..Plan::draw(&dice, None)
        };
        let world = World::new(plan, dice, false, None);
        world.calm.set(true);
        let mut settings = Ends {
            host: Host::new(&world, 0, 0),
        }
        .settings();
        settings.steps.window = Some(flow::window(Duration::from_secs(60)));
        let (reading, splits) = (
            Reading {
                bounded: false,
                pace: 1,
                batch_records: 1_000,
                order: SplitOrder::Interleaved,
                has_keys: false,
                has_partitions: false,
            },
            watch::Sender::default(),
        );
        Self {
            world,
            settings,
            reading,
            clock_began_ms: LONG_AFTER_MS,
            other_ledger: None,
            splits,
            machine: 0,
            starts: 0,
            running: None,
        }
    }

    pub(super) fn window(&mut self) -> &mut WindowStep {
        self.settings.steps.window.as_mut().unwrap()
    }

    /// Appends records such as `a 0:10, b 2:00`. A record's amount is its time in seconds.
    pub(super) fn add(&self, to: &str, records: &str) {
        let lines = records.split(", ").map(|record| {
            let (key, time) = record.split_once(' ').unwrap();
            let seconds =
                time.split_once(':').map(|(minutes, seconds)| minutes.parse::<i64>().unwrap() * 60 + seconds.parse::<i64>().unwrap());
            json!({ "id": record, "key": key, "at": seconds.map(|seconds| seconds * 1_000), "amount": seconds }).to_string()
        });
        self.splits
            .send_modify(|splits| splits.entry(split(to)).or_default().extend(lines));
    }

    /// Changes the lines of a split.
    pub(super) fn edit(&self, name: &str, change: impl FnOnce(&mut Vec<String>)) {
        self.splits
            .send_modify(|splits| change(splits.entry(split(name)).or_default()));
    }

    /// Appends records, and lets a few barriers pass.
    pub(super) async fn feed(&self, to: &str, records: &str) {
        self.add(to, records);
        self.wait(3).await;
    }

    pub(super) async fn wait(&self, seconds: u64) {
        self.world.clock.sleep(seconds * 1_000).await;
    }

    pub(super) async fn until(&self, holds: impl Fn() -> bool) {
        let deadline = self.world.now() + PATIENCE;
        while !holds() {
            assert!(
                self.world.now() < deadline,
                "the script waits in vain: {:?}",
                self.progress()
            );
            self.world.clock.sleep(1).await;
        }
    }

    pub(super) fn next_host(&mut self) -> Arc<Host> {
        self.starts += 1;
        Host::new(&self.world, self.machine, self.starts)
    }

    /// Starts a host, and returns at once.
    pub(super) fn spawn(&mut self) {
        let host = self.next_host();
        let (ends, splits) = (Ends { host: host.clone() }, self.splits.subscribe());
        let endpoints = Arc::new(ScriptedEnds {
            ends,
            splits,
            reading: self.reading,
            clock_began_ms: self.clock_began_ms,
        });
        let (_, pipelines) = watch::channel(
            [(
                self.world.pipeline.clone(),
                Pipeline {
                    settings: self.settings.clone(),
                    endpoints,
                },
            )]
            .into(),
        );
        let (tell, progress) = watch::channel(Progress::default());
        let mut process = host.process(pipelines, tell);
        process.ledger = self.other_ledger.clone().unwrap_or(process.ledger);
        self.running = Some(Running {
            task: tokio::spawn(process.run(host.shutdown.clone())),
            host,
            progress,
        });
    }

    /// Starts a host, and waits until it reads.
    pub(super) async fn start(&mut self) {
        self.spawn();
        self.until(|| {
            matches!(
                self.progress().state,
                PipelineState::Running | PipelineState::Idle
            ) || self.has_ended()
        })
        .await;
    }

    fn has_ended(&self) -> bool {
        self.running.as_ref().unwrap().task.is_finished()
    }

    pub(super) async fn end(&mut self) -> Result<(), Stop> {
        self.running.take().unwrap().end().await
    }

    /// Runs a host that ends by itself.
    pub(super) async fn run(&mut self) {
        self.spawn();
        self.end().await.unwrap();
    }

    /// Reads a bounded source to its end, with hosts whose lanes, epochs and fates are drawn.
    pub(super) async fn run_with_restarts(&mut self, dice: &Dice) {
        self.reading.bounded = true;
        for _ in 0..dice.between(1..=6) {
            self.settings.lanes = dice.one_of([1, 2, 3, 4]);
            self.settings.checkpoint.records = Some(dice.between(1..=40));
            self.settings.checkpoint.interval = Duration::from_millis(dice.between(20..=500));
            (self.reading.pace, self.reading.batch_records) =
                (dice.between(10..=100), dice.between(1..=6));
            self.start().await;
            self.world.clock.sleep(dice.between(0..=500)).await;
            if dice.percent(70) {
                self.kill()
            } else {
                self.stop().await
            }
        }
        self.run().await;
    }

    /// Runs a host that must stop with this code, and returns the message.
    pub(super) async fn fails_with(&mut self, code: Code) -> String {
        self.spawn();
        let stop = self.end().await.unwrap_err();
        assert_eq!(stop.code.text, code.text, "{}", stop.message);
        stop.message
    }

    /// Answers the only open question, as `weir resolve` does.
    pub(super) fn answer(&self, choice: &str) {
        assert!(
            self.world.answer(choice, None),
            "no question offers {choice}"
        );
    }

    /// As SIGTERM does.
    pub(super) async fn stop(&mut self) {
        self.running.as_ref().unwrap().host.stopper.ask();
        self.end().await.unwrap();
    }

    pub(super) fn kill(&mut self) {
        let running = self.running.take().unwrap();
        running.host.kill(Kind::Crash);
        running.task.abort();
    }

    /// Freezes the host and returns it, once a host on another machine has taken over.
    pub(super) async fn take_over(&mut self) -> Running {
        let frozen = self.running.take().unwrap();
        frozen.host.freeze(PATIENCE..=PATIENCE);
        self.machine += 1;
        self.start().await;
        frozen
    }

    /// As `weir close` does.
    pub(super) async fn close(&mut self) {
        self.window().close_only = true;
        self.run().await;
        self.window().close_only = false;
    }

    pub(super) fn target(&self, sink: &str) -> &Shared<Target> {
        &self.world.targets[&name(sink)]
    }

    /// Does something to a target between its next prepare and the commit.
    pub(super) async fn once_prepared(&self, sink: &str, act: impl FnOnce(&mut Target)) {
        self.until(|| {
            self.target(sink)
                .borrow()
                .transactions
                .values()
                .any(|held| matches!(held.stage, Stage::Prepared { .. }))
        })
        .await;
        act(&mut self.target(sink).borrow_mut());
    }

    pub(super) async fn stall_next_commit(&self, sink: &str, seconds: u64) {
        self.once_prepared(sink, |target| {
            target.down_until = self.world.now() + seconds * 1_000
        })
        .await;
    }

    pub(super) fn progress(&self) -> PipelineProgress {
        self.running
            .as_ref()
            .unwrap()
            .progress
            .borrow()
            .pipelines
            .get(&self.world.pipeline)
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn facts(&self) -> PipelineFacts {
        self.world
            .ledger
            .peek(&self.world.pipeline)
            .now_or_never()
            .unwrap()
            .unwrap()
            .unwrap()
    }

    /// The state files in the newest decision.
    pub(super) fn chain(&self) -> Vec<StateFile> {
        self.facts().decisions.pop().unwrap().state.unwrap().files
    }

    /// The name of the newest of them.
    pub(super) fn state_file(&self) -> String {
        self.chain().pop().unwrap().name
    }

    pub(super) fn files(&self) -> Vec<String> {
        self.world.folder.borrow().files.keys().cloned().collect()
    }

    /// How many records a target shows. Cheap enough to wait for.
    pub(super) fn visible(&self, sink: &str) -> usize {
        self.world
            .sums
            .borrow()
            .shown
            .iter()
            .filter(|shown| shown.at.as_str() == sink)
            .count()
    }

    /// What a target shows. A dead letter appears as its record.
    pub(super) fn lines(&self, sink: &str) -> Vec<String> {
        self.world
            .sums
            .borrow()
            .shown
            .iter()
            .filter(|shown| shown.at.as_str() == sink)
            .map(|shown| shown.record.json.clone())
            .collect()
    }

    /// The number of each record that a target shows, and the key in its dead letter.
    pub(super) fn numbers(&self, sink: &str) -> Vec<(u64, Option<String>)> {
        let sums = self.world.sums.borrow();
        sums.shown
            .iter()
            .filter(|shown| shown.at.as_str() == sink)
            .map(|shown| (shown.record.number, shown.record.key.clone()))
            .collect()
    }

    pub(super) fn rows(&self, sink: &str) -> Vec<Row> {
        self.lines(sink)
            .iter()
            .map(|line| Row::read(line))
            .collect()
    }

    /// The records that a target shows, as [`Rig::add`] takes them.
    pub(super) fn records(&self, sink: &str) -> Vec<String> {
        self.lines(sink)
            .iter()
            .filter_map(|line| {
                Some(
                    serde_json::from_str::<Value>(line).unwrap()["id"]
                        .as_str()?
                        .to_owned(),
                )
            })
            .collect()
    }

    /// Checks all rows (minute, key and count) and late records, and that there is no dead letter.
    #[track_caller]
    pub(super) fn shows(&self, rows: &[(i64, &str, usize)], late: &[&str]) {
        let due = rows
            .iter()
            .map(|(minute, key, count)| {
                (format_time(minute * MINUTE_MS), (*key).to_owned(), *count)
            })
            .collect();
        same(
            "rows",
            self.rows(ROWS_SINK)
                .into_iter()
                .map(|row| (row.window_start, row.key, row.count)),
            due,
        )
        .unwrap();
        assert_eq!(self.records(LATE_SINK), late);
        assert_eq!(self.lines(DEAD_LETTER_SINK), [""; 0]);
    }
}
