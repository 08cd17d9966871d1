//! The Doris emulator as a separate process that keeps only counts and hashes.

use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use anyhow::Context as _;
use doris_emulator::{Addresses, Client, ColumnType, TableSpec};

use crate::host::binary;

/// The columns of generated orders.
const COLUMNS: &[(&str, ColumnType)] = &[
    ("id", ColumnType::Bigint),
    ("customer", ColumnType::String),
    ("product", ColumnType::String),
    ("quantity", ColumnType::Int),
    ("price", ColumnType::Double),
    ("created", ColumnType::Datetime),
];

/// A running one. Killed when dropped.
pub(crate) struct Emulator {
    child: Child,
    addresses: Addresses,
    /// Its control port.
    pub(crate) client: Client,
}

impl Emulator {
    /// Starts one on a folder, and waits until it is ready.
    pub(crate) fn start(data: &Path) -> anyhow::Result<Self> {
        let mut command = Command::new(binary("doris-emulator")?);
        command.arg("--data").arg(data).arg("--discard").stdin(Stdio::null()).stdout(Stdio::piped());
        let mut child = command.spawn().context("cannot start the emulator")?;
        let mut ready = String::new();
        BufReader::new(child.stdout.take().context("the emulator has no output")?).read_line(&mut ready)?;
        let addresses: Addresses = serde_json::from_str(&ready).with_context(|| format!("the emulator is not ready: {ready:?}"))?;
        let client = Client::new(addresses.control);
        Ok(Self { child, addresses, client })
    }

    /// Creates a table for orders.
    pub(crate) fn create_orders(&self, database: &str, table: &str) -> anyhow::Result<()> {
        let spec = COLUMNS.iter().fold(TableSpec::any(database, table), |spec, (name, kind)| spec.nullable(*name, *kind));
        Ok(self.client.create_table(&spec)?)
    }

    /// Its front end's address, as a sink is told it.
    pub(crate) fn front_end(&self) -> String {
        self.addresses.fe.first().map(|address| format!("http://{address}")).unwrap_or_default()
    }

    /// Its back end's address.
    pub(crate) fn back_end(&self) -> anyhow::Result<SocketAddr> {
        self.addresses.be.first().copied().context("the emulator has no back end")
    }

    /// Every address that a sink must be granted, as a YAML list.
    pub(crate) fn grants(&self) -> String {
        let all: Vec<String> = self.addresses.fe.iter().chain(&self.addresses.be).map(|address| format!("\"{address}\"")).collect();
        format!("[{}]", all.join(", "))
    }
}

impl Drop for Emulator {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
