//! One instance of a plugin: its calls, their limits, and its shutdown.
//!
//! Every call has a time-out. If a call times out, traps or is cancelled, the instance is dead and
//! is never called again.
//!
//! Each sink instance has a separate runtime for its connections, timers and file operations.
//! The caller polls the calls, so they need no thread switch. Ending the runtime closes every
//! connection and waits for every file operation. After that, only requests already in the network
//! can change the target, and the profile's settle time covers those.

mod runtime;

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;
use weir_contract::stored::StoredTable;
use weir_protocol::Code;
use weir_records::migration::{CopyState, Outcome, Request};
use weir_records::schema::{Fit, Schema};
use weir_records::step::Passed;
use weir_records::{
    AbortCall, Batch, Call, Cause, Column, CommitCall, Input, OpenRequest, PluginError, Prepared,
    Profile, Rejection, Role, SendCall, SenderInstance, SinkInstance, codes,
};

use async_trait::async_trait;
use weir_protocol::{Label, Transaction, Verdict};
use weir_rows::TableDefinition;

use crate::bindings::step::{self, StepGuest};
use crate::bindings::{
    Answer, ErrorKind, Exports, Guard, Guest, RawDescription, RawError, StartError, TargetExports,
    TextRow, Timer,
};
use crate::capabilities::{Grants, missing_folder};
use crate::imports::faults::Faults;
use crate::imports::http::{Client, Gate};
use crate::imports::log::{Log, Origin};
use crate::imports::schema::Schemas;
use crate::imports::tcp::Sockets;
use crate::kind::Kind;
use crate::limits::{
    CLOSE_LIMIT, Limits, MAX_MESSAGE_BYTES, MAX_RETRY_AFTER, MAX_TARGET_CODE_BYTES,
};
use crate::store::{Opened, PluginStore, new_store};
use crate::trap;
use weir_records::secrets::hide;
use weir_records::text::clean;

use runtime::InstanceRuntime;

/// An instance, alive or dead.
pub(crate) struct Instance<G = Guest> {
    // Fields are dropped in this order: the store before its runtime.
    /// Boxed, because each call moves it out and back.
    live: Option<Box<Live<G>>>,
    timer: Option<Timer>,
    /// Whether its transactions are repairs.
    repairs: bool,
    client: Arc<Client>,
    sockets: Arc<Sockets>,
    grants: Grants,
    log: Arc<Log>,
    plugin: String,
    limit: Duration,
    runtime: InstanceRuntime,
}

/// The parts that are dropped when an instance dies.
struct Live<G> {
    store: PluginStore,
    guest: G,
    gate: Gate,
    /// Present for an opened sink of the pattern `changes`.
    guard: Option<Guard>,
}

impl<G> Drop for Live<G> {
    fn drop(&mut self) {
        // Before the store: a body whose writer goes away with the store must not look finished.
        self.gate.close();
    }
}

