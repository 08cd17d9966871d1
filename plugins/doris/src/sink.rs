//! The lifecycle of an instance: the contract's calls and their allowed order.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;

use crate::bindings::weir::sink::types::{Error, Input, Prepared, Profile, RecordBatch, Rejection, Role, Setup, Transaction, Verdict};
use crate::client::{Client, Deadline};
use crate::config::Config;
use crate::csv::Fields;
use crate::error::{broken, refused};
use crate::headers::{RowFormat, fields, load_headers, named};
use crate::load::Load;
use crate::prepared::Handle;
use crate::probe::{Column, Storage, compare, decoupled};
use crate::rows::{Rows, rows};
use crate::transport::Transport;

/// The preferred batch size. It fits one wasi:http write, and is close to Doris's read size.
const BATCH_BYTES: u32 = 1024 * 1024;

/// How many JSON records have their keys compared with the table.
const SAMPLED_RECORDS: usize = 100;

/// An opened sink.
pub(crate) struct Sink<T: Transport> {
    client: Client<T>,
    role: Role,
    writer: Option<Writer>,
    state: State<T::Upload>,
}

/// State that a committer does not need.
struct Writer {
    format: RowFormat,
    headers: Vec<(String, String)>,
    /// Doris has said that its back ends store the tables.
    integrated: bool,
    /// The table's columns, kept until the input's names have been checked.
    columns: Vec<Column>,
    fields: Fields,
}

