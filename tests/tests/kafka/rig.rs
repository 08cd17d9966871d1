//! One transaction of the plugin, without a host. Each commit and abort runs in a new instance.

use serde_json::json;
use tokio::sync::OnceCell;
use weir_engine::{Engine, Grants, Limits, Plugin};
use weir_protocol::{CommitPermit, Transaction, Verdict};
use weir_records::{OpenWriter, PluginError, Prepared};
use weir_tests::bench::{self, Bench};
use weir_tests::kafka::Kafka;

pub(crate) const RECORDS: [&str; 3] = ["1", "2", "3"];

pub(crate) struct Rig<'a> {
    kafka: &'a Kafka,
    pub(crate) bench: Bench,
    pub(crate) topic: String,
    pub(crate) label: String,
    pub(crate) prepared: Prepared,
    transaction: Transaction,
}

impl<'a> Rig<'a> {
    pub(crate) async fn new(kafka: &'a Kafka) -> Self {
        Self::with_topic(kafka, kafka.topic(1)).await
    }

    pub(crate) async fn with_topic(kafka: &'a Kafka, topic: String) -> Self {
        static PLUGIN: OnceCell<(Engine, Plugin)> = OnceCell::const_new();
        let plugin = PLUGIN.get_or_init(|| bench::load("kafka")).await.1.clone();
        let mut bench = Bench::new(plugin, json!({ "topic": topic }), Grants::default(), Limits::default()).await;
        let (transaction, prepared) = (bench.single_transaction().await, Prepared { handle: Vec::new(), records: None });
        let mut rig = Self { kafka, bench, topic, label: transaction.label.to_string(), prepared, transaction };
        rig.connect_to(&kafka.brokers);
        rig
    }

    /// With [`RECORDS`] prepared.
    pub(crate) async fn prepared(kafka: &'a Kafka) -> Self {
        let mut rig = Self::new(kafka).await;
        assert_eq!(rig.prepare(&RECORDS).await, []);
        rig
    }

    pub(crate) fn connect_to(&mut self, brokers: &[String]) {
        self.bench.config["brokers"] = json!(brokers);
        self.bench.grants.tcp = brokers.iter().map(|broker| broker.parse().unwrap()).collect();
    }

    pub(crate) async fn begin(&self) -> Result<OpenWriter, PluginError> {
        self.bench.try_writer(bench::json_lines(), &self.bench.config).await?.begin(&self.transaction).await
    }

    /// Returns the rejections.
    pub(crate) async fn prepare(&mut self, records: &[&str]) -> Vec<weir_records::Rejection> {
        let mut writer = self.begin().await.unwrap();
        let rejections = writer.invoke(&bench::bare(records)).await.unwrap();
        self.prepared = writer.precommit().await.unwrap().1;
        assert_eq!(self.prepared.records, Some((records.len() - rejections.len()) as u64));
        rejections
    }

    pub(crate) async fn permit(&mut self) -> CommitPermit {
        self.bench.single_permit(&self.prepared).await
    }

    pub(crate) async fn commit_by(&self, permit: CommitPermit) -> Result<Verdict, PluginError> {
        self.bench.verdict(permit).await
    }

    pub(crate) async fn commit(&mut self) -> Verdict {
        let permit = self.permit().await;
        self.commit_by(permit).await.unwrap()
    }

    /// False: the transaction was committed.
    pub(crate) async fn abort(&mut self) -> bool {
        self.bench.single_abort().await.unwrap()
    }

    pub(crate) fn state(&self) -> String {
        self.kafka.describe(&self.label).transaction_state.to_string()
    }

    pub(crate) fn values(&self) -> Vec<String> {
        self.kafka.values(&self.topic)
    }
}
