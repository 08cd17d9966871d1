//! A host: one process that runs or rewinds the shipped pipeline. It can be killed or frozen in any
//! external call. A kill or freeze between two calls would look the same from outside.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::task::{AbortHandle, JoinHandle};
use weir_ledger::{Holder, Ledger};
use weir_pipeline::clock::BootClock;
use weir_pipeline::host::{Host as Process, Outcome, Pipeline, Pipelines};
use weir_pipeline::lease::{self, Claim, LEASE_PERIOD, Lease, Taken, Wait};
use weir_pipeline::progress::Progress;
use weir_pipeline::rewind::{RewindError, set_back};
use weir_pipeline::shutdown::{self, Shutdown, Stopper};
use weir_pipeline::stop::{Stop, Then};
use weir_protocol::decide::{CannotRewind, rewindable};
use weir_protocol::{Code, Delivery, Epoch, Generation, SinkId};

use crate::endpoints::Ends;
use crate::kinds::Kind;
use crate::ledger::HostLedger;
use crate::shared::Value;
use crate::time::{Clock, Millis};
use crate::world::{By, World};

/// One process.
pub(crate) struct Host {
    pub(crate) world: Arc<World>,
    /// For the log: machine and incarnation.
    pub(crate) name: String,
    pub(crate) lanes: u32,
    pub(crate) delivery: Delivery,
    /// The sink that its configuration does not have.
    pub(crate) leaves_out: Option<SinkId>,
    pub(crate) holder: Holder,
    pub(crate) stopper: Stopper,
    pub(crate) shutdown: Shutdown,
    /// Sends the running process its configuration.
    pipelines: Value<Option<watch::Sender<Pipelines>>>,
    /// The ledger cannot be reached from here until then.
    pub(crate) apart_until: Value<Millis>,
    /// The newest one that it has raised and heard of.
    pub(crate) generation: Value<Generation>,
    /// It saw the end of the input, and everything was visible.
    pub(crate) finished: Value<bool>,
    frozen: Value<bool>,
    /// Wakes the host's waiting tasks in order of arrival.
    thawed: Notify,
    dead: Value<bool>,
    task: Value<Option<AbortHandle>>,
}

/// The run's clock goes on whatever happens to a host.
impl BootClock for Clock {
    fn now(&self) -> Duration {
        Duration::from_millis(Clock::now(*self))
    }
}

impl std::fmt::Debug for Host {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name)
    }
}

impl Host {
    /// A new process on a machine.
    pub(crate) fn new(world: &Arc<World>, machine: usize, incarnation: u32) -> Arc<Self> {
        let name = format!("host {machine}.{incarnation}");
        let provable = |id: String| {
            if world.plan.death_is_provable {
                id
            } else {
                String::new()
            }
        };
        let holder = Holder {
            id: name.clone(),
            machine: format!("machine {machine}"),
            machine_id: provable(format!("machine {machine}")),
            // Each process gets a new boot id, because checking for a dead process would query the
            // real system.
            boot_id: provable(format!("boot {machine}.{incarnation}")),
            namespaces: String::new(),
            pid: 0,
            process_start_ticks: 0,
            lease_ms: Millis::try_from(LEASE_PERIOD.as_millis()).unwrap(),
        };
        let (stopper, shutdown) = shutdown::channel();
        Arc::new(Self {
            name,
            lanes: world.dice.one_of(world.plan.lanes),
            delivery: world.dice.one_of(world.plan.deliveries),
            leaves_out: world
                .plan
                .left_out
                .clone()
                .filter(|_| !world.calm.get() && world.dice.percent(50)),
            holder,
            stopper,
            shutdown,
            pipelines: Default::default(),
            apart_until: Default::default(),
            generation: Value::new(Generation(0)),
            finished: Default::default(),
            frozen: Default::default(),
            thawed: Notify::new(),
            dead: Default::default(),
            task: Default::default(),
            world: world.clone(),
        })
    }

    /// Starts it. The task ends with the process, however that ends.
    pub(crate) fn start(self: &Arc<Self>, sets_back: bool) -> JoinHandle<()> {
        let host = self.clone();
        self.spawn(async move {
            if sets_back {
                host.set_back(None).await
            } else {
                host.run().await
            }
        })
    }

    /// Runs the process's main task, which a kill ends.
    pub(crate) fn spawn(&self, main: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        let task = tokio::spawn(main);
        self.task.set(Some(task.abort_handle()));
        task
    }

