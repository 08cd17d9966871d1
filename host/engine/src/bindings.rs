//! Calls an instance of a sink, of a deferred sink, or of a native sink. Each exported interface has
//! a file with its bindings. `step` has the bindings of steps.

/// Returns early from a function that gives an [`Answer`], if the plugin's answer is an error.
macro_rules! answered {
    ($answer:expr) => {
        match $answer {
            Ok(value) => value,
            Err(error) => return Ok(Err(error)),
        }
    };
}

mod convert;
mod joint;
mod look;
mod migration;
mod sender;
mod sink;
pub(crate) mod step;
mod table;
mod target;
mod timer;

use async_trait::async_trait;
use wasmtime::component::{Func, Instance, InstancePre};
use weir_contract::stored::StoredTable;
pub use weir_contract::{Error as RawError, ErrorKind};
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::migration::{Outcome, Request};
use weir_records::schema::Fit;
use weir_records::{Batch, CommitCall, OpenRequest, Prepared, Profile, Rejection, Role, SendCall};

use crate::capabilities::Grants;
use crate::kind::Kind;
use crate::native::{self, NativeFactory, NativeSink};
use crate::store::{PluginStore, State};
use crate::version::{Contract, TABLE_TARGET};
use joint::Joint;
use look::Look;
use migration::Migrations;
use sender::SenderExports;
use sink::SinkExports;
use table::TableGuest;
pub(crate) use table::guard::Guard;
pub(crate) use target::TargetExports;
pub use target::TextRow;

pub(crate) use timer::Timer;

/// The types of the optional exports of `weir:table`. The files of those exports find each function
/// by name, so that an error can say which one is missing.
#[allow(unsafe_code, missing_docs, unreachable_pub, reason = "generated")]
mod generated {
    wasmtime::component::bindgen!({
        path: "../../wit/table/since-v0.2.0",
        interfaces: "
            export weir:table/copy@0.2.0;
            export weir:table/look@0.2.0;
            export weir:table/target@0.2.0;
        ",
    });
}

/// A plugin's description, before validation.
pub(crate) struct RawDescription {
    pub(crate) name: String,
    pub(crate) version: String,
    pub(crate) summary: String,
    pub(crate) documentation: String,
    pub(crate) config_schema: String,
    pub(crate) guarantee: weir_records::Guarantee,
    pub(crate) handle_formats: Vec<String>,
    pub(crate) needs: Vec<(String, String)>,
}

/// The outer error is a trap. The inner result is the plugin's answer.
pub(crate) type Answer<T> = wasmtime::Result<Result<T, RawError>>;

/// Creates instances.
#[derive(Clone)]
pub(crate) enum Maker {
    /// A compiled component, and the contract that it implements.
    Wasm(InstancePre<State>, Contract),
    /// A native sink. The engine creates a store, which the sink does not use.
    Native(wasmtime::Engine, NativeFactory),
}

/// The functions of one sink instance.
pub(crate) enum Guest {
    Sink(SinkExports, Option<Joint>, Option<Look>, Option<Migrations>),
    Table(SinkExports, Option<Joint>, Box<TableGuest>),
    Sender(SenderExports, Option<Migrations>),
    Native(Box<dyn NativeSink>),
}

/// Why an instance has no functions to call.
pub(crate) enum StartError {
    /// It could not be made.
    Instantiate(wasmtime::Error),
    /// Its exports do not match the contract.
    Shape(wasmtime::Error),
}

/// The functions of an instance of either kind.
#[async_trait]
pub(crate) trait Exports: Sized {
    const KIND: Kind;
    /// Creates instances.
    type Maker;

    /// The engine that the maker's stores belong to.
    fn engine(maker: &Self::Maker) -> &wasmtime::Engine;

    /// Makes an instance in a store.
    async fn start(
        store: &mut PluginStore,
        maker: &Self::Maker,
        grants: &Grants,
    ) -> Result<(Self, Option<Timer>), StartError>;
}

#[async_trait]
impl Exports for Guest {
    const KIND: Kind = Kind::Sink;
    type Maker = Maker;

    fn engine(maker: &Maker) -> &wasmtime::Engine {
        match maker {
            Maker::Wasm(pre, _) => pre.engine(),
            Maker::Native(engine, _) => engine,
        }
    }

