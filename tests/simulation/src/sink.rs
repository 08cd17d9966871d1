//! The plugins of a host: instances whose calls go to the targets, with whatever becomes of them on
//! the way.

mod sender;

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use weir_pipeline::Sink;
use weir_pipeline::deferred::DeferredSink;
use weir_protocol::invariants::Event;
use weir_protocol::{Code, Hash, Label, Lane, SinkId, SinkManifest, Transaction, Verdict};
use weir_records::{
    AbortCall, Batch, Bounds, Call, Cause, CommitCall, Committer, Input, OpenRequest, PluginError,
    Prepared, Profile, Rejection, SinkInstance, Writer, codes,
};

use crate::Sabotage;
use crate::calls::{self, CALL_LIMIT};
use crate::deferred::HOOK;
use crate::host::Host;
use crate::plan::SinkPlan;
use crate::records::Record;
use crate::target::Trouble;
use crate::world::By;

/// The format of the handles.
const FORMAT: &str = "simulated";

/// One sink of a host's pipeline.
pub(crate) struct HostSink {
    host: Arc<Host>,
    id: SinkId,
    plan: SinkPlan,
}

impl HostSink {
    pub(crate) fn new(host: &Arc<Host>, id: &SinkId, plan: &SinkPlan) -> Self {
        Self {
            host: host.clone(),
            id: id.clone(),
            plan: plan.clone(),
        }
    }

    fn profile(&self) -> Profile {
        let settle = if self.host.world.sabotages(Sabotage::SettlesTooEarly) {
            0
        } else {
            self.plan.settle
        };
        let limit = self
            .host
            .world
            .limit
            .get()
            .filter(|_| self.id.as_str() != HOOK);
        Profile {
            target: format!("target of {}", self.id),
            prepared_lifetime: self.plan.lifetime.map(Duration::from_millis),
            settle_ms: u32::try_from(settle).unwrap(),
            joint_commit: limit.is_some(),
            bounds: Bounds {
                records: limit
                    .filter(|limit| limit.is_declared)
                    .map(|limit| limit.records),
                bytes: None,
            },
            labels_kept: limit
                .and_then(|limit| limit.labels_kept_s)
                .map(Duration::from_secs),
            ..Profile::default()
        }
    }

    fn request(&self, lane: Lane) -> OpenRequest {
        OpenRequest {
            pipeline: self.host.world.pipeline.clone(),
            sink: self.id.clone(),
            lane,
            lanes: self.host.lanes.max(lane.0 + 1),
            input: Input {
                format: weir_records::Format::Lines,
                columns: Vec::new(),
            },
            arrival: Default::default(),
            config_json: "{}".to_owned(),
        }
    }

    async fn open(&self) -> Result<Box<dyn SinkInstance>, PluginError> {
        let instance = Instance {
            host: self.host.clone(),
            sink: self.id.clone(),
            transaction: None,
            alive: true,
        };
        match calls::open(&self.host, &self.id).await {
            Ok(()) => Ok(Box::new(instance)),
            Err(trouble) => Err(failed(Call::Open, &trouble)),
        }
    }
}

#[async_trait]
impl Sink for HostSink {
    fn id(&self) -> &SinkId {
        &self.id
    }

    fn takes_dead_letters(&self) -> bool {
        self.plan.dead_letters
    }

    fn written_format(&self) -> &str {
        FORMAT
    }

    fn shows_at_once(&self) -> bool {
        self.plan.shows_at_once
    }

    fn deferred(self: Arc<Self>) -> Option<Arc<dyn DeferredSink>> {
        if self.id.as_str() == HOOK {
            Some(self)
        } else {
            None
        }
    }

