//! One transaction of the plugin without a host, and `weir check --connect`.

use serde_json::Value;
use tokio::sync::OnceCell;
use weir_engine::{Engine, Grants, Limits, Plugin};
use weir_protocol::{Transaction, Verdict};
use weir_records::{Input, OpenWriter, PluginError, Prepared, Rejection};
use weir_tests::bench::{self, Bench};
use weir_tests::database::Database;
use weir_tests::host::weir;
use weir_tests::project::Project;

pub(crate) const NOTES: &str = "id int, note text";
pub(crate) const RECORDS: [&str; 2] = [r#"{"id":1,"note":"one"}"#, r#"{"id":2,"note":"two"}"#];
pub(crate) const ROWS: [&str; 2] = ["(1,one)", "(2,two)"];
/// A source that reads the file `input`.
pub(crate) const JSON_FILE: &str = "file: { path: input, format: json }";

pub(crate) struct Rig<'a> {
    db: &'a Database,
    pub(crate) bench: Bench,
    pub(crate) input: Input,
    pub(crate) label: String,
    pub(crate) prepared: Prepared,
    transaction: Transaction,
}

impl<'a> Rig<'a> {
    pub(crate) async fn new(db: &'a Database, keys: &Value) -> Self {
        static PLUGIN: OnceCell<(Engine, Plugin)> = OnceCell::const_new();
        let plugin = PLUGIN.get_or_init(|| bench::load("postgres")).await.1.clone();
        let (config, address) = db.config(keys);
        let grants = Grants { tcp: vec![address.parse().unwrap()], ..Grants::default() };
        let mut bench = Bench::new(plugin, config, grants, Limits::default()).await;
        let (transaction, prepared) = (bench.single_transaction().await, Prepared { handle: Vec::new(), records: None });
        Self { db, bench, input: bench::json_lines(), label: transaction.label.to_string(), prepared, transaction }
    }

    /// With [`RECORDS`] prepared.
    pub(crate) async fn prepared(db: &'a Database, keys: &Value) -> Self {
        let mut rig = Self::new(db, keys).await;
        assert_eq!(rig.prepare(&RECORDS).await, []);
        rig
    }

    pub(crate) async fn begin(&self) -> Result<OpenWriter, PluginError> {
        self.bench.try_writer(self.input.clone(), &self.bench.config).await?.begin(&self.transaction).await
    }

    pub(crate) async fn precommit(&mut self, writer: OpenWriter) {
        let (writer, prepared) = writer.precommit().await.unwrap();
        writer.close().await.unwrap();
        self.prepared = prepared;
    }

    pub(crate) async fn prepare(&mut self, records: &[impl AsRef<str>]) -> Vec<Rejection> {
        let mut writer = self.begin().await.unwrap();
        let rejections = writer.invoke(&bench::bare(&records.iter().map(AsRef::as_ref).collect::<Vec<_>>())).await.unwrap();
        self.precommit(writer).await;
        assert_eq!(self.prepared.records, Some((records.len() - rejections.len()) as u64));
        rejections
    }

    /// Prepares and commits. Expects these rejections, each by its index and a part of its reason.
    pub(crate) async fn write(&mut self, records: &[impl AsRef<str>], rejected: &[(u32, &str)]) {
        let found = self.prepare(records).await;
        let same = found.iter().zip(rejected).all(|(found, (index, why))| found.index == *index && found.reason.contains(why));
        assert!(same && found.len() == rejected.len(), "expected {rejected:?}, found {found:#?}");
        assert_eq!(self.commit().await, Verdict::Committed);
    }

    pub(crate) async fn try_commit(&mut self) -> Result<Verdict, PluginError> {
        let permit = self.bench.single_permit(&self.prepared).await;
        self.bench.verdict(permit).await
    }

    pub(crate) async fn commit(&mut self) -> Verdict {
        self.try_commit().await.unwrap()
    }

    /// False: the transaction was committed.
    pub(crate) async fn abort(&mut self) -> bool {
        self.bench.single_abort().await.unwrap()
    }

    /// The state in the label's row; empty if no row is visible.
    pub(crate) fn state(&self) -> String {
        self.db.admin(&format!("select state from weir.labels where label = '{}'", self.label)).concat()
    }

    /// The table's rows, sorted. A NULL is nothing, and an empty string is `""`.
    pub(crate) fn rows(&self) -> Vec<String> {
        self.db.admin(&format!("select t from {} t order by id", self.bench.config["table"]))
    }
}

/// A project whose [`JSON_FILE`] has [`RECORDS`].
pub(crate) fn project() -> Project {
    let project = Project::default();
    project.write("input", RECORDS.join("\n") + "\n");
    project
}

/// Runs `weir check --connect`, and returns all that it prints.
pub(crate) async fn check(sink: &str, passes: bool) -> String {
    let project = project();
    let end = weir(&project.quick_config(JSON_FILE, sink, ""), &["check", "--connect"]).await;
    assert_eq!(end.code, Some(if passes { 0 } else { 8 }), "{sink}: {end:?}");
    end.stdout + &end.stderr
}

/// Creates another login with the owner's password, and returns its name.
pub(crate) fn login(db: &Database, suffix: &str, options: &str) -> String {
    let user = format!("{}_{suffix}", db.name);
    db.admin(&format!("create role {user} login password '{}' {options}", db.password));
    user
}