impl<G: Exports> Instance<G> {
    /// Makes an instance. Nothing of the contract is called yet.
    pub(crate) async fn start(
        maker: &G::Maker,
        origin: Origin,
        grants: &Grants,
        limits: &Limits,
    ) -> Result<Self, PluginError> {
        let plugin = origin.plugin.clone();
        let refuse =
            |code: Code, message: String| PluginError::new(&plugin, Call::Start, code, message);
        let log = Log::new(origin);
        let granted = Arc::new(grants.clone());
        let kind = G::KIND;
        let open = {
            let log = log.clone();
            let granted = granted.clone();
            move || Opened::open(kind, &granted, &log)
        };
        let (runtime, opening) = match kind {
            Kind::Sink => InstanceRuntime::new(open).map_err(|error| {
                refuse(
                    codes::PLUGIN_START,
                    format!("cannot start its threads: {error}"),
                )
            })?,
            // A step has no grants and so no I/O. It needs no threads of its own.
            Kind::Step => (
                InstanceRuntime::of_caller(),
                tokio::task::spawn_blocking(open),
            ),
        };
        let opened = match tokio::time::timeout(limits.call, opening).await {
            Ok(Ok(opened)) => opened.map_err(|(code, message)| refuse(code, message))?,
            Ok(Err(error)) => {
                return Err(refuse(
                    codes::PLUGIN_START,
                    format!("opening the granted files and folders failed: {error}"),
                ));
            }
            Err(_) => {
                let seconds = limits.call.as_secs_f32();
                let message = format!(
                    "a granted folder, or the file of certificate authorities, could not be \
                     opened within {seconds} s; check for an unresponsive network mount"
                );
                return Err(refuse(codes::GRANT_FOLDER, message));
            }
        };
        let gate = Gate::default();
        let client = Client::new(granted, opened.tls.clone(), gate.clone(), log.clone());
        let sockets = opened.sockets.clone();
        let mut store = new_store(G::engine(maker), kind, opened, limits.memory_bytes, &client);
        let started = {
            let starting = pin!(G::start(&mut store, maker, grants));
            tokio::time::timeout(limits.call, runtime.run(starting)).await
        };
        let (guest, timer) = match started {
            Ok(Ok(exports)) => exports,
            Ok(Err(StartError::Shape(error))) => {
                return Err(refuse(
                    codes::CONTRACT_SHAPE,
                    format!("its functions do not match Weir's plugin interface: {error:#}"),
                ));
            }
            Ok(Err(StartError::Instantiate(error))) => {
                let (code, message) =
                    trap::explain(&error, Call::Start, kind, &mut store, log.take_crash());
                return Err(refuse(code, message).with_log(log.tail()));
            }
            Err(_) => {
                return Err(
                    refuse(codes::PLUGIN_TIMEOUT, out_of_time(limits.call, kind))
                        .with_log(log.tail()),
                );
            }
        };
        let live = Some(Box::new(Live {
            store,
            guest,
            gate,
            guard: None,
        }));
        Ok(Self {
            live,
            timer,
            repairs: false,
            client,
            sockets,
            grants: grants.clone(),
            log,
            plugin,
            limit: limits.call,
            runtime,
        })
    }

    /// Ends an instance that broke the contract.
    pub(crate) fn end(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.live = None;
        PluginError::new(&self.plugin, call, code, message).with_log(self.log.tail())
    }

