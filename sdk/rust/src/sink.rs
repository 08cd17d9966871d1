//! The traits that a sink implements. `wit/` has the full rules of each call.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::schema::Schema;
use crate::schema::table::Fit;
use crate::{
    Batch, Error, Guarantee, Prepared, Profile, Rejection, Setup, Transaction, Verdict, Wishes,
    config,
};

/// The transactions of an opened sink. [`Instance`](crate::Instance) checks the order of the calls.
pub trait Sink {
    /// An open transaction. It is dropped after a failed call, and before its abort.
    type Open;
    /// Usually [`Error`].
    type Error: Clone + From<Error> + Into<Error>;

    /// Starts a transaction. A label that the target already knows is a conflict.
    fn begin(&mut self, transaction: &Transaction) -> Result<Self::Open, Self::Error>;

    /// Writes a batch. Returns the transaction, and the records that the target can never take.
    fn invoke(
        &mut self,
        open: Self::Open,
        batch: Batch<'_>,
    ) -> Result<(Self::Open, Vec<Rejection>), Self::Error>;

    /// Makes the records durable, and leaves them invisible. The handle has at most 64 KiB.
    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Self::Error>;

    /// Makes the records visible. It may run days later, again, and in two processes at once.
    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, Self::Error>;

    /// Makes sure that the records never become visible. An unknown label is a success, and a
    /// committed one is a conflict.
    fn abort(&mut self, transaction: &Transaction) -> Result<(), Self::Error>;

    /// Override it to ask for gaps, or to bound a transaction.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }

    /// Commits transactions of one epoch, and returns their verdicts in order. It needs
    /// [`Wishes::joint_commit`]. It may run again with any subset, and after single commits.
    fn commit_all(&mut self, all: &[(Transaction, Vec<u8>)]) -> Result<Vec<Verdict>, Self::Error> {
        all.iter()
            .map(|(transaction, handle)| self.commit(transaction, handle))
            .collect()
    }
}

/// A sink that the host can open. Tests can make a [`Sink`] over a fake target without this trait.
pub trait Plugin: Sink + Sized {
    /// `weir plugins inspect` shows this.
    const ABOUT: About;
    /// The host checks the `config` key against [the schema](config::schema) of this type.
    type Config: DeserializeOwned + JsonSchema;

    /// Called once, before all calls of [`Sink`]. It must change nothing at the target.
    fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Self::Error>;

    /// Reads the config for `open`. Override it to word the error differently.
    fn read_config(json: &str) -> Result<Self::Config, Self::Error> {
        Ok(config::parse(json)?)
    }
}

/// Work on committed records while no new ones arrive. Needs `export!(MySink, timer)`.
pub trait Timer: Sink {
    /// Does the work that is due, or all work if `last` is set. Returns the milliseconds until the
    /// next call, if one is needed.
    fn tick(&mut self, last: bool) -> Result<Option<u32>, Self::Error>;
}

/// Lets a new schema end an epoch. Needs `export!(MySink, look)`, and
/// [`follow`](crate::schema::table::follow).
pub trait Look: Sink {
    /// Whether the table takes records of this schema as it is.
    fn look(&self, schema: &Schema) -> Fit;
}

/// A plugin's description. Its version is that of its crate.
pub struct About {
    /// By convention, the component's file name without `.wasm`.
    pub name: &'static str,
    /// One line.
    pub summary: &'static str,
    /// Markdown.
    pub documentation: &'static str,
    /// The best that the sink can give.
    pub guarantee: Guarantee,
    /// The formats of handles that this version commits. It writes the first.
    pub handle_formats: &'static [&'static str],
    /// WASI interfaces without their versions, each with the reason for the operator.
    pub needs: &'static [(&'static str, &'static str)],
}

impl Profile {
    /// Asks for no optional column and no batch size. Promises that the target keeps prepared
    /// transactions and labels for ever, and that no request outlives its sender. A sink that uses
    /// a network must set `settle_ms`, unless its abort stops every late request.
    pub fn new(target: String) -> Self {
        Self {
            target,
            ends: false,
            keys: false,
            timestamps: false,
            headers: false,
            max_batch_bytes: 0,
            max_batch_records: 0,
            prepared_lifetime_s: None,
            settle_ms: 0,
            also_known_as: Vec::new(),
            labels_kept_s: None,
        }
    }
}