impl Writer {
    /// Refuses a cluster that cannot abort prepared loads. If the cluster is unavailable, the check
    /// is repeated before the next load, and that load reports the failure.
    fn check_storage<T: Transport>(&mut self, client: &mut Client<T>, deadline: Deadline) -> Result<(), Error> {
        if !self.integrated {
            match client.storage(deadline) {
                Ok(Storage::Decoupled) => return Err(decoupled()),
                Ok(Storage::Integrated) => self.integrated = true,
                Ok(Storage::Unclear(_)) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// Compares the input's names with the table: the CSV header at `open`, or the keys of the
    /// first JSON records.
    fn check_names(&mut self, names: &[String], table: &str) -> Result<(), Error> {
        let columns = std::mem::take(&mut self.columns);
        if columns.is_empty() || names.is_empty() { Ok(()) } else { compare(self.format, names, &columns, table) }
    }
}

/// The keys of the first JSON objects, with or without line feeds between them. Invalid input is
/// left for Doris to refuse.
fn first_keys(records: &[u8]) -> Vec<String> {
    let objects = serde_json::Deserializer::from_slice(records).into_iter::<BTreeMap<String, IgnoredAny>>();
    objects.take(SAMPLED_RECORDS).map_while(Result::ok).flat_map(BTreeMap::into_keys).collect::<BTreeSet<_>>().into_iter().collect()
}

/// The transaction of this instance.
enum State<U> {
    None,
    Writing(Load<U>),
    /// This state lasts until the host aborts the transaction or drops the instance.
    Failed {
        label: String,
        error: Error,
    },
}

impl<T: Transport> Sink<T> {
    /// `open` of the contract. A probe runs all checks, a writer checks that it can use the target,
    /// and a committer sends no request.
    pub(crate) fn open(setup: &Setup, transport: T) -> Result<(Self, Profile), Error> {
        let config = Config::parse(&setup.config).map_err(|error| refused(error.to_string()))?;
        // Files with a space after each comma have those spaces in the header too.
        let input = Input { format: setup.input.format, columns: setup.input.columns.iter().map(|name| name.trim().to_owned()).collect() };
        let format = RowFormat::of(setup.input.format, &config);
        let profile = profile(&config, format.as_ref().is_ok_and(|format| *format == RowFormat::Csv));
        // A committer settles debts regardless of the pipeline's current input.
        let mut writer = match setup.role {
            Role::Committer => None,
            Role::Writer | Role::Probe => {
                let format = format?;
                let headers = load_headers(&config, format, &input)?;
                Some(Writer { format, headers, integrated: false, columns: Vec::new(), fields: Fields::default() })
            }
        };
        let mut client = Client::new(transport, config, setup.call_limit_ms, setup.lane);
        if let Some(writer) = &mut writer {
            let deadline = client.start_call();
            match setup.role {
                Role::Probe => client.probe(writer.format, &input, &writer.headers, deadline)?,
                Role::Writer | Role::Committer => {
                    writer.check_storage(&mut client, deadline)?;
                    // Do not wait twice for an unresponsive cluster.
                    if writer.integrated {
                        writer.columns = client.known_columns(deadline);
                    }
                    if writer.format.is_csv() {
                        writer.fields = fields(&input.columns, &client.config, &writer.columns);
                        let is_mapped = client.config.columns.is_some();
                        writer.check_names(if is_mapped { &[] } else { named(&input.columns) }, &client.config.table)?;
                    }
                }
            }
        }
        Ok((Self { client, role: setup.role, writer, state: State::None }, profile))
    }

    /// `begin` of the contract.
    pub(crate) fn begin(&mut self, transaction: &Transaction) -> Result<(), Error> {
        let deadline = self.client.start_call();
        let (Role::Writer, Some(writer)) = (self.role, &mut self.writer) else {
            return Err(broken("begin in an instance that is not a writer"));
        };
        if !matches!(self.state, State::None) {
            return Err(broken(format!("begin of {} while another transaction is open", transaction.label)));
        }
        writer.check_storage(&mut self.client, deadline)?;
        match self.client.begin_load(&transaction.label, &writer.headers, deadline) {
            Ok(load) => {
                self.state = State::Writing(load);
                Ok(())
            }
            Err(error) => {
                self.state = State::Failed { label: transaction.label.clone(), error: error.clone() };
                Err(error)
            }
        }
    }

    /// `invoke` of the contract.
    pub(crate) fn invoke(&mut self, label: &str, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        let deadline = self.client.start_call();
        let load = self.take_load(label)?;
        let Some(writer) = &mut self.writer else { return Err(broken("invoke in an instance that is not a writer")) };
        let keys =
            if writer.columns.is_empty() || self.client.config.columns.is_some() { Vec::new() } else { first_keys(&batch.values.bytes) };
        let checked = writer.check_names(&keys, &self.client.config.table);
        let written = checked.and_then(|()| rows(writer.format, &writer.fields, batch)).and_then(|Rows { bytes, count, rejections }| {
            self.client.write_rows(load, &bytes, count, deadline).map(|load| (load, rejections))
        });
        match written {
            Ok((load, rejections)) => {
                self.state = State::Writing(load);
                Ok(rejections)
            }
            Err(error) => {
                self.state = State::Failed { label: label.to_owned(), error: error.clone() };
                Err(error)
            }
        }
    }

    /// `precommit` of the contract.
    pub(crate) fn precommit(&mut self, label: &str) -> Result<Prepared, Error> {
        let deadline = self.client.start_call();
        let load = self.take_load(label)?;
        self.client.finish_load(load, deadline)
    }

    /// `commit` of the contract.
    pub(crate) fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Error> {
        let deadline = self.client.start_call();
        let handle = Handle::decode(handle)?;
        if handle.label != transaction.label {
            return Err(broken(format!("the handle belongs to {}, not to {}", handle.label, transaction.label)));
        }
        self.client.commit(&handle, deadline)
    }

    /// `abort` of the contract. A load of this instance is cut off first.
    pub(crate) fn abort(&mut self, transaction: &Transaction) -> Result<(), Error> {
        let deadline = self.client.start_call();
        let ours = match &self.state {
            State::None => false,
            State::Writing(load) => load.label == transaction.label,
            State::Failed { label, .. } => *label == transaction.label,
        };
        if ours {
            self.state = State::None;
        }
        self.client.abort(&transaction.label, deadline)
    }

    /// Takes the label's open load out of the instance. Repeats the error of a failed load.
    fn take_load(&mut self, label: &str) -> Result<Load<T::Upload>, Error> {
        match std::mem::replace(&mut self.state, State::None) {
            State::Writing(load) if load.label == label => Ok(load),
            State::Failed { label: failed, error } if failed == label => {
                self.state = State::Failed { label: failed, error: error.clone() };
                Err(error)
            }
            other => {
                self.state = other;
                Err(broken(format!("no transaction {label} is open")))
            }
        }
    }
}

/// `ends`: whether the sink needs record ends. It does when it parses CSV rows, which can contain
/// line feeds.
fn profile(config: &Config, ends: bool) -> Profile {
    Profile {
        target: config.target(),
        ends,
        keys: false,
        timestamps: false,
        headers: false,
        max_batch_bytes: BATCH_BYTES,
        max_batch_records: 0,
        prepared_lifetime_s: Some(config.prepared_lifetime_s),
        settle_ms: config.settle_ms,
        also_known_as: config.other_names(),
        labels_kept_s: Some(config.labels_kept_s),
    }
}

#[cfg(test)]
#[path = "sink_tests/mod.rs"]
mod tests;