    /// How much memory it has, in bytes. 0 once it is dead.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.live
            .as_ref()
            .map_or(0, |live| live.store.data().memory_bytes())
    }

    /// The counters of its writes. Those of a dead instance stay at zero.
    pub(crate) fn faults(&self) -> Faults {
        self.live
            .as_ref()
            .map(|live| live.store.data().faults.clone())
            .unwrap_or_default()
    }

    /// `None` once it is dead.
    pub(crate) fn schemas(&mut self) -> Option<&mut Schemas> {
        Some(&mut self.live.as_mut()?.store.data_mut().schemas)
    }

    /// The last lines that the plugin wrote, oldest first.
    pub(crate) fn log_tail(&self) -> Vec<String> {
        self.log.tail()
    }

    /// Makes a call that needs only the plugin's functions and its store.
    async fn call<T>(
        &mut self,
        call: Call,
        work: impl AsyncFnOnce(&mut G, &mut PluginStore) -> Answer<T>,
    ) -> Result<T, PluginError> {
        let mut live = self.take(call)?;
        let outcome = self
            .run(&live.gate, work(&mut live.guest, &mut live.store))
            .await;
        self.conclude(call, live, outcome)
    }

    /// Moves the live parts out during a call, so that a cancelled call leaves the instance dead.
    fn take(&mut self, call: Call) -> Result<Box<Live<G>>, PluginError> {
        self.client.take_asked();
        self.sockets.take_asked();
        self.log.take_crash();
        self.live.take().ok_or_else(|| {
            PluginError::new(
                &self.plugin,
                call,
                codes::PLUGIN_DEAD,
                "an earlier call ended the instance",
            )
        })
    }

    /// Runs a call within its time, in the instance's runtime. `None`: out of time.
    async fn run<T>(
        &mut self,
        gate: &Gate,
        call: impl Future<Output = Answer<T>>,
    ) -> Option<Answer<T>> {
        let mut call = pin!(call);
        // Also if the call has just returned, so that the outcome does not depend on when it
        // yields.
        let call = pin!(poll_fn(|context| match call.as_mut().poll(context) {
            _ if self.grants.is_offline
                && (self.sockets.has_denied() || self.client.has_denied()) =>
                Poll::Ready(Err(trap::Offline.into())),
            polled => polled,
        }));
        // Declared after the call, so the gate closes before a cancelled call drops its unfinished
        // bodies.
        let mut watch = CloseUnlessReturned {
            gate,
            returned: false,
        };
        let outcome = tokio::time::timeout(self.limit, self.runtime.run(call))
            .await
            .ok();
        watch.returned = matches!(outcome, Some(Ok(_)));
        outcome
    }

    /// Converts the outcome for the caller, and keeps the instance if it is usable.
    fn conclude<T>(
        &mut self,
        call: Call,
        mut live: Box<Live<G>>,
        outcome: Option<Answer<T>>,
    ) -> Result<T, PluginError> {
        live.store.data_mut().schemas.hide();
        let (code, message) = match outcome {
            Some(Ok(Ok(value))) => {
                self.live = Some(live);
                return Ok(value);
            }
            Some(Ok(Err(raw))) => {
                self.live = Some(live);
                return Err(self.answered(call, raw));
            }
            Some(Err(error)) => trap::explain(
                &error,
                call,
                G::KIND,
                &mut live.store,
                self.log.take_crash(),
            ),
            None => (codes::PLUGIN_TIMEOUT, out_of_time(self.limit, G::KIND)),
        };
        drop(live);
        let (code, message) = self.blame_denial(code, message);
        Err(PluginError::new(&self.plugin, call, code, message).with_log(self.log.tail()))
    }

    /// The plugin's own error, bounded.
    fn answered(&self, call: Call, raw: RawError) -> PluginError {
        let code = match raw.kind {
            ErrorKind::Unavailable => codes::PLUGIN_UNAVAILABLE,
            ErrorKind::Refused if G::KIND == Kind::Step => codes::STEP_REFUSED,
            ErrorKind::Refused => codes::PLUGIN_REFUSED,
            ErrorKind::BadData => codes::PLUGIN_BAD_DATA,
            ErrorKind::Conflict => codes::PLUGIN_CONFLICT,
            ErrorKind::Broken => codes::PLUGIN_BROKEN,
        };
        let cause = raw.cause;
        let message = match clean(&hide(&raw.message), MAX_MESSAGE_BYTES) {
            empty if empty.trim().is_empty() => "no reason given".to_owned(),
            message => message,
        };
        // The first three stop the pipeline whatever else went wrong.
        let (code, message) = match cause {
            Some(Cause::DataLost) => (codes::DATA_LOST, message),
            Some(Cause::Unknown) if call == Call::Send => (codes::PART_UNKNOWN, message),
            _ if code == codes::PLUGIN_CONFLICT => (code, message),
            _ => self.blame_denial(code, message),
        };
        let retry_after = Duration::from_millis(u64::from(raw.retry_after_ms)).min(MAX_RETRY_AFTER);
        PluginError::new(&self.plugin, call, code, message)
            .usable()
            .with_cause(cause)
            .with_target(
                clean(&hide(&raw.code), MAX_TARGET_CODE_BYTES),
                (!retry_after.is_zero()).then_some(retry_after),
            )
            .with_log(self.log.tail())
    }

    /// Blames a failure on the missing grant if the call was denied an address. If the call also
    /// used a granted address, the failure may be transient, so any code but `refused` is kept.
    fn blame_denial(&self, code: Code, message: String) -> (Code, String) {
        let (key, denial, asked) = match self.sockets.take_asked() {
            asked if asked.denied.is_some() => ("tcp", codes::TCP_NOT_GRANTED, asked),
            _ => ("http", codes::HTTP_NOT_GRANTED, self.client.take_asked()),
        };
        let Some(address) = asked.denied.as_deref().map(hide) else {
            let advice =
                missing_folder(&message, &self.grants.folders).filter(|_| G::KIND == Kind::Sink);
            return (
                code,
                advice
                    .map(|advice| format!("{message}; {advice}"))
                    .unwrap_or(message),
            );
        };
        if G::KIND == Kind::Step {
            return (
                code,
                format!(
                    "{message}; it tried to reach {address}, but a step cannot use the network"
                ),
            );
        }
        let grant = self.grants.lacking(key, &address);
        if asked.admitted && code != codes::PLUGIN_REFUSED {
            (
                code,
                format!("{message}; also, if the plugin is meant to reach this address: {grant}"),
            )
        } else {
            (denial, format!("{grant}. The plugin reported: {message}"))
        }
    }
}

