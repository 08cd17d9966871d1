//! One plugin in the engine, as its own tests use it: a ledger in memory gives the rights to commit
//! and to abort what it prepares.

mod single;

use std::sync::Arc;

use serde_json::Value;
use weir_engine::{Engine, EngineOptions, Grants, Limits, Plugin};
use weir_ledger::{Decided, Ledger, MemoryLedger};
use weir_protocol::{
    Attempt, Decision, Delivery, Durable, Epoch, Generation, Hash, Head, Labels, Lane, LedgerId, Manifest, PipelineId, Position,
    PreparedHandle, SinkId, SinkManifest, SplitId, Transaction,
};
use weir_records::{AbortAnswer, Batch, Committer, Format, Framing, Input, OpenRequest, PluginError, Prepared, Profile, Writer};

/// A plugin with what it may reach, as the only sink of a pipeline with one lane.
pub struct Bench {
    /// The plugin.
    pub plugin: Plugin,
    /// The sink's config.
    pub config: Value,
    /// What its instances may reach.
    pub grants: Grants,
    /// What they may use up.
    pub limits: Limits,
    /// Where the facts are.
    pub ledger: MemoryLedger,
    head: Head,
    generation: Generation,
}

impl Bench {
    /// Under the first generation of a new ledger.
    pub async fn new(plugin: Plugin, config: Value, grants: Grants, limits: Limits) -> Self {
        let mut bench = Self {
            plugin,
            config,
            grants,
            limits,
            ledger: MemoryLedger::new(LedgerId::from_random(*b"testplug")),
            head: Head::GENESIS,
            generation: Generation(0),
        };
        bench.forget_decisions().await;
        bench
    }

    fn request(&self, input: Input, config: &Value) -> OpenRequest {
        OpenRequest { pipeline: pipeline(), sink: sink(), lane: Lane(0), lanes: 1, input, config_json: config.to_string() }
    }

    /// Opens a writer with a custom config.
    pub async fn try_writer(&self, input: Input, config: &Value) -> Result<Writer, PluginError> {
        self.plugin.open_writer(&self.request(input, config), &self.grants, &self.limits).await
    }

    /// What the plugin finds of its target.
    pub async fn probe(&self, input: Input, config: &Value) -> Result<Profile, PluginError> {
        self.plugin.probe(&self.request(input, config), &self.grants, &self.limits).await
    }

    /// A new committer, as in another process.
    pub async fn committer(&self) -> Committer {
        self.plugin.open_committer(&self.request(json_lines(), &self.config), &self.grants, &self.limits).await.unwrap()
    }

    /// The transaction of the epoch that is that far ahead of the last decision.
    pub fn transaction(&self, ahead: u64) -> Transaction {
        let labels = Labels::new(self.ledger.id(), pipeline());
        labels.transaction(&sink(), self.generation, Epoch(self.head.epoch.0 + ahead), Lane(0), Attempt::FIRST).unwrap()
    }

    /// Decides the next epoch, so that it may be committed.
    pub async fn decide(&mut self, prepared: &Prepared) -> Durable<Decision> {
        let transaction = self.transaction(1);
        let epoch = transaction.epoch;
        let handle = PreparedHandle {
            transaction,
            format: self.plugin.description().written_format().to_owned(),
            handle: prepared.handle.clone(),
            held: prepared.records,
            slices: Vec::new(),
            rejected: Vec::new(),
            dead_letters: Vec::new(),
        };
        let decision = Decision {
            pipeline: pipeline(),
            generation: self.generation,
            epoch,
            base: self.head.epoch,
            base_hash: self.head.hash,
            snapshot: true,
            positions: [(split(), Position(epoch.0.to_le_bytes().to_vec()))].into(),
            handles: vec![handle],
            once: Vec::new(),
            rewound_to: None,
            state: None,
        };
        match self.ledger.decide(&decision, &[]).await.unwrap() {
            Decided::Made(durable) => {
                self.head = decision.head().unwrap();
                durable
            }
            Decided::Refused { .. } => panic!("the ledger refuses the decision"),
        }
    }

    /// Sweeps what this generation may have left, as the next generation does, and answers for that
    /// transaction.
    pub async fn abort(&mut self, transaction: &Transaction) -> Result<AbortAnswer, PluginError> {
        let facts = self.ledger.raise_generation(&pipeline(), self.generation, &self.manifest()).await.unwrap();
        self.generation = facts.get().generation;
        let permits = facts.get().debts.iter().flat_map(|debt| facts.sweep(debt).unwrap());
        let permit = permits.into_iter().find(|permit| permit.transaction() == transaction).expect("no debt has this transaction");
        let mut committer = self.committer().await;
        let answer = committer.abort(&permit).await;
        committer.close().await.unwrap();
        answer
    }

    /// Replaces the ledger with one that has no decisions, like an older copy.
    pub async fn forget_decisions(&mut self) {
        self.ledger = MemoryLedger::new(self.ledger.id());
        let facts = self.ledger.raise_generation(&pipeline(), Generation(0), &self.manifest()).await.unwrap();
        (self.generation, self.head) = (facts.get().generation, Head::GENESIS);
    }

    fn manifest(&self) -> Manifest {
        let description = self.plugin.description();
        let sinks = vec![SinkManifest {
            sink: sink(),
            plugin: description.name.clone(),
            version: "0".into(),
            digest: Hash::of(b""),
            target: description.name.clone(),
            handle_formats: vec![description.written_format().to_owned()],
            settle_ms: 0,
            call_ms: 0,
            prepared_lifetime_s: None,
            also_known_as: vec![],
            labels_kept_s: None,
            dead_letters: false,
        }];
        Manifest {
            lanes: 1,
            source: "test".into(),
            delivery: Delivery::ExactlyOnce,
            sinks,
            after_silence: false,
            window: None,
            past: Default::default(),
        }
    }
}

/// A shipped plugin, compiled. The engine has to live as long as it.
pub async fn load(name: &str) -> (Engine, Plugin) {
    let engine = Engine::new(EngineOptions::default()).unwrap();
    let plugin = engine.load(&crate::paths::plugins().join(name).with_extension("wasm")).await.unwrap();
    (engine, plugin)
}

/// What a writer of JSON lines is told.
pub fn json_lines() -> Input {
    Input { format: Format::Json, columns: Vec::new() }
}

/// Lines as a batch.
pub fn lines(text: &str) -> Batch {
    Batch::new(split(), 0, text.lines().count() as u32, Framing::LineFeed, text.to_owned().into(), None)
}

/// Records without line feeds as a batch.
pub fn bare(records: &[&str]) -> Batch {
    let mut end = 0;
    let ends: Arc<[u32]> = records
        .iter()
        .map(|record| {
            end += record.len() as u32;
            end
        })
        .collect();
    Batch::new(split(), 0, records.len() as u32, Framing::Bare, records.concat().into(), Some(ends))
}

fn pipeline() -> PipelineId {
    "orders".parse().unwrap()
}

fn sink() -> SinkId {
    "sink".parse().unwrap()
}

fn split() -> SplitId {
    SplitId::try_from("orders.jsonl".to_owned()).unwrap()
}