    fn manifest(&self, profile: &Profile) -> SinkManifest {
        SinkManifest {
            sink: self.id.clone(),
            plugin: "simulated".to_owned(),
            version: "0.1.0".to_owned(),
            digest: Hash::of(self.id.as_str().as_bytes()),
            target: profile.target.clone(),
            handle_formats: vec![FORMAT.to_owned()],
            settle_ms: profile.settle_ms,
            prepared_lifetime_s: profile.prepared_lifetime.map(|lifetime| lifetime.as_secs()),
            shown_as: None,
            also_known_as: Vec::new(),
            labels_kept_s: profile.labels_kept.map(|kept| kept.as_secs()),
            dead_letters: self.plan.dead_letters,
            call_ms: if self.host.world.sabotages(Sabotage::ForgetsWhoIsSilent) {
                0
            } else {
                CALL_LIMIT
            },
        }
    }

    async fn open_writer(&self, lane: Lane) -> Result<Writer, PluginError> {
        Ok(Writer::new(
            self.open().await?,
            self.profile(),
            &self.request(lane),
        ))
    }

    async fn open_committer(&self) -> Result<Committer, PluginError> {
        Ok(Committer::new(
            self.open().await?,
            self.profile(),
            &self.request(Lane(0)),
            vec![FORMAT.to_owned()],
        ))
    }
}

/// An instance of a plugin.
struct Instance {
    host: Arc<Host>,
    sink: SinkId,
    /// The one that it writes.
    transaction: Option<Transaction>,
    alive: bool,
}

impl Instance {
    fn check<T>(&mut self, call: Call, answer: Result<T, Trouble>) -> Result<T, PluginError> {
        answer.map_err(|trouble| {
            self.alive &= !matches!(trouble, Trouble::Trap | Trouble::TimedOut);
            let error = failed(call, &trouble);
            if self.alive { error.usable() } else { error }
        })
    }

    /// Under at-most-once, the committing host must learn the result.
    fn hears_of_once(&self, event: &Event<'_>) {
        let (Event::Confirmed(label) | Event::Aborted(label)) = event else {
            return;
        };
        let is_once = self.host.world.books.borrow().is_committed_once_now(label);
        if is_once {
            self.host
                .world
                .answered_once(self.host.generation.get(), event);
        }
    }

    fn open(&self) -> Transaction {
        self.transaction
            .clone()
            .expect("the pipeline begins a transaction before it writes")
    }
}

fn failed(call: Call, trouble: &Trouble) -> PluginError {
    let code = match trouble {
        Trouble::Unavailable | Trouble::TooLarge => codes::PLUGIN_UNAVAILABLE,
        Trouble::Conflict => codes::PLUGIN_CONFLICT,
        Trouble::Refused(_) => codes::PLUGIN_BROKEN,
        Trouble::BadData => codes::PLUGIN_BAD_DATA,
        Trouble::Trap => codes::PLUGIN_TRAP,
        Trouble::TimedOut => codes::PLUGIN_TIMEOUT,
    };
    PluginError::new("simulated", call, code, format!("{trouble:?}"))
        .with_cause((*trouble == Trouble::TooLarge).then_some(Cause::EpochTooLarge))
}

#[async_trait]
impl SinkInstance for Instance {
    async fn begin(&mut self, transaction: &Transaction) -> Result<(), PluginError> {
        self.transaction = Some(transaction.clone());
        let answer = calls::begin(&self.host, transaction).await;
        self.check(Call::Begin, answer)
    }

    async fn invoke(
        &mut self,
        _label: &Label,
        batch: &Batch,
        _profile: &Profile,
    ) -> Result<Vec<Rejection>, PluginError> {
        let world = &self.host.world;
        let mut records = Record::all_in(batch, &world.plan);
        let is_letter = records.iter().any(|record| !record.refused_by.is_empty());
        if is_letter && world.sabotages(Sabotage::ForgetsADeadLetter) {
            records.pop();
        }
        if !is_letter && world.sabotages(Sabotage::DropsABatch) && world.dice.percent(20) {
            return Ok(Vec::new());
        }
        let transaction = self.open();
        if !is_letter && world.sabotages(Sabotage::RepeatsABatch) && world.dice.percent(20) {
            let _ = calls::invoke(&self.host, &transaction, records.clone()).await;
        }
        let answer = calls::invoke(&self.host, &transaction, records).await;
        let rejected = self.check(Call::Invoke, answer)?;
        Ok(rejected
            .into_iter()
            .map(|index| Rejection {
                index: u32::try_from(index).unwrap(),
                reason: "it does not fit".to_owned(),
            })
            .collect())
    }