impl Instance<StepGuest> {
    pub(crate) async fn describe(&mut self) -> Result<step::Description, PluginError> {
        let mut live = self.take(Call::Describe)?;
        let outcome = self
            .run(&live.gate.clone(), live.guest.describe(&mut live.store))
            .await;
        self.conclude(Call::Describe, live, outcome)
    }

    /// Sets `span` if the plugin's error has one.
    pub(crate) async fn open(
        &mut self,
        input: &Input,
        config: &str,
        span: &mut Option<step::Span>,
    ) -> Result<Input, PluginError> {
        let mut live = self.take(Call::Open)?;
        let outcome = self
            .run(
                &live.gate.clone(),
                live.guest.open(&mut live.store, input, config, span),
            )
            .await;
        self.conclude(Call::Open, live, outcome)
    }

    pub(crate) async fn apply(&mut self, records: &Column) -> Result<Passed, PluginError> {
        self.call(Call::Apply, async |guest, store| {
            guest.apply(store, records).await
        })
        .await
    }
}

impl Instance {
    pub(crate) async fn describe(&mut self) -> Result<RawDescription, PluginError> {
        let mut live = self.take(Call::Describe)?;
        let outcome = self
            .run(&live.gate.clone(), live.guest.describe(&mut live.store))
            .await;
        self.conclude(Call::Describe, live, outcome)
    }

    pub(crate) async fn open(
        &mut self,
        request: &OpenRequest,
        role: Role,
    ) -> Result<Profile, PluginError> {
        let limit_ms = u32::try_from(self.limit.as_millis()).unwrap_or(u32::MAX);
        let mut live = self.take(Call::Open)?;
        let outcome = self
            .run(
                &live.gate.clone(),
                live.guest.open(&mut live.store, request, role, limit_ms),
            )
            .await;
        let schemas = live.store.data().schemas.wanted;
        let mut table = live.store.data().schemas.table.wishes;
        let shown_as = live.store.data().schemas.table.shown_as.clone();
        table.looks = table.follows && live.guest.looks();
        let migrations = live.guest.migrations();
        let exports_joint_commit = live.guest.exports_joint_commit();
        let profile = self.conclude(Call::Open, live, outcome)?;
        if profile.joint_commit && !exports_joint_commit {
            let message = format!(
                "its profile offers a joint commit, but it does not export `{}`",
                crate::version::JOINT
            );
            return Err(self.end(Call::Open, codes::PLUGIN_PROFILE, message));
        }
        if let Some(migrations) = migrations {
            table.keeps_copy = self
                .call(Call::Migrate, async |_, store| {
                    migrations.keeps_copy(store).await
                })
                .await?;
        }
        Ok(Profile {
            schemas,
            table,
            shown_as,
            ..profile
        })
    }

    /// Lets the host check the values and the migrations of this opened sink, unless the sink follows
    /// migrations by itself. Returns whether it is now guarded as a copy.
    pub(crate) fn guard(&mut self, request: &OpenRequest, role: Role) -> bool {
        let live = self
            .live
            .as_mut()
            .filter(|live| live.guest.migrations().is_none());
        live.is_some_and(|live| live.guard.insert(Guard::new(request, role)).keeps_copy())
    }

    /// The functions of a table sink, or `None` for another sink or a dead instance.
    pub(crate) fn target(&self) -> Option<TargetExports> {
        self.live.as_ref()?.guest.target()
    }

    fn require_target(&self) -> Result<TargetExports, PluginError> {
        let missing = || {
            self.misuse(
                Call::Read,
                codes::WRONG_INSTANCE,
                "it is no running table sink".to_owned(),
            )
        };
        self.target().ok_or_else(missing)
    }

