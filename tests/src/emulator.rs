//! The Doris emulator as a separate process, so that it outlives hosts and can be killed.

use std::io::{BufRead, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use doris_emulator::{
    Addresses, Client, ColumnType, CountsQuery, Fault, FaultName, Partition, TableSpec, Traffic,
    Transaction, TransactionQuery, TransactionState,
};
use tokio::task::block_in_place;

use crate::compare::Records;
use crate::paths;

/// The columns of generated orders.
pub const ORDERS_COLUMNS: &[(&str, ColumnType)] = &[
    ("id", ColumnType::Bigint),
    ("customer", ColumnType::String),
    ("product", ColumnType::String),
    ("quantity", ColumnType::Int),
    ("price", ColumnType::Double),
    ("created", ColumnType::Datetime),
];

/// More than any test lets happen.
pub const ALWAYS: u64 = 1_000_000;

/// Longer than it keeps a prepared transaction.
const LONGER_THAN_IT_KEEPS: Duration = Duration::from_secs(3_700);

/// A running emulator. Killed when dropped. Its methods block; tests that use it run on a
/// multi-threaded runtime.
#[derive(Debug)]
pub struct Emulator {
    child: Child,
    addresses: Addresses,
    /// For calls that this type does not wrap.
    pub client: Client,
}

impl Emulator {
    /// Starts one on a folder, and waits until it is ready.
    pub async fn start(data: &Path) -> Self {
        Self::spawn(data, &[])
    }

    /// One that keeps counts and hashes only.
    pub fn start_discarding(data: &Path) -> Self {
        Self::spawn(data, &["--discard"])
    }

    fn spawn(data: &Path, arguments: &[&str]) -> Self {
        let mut child = Command::new(paths::binary("doris-emulator"))
            .arg("--data")
            .arg(data)
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut ready = String::new();
        BufReader::new(child.stdout.take().unwrap())
            .read_line(&mut ready)
            .unwrap();
        let addresses: Addresses =
            serde_json::from_str(&ready).unwrap_or_else(|error| panic!("{error}: {ready:?}"));
        let client = Client::new(addresses.control);
        Self {
            child,
            addresses,
            client,
        }
    }

    /// From now on it answers as this version of Doris. It begins with the newest.
    pub async fn speak(&self, dialect: &str) {
        block_in_place(|| {
            self.client
                .change_settings(&serde_json::json!({ "dialect": dialect }))
        })
        .unwrap();
    }

    /// The FE's base URL.
    pub fn fe(&self) -> String {
        format!("http://{}", self.addresses.fe[0])
    }

    /// The address of its first back end.
    pub fn be(&self) -> SocketAddr {
        self.addresses.be[0]
    }

    /// The address of its control listener, for helpers that are processes of their own.
    pub fn control(&self) -> String {
        self.addresses.control.to_string()
    }

    /// Every address that a sink must be granted, as a YAML list.
    pub fn grants(&self) -> String {
        let all: Vec<String> = self
            .addresses
            .fe
            .iter()
            .chain(&self.addresses.be)
            .map(|address| format!("\"{address}\""))
            .collect();
        format!("[{}]", all.join(", "))
    }

    /// Creates a table whose columns take NULL.
    pub async fn create_table(&self, db: &str, table: &str, columns: &[(&str, ColumnType)]) {
        block_in_place(|| {
            self.client
                .create_table(&nullable_table(db, table, columns))
        })
        .unwrap();
    }

    /// Creates one that filters rows in which such a column is missing or is something else.
    pub async fn create_strict_table(&self, db: &str, table: &str, columns: &[(&str, ColumnType)]) {
        let mut spec = columns
            .iter()
            .fold(TableSpec::any(db, table), |spec, (name, kind)| {
                spec.column(*name, *kind)
            });
        // Only Doris knows the partitions, so only it refuses the year 9999, or the id 999.
        let (column, end) = match columns {
            [("id", _)] => ("id", "999"),
            _ => ("created", "9999"),
        };
        spec.range_end = columns.iter().any(|it| it.0 == column).then(|| Partition {
            column: column.to_owned(),
            value: end.to_owned(),
        });
        block_in_place(|| self.client.create_table(&spec)).unwrap();
    }

    /// How many rows of a table are visible.
    pub async fn visible_rows(&self, db: &str, table: &str) -> u64 {
        block_in_place(|| self.client.table_counts(db, table))
            .unwrap()
            .rows
    }

    /// Adds the visible rows of a table, as they were sent.
    pub async fn add_visible(&self, db: &str, table: &str, to: &mut Records) {
        block_in_place(|| to.add_lines(self.client.row_stream(db, table).unwrap()));
    }

    /// How many transactions are neither visible nor aborted.
    pub async fn unfinished(&self) -> u64 {
        let counts = block_in_place(|| self.client.counts(&CountsQuery::default())).unwrap();
        counts[&TransactionState::Prepare] + counts[&TransactionState::Precommitted]
    }

    /// The labels of all transactions that are visible.
    pub async fn visible_labels(&self) -> Vec<String> {
        self.labels(TransactionState::Visible)
    }

    /// The labels of all transactions that are begun and not prepared.
    pub async fn open_labels(&self) -> Vec<String> {
        self.labels(TransactionState::Prepare)
    }

    /// The labels of all transactions that are prepared and not visible.
    pub async fn prepared_labels(&self) -> Vec<String> {
        self.labels(TransactionState::Precommitted)
    }

    fn labels(&self, state: TransactionState) -> Vec<String> {
        self.transactions(state)
            .into_iter()
            .map(|transaction| transaction.label)
            .collect()
    }

    fn transactions(&self, state: TransactionState) -> Vec<Transaction> {
        block_in_place(|| {
            self.client.transactions(&TransactionQuery {
                state: Some(state),
                ..TransactionQuery::default()
            })
        })
        .unwrap()
    }

    /// Aborts what is prepared in a database under such labels, as an operator would with the
    /// transaction's number.
    pub async fn abort_prepared_by_hand(&self, db: &str, which: impl Fn(&str) -> bool) {
        for transaction in self
            .transactions(TransactionState::Precommitted)
            .into_iter()
            .filter(|transaction| which(&transaction.label))
        {
            let request = format!(
                "PUT /api/{db}/_stream_load_2pc HTTP/1.1\r\nHost: doris\r\nAuthorization: Basic \
                 cm9vdDo=\r\ntxn_id: {}\r\ntxn_operation: abort\r\nContent-Length: \
                 0\r\nConnection: close\r\n\r\n",
                transaction.id
            );
            let mut reply = String::new();
            block_in_place(|| {
                let mut connection = TcpStream::connect(self.be())?;
                connection.write_all(request.as_bytes())?;
                connection.read_to_string(&mut reply)
            })
            .unwrap();
            assert!(reply.contains("Success"), "{reply}");
        }
    }

    /// How many loads have begun since it was started.
    pub async fn loads_begun(&self) -> u64 {
        block_in_place(|| self.client.traffic())
            .unwrap()
            .loads_begun
    }

    /// What went over the wire since it was started.
    pub async fn traffic(&self) -> Traffic {
        block_in_place(|| self.client.traffic()).unwrap()
    }

    /// Arms a fault.
    pub async fn arm(&self, fault: Fault) {
        block_in_place(|| self.client.arm(&fault)).unwrap();
    }

    /// From now on commits are dropped and not done, or no longer.
    pub async fn fail_commits(&self, fail: bool) {
        let fault = Fault::new(FaultName::CommitDropBefore).times(if fail { ALWAYS } else { 0 });
        block_in_place(|| self.client.arm(&fault)).unwrap();
    }

    /// Advances the clock past the lifetime of prepared transactions, an hour by default.
    pub async fn forget_prepared(&self) {
        block_in_place(|| self.client.advance_clock(LONGER_THAN_IT_KEEPS)).unwrap();
    }

    /// The next load is received whole and begins only when released.
    pub async fn hold_next_load(&self) {
        block_in_place(|| self.client.arm(&Fault::new(FaultName::LoadHold).times(1))).unwrap();
    }

    /// How many requests are held.
    pub async fn held_loads(&self) -> usize {
        block_in_place(|| self.client.held()).unwrap().len()
    }

    /// Lets them take effect.
    pub async fn release_held_loads(&self) {
        block_in_place(|| self.client.release(None)).unwrap();
    }
}

/// A table whose columns take NULL.
pub fn nullable_table(db: &str, table: &str, columns: &[(&str, ColumnType)]) -> TableSpec {
    columns
        .iter()
        .fold(TableSpec::any(db, table), |spec, (name, kind)| {
            spec.nullable(*name, *kind)
        })
}

impl Drop for Emulator {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
