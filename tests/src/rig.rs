//! A shipped sink in the engine, call by call, without a host.
//!
//! A sink's suite implements [`Target`], and gets the [`common`] tests from
//! [`sink_tests!`](crate::sink_tests). Its own tests use a [`Rig`].

pub mod changes;
pub mod common;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::sync::OnceCell;
use weir_engine::{Engine, EngineOptions, Grants, Limits, Plugin};
use weir_ledger::{Claim, Rights};
use weir_protocol::{CommitPermit, Lane, LedgerId, PipelineId, SinkId, Transaction, Verdict};
use weir_records::{
    AbortAnswer, Batch, CommitProblem, Committer, Input, OpenRequest, OpenWriter, PluginError,
    Prepared, Profile, Rejection, Writer,
};

use crate::batches::{bare, json_lines};

/// Records that every target takes.
pub const RECORDS: [&str; 2] = [r#"{"id":1,"note":"one"}"#, r#"{"id":2,"note":"two"}"#];

/// The place that a sink writes to. For the common tests, it begins empty and takes JSON objects
/// with an integer `id` and a text `note`.
pub trait Target {
    /// The name of the sink's component in [`crate::paths::plugins`].
    const PLUGIN: &'static str;

    /// The sink's config.
    fn config(&self) -> Value;

    /// What the sink must reach.
    fn grants(&self) -> Grants;

    /// The records that a reader sees, in any order.
    fn visible(&self) -> Vec<String>;

    /// What unfinished transactions hold in the target.
    fn leftovers(&self) -> Vec<String>;

    /// What the sink may use up.
    fn limits(&self) -> Limits {
        Limits::default()
    }
}

/// A target that can be asked about a label.
pub trait States {
    /// The target's own answer.
    type State;

    /// What it knows of a transaction.
    fn state_of(&self, label: &str) -> Self::State;
}

/// A sink, its target, and one transaction, which a test may commit and abort in any order. Each
/// commit and abort runs in a new instance, as in another process. A changed field takes effect at
/// the next call. A rig dereferences to its target.
pub struct Rig<T> {
    /// The place that the sink writes to.
    pub target: T,
    /// The compiled sink.
    pub plugin: Plugin,
    /// The sink's config.
    pub config: Value,
    /// What its instances may reach.
    pub grants: Grants,
    /// What they may use up.
    pub limits: Limits,
    /// What writers are told about their records.
    pub input: Input,
    /// The transaction's label. No other rig has it.
    pub label: String,
    /// The answer of the last precommit. A commit passes its handle.
    pub prepared: Prepared,
    rights: Rights,
    claim: Claim,
}

impl<T: Target> Rig<T> {
    /// With a transaction that has not begun.
    pub async fn new(target: T) -> Self {
        let plugin = compiled(T::PLUGIN).await;
        let manifest = Rights::manifest(1, &[sink()], plugin.description().written_format());
        let mut rights = Rights::new(
            LedgerId::from_random(fastrand::u64(..).to_le_bytes()),
            pipeline(),
            manifest,
        )
        .unwrap();
        let claim = rights.claim(&sink()).unwrap().remove(0);
        let (label, prepared) = (
            claim.transaction().label.to_string(),
            Prepared {
                handle: Vec::new(),
                records: None,
            },
        );
        let (config, grants, limits) = (target.config(), target.grants(), target.limits());
        Self {
            target,
            plugin,
            config,
            grants,
            limits,
            input: json_lines(),
            label,
            prepared,
            rights,
            claim,
        }
    }

    /// With [`RECORDS`] prepared.
    pub async fn prepared(target: T) -> Self {
        let mut rig = Self::new(target).await;
        assert_eq!(rig.prepare(&RECORDS).await, []);
        rig
    }

    /// The current transaction.
    pub fn transaction(&self) -> &Transaction {
        self.claim.transaction()
    }

    /// Changes to the transaction of the next epoch.
    pub fn next_epoch(&mut self) {
        self.claim = self.rights.claim(&sink()).unwrap().remove(0);
        self.label = self.transaction().label.to_string();
    }

    fn request(&self, input: Input, keys: Value) -> OpenRequest {
        let mut config = self.config.clone();
        config
            .as_object_mut()
            .unwrap()
            .extend(keys.as_object().unwrap().clone());
        OpenRequest {
            pipeline: pipeline(),
            sink: sink(),
            lane: Lane(0),
            lanes: 1,
            input,
            arrival: Default::default(),
            config_json: config.to_string(),
        }
    }

    /// What the sink finds of its target, with some keys of the config replaced.
    pub async fn probe(&self, input: Input, keys: Value) -> Result<Profile, PluginError> {
        self.plugin
            .probe(&self.request(input, keys), &self.grants, &self.limits)
            .await
    }

    /// Opens a writer, with some keys of the config replaced.
    pub async fn try_writer(&self, input: Input, keys: Value) -> Result<Writer, PluginError> {
        self.plugin
            .open_writer(&self.request(input, keys), &self.grants, &self.limits)
            .await
    }

    /// The same with the rig's input. It must succeed.
    pub async fn writer_with(&self, keys: Value) -> Writer {
        self.try_writer(self.input.clone(), keys).await.unwrap()
    }

    /// Opens a writer.
    pub async fn writer(&self) -> Writer {
        self.writer_with(json!({})).await
    }

    /// Opens a committer.
    pub async fn committer(&self) -> Committer {
        self.plugin
            .open_committer(
                &self.request(json_lines(), json!({})),
                &self.grants,
                &self.limits,
            )
            .await
            .unwrap()
    }

    /// Begins the transaction in a new writer.
    pub async fn begin(&self) -> Result<OpenWriter, PluginError> {
        self.try_writer(self.input.clone(), json!({}))
            .await?
            .begin(self.transaction())
            .await
    }

    /// Begins the transaction, and writes batches of which no record may be rejected.
    pub async fn fill(&self, writer: Writer, batches: &[Batch]) -> Result<OpenWriter, PluginError> {
        let mut open = writer.begin(self.transaction()).await?;
        for batch in batches {
            match open.invoke(batch).await {
                Ok(rejections) => assert_eq!(rejections, []),
                Err(error) => {
                    open.close().await.unwrap();
                    return Err(error);
                }
            }
        }
        Ok(open)
    }

    /// Fills and prepares the transaction. Returns the writer, for the next epoch.
    pub async fn send_by(
        &mut self,
        writer: Writer,
        batches: &[Batch],
    ) -> Result<Writer, PluginError> {
        let (writer, prepared) = self.fill(writer, batches).await?.precommit().await?;
        self.prepared = prepared;
        Ok(writer)
    }

    /// The same in a new writer, which is closed.
    pub async fn send(&mut self, batches: &[Batch]) -> Result<(), PluginError> {
        let writer = self.writer().await;
        self.send_by(writer, batches).await?.close().await
    }

    /// Prepares the transaction, and closes its writer.
    pub async fn precommit(&mut self, open: OpenWriter) {
        let (writer, prepared) = open.precommit().await.unwrap();
        writer.close().await.unwrap();
        self.prepared = prepared;
    }

    /// Prepares one batch of bare records, and returns the rejections.
    pub async fn prepare(&mut self, records: &[impl AsRef<str>]) -> Vec<Rejection> {
        let mut open = self.begin().await.unwrap();
        let rejections = open
            .invoke(&bare(
                &records.iter().map(AsRef::as_ref).collect::<Vec<_>>(),
            ))
            .await
            .unwrap();
        self.precommit(open).await;
        assert_eq!(
            self.prepared.records,
            Some((records.len() - rejections.len()) as u64)
        );
        rejections
    }

    /// Prepares and commits. Expects these rejections, each by its index and a part of its reason.
    pub async fn write(&mut self, records: &[impl AsRef<str>], rejected: &[(u32, &str)]) {
        let found = self.prepare(records).await;
        let same = found
            .iter()
            .zip(rejected)
            .all(|(found, (index, why))| found.index == *index && found.reason.contains(why));
        assert!(
            same && found.len() == rejected.len(),
            "expected {rejected:?}, found {found:#?}"
        );
        assert_eq!(self.commit().await, Verdict::Committed);
    }

    /// The right to commit the transaction.
    pub fn permit(&self) -> CommitPermit {
        self.claim
            .to_commit(
                self.plugin.description().written_format(),
                &self.prepared.handle,
            )
            .unwrap()
    }

    /// Commits the transaction of a permit. Unlike in a host, `unknown` is a verdict.
    pub async fn commit_by(&self, permit: CommitPermit) -> Result<Verdict, PluginError> {
        let mut committer = self.committer().await;
        let answer = committer.commit(permit).await;
        committer.close().await.unwrap();
        answer.or_else(|failure| match failure.problem {
            CommitProblem::Unknown => Ok(Verdict::Unknown),
            CommitProblem::Failed(error) => Err(error),
        })
    }

    /// Commits the transaction.
    pub async fn try_commit(&self) -> Result<Verdict, PluginError> {
        self.commit_by(self.permit()).await
    }

    /// The same, and the call must not fail.
    pub async fn commit(&self) -> Verdict {
        self.try_commit().await.unwrap()
    }

    /// Aborts the transaction.
    pub async fn try_abort(&self) -> Result<AbortAnswer, PluginError> {
        let mut committer = self.committer().await;
        let answer = committer.abort(&self.claim.to_abort().unwrap()).await;
        committer.close().await.unwrap();
        answer
    }

    /// The same, and the call must not fail. False: the transaction was committed.
    pub async fn abort(&self) -> bool {
        self.try_abort().await.unwrap() == AbortAnswer::Done
    }
}

impl<T: States> Rig<T> {
    /// What the target knows of the transaction.
    pub fn state(&self) -> T::State {
        self.target.state_of(&self.label)
    }
}

impl<T> Deref for Rig<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.target
    }
}

/// Loads each sink once. Its engine must live as long as it does.
async fn compiled(name: &'static str) -> Plugin {
    type Compiled = Arc<OnceCell<(Engine, Plugin)>>;
    static PLUGINS: Mutex<BTreeMap<&str, Compiled>> = Mutex::new(BTreeMap::new());
    let cell = PLUGINS.lock().unwrap().entry(name).or_default().clone();
    let load = async || {
        let engine = Engine::new(EngineOptions {
            cache: Some(crate::paths::compiled()),
            ..EngineOptions::default()
        })
        .unwrap();
        let plugin = engine
            .load(&crate::paths::plugins().join(name).with_extension("wasm"))
            .await
            .unwrap();
        (engine, plugin)
    };
    cell.get_or_init(load).await.1.clone()
}

fn pipeline() -> PipelineId {
    "orders".parse().unwrap()
}

fn sink() -> SinkId {
    "sink".parse().unwrap()
}