    pub(crate) async fn read_table(&mut self) -> Result<TableDefinition, PluginError> {
        let target = self.require_target()?;
        self.call(Call::Read, async |_, store| target.read_table(store).await)
            .await
    }

    pub(crate) async fn read_rows(
        &mut self,
        columns: Vec<String>,
        page: u32,
    ) -> Result<Vec<TextRow>, PluginError> {
        let target = self.require_target()?;
        self.call(Call::Read, async |_, store| {
            target.read_rows(store, columns, page).await
        })
        .await
    }

    pub(crate) async fn stored(&mut self) -> Result<Option<StoredTable>, PluginError> {
        self.call(Call::Read, async |guest, store| guest.stored(store).await)
            .await
    }

    pub(crate) async fn read_page(
        &mut self,
        request: (Vec<String>, u32),
    ) -> Result<Vec<u8>, PluginError> {
        self.call(Call::Read, async |guest, store| {
            guest.read_page(store, request).await
        })
        .await
    }

    /// Calls `migrate` with these schemas in hand. A plugin without that export does nothing.
    pub(crate) async fn migrate(
        &mut self,
        schemas: Vec<Arc<Schema>>,
        request: Request,
    ) -> Result<Outcome, PluginError> {
        self.announce(schemas);
        let mut live = self.take(Call::Migrate)?;
        let outcome = match &live.guard {
            Some(guard) => Some(Ok(guard.migrate(live.store.data_mut(), &request))),
            None => {
                self.run(
                    &live.gate.clone(),
                    live.guest.migrate(&mut live.store, request),
                )
                .await
            }
        };
        self.conclude(Call::Migrate, live, outcome)
    }

    /// Calls `move-aside` of a sink that keeps a copy.
    pub(crate) async fn copy_state(&mut self, suffix: String) -> Result<CopyState, PluginError> {
        if self.live.as_ref().is_some_and(|live| live.guard.is_some()) {
            return Ok(CopyState::NoCopy);
        }
        let statement = self
            .call(Call::Migrate, async |guest, store| {
                guest.move_aside(store, suffix).await
            })
            .await?;
        Ok(statement.map_or(CopyState::Missing, CopyState::Exists))
    }
}

#[async_trait]
impl SinkInstance for Instance {
    fn announce(&mut self, schemas: Vec<Arc<Schema>>) {
        if let Some(own) = self.schemas() {
            own.in_hand.extend(schemas.into_iter().map(Some));
        }
    }

    fn announce_repairs(&mut self) {
        self.repairs = true;
    }

    async fn look(&mut self, schema: Arc<Schema>) -> Result<Fit, PluginError> {
        if !self.live.as_ref().is_some_and(|live| live.guest.looks()) {
            return Ok(Fit::Fits);
        }
        self.announce(vec![schema]);
        self.call(Call::Look, async |guest, store| guest.look(store).await)
            .await
    }

    async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError> {
        let repairs = self.repairs;
        self.call(Call::Begin, async |guest, store| {
            guest.begin(store, transaction, repairs).await
        })
        .await
    }