    async fn precommit(&mut self, _label: &Label) -> Result<Prepared, PluginError> {
        let transaction = self.open();
        let answer = calls::precommit(&self.host, &transaction).await;
        let prepared = self.check(Call::Precommit, answer)?;
        if self
            .host
            .world
            .sabotages(Sabotage::CommitsBeforeTheDecision)
        {
            let _ = calls::commit(&self.host, &transaction).await;
        }
        Ok(Prepared {
            handle: prepared.handle,
            records: prepared.held,
        })
    }

    async fn commit(&mut self, right: CommitCall<'_>) -> Result<Verdict, PluginError> {
        let (world, transaction) = (self.host.world.clone(), right.transaction());
        if world.sabotages(Sabotage::ConfirmsWithoutCommitting) && world.dice.percent(20) {
            return Ok(Verdict::Committed);
        }
        let mut answer = calls::commit(&self.host, transaction).await;
        if answer.is_err() && world.sabotages(Sabotage::CommitsOnceMore) {
            answer = calls::commit(&self.host, transaction).await;
        }
        match &answer {
            Ok(Verdict::Committed | Verdict::AlreadyCommitted) => {
                self.hears_of_once(&Event::Confirmed(&transaction.label))
            }
            Ok(Verdict::Lost) => self.hears_of_once(&Event::Aborted(&transaction.label)),
            Ok(Verdict::Unknown) | Err(_) => {}
        }
        self.check(Call::Commit, answer)
    }

    /// Each transaction has a request of its own, so any subset of them can take effect.
    async fn commit_all(&mut self, rights: &[CommitCall<'_>]) -> Result<Vec<Verdict>, PluginError> {
        let world = &self.host.world;
        world.count(crate::Kind::JointCommit);
        let asked = if world.sabotages(Sabotage::JoinsOnlyTheFirst) {
            1
        } else {
            rights.len()
        };
        let calls: Vec<_> = rights
            .iter()
            .take(asked)
            .map(|right| calls::commit(&self.host, right.transaction()))
            .collect();
        let mut answers = futures_util::future::join_all(calls).await;
        answers.resize(rights.len(), Ok(Verdict::Committed));
        if world.sabotages(Sabotage::CallsAFailedJointCommitLost) {
            answers = answers
                .into_iter()
                .map(|answer| answer.or(Ok(Verdict::Lost)))
                .collect();
        }
        self.check(Call::Commit, answers.into_iter().collect())
    }

    async fn abort(&mut self, right: AbortCall<'_>) -> Result<(), PluginError> {
        if self.host.world.sabotages(Sabotage::AbortsNothing) {
            return Ok(());
        }
        let label = &right.transaction().label;
        let answer = calls::abort(&self.host, right.transaction()).await;
        match &answer {
            Err(Trouble::Conflict)
                if self.host.world.sabotages(Sabotage::RewritesWhatIsCommitted) =>
            {
                return Ok(());
            }
            Ok(_) => self.hears_of_once(&Event::Aborted(label)),
            Err(Trouble::Conflict) => self.hears_of_once(&Event::Confirmed(label)),
            Err(_) => {}
        }
        self.check(Call::Abort, answer.map(drop))
    }

    fn is_alive(&self) -> bool {
        self.alive
    }

    fn broke(&mut self, call: Call, code: Code, message: String) -> PluginError {
        self.alive = false;
        self.misuse(call, code, message)
    }

    fn misuse(&self, call: Call, code: Code, message: String) -> PluginError {
        self.host.world.fail(
            None,
            By::Host,
            format!("{call} of {} against the contract: {message}", self.sink),
        );
        PluginError::new(self.sink.as_str(), call, code, message)
    }

    async fn close(self: Box<Self>) -> Result<(), PluginError> {
        Ok(())
    }
}