    async fn start(
        store: &mut PluginStore,
        maker: &Maker,
        grants: &Grants,
    ) -> Result<(Self, Option<Timer>), StartError> {
        let (pre, contract) = match maker {
            Maker::Wasm(pre, contract) => (pre, *contract),
            Maker::Native(_, factory) => return Ok((Self::Native(factory(grants)), None)),
        };
        let instance = pre
            .instantiate_async(&mut *store)
            .await
            .map_err(StartError::Instantiate)?;
        Self::find(store, &instance, contract).map_err(StartError::Shape)
    }
}

impl Guest {
    fn find(
        store: &mut PluginStore,
        instance: &Instance,
        contract: Contract,
    ) -> wasmtime::Result<(Self, Option<Timer>)> {
        let migrations = Migrations::find(store, instance)?;
        let target = TargetExports::find(store, instance)?;
        if contract == Contract::Deferred {
            wasmtime::ensure!(
                target.is_none(),
                "a deferred sink cannot export `{TABLE_TARGET}`"
            );
            return Ok((
                Self::Sender(SenderExports::new(store, instance)?, migrations),
                None,
            ));
        }
        let sink = SinkExports::new(store, instance)?;
        let joint = Joint::find(store, instance)?;
        let guest = match target {
            Some(target) => Self::Table(sink, joint, Box::new(TableGuest::new(target))),
            None => Self::Sink(sink, joint, Look::find(store, instance)?, migrations),
        };
        Ok((guest, Timer::find(store, instance)?))
    }

    pub(crate) async fn describe(&mut self, store: &mut PluginStore) -> Answer<RawDescription> {
        match self {
            Self::Sink(guest, ..) | Self::Table(guest, ..) => guest.describe(store).await,
            Self::Sender(guest, _) => guest.describe(store).await,
            Self::Native(sink) => Ok(Ok(native::raw(sink.describe()))),
        }
    }

    pub(crate) async fn open(
        &mut self,
        store: &mut PluginStore,
        request: &OpenRequest,
        role: Role,
        limit_ms: u32,
    ) -> Answer<Profile> {
        match self {
            Self::Sink(guest, ..) => guest.open(store, request, role, limit_ms).await,
            Self::Table(sink, _, table) => table.open(store, sink, request, role, limit_ms).await,
            Self::Sender(guest, _) => guest.open(store, request, role, limit_ms).await,
            Self::Native(sink) => Ok(sink.open(request, role)),
        }
    }

    pub(crate) async fn begin(
        &mut self,
        store: &mut PluginStore,
        transaction: &Transaction,
        repair: bool,
    ) -> Answer<()> {
        match self {
            Self::Sink(guest, ..) => guest.begin(store, transaction, repair).await,
            Self::Table(sink, _, table) => table.begin(store, sink, transaction, repair).await,
            Self::Sender(..) => not_exported(),
            Self::Native(sink) => Ok(sink.begin(transaction)),
        }
    }

    pub(crate) async fn invoke(
        &mut self,
        store: &mut PluginStore,
        label: &Label,
        batch: &Batch,
        profile: &Profile,
    ) -> Answer<Vec<Rejection>> {
        match self {
            Self::Sink(guest, ..) => guest.invoke(store, label, batch, profile).await,
            Self::Table(.., table) => table.invoke(store, label, batch).await,
            Self::Sender(..) => not_exported(),
            Self::Native(sink) => Ok(sink.invoke(label, batch, profile)),
        }
    }

    pub(crate) async fn precommit(
        &mut self,
        store: &mut PluginStore,
        label: &Label,
    ) -> Answer<Prepared> {
        match self {
            Self::Sink(guest, ..) | Self::Table(guest, ..) => guest.precommit(store, label).await,
            Self::Sender(..) => not_exported(),
            Self::Native(sink) => Ok(sink.precommit(label)),
        }
    }

    pub(crate) async fn commit(
        &mut self,
        store: &mut PluginStore,
        transaction: &Transaction,
        handle: &[u8],
    ) -> Answer<Verdict> {
        match self {
            Self::Sink(guest, ..) | Self::Table(guest, ..) => {
                guest.commit(store, transaction, handle).await
            }
            Self::Sender(..) => not_exported(),
            Self::Native(sink) => Ok(sink.commit(transaction, handle)),
        }
    }

    pub(crate) async fn abort(
        &mut self,
        store: &mut PluginStore,
        transaction: &Transaction,
    ) -> Answer<()> {
        match self {
            Self::Sink(guest, ..) | Self::Table(guest, ..) => guest.abort(store, transaction).await,
            Self::Sender(..) => not_exported(),
            Self::Native(sink) => Ok(sink.abort(transaction)),
        }
    }

