//! An emulated Doris as the target of a rig.

use std::time::Duration;

use doris_emulator::{
    Client, ColumnType, Dialect, Emulator, Options, TableSpec, Transaction, TransactionQuery,
    TransactionState,
};
use serde_json::{Value, json};
use tempfile::TempDir;
use weir_engine::{Grants, Limits};
use weir_records::Batch;
use weir_tests::batches;
use weir_tests::rig::{States, Target};

/// Longest wait for something that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);
/// An address with no listener, where the emulator's dead redirects lead. It is granted, so that
/// the plugin tries to connect.
pub(crate) const NOBODY: &str = "127.0.0.1:1";
pub(crate) const DB: &str = "shop";
pub(crate) const TABLE: &str = "orders";

/// What the sink writes to, in the emulator's words.
pub(crate) const DIALECTS: [&str; 3] = ["2.1", "4.0", "4.1"];

weir_tests::sink_tests!(common, Doris::new());

pub(crate) struct Doris {
    pub(crate) emulator: Emulator,
    pub(crate) doris: Client,
    _folder: TempDir,
}

impl Doris {
    /// One front end, one back end, and the table `shop.orders` with an id and a note.
    pub(crate) fn new() -> Self {
        Self::with(|_| ())
    }

    /// The same with other options of the emulator.
    pub(crate) fn with(change: impl FnOnce(&mut Options)) -> Self {
        let _ = tracing_subscriber::fmt().with_test_writer().try_init();
        let folder = TempDir::with_prefix("weir-doris-").unwrap();
        let mut options = Options::new(folder.path());
        assert_eq!(
            options.settings.dialect,
            Dialect::V4_1,
            "the newest is what tests run on"
        );
        change(&mut options);
        let emulator = Emulator::start(options).unwrap();
        let doris = emulator.client();
        doris
            .create_table(
                &TableSpec::any(DB, TABLE)
                    .column("id", ColumnType::Bigint)
                    .nullable("note", ColumnType::String),
            )
            .unwrap();
        Self {
            emulator,
            doris,
            _folder: folder,
        }
    }

    /// Nothing was left behind, and no front end was ever sent a body.
    pub(crate) fn assert_clean(&self) {
        assert_eq!(self.leftovers(), [""; 0]);
        assert_eq!(self.doris.traffic().unwrap().fe_bodies, 0);
    }
}

impl Target for Doris {
    const PLUGIN: &'static str = "doris";

    fn config(&self) -> Value {
        let fe: Vec<String> = self
            .emulator
            .addresses()
            .fe
            .iter()
            .map(|address| format!("http://{address}"))
            .collect();
        json!({ "fe": fe, "database": DB, "table": TABLE, "user": "root" })
    }

    fn grants(&self) -> Grants {
        let addresses = self.emulator.addresses();
        let reachable = addresses
            .fe
            .iter()
            .chain(&addresses.follower_fe)
            .chain(&addresses.be);
        let reachable = reachable
            .map(ToString::to_string)
            .chain([NOBODY.to_owned()]);
        Grants {
            http: reachable.map(|address| address.parse().unwrap()).collect(),
            ..Grants::default()
        }
    }

    fn visible(&self) -> Vec<String> {
        self.doris.rows(DB, TABLE).unwrap()
    }

    fn leftovers(&self) -> Vec<String> {
        let all = self
            .doris
            .transactions(&TransactionQuery::default())
            .unwrap()
            .into_iter();
        let unfinished = all.filter(|one| {
            matches!(
                one.state,
                TransactionState::Prepare | TransactionState::Precommitted
            )
        });
        unfinished.map(|one| one.label).collect()
    }

    fn limits(&self) -> Limits {
        Limits {
            call: Duration::from_secs(20),
            ..Limits::default()
        }
    }
}

impl States for Doris {
    type State = Option<Transaction>;

    fn state_of(&self, label: &str) -> Option<Transaction> {
        let query = TransactionQuery {
            label_prefix: Some(label.to_owned()),
            ..TransactionQuery::default()
        };
        self.doris.transactions(&query).unwrap().pop()
    }
}

/// Lines as a batch.
pub(crate) fn lines(records: &[String]) -> Batch {
    batches::rows(&Vec::from_iter(records.iter().map(String::as_str)))
}

/// Orders with the ids of a range.
pub(crate) fn orders(ids: std::ops::Range<u64>) -> Vec<String> {
    ids.map(|id| format!(r#"{{"id":{id},"note":"order {id}"}}"#))
        .collect()
}
