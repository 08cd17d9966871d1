//! The lifecycle of an instance: the contract's calls.

use weir_sdk::error::{broken, refused};
use weir_sdk::http::Transport;
use weir_sdk::schema::{self, Respelled};
use weir_sdk::table::ddl::Follower;
use weir_sdk::{Batch, Error, Input, Prepared, Profile, Rejection, Role, Setup, Transaction, Verdict, Wishes};

use crate::client::Client;
use crate::config::{Config, Raw};
use crate::ddl;
use crate::headers::{RowFormat, load_headers};
use crate::load::Load;
use crate::prepared::Handle;
use crate::rows::Rows;
use crate::writer::Writer;

/// The preferred batch size. It fits one wasi:http write, and is close to Doris's read size.
const BATCH_BYTES: u32 = 1024 * 1024;

/// An opened sink.
pub(crate) struct Sink<T: Transport> {
    client: Client<T>,
    writer: Option<Writer>,
    follower: Option<Follower>,
    input: Input,
}

impl<T: Transport> Sink<T> {
    /// `open` of the contract. A probe runs all checks, a writer checks that it can use the target,
    /// and a committer sends no request.
    pub(crate) fn new(config: Raw, setup: &Setup, transport: T) -> Result<(Self, Profile), Error> {
        let config = Config::check(config).map_err(refused)?;
        // Files with a space after each comma have those spaces in the header too.
        let input = Input { format: setup.input.format, columns: setup.input.columns.iter().map(|name| name.trim().to_owned()).collect() };
        let format = RowFormat::of(setup.input.format, &config);
        let profile = profile(
            &config,
            config.takes_changes() || config.ddl.are_set() || format.as_ref().is_ok_and(|format| *format == RowFormat::Csv),
        );
        let follower = ddl::follower(&config, setup);
        let client = Client::new(transport, config, setup.call_limit_ms, setup.lane);
        let mut sink = Self { client, writer: None, follower, input: setup.input.clone() };
        // A committer settles debts regardless of the pipeline's current input.
        if setup.role != Role::Committer {
            sink.check(format?, input, setup)?;
        }
        Ok((sink, profile))
    }

    fn check(&mut self, format: RowFormat, input: Input, setup: &Setup) -> Result<(), Error> {
        let (deadline, client, mut is_complete) = (self.client.start_call(), &mut self.client, true);
        let headers = load_headers(&client.config, format, &input)?;
        if let Some(follower) = &mut self.follower {
            follower.see(client.definitions(deadline)?);
            is_complete = follower.open(setup)?;
        }
        if setup.role == Role::Probe {
            return if is_complete { client.probe(format, &input, &headers, deadline) } else { client.probe_cluster(deadline) };
        }
        let writer = self.writer.insert(Writer::new(format, headers, input.columns, &client.config));
        if is_complete { writer.check_target(client, deadline) } else { Ok(()) }
    }
}

impl<T: Transport> weir_sdk::Sink for Sink<T> {
    /// Dropping a load cuts it off.
    type Open = Load<T::Upload>;
    type Error = Error;

    fn wishes(&self) -> Wishes {
        Wishes::default().gaps()
    }

    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Error> {
        let deadline = self.client.start_call();
        let Some(writer) = &mut self.writer else { return Err(broken("begin in an instance that is not a writer")) };
        if let Some(follower) = self.follower.as_mut().filter(|follower| !follower.is_ready()) {
            self.client.apply(follower, deadline)?;
            writer.forget_table();
        }
        writer.check_target(&mut self.client, deadline)?;
        self.follower.iter_mut().for_each(|follower| follower.see(ddl::definitions(&writer.table)));
        self.client.begin_load(&transaction.label, &writer.headers, deadline)
    }

    fn invoke(&mut self, load: Self::Open, batch: Batch<'_>) -> Result<(Self::Open, Vec<Rejection>), Error> {
        let deadline = self.client.start_call();
        let Some(writer) = &mut self.writer else { return Err(broken("invoke in an instance that is not a writer")) };
        let (schema, mut respelled) = (schema::of_batch(), Respelled::default());
        let batch = respelled.of(batch, schema.as_deref(), &self.input);
        self.follower.iter_mut().try_for_each(|follower| follower.check(schema.as_deref(), batch))?;
        let Rows { bytes, count, rejections } = writer.rows(&mut self.client, batch, deadline)?;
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

/// `ends`: whether the sink needs record ends. It does when it parses changes, or CSV rows, which
/// can contain line feeds.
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
