//! Puts the table layer in front of a sink that exports `weir:table/target`.

mod facts;
pub(super) mod guard;
mod thread;

use weir_contract::host::{self, Facts};
use weir_contract::stored::{StoredTable, push_value};
use weir_contract::{Setup, context};
use weir_protocol::{Label, Transaction};
use weir_records::migration::{Outcome, Request};
use weir_records::schema::{Fit, Wanted};
use weir_records::{Batch, OpenRequest, Profile, Rejection, Role};
use weir_rows::{TableLayer, TableOptions};

use super::sink::SinkExports;
use super::target::TargetExports;
use super::{Answer, RawError, migration};
use crate::EarlierRunSearch;
use crate::store::PluginStore;
use facts::{facts, layer_setup, take_reports};
use thread::LayerThread;

/// An instance of a table sink.
pub(crate) struct TableGuest {
    pub(crate) target: TargetExports,
    /// Present after `open`.
    opened: Option<Opened>,
}

struct Opened {
    options: TableOptions,
    setup: Setup,
    /// Started at its first use, so that an instance which only commits needs no thread.
    thread: Option<LayerThread>,
    unordered: Option<String>,
    is_replay: bool,
}

impl TableGuest {
    pub(super) fn new(target: TargetExports) -> Self {
        Self {
            target,
            opened: None,
        }
    }

    pub(super) async fn open(
        &mut self,
        store: &mut PluginStore,
        sink: &SinkExports,
        request: &OpenRequest,
        role: Role,
        limit_ms: u32,
    ) -> Answer<Profile> {
        let (options, config_json) = answered!(TableOptions::take_from(&request.config_json));
        let own = OpenRequest {
            config_json,
            ..request.clone()
        };
        let profile = answered!(sink.open(store, &own, role, limit_ms).await?);
        let schemas = &mut store.data_mut().schemas;
        schemas.wanted = match options.follows() {
            true if options.wants_keys() => Wanted::Keys,
            true => Wanted::Columns,
            false => Wanted::Values,
        };
        let wishes = &mut schemas.table.wishes;
        wishes.headers = true;
        wishes.follows = options.follows();
        wishes.keeps_copy = options.keeps_copy();
        wishes.reads_committed_rows = options.is_keyed();
        let search = schemas
            .table
            .facts
            .earlier_run
            .clone()
            .filter(|_| !options.is_keyed());
        let version = schemas.table.facts.version.clone();
        self.opened = Some(Opened {
            options,
            setup: layer_setup(request, role, limit_ms),
            thread: None,
            unordered: request.arrival.unordered.clone(),
            is_replay: request.arrival.replay,
        });
        if let Some(field) = version.filter(|field| field.is_offered) {
            let take = move |layer: &mut TableLayer| layer.take_version(&field.name);
            store.data_mut().schemas.table.takes_version =
                answered!(self.run(store, "", take).await?);
        }
        if let Some(search) = search {
            answered!(self.look_for_rows(store, &search).await?);
        }
        if role != Role::Committer {
            answered!(self.run(store, "", TableLayer::check).await?);
        }
        Ok(Ok(Profile {
            ends: true,
            gaps: true,
            ..profile
        }))
    }

    /// Reports a table that has rows as a sign that a new pipeline may have run before.
    async fn look_for_rows(
        &self,
        store: &mut PluginStore,
        search: &EarlierRunSearch,
    ) -> Answer<()> {
        let table = answered!(self.target.read_table(store).await?);
        if let Some(column) = table.columns.into_iter().next()
            && !answered!(self.target.read_rows(store, vec![column.name], 0).await?).is_empty()
        {
            search.report(&format!("table {} has rows", table.name), false);
        }
        Ok(Ok(()))
    }

    pub(super) async fn stored(&self, store: &mut PluginStore) -> Answer<StoredTable> {
        let table = answered!(self.target.read_table(store).await?);
        let stored = self.opened.as_ref().map(|it| it.options.stored(&table));
        Ok(Ok(stored.unwrap_or_default()))
    }