    async fn invoke(
        &mut self,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError> {
        let mut live = self.take(Call::Invoke)?;
        live.store
            .data_mut()
            .schemas
            .show(std::slice::from_ref(batch));
        let visible = (live.store.data().schemas).visible_batches(std::slice::from_ref(batch));
        let batch = visible.iter().flatten().next().unwrap_or(batch);
        let Live {
            store,
            guest,
            gate,
            guard,
        } = &mut *live;
        let outcome = match guard.as_mut().filter(|_| !self.repairs) {
            Some(guard) => {
                self.run(gate, guard.invoke(store, guest, label, batch, profile))
                    .await
            }
            None => {
                self.run(gate, guest.invoke(store, label, batch, profile))
                    .await
            }
        };
        let mut rejections = self.conclude(Call::Invoke, live, outcome)?;
        rejections
            .iter_mut()
            .for_each(|rejection| rejection.reason = hide(&rejection.reason).into_owned());
        Ok(rejections)
    }

    async fn precommit(&mut self, label: &Label) -> Result<Prepared, PluginError> {
        self.call(Call::Precommit, async |guest, store| {
            guest.precommit(store, label).await
        })
        .await
    }

    async fn commit(&mut self, right: CommitCall<'_>) -> Result<Verdict, PluginError> {
        let mut live = self.take(Call::Commit)?;
        live.store.data_mut().schemas.table.committing = Some(right.transaction().label.clone());
        let outcome = self
            .run(
                &live.gate.clone(),
                live.guest
                    .commit(&mut live.store, right.transaction(), right.handle()),
            )
            .await;
        self.conclude(Call::Commit, live, outcome)
    }

    async fn commit_all(&mut self, rights: &[CommitCall<'_>]) -> Result<Vec<Verdict>, PluginError> {
        let verdicts = self
            .call(Call::Commit, async |guest, store| {
                guest.commit_all(store, rights).await
            })
            .await?;
        if verdicts.len() != rights.len() {
            let message = format!(
                "its joint commit returned {} verdicts for {} transactions",
                verdicts.len(),
                rights.len()
            );
            return Err(self.end(Call::Commit, codes::PLUGIN_ANSWER, message));
        }
        Ok(verdicts)
    }

    async fn abort(&mut self, right: AbortCall<'_>) -> Result<(), PluginError> {
        self.call(Call::Abort, async |guest, store| {
            guest.abort(store, right.transaction()).await
        })
        .await
    }

    fn has_timer(&self) -> bool {
        self.timer.is_some()
    }

    async fn tick(&mut self, last: bool) -> Result<Option<Duration>, PluginError> {
        let Some(timer) = self.timer else {
            return Ok(None);
        };
        self.call(Call::Tick, async |_, store| timer.tick(store, last).await)
            .await
    }

    fn is_alive(&self) -> bool {
        self.live.is_some()
    }

    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.end(call, code, message)
    }

    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError {
        let error = PluginError::new(&self.plugin, call, code, message);
        if self.is_alive() {
            error.usable()
        } else {
            error
        }
    }

    async fn close(mut self: Box<Self>) -> Result<(), PluginError> {
        self.live = None;
        self.log.finish();
        if self.runtime.close(CLOSE_LIMIT).await {
            Ok(())
        } else {
            let message = format!(
                "file operations or DNS look-ups of a stopped instance are still in progress \
                 after {} s",
                CLOSE_LIMIT.as_secs()
            );
            Err(
                PluginError::new(&self.plugin, Call::Close, codes::PLUGIN_CLOSE, message)
                    .with_log(self.log.tail()),
            )
        }
    }
}

#[async_trait]
impl SenderInstance for Instance {
    async fn send(&mut self, call: SendCall<'_>, profile: &Profile) -> Result<(), PluginError> {
        let mut live = self.take(Call::Send)?;
        live.store.data_mut().schemas.show(call.part);
        live.store.data_mut().schemas.table.has_first_rules = call.has_first_rules;
        let visible = live.store.data().schemas.visible_batches(call.part);
        let call = SendCall {
            part: visible.as_deref().unwrap_or(call.part),
            ..call
        };
        let outcome = self
            .run(
                &live.gate.clone(),
                live.guest.send(&mut live.store, call, profile),
            )
            .await;
        self.conclude(Call::Send, live, outcome)
    }

    fn is_usable(&self) -> bool {
        self.is_alive()
    }

    async fn finish(self: Box<Self>) -> Result<(), PluginError> {
        self.close().await
    }
}

impl<G> Drop for Instance<G> {
    fn drop(&mut self) {
        self.log.finish();
    }
}

fn out_of_time(limit: Duration, kind: Kind) -> String {
    format!(
        "the call did not return within {} s (`limits: {{ call: ... }}` of the {kind})",
        limit.as_secs_f32()
    )
}

/// Closes the gate unless the call returned.
struct CloseUnlessReturned<'a> {
    gate: &'a Gate,
    returned: bool,
}

impl Drop for CloseUnlessReturned<'_> {
    fn drop(&mut self) {
        if !self.returned {
            self.gate.close();
        }
    }
}