    pub(crate) fn is_dead(&self) -> bool {
        self.dead.get()
    }

    pub(crate) fn is_frozen(&self) -> bool {
        self.frozen.get()
    }

    /// Ends the process wherever it is.
    pub(crate) fn kill(&self, kind: Kind) {
        if !self.dead.replace(true) {
            self.world.count(kind);
            self.world.note(&self.name, || kind.text().to_owned());
            self.task.get().iter().for_each(AbortHandle::abort);
        }
    }

    /// Ends the process after its main task. Its other tasks have no further effect.
    pub(crate) fn end(&self) {
        self.dead.set(true);
        // The configuration refers to this host.
        self.pipelines.set(None);
    }

    /// Stops it, which it does not know, for some time.
    pub(crate) fn freeze(self: &Arc<Self>, how_long: RangeInclusive<Millis>) {
        if self.frozen.replace(true) {
            return;
        }
        self.world.count(Kind::Freeze);
        self.world.note(&self.name, || "is frozen".to_owned());
        let host = self.clone();
        self.world.at(
            self.world.now() + self.world.dice.between(how_long),
            move |_| host.thaw(),
        );
    }

    /// Lets it go on.
    pub(crate) fn thaw(&self) {
        if self.is_dead() || !self.frozen.replace(false) {
            return;
        }
        self.world.count(Kind::Thaw);
        if self.world.is_replaced(&self.holder) {
            self.world.count(Kind::ZombieWoken);
        }
        self.world.note(&self.name, || "goes on".to_owned());
        self.thawed.notify_waiters();
    }

    /// Passes a place where the process touches something outside: it may be killed or frozen
    /// there, and goes no further while it is.
    pub(crate) async fn crosses(self: &Arc<Self>) {
        self.world.step();
        crate::nemesis::strike(self);
        self.is_alive_and_awake().await;
    }

    async fn is_alive_and_awake(&self) {
        loop {
            let thawed = self.thawed.notified();
            if self.is_dead() {
                std::future::pending::<()>().await;
            }
            if !self.is_frozen() {
                return;
            }
            thawed.await;
        }
    }

    /// A step of a repair comes next. The process may be killed instead.
    pub(crate) async fn repairs(&self, kind: Kind) {
        if self.world.goes_wrong(self.world.plan.rates.crash_in_repair) {
            self.kill(kind);
        }
        self.is_alive_and_awake().await;
    }

    /// As SIGHUP does after a change of the pipeline.
    pub(crate) fn reload(self: &Arc<Self>) {
        if let Some(pipelines) = self.pipelines.get() {
            self.world.count(Kind::Reload);
            pipelines.send_replace(self.configuration());
        }
    }

    fn configuration(self: &Arc<Self>) -> Pipelines {
        let endpoints = Ends { host: self.clone() };
        [(
            self.world.pipeline.clone(),
            Pipeline {
                settings: endpoints.settings(),
                endpoints: Arc::new(endpoints),
            },
        )]
        .into()
    }

    pub(crate) fn process(
        self: &Arc<Self>,
        pipelines: watch::Receiver<Pipelines>,
        progress: watch::Sender<Progress>,
    ) -> Process {
        Process {
            ledger: self.ledger(),
            ledger_name: "the ledger".to_owned(),
            holder: self.holder.clone(),
            boot_clock: Arc::new(self.world.clock),
            pipelines,
            only: Vec::new(),
            progress,
            wait: Wait::StandBy,
            checkpoints: Default::default(),
            newer_configuration: Default::default(),
        }
    }

    async fn run(self: Arc<Self>) {
        let world = &self.world;
        world.note(&self.name, || {
            format!("starts with {} lanes, {}", self.lanes, self.delivery)
        });
        let (progress, watched) = watch::channel(Progress::default());
        tokio::spawn(listen(self.clone(), watched));
        let (reloads, pipelines) = watch::channel(self.configuration());
        self.pipelines.set(Some(reloads));
        let ended = self
            .process(pipelines, progress)
            .run(self.shutdown.clone())
            .await;
        world.note(&self.name, || format!("ends: {ended:?}"));
        match ended {
            // A host that was asked to stop does not wait for leftovers to settle. The next host
            // does.
            Ok(Outcome::Done) if !self.shutdown.asked() => {
                world.count(Kind::EndOfInput);
                self.finished.set(true);
            }
            Ok(Outcome::Done | Outcome::StoodBy) => {}
            Ok(Outcome::Outstanding { .. }) => world.count(Kind::Outstanding),
            Ok(Outcome::Stopped { pipelines }) => {
                pipelines.iter().for_each(|(_, stop)| self.stopped(stop))
            }
            Err(stop) => self.stopped(&stop),
        }
    }