    pub(crate) fn looks(&self) -> bool {
        matches!(self, Self::Sink(_, _, Some(_), _) | Self::Table(..))
    }

    pub(crate) async fn look(&mut self, store: &mut PluginStore) -> Answer<Fit> {
        match self {
            Self::Sink(_, _, Some(look), _) => look.call(store).await,
            Self::Table(.., table) => table.look(store).await,
            _ => Ok(Ok(Fit::Fits)),
        }
    }

    /// The functions of a table sink.
    pub(crate) fn target(&self) -> Option<TargetExports> {
        match self {
            Self::Table(.., table) => Some(table.target),
            _ => None,
        }
    }

    /// The table's definition, or `None` for a sink that cannot read its rows back.
    pub(crate) async fn stored(&self, store: &mut PluginStore) -> Answer<Option<StoredTable>> {
        Ok(match (self.migrations(), self) {
            (Some(migrations), _) => migrations.stored(store).await?.map(Some),
            (_, Self::Table(.., table)) => table.stored(store).await?.map(Some),
            _ => Ok(None),
        })
    }

    pub(crate) async fn read_page(
        &mut self,
        store: &mut PluginStore,
        request: (Vec<String>, u32),
    ) -> Answer<Vec<u8>> {
        match (self.migrations(), self) {
            (Some(migrations), _) => migrations.read_page(store, request).await,
            (_, Self::Table(.., table)) => table.read_page(store, request).await,
            _ => Ok(Ok(Vec::new())),
        }
    }

    /// The functions of a sink that follows migrations by itself.
    pub(crate) fn migrations(&self) -> Option<Migrations> {
        match self {
            Self::Sink(.., migrations) | Self::Sender(_, migrations) => *migrations,
            Self::Table(..) | Self::Native(_) => None,
        }
    }

    pub(crate) async fn migrate(
        &mut self,
        store: &mut PluginStore,
        request: Request,
    ) -> Answer<Outcome> {
        match (self.migrations(), self) {
            (Some(migrations), _) => migrations.migrate(store, request).await,
            (_, Self::Table(.., table)) => table.migrate(store, request).await,
            _ => Ok(Ok(Outcome::Applied(Default::default()))),
        }
    }

    pub(crate) async fn move_aside(
        &mut self,
        store: &mut PluginStore,
        suffix: String,
    ) -> Answer<Option<String>> {
        match (self.migrations(), self) {
            (Some(migrations), _) => migrations.move_aside(store, suffix).await,
            (_, Self::Table(.., table)) => table.move_aside(store, suffix).await,
            _ => not_exported(),
        }
    }

    pub(crate) fn exports_joint_commit(&self) -> bool {
        matches!(
            self,
            Self::Sink(_, Some(_), ..) | Self::Table(_, Some(_), _)
        )
    }

    pub(crate) async fn commit_all(
        &mut self,
        store: &mut PluginStore,
        rights: &[CommitCall<'_>],
    ) -> Answer<Vec<Verdict>> {
        match self {
            Self::Sink(_, Some(joint), ..) | Self::Table(_, Some(joint), _) => {
                joint.commit_all(store, rights).await
            }
            _ => not_exported(),
        }
    }

    pub(crate) async fn send(
        &mut self,
        store: &mut PluginStore,
        call: SendCall<'_>,
        wanted: &Profile,
    ) -> Answer<()> {
        match self {
            Self::Sender(guest, _) => guest.send(store, call, wanted).await,
            _ => not_exported(),
        }
    }
}

/// Finds a function of an exported interface.
fn function(
    store: &mut PluginStore,
    instance: &Instance,
    interface: &str,
    name: &str,
) -> wasmtime::Result<Func> {
    let parent = instance.get_export_index(&mut *store, None, interface);
    let index = instance.get_export_index(&mut *store, parent.as_ref(), name);
    let function = index.and_then(|index| instance.get_func(store, index));
    function.ok_or_else(|| wasmtime::Error::msg(format!("`{interface}` has no function `{name}`")))
}

/// The caller took a deferred sink for another one, or the reverse.
fn not_exported<T>() -> Answer<T> {
    Err(wasmtime::Error::msg(
        "the host called a function that this kind of sink does not export",
    ))
}
