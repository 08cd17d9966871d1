//! The lifecycle of an instance: the contract's calls.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use weir_sdk::error::{broken, refused};
use weir_sdk::http::Transport;
use weir_sdk::{Batch, Error, Input, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict};

use crate::client::{Client, Deadline};
use crate::config::{Config, Raw};
use crate::csv::Fields;
use crate::headers::{RowFormat, fields, load_headers, named};
use crate::load::Load;
use crate::prepared::Handle;
use crate::probe::{Column, Storage, compare, decoupled};
use crate::rows::{Rows, rows};

/// The preferred batch size. It fits one wasi:http write, and is close to Doris's read size.
const BATCH_BYTES: u32 = 1024 * 1024;

/// How many JSON records have their keys compared with the table.
const SAMPLED_RECORDS: usize = 100;

/// An opened sink.
pub(crate) struct Sink<T: Transport> {
    client: Client<T>,
    writer: Option<Writer>,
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

impl<T: Transport> Sink<T> {
    /// `open` of the contract. A probe runs all checks, a writer checks that it can use the target,
    /// and a committer sends no request.
    pub(crate) fn new(config: Raw, setup: &Setup, transport: T) -> Result<(Self, Profile), Error> {
        let config = Config::check(config).map_err(refused)?;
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
        Ok((Self { client, writer }, profile))
    }
}

impl<T: Transport> weir_sdk::Sink for Sink<T> {
    /// Dropping a load cuts it off.
    type Open = Load<T::Upload>;
    type Error = Error;

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        let deadline = self.client.start_call();
        let Some(writer) = &mut self.writer else { return Err(broken("begin in an instance that is not a writer")) };
        writer.check_storage(&mut self.client, deadline)?;
        self.client.begin_load(&transaction.label, &writer.headers, deadline)
    }

    fn invoke(&mut self, load: Self::Open, batch: Batch<'_>) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let deadline = self.client.start_call();
        let Some(writer) = &mut self.writer else { return Err(broken("invoke in an instance that is not a writer")) };
        let keys = if writer.columns.is_empty() || self.client.config.columns.is_some() { Vec::new() } else { first_keys(batch.bytes) };
        writer.check_names(&keys, &self.client.config.table)?;
        let Rows { bytes, count, rejections } = rows(writer.format, &writer.fields, batch)?;
        Ok((self.client.write_rows(load, &bytes, count, deadline)?, rejections))
    }

    fn precommit(&mut self, load: Self::Open) -> Result<Prepared, Error> {
        let deadline = self.client.start_call();
        self.client.finish_load(load, deadline)
    }

    fn commit(&mut self, Transaction { label, .. }: &Transaction, handle: &[u8]) -> Result<Verdict, Error> {
        let deadline = self.client.start_call();
        let handle = Handle::decode(handle)?;
        if handle.label != *label {
            return Err(broken(format!("the handle belongs to {}, not to {label}", handle.label)));
        }
        self.client.commit(&handle, deadline)
    }

    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        let deadline = self.client.start_call();
        self.client.abort(label, deadline)
    }
}

/// `ends`: whether the sink needs record ends. It does when it parses CSV rows, which can contain
/// line feeds.
fn profile(config: &Config, ends: bool) -> Profile {
    Profile {
        ends,
        max_batch_bytes: BATCH_BYTES,
        prepared_lifetime_s: Some(config.prepared_lifetime_s),
        settle_ms: config.settle_ms,
        also_known_as: config.other_names(),
        labels_kept_s: Some(config.labels_kept_s),
        ..Profile::new(config.target())
    }
}

#[cfg(test)]
#[path = "sink_tests/mod.rs"]
mod tests;
