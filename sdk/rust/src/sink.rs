//! The traits that a sink implements. `wit/` has the full rules of each call.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::schema::Schema;
use crate::schema::table::Fit;
use crate::{
    Batch, Error, Guarantee, Prepared, Profile, Rejection, Setup, Transaction, Verdict, Wishes,
    config,
};

/// The two-phase commit of an opened sink. [`Instance`](crate::Instance) checks the order of the
/// calls.
pub trait Sink {
    /// The state of an open transaction. It is dropped after a failed call, and before the
    /// transaction is aborted.
    type Open;
    /// The sink's error type, which is usually [`Error`].
    type Error: Clone + From<Error> + Into<Error>;

    /// Starts a transaction. If the target already knows its label, fail with a
    /// [conflict](crate::error::conflict).
    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Self::Error>;

    /// Writes a batch to an open transaction. Returns the transaction, and the records that the
    /// target can never accept.
    fn invoke(
        &mut self,
        open: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Self::Error>;

    /// Prepares the transaction: makes its records durable, but leaves them invisible. The returned
    /// handle, which `commit` receives later, may have at most 64 KiB.
    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Self::Error>;

    /// Makes the records of a prepared transaction visible. The host may call this days later, more
    /// than once, and in two processes at once.
    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Self::Error>;

    /// Ensures that the transaction's records never become visible. Succeed if the target does not
    /// know the label, and fail with a conflict if the transaction is committed.
    fn abort(&mut self, transaction: &Transaction) -> Result<(), Self::Error>;

    /// Returns the sink's further options. Override this to accept gaps in the record numbers, or
    /// to limit the size of a transaction.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }

    /// Commits several transactions of one epoch, each with its handle, and returns their verdicts
    /// in order. The host calls this only with [`Wishes::joint_commit`]. It may call it again with
    /// any subset of the transactions, and after single commits of some of them.
    fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, Self::Error> {
        all.iter()
            .map(|(transaction, handle)| self.commit(transaction, handle))
            .collect()
    }
}

/// A sink that the host can describe, configure and open. Tests can build a [`Sink`] over a fake
/// target without this trait.
pub trait Plugin: Sink + Sized {
    /// The plugin's description, which `weir plugins inspect` shows.
    const ABOUT: About;
    /// The sink's configuration. The host checks the user's `config` key against [the JSON
    /// Schema](config::schema) of this type.
    type Config: DeserializeOwned + JsonSchema;

    /// Opens the sink, and returns it with its profile. The host calls this once in each instance,
    /// before any method of [`Sink`]. It must change nothing at the target.
    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Self::Error>;

    /// Parses the configuration for `open`. Override this to word the errors differently.
    fn read_config(json: &str) -> Result<Self::Config, Self::Error> {
        Ok(config::parse(json)?)
    }
}

/// A periodic callback, with which a sink works on committed records while no new records arrive.
/// Export the sink with `export!(MySink, timer)`.
pub trait Timer: Sink {
    /// Does the work that is due, or all remaining work if `last` is true. Returns the milliseconds
    /// until the next call, or `None` if no call is needed.
    fn tick(&mut self, last: bool) -> Result<Option<u32>, Self::Error>;
}

/// A schema change hook: the host shows the sink each new schema before its first batch, and ends
/// the epoch if the table must change. Export the sink with `export!(MySink, look)`, and call
/// [`follow`](crate::schema::table::follow) in `open`.
pub trait Look: Sink {
    /// Says whether the table can take records of this schema as it is, must change first, or will
    /// stop the pipeline.
    fn look(&self, schema: &Schema) -> Fit;
}

/// A plugin's metadata, which `weir plugins inspect` shows. The plugin's version is taken from its
/// crate.
pub struct About {
    /// The sink's name. By convention, this is the component's file name without `.wasm`.
    pub name: &'static str,
    /// A description of the sink in one line.
    pub summary: &'static str,
    /// The sink's documentation, in Markdown.
    pub documentation: &'static str,
    /// The strongest delivery guarantee that the sink can give.
    pub guarantee: Guarantee,
    /// The formats of transaction handles that this version of the sink can commit. The sink writes
    /// the first format in the list.
    pub handle_formats: &'static [&'static str],
    /// The WASI interfaces that the sink needs, without their versions. Each comes with a reason
    /// that the operator reads.
    pub needs: &'static [(&'static str, &'static str)],
}