    fn stopped(&self, stop: &Stop) {
        self.world.stopped_with(stop.code.text, &stop.message);
        if stop.then == Then::EndPipeline {
            crate::nemesis::help(&self.world, stop.code);
        }
    }

    /// Rewinds to an older epoch, if the lease is free and everything is known to be visible.
    /// Without `to`, the epoch is drawn.
    pub(crate) async fn set_back(self: Arc<Self>, to: Option<Epoch>) {
        let world = &self.world;
        world.note(&self.name, || "wants to set the pipeline back".to_owned());
        let claim = self.claim();
        let ledger = claim.ledger.clone();
        let Ok(Taken::Lease { lease, .. }) = lease::take(claim, &self.shutdown, drop).await else {
            return;
        };
        let _ = self.rewind(&ledger, &lease, to).await;
        drop(lease);
        // If it cannot be given back, the next start waits or sees that this process is gone.
        let _ = ledger.release_lease(&self.holder).await;
    }

    /// Rewinds under a lease. Returns whether it has, or the code of the error that stopped it.
    pub(crate) async fn rewind(
        &self,
        ledger: &Arc<dyn Ledger>,
        lease: &Lease,
        to: Option<Epoch>,
    ) -> Result<bool, Code> {
        let world = &self.world;
        let Ok(Some(history)) = ledger.peek(&world.pipeline).await else {
            return Ok(false);
        };
        // `weir rewind` refuses an epoch whose state is no longer kept.
        let has_state = |epoch: &Epoch| {
            let states = history
                .decisions
                .iter()
                .filter(|decision| decision.epoch == *epoch)
                .flat_map(|decision| &decision.state);
            states
                .flat_map(|state| &state.files)
                .all(|file| world.folder.borrow().has_whole(&file.name))
        };
        let epochs: Vec<Epoch> = rewindable(&history).into_iter().filter(has_state).collect();
        let Some(to) = to.or_else(|| world.dice.pick(&epochs).copied()) else {
            return Ok(false);
        };
        let done = set_back(ledger, lease, &history, to).await;
        world.note(&self.name, || format!("ends: {done:?}"));
        match &done {
            Ok(found) => world.check_what_is_doubled(found, to),
            Err(RewindError::Cannot(CannotRewind::Unconfirmed(_))) => {
                world.count(Kind::RewindRefused)
            }
            Err(RewindError::Cannot(why)) => world.fail(None, By::Protocol, why.to_string()),
            Err(RewindError::Stop(stop)) => {
                world.stopped_with(stop.code.text, &stop.message);
                return Err(stop.code);
            }
        }
        Ok(done.is_ok())
    }

    /// This process, as a command that wants a lease.
    pub(crate) fn claim(self: &Arc<Self>) -> Claim {
        Claim {
            ledger: self.ledger(),
            holder: self.holder.clone(),
            clock: Arc::new(self.world.clock),
            wait: Wait::No,
        }
    }

    fn ledger(self: &Arc<Self>) -> Arc<dyn Ledger> {
        Arc::new(HostLedger {
            host: self.clone(),
            ledger: self.world.ledger.clone(),
        })
    }
}

/// Watches for errors that end a generation but not the host.
async fn listen(host: Arc<Host>, mut progress: watch::Receiver<Progress>) {
    let mut restarts = 0;
    while progress.changed().await.is_ok() {
        let all = progress.borrow_and_update().clone();
        for pipeline in all.pipelines.values() {
            if pipeline.restarts <= restarts {
                continue;
            }
            restarts = pipeline.restarts;
            host.world.count(Kind::Restarted);
            let note = pipeline.note.as_deref().unwrap_or_default();
            let code = note
                .rsplit_once('[')
                .map(|(_, code)| code.trim_end_matches(']'))
                .unwrap_or_default();
            host.world
                .note(&host.name, || format!("begins anew: {note}"));
            host.world.stopped_with(code, note);
        }
    }
}
