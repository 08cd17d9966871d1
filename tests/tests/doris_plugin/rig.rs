//! An emulated Doris, and the plugin on its bench.

use std::time::Duration;

use doris_emulator::{
    Client, ColumnType, Dialect, Emulator, Options, TableSpec, Transaction as DorisTransaction, TransactionQuery, TransactionState,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::sync::OnceCell;
use weir_engine::{Engine, Grants, Limits, Plugin};
use weir_protocol::{CommitPermit, Transaction, Verdict};
use weir_records::{Batch, CommitProblem, Format, Input, PluginError, Prepared, Profile, Rejection, Writer};
use weir_tests::bench::{self, Bench};

pub(crate) use weir_tests::bench::{bare, json_lines};

/// Longest wait for something that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);
/// An address with no listener, where the emulator's dead redirects lead. It is granted, so that
/// the plugin tries to connect.
pub(crate) const NOBODY: &str = "127.0.0.1:1";
pub(crate) const DB: &str = "shop";
pub(crate) const TABLE: &str = "orders";

/// What the sink writes to, in the emulator's words.
pub(crate) const DIALECTS: [&str; 3] = ["2.1", "4.0", "4.1"];

/// Everything that a test of the plugin needs.
pub(crate) struct Rig {
    pub(crate) emulator: Emulator,
    pub(crate) doris: Client,
    pub(crate) bench: Bench,
    _folder: TempDir,
}

impl Rig {
    /// One front end, one back end, and the table `shop.orders` with an id and a note.
    pub(crate) async fn new() -> Self {
        Self::with(|_| ()).await
    }

    /// The same with other options of the emulator.
    pub(crate) async fn with(change: impl FnOnce(&mut Options)) -> Self {
        let folder = TempDir::with_prefix("weir-doris-").unwrap();
        let mut options = Options::new(folder.path());
        assert_eq!(options.settings.dialect, Dialect::V4_1, "the newest is what tests run on");
        change(&mut options);
        let emulator = Emulator::start(options).unwrap();
        let doris = emulator.client();
        doris.create_table(&TableSpec::any(DB, TABLE).column("id", ColumnType::Bigint).nullable("note", ColumnType::String)).unwrap();
        let addresses = emulator.addresses();
        let reachable = addresses.fe.iter().chain(&addresses.follower_fe).chain(&addresses.be);
        let reachable = reachable.map(ToString::to_string).chain([NOBODY.to_owned()]);
        let grants = Grants { http: reachable.map(|address| address.parse().unwrap()).collect(), ..Grants::default() };
        let limits = Limits { call: Duration::from_secs(20), ..Limits::default() };
        let fe: Vec<String> = addresses.fe.iter().map(|address| format!("http://{address}")).collect();
        let config = json!({ "fe": fe, "database": DB, "table": TABLE, "user": "root" });
        let bench = Bench::new(plugin().await, config, grants, limits).await;
        Self { emulator, doris, bench, _folder: folder }
    }

    /// The sink's config, with some keys replaced.
    pub(crate) fn config(&self, change: Value) -> Value {
        let mut config = self.bench.config.clone();
        for (key, value) in change.as_object().unwrap() {
            config[key] = value.clone();
        }
        config
    }

    /// A writer of JSON lines.
    pub(crate) async fn writer(&self, change: Value) -> Writer {
        self.try_writer(json_lines(), change).await.unwrap()
    }

    pub(crate) async fn try_writer(&self, input: Input, change: Value) -> Result<Writer, PluginError> {
        self.bench.try_writer(input, &self.config(change)).await
    }

    pub(crate) async fn probe(&self, input: Input, change: Value) -> Result<Profile, PluginError> {
        self.bench.probe(input, &self.config(change)).await
    }

    /// The transaction of the epoch that is that far ahead of the last decision.
    pub(crate) fn transaction(&self, ahead: u64) -> Transaction {
        self.bench.transaction(ahead)
    }

    /// Writes and prepares the next epoch.
    pub(crate) async fn prepare(&self, writer: Writer, batches: &[Batch]) -> Result<(Writer, Prepared), PluginError> {
        let mut open = writer.begin(&self.transaction(1)).await?;
        for batch in batches {
            match open.invoke(batch).await {
                Ok(rejections) => assert_eq!(rejections, Vec::<Rejection>::new()),
                Err(error) => {
                    open.close().await.unwrap();
                    return Err(error);
                }
            }
        }
        open.precommit().await
    }

    /// The right to commit the next epoch.
    pub(crate) async fn permit(&mut self, prepared: &Prepared) -> CommitPermit {
        self.bench.decide(prepared).await.permits().pop().unwrap()
    }

    /// Commits as another process would. An error gives the permit back.
    pub(crate) async fn commit(&self, permit: CommitPermit) -> Result<Verdict, (CommitPermit, PluginError)> {
        let mut committer = self.bench.committer().await;
        let answer = committer.commit(permit).await;
        committer.close().await.unwrap();
        answer.or_else(|failure| match failure.problem {
            CommitProblem::Unknown => Ok(Verdict::Unknown),
            CommitProblem::Failed(error) => Err((failure.permit, error)),
        })
    }

    /// The visible rows.
    pub(crate) fn rows(&self) -> Vec<String> {
        self.doris.rows(DB, TABLE).unwrap()
    }

    /// What Doris has of a transaction.
    pub(crate) fn doris_transaction(&self, transaction: &Transaction) -> Option<DorisTransaction> {
        let query = TransactionQuery { label_prefix: Some(transaction.label.to_string()), ..TransactionQuery::default() };
        self.doris.transactions(&query).unwrap().pop()
    }

    /// Nothing was left behind, and no front end was ever sent a body.
    pub(crate) fn assert_clean(&self) {
        let counts = self.doris.counts(&Default::default()).unwrap();
        assert_eq!((counts[&TransactionState::Prepare], counts[&TransactionState::Precommitted]), (0, 0));
        assert_eq!(self.doris.traffic().unwrap().fe_bodies, 0);
    }
}

/// The plugin, compiled once.
async fn plugin() -> Plugin {
    static PLUGIN: OnceCell<(Engine, Plugin)> = OnceCell::const_new();
    let load = async || {
        let _ = tracing_subscriber::fmt().with_test_writer().try_init();
        bench::load("doris").await
    };
    PLUGIN.get_or_init(load).await.1.clone()
}

pub(crate) fn csv(columns: &[&str]) -> Input {
    Input { format: Format::Csv, columns: columns.iter().map(|name| (*name).to_owned()).collect() }
}

/// Lines as a batch.
pub(crate) fn lines(records: &[String]) -> Batch {
    bench::lines(&records.iter().flat_map(|record| [record.as_str(), "\n"]).collect::<String>())
}

/// CSV rows as a batch that says where each ends, since a value can hold line feeds.
pub(crate) fn rows(records: &[&str]) -> Batch {
    let mut text = String::new();
    let end = |record: &&str| {
        text.extend([record, "\n"]);
        text.len() as u32
    };
    let ends: Vec<u32> = records.iter().map(end).collect();
    Batch { count: ends.len() as u32, ends: Some(ends.into()), ..bench::lines(&text) }
}

/// Orders with the ids of a range.
pub(crate) fn orders(ids: std::ops::Range<u64>) -> Vec<String> {
    ids.map(|id| format!(r#"{{"id":{id},"note":"order {id}"}}"#)).collect()
}