    pub(super) async fn read_page(
        &self,
        store: &mut PluginStore,
        (columns, number): (Vec<String>, u32),
    ) -> Answer<Vec<u8>> {
        let mut page = Vec::new();
        for value in answered!(self.target.read_rows(store, columns, number).await?)
            .iter()
            .flatten()
        {
            push_value(&mut page, value.as_deref().map(str::as_bytes));
        }
        Ok(Ok(page))
    }

    pub(super) async fn look(&mut self, store: &mut PluginStore) -> Answer<Fit> {
        self.run(store, "", |layer| Ok(layer.look())).await
    }

    pub(super) async fn begin(
        &mut self,
        store: &mut PluginStore,
        sink: &SinkExports,
        transaction: &Transaction,
        is_repair: bool,
    ) -> Answer<()> {
        // A lane's statement would wait for the transaction of a lane that has just run the same
        // statement, and that transaction would wait for the checkpoint of both.
        let table = &store.data().schemas.table;
        let lock = table.wishes.follows.then(|| table.facts.ddl_lock.clone());
        let turn = match &lock {
            Some(lock) => Some(lock.lock().await),
            None => None,
        };
        let prepare = move |layer: &mut TableLayer| {
            context::set(|context| context.repair = is_repair);
            layer.prepare()
        };
        answered!(self.run(store, "", prepare).await?);
        drop(turn);
        sink.begin(store, transaction, is_repair).await
    }

    pub(super) async fn invoke(
        &mut self,
        store: &mut PluginStore,
        label: &Label,
        batch: &Batch,
    ) -> Answer<Vec<Rejection>> {
        let batch = batch.clone();
        self.run(store, label.as_str(), move |layer| {
            layer.write(batch.borrowed())
        })
        .await
    }

    pub(super) async fn migrate(
        &mut self,
        store: &mut PluginStore,
        request: Request,
    ) -> Answer<Outcome> {
        let outcome = self
            .run(store, "", move |layer| layer.migrate(&request))
            .await?;
        Ok(outcome.map(migration::checked))
    }

    pub(super) async fn move_aside(
        &mut self,
        store: &mut PluginStore,
        suffix: String,
    ) -> Answer<Option<String>> {
        let statement = self
            .run(store, "", move |layer| layer.move_aside(&suffix))
            .await?;
        Ok(statement.map(|it| it.as_deref().map(migration::shown)))
    }

    /// Runs `work` in the layer, with the facts of the current call.
    async fn run<T: Send + 'static>(
        &mut self,
        store: &mut PluginStore,
        label: &str,
        work: impl FnOnce(&mut TableLayer) -> Result<T, RawError> + Send + 'static,
    ) -> Answer<T> {
        let opened = self
            .opened
            .as_mut()
            .ok_or_else(|| wasmtime::Error::msg("open was not called"))?;
        let facts = facts(store.data_mut());
        let thread = match opened.thread.take() {
            Some(thread) => thread,
            None => opened.start(facts.clone(), store.data().schemas.are_offered)?,
        };
        let work = move |layer: &mut TableLayer| host::call(facts, || work(layer));
        let thread = opened.thread.insert(thread);
        let (answer, reports) = thread.run(store, self.target, label, work).await?;
        take_reports(store.data_mut(), reports);
        Ok(answer)
    }
}

impl Opened {
    fn start(&mut self, facts: Facts, has_types: bool) -> std::io::Result<LayerThread> {
        let options = self.options.clone();
        let setup = self.setup.clone();
        let unordered = self.unordered.take();
        let is_replay = self.is_replay;
        LayerThread::start(move |sink| {
            context::set(|context| {
                context.unordered = unordered;
                context.replay = is_replay;
            });
            host::call(facts, || TableLayer::new(sink, options, setup, has_types)).0
        })
    }
}
