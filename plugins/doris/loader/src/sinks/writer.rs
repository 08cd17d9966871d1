//! The table writer, which both sinks use. It fetches the table's schema, creates or alters the
//! table when the records need that, and turns batches into rows for it.

use std::cell::RefCell;
use std::rc::Rc;

use weir_sdk::error::{Cause, refused, unavailable};
use weir_sdk::http::Transport;
use weir_sdk::migration::stored::{KeyCursor, StoredTable};
use weir_sdk::migration::{Outcome, Request};
use weir_sdk::schema::table::Fit;
use weir_sdk::schema::{self, Respelled, Schema};
use weir_sdk::{Batch, Error, ErrorKind, Input, Setup};
use weir_table::faults;
use weir_table::model::{Keeper, Statement};

use crate::client::cluster::DorisClient;
use crate::client::deadline::CallDeadline;
use crate::client::statement::{SYSTEM_DATABASE, quote_name};
use crate::config::checked::DorisConfig;
use crate::encode::headers::BodyFormat;
use crate::encode::plan::{self, LoadPlan};
use crate::encode::rows::{EncodedRows, ends_of};
use crate::table::catalogue::{MissingObject, TableCatalogue};
use crate::table::changes;
use crate::table::ddl;
use crate::table::definition::{DorisTable, KeyModel};

/// The age at which the table's schema is fetched again before a load begins. A dropped column is
/// therefore noticed after this time.
const SCHEMA_MAX_AGE_MS: u64 = 60_000;
/// The age at which the table's schema is fetched again if records have had unknown keys, for which
/// a column may have been added.
const SCHEMA_RECHECK_MS: u64 = 1_000;

/// Keeps the target table in step with the records, and encodes batches for it.
pub(crate) struct TableWriter {
    pub(crate) format: BodyFormat,
    input: Input,
    pub(crate) catalogue: TableCatalogue,
    /// The SDK's comparison of the records' types with the table. It is `None` if only Doris knows
    /// which field fills which column.
    pub(crate) keeper: Option<Keeper>,
    /// The table definition that the keeper and the plan are based on. The catalogue may already
    /// have a newer one.
    table: Rc<RefCell<DorisTable>>,
    plan: Option<LoadPlan>,
    /// The table that is being read back, and how far.
    pub(super) scan: Option<(StoredTable, KeyCursor)>,
}

impl TableWriter {
    /// Creates a writer, without sending a request. This also tells the host what the sink needs,
    /// so call it in every role.
    pub(crate) fn new(config: &DorisConfig, setup: &Setup) -> Result<Self, Error> {
        let format = BodyFormat::of(setup.input.format, config)?;
        let table = Rc::default();
        let is_mapped = config.columns.is_some()
            || config.maps_json()
            || (format == BodyFormat::CsvAsGiven && !config.options.ddl.are_set());
        let keeper = (!is_mapped).then(|| ddl::keeper(config, Rc::clone(&table), setup));
        let has_fixed_header = is_mapped || config.unchecked || plan::lists_csv_names(&[], config);
        if !has_fixed_header {
            schema::table::ask_for_headers();
        }
        Ok(Self {
            format,
            input: setup.input.clone(),
            catalogue: TableCatalogue::default(),
            keeper,
            table,
            plan: None,
            scan: None,
        })
    }

    /// Sets the input's CSV header, and checks the configuration against it. Call this before the
    /// first request. A deferred sink calls it for each part, because only the part has the header.
    pub(crate) fn set_input(&mut self, input: &Input, config: &DorisConfig) -> Result<(), Error> {
        if input.columns != self.input.columns && self.format.is_csv() {
            self.input = input.clone();
            self.plan = None;
            if let Some(keeper) = &mut self.keeper {
                keeper.options.header = Some(input.columns.clone());
            }
        }
        plan::check_config(self.format, &self.header(), config)
    }

    /// The names in the CSV header, or none for other formats. They are trimmed, because files with
    /// a space after each comma have those spaces in the header too.
    fn header(&self) -> Vec<String> {
        if !self.format.is_csv() {
            return Vec::new();
        }
        schema::table::header()
            .as_ref()
            .unwrap_or(&self.input.columns)
            .iter()
            .map(|name| name.trim().to_owned())
            .collect()
    }

    /// Fetches the table's schema, unless the last one is recent.
    pub(crate) fn refresh<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let has_unknown_keys = self
            .plan
            .as_ref()
            .is_some_and(|plan| !plan.unknown_fields().is_empty());
        let lifetime_ms = if has_unknown_keys {
            SCHEMA_RECHECK_MS
        } else {
            SCHEMA_MAX_AGE_MS
        };
        let is_stale = self
            .catalogue
            .fetched_ms
            .is_none_or(|fetched_ms| client.transport.now_ms() >= fetched_ms + lifetime_ms);
        if is_stale {
            self.fetch_table(client, deadline)?;
        }
        Ok(())
    }

    pub(super) fn fetch_table<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        let reply = client.get_any(&client.schema_path(), deadline)?;
        self.catalogue.update_from_schema(client, reply, deadline)
    }

    /// Applies the table schema that was fetched last. Doris plans a load when it begins, so this
    /// must not be called during a load.
    fn apply_fetched_table(&mut self, config: &DorisConfig) -> Result<(), Error> {
        let is_hidden = self.catalogue.table.columns.is_empty() && self.catalogue.missing.is_none();
        if is_hidden && !config.needs_definition() {
            self.catalogue.table = self.declared_table(config);
        }
        let table = &self.catalogue.table;
        let name = &config.table;
        let needs_columns = config.needs_definition() || config.has_rules_for_values();
        if is_hidden && table.columns.is_empty() && needs_columns {
            return Err(refused(format!(
                "this config requires the sink to read the columns of the table {name}; grant the \
                 user SELECT on that table"
            )));
        }
        if table.model == KeyModel::Duplicate && weir_sdk::context::has_updates() {
            return Err(refused(format!(
                "{name} would keep every version of a row; use a table with a UNIQUE KEY, or set \
                 the option `updates` to false"
            )));
        }
        if *table == *self.table.borrow() {
            return Ok(());
        }
        let previous = self.table.replace(table.clone());
        if previous.columns.is_empty() && table.model == KeyModel::Unique {
            changes::warn(table, config);
            if config.options.keys.version.is_none()
                && !config.gives_header("function_column.sequence_col")
            {
                weir_sdk::log::warn_if_unordered(&format!("table {}.{name}", config.database));
            }
        }
        if let Some(keeper) = &mut self.keeper {
            keeper.see(table.to_model());
        }
        self.plan = None;
        Ok(())
    }

    /// The table that the pipeline's `types` describe. It has no columns if there are no types.
    fn declared_table(&self, config: &DorisConfig) -> DorisTable {
        if self.keeper.is_none() || schema::table::declared().is_empty() {
            return DorisTable::default();
        }
        ddl::table_of_types(config, &schema::expected())
    }

    /// Compares the input with the table, without changing the table, and returns the plan for
    /// loads. Returns `None` if the table must first be created or altered.
    pub(crate) fn open(
        &mut self,
        config: &DorisConfig,
        setup: &Setup,
    ) -> Result<Option<&LoadPlan>, Error> {
        self.apply_fetched_table(config)?;
        if self.catalogue.table.model == KeyModel::Aggregate {
            self.pending_statement(config)?;
        }
        if let Some(keeper) = &self.keeper
            && !keeper.open(setup, &schema::all_in_hand())?
        {
            return Ok(None);
        }
        let header = self.header();
        let plan = LoadPlan::new(self.format, &header, &self.catalogue, config)?;
        Ok(Some(self.plan.insert(plan)))
    }

    /// The DDL statement that the current record schemas need, if any. Fails for an aggregate
    /// table, where the user must choose the aggregation of a new column.
    pub(crate) fn pending_statement(
        &self,
        config: &DorisConfig,
    ) -> Result<Option<Statement>, Error> {
        let Some(keeper) = &self.keeper else {
            return Ok(None);
        };
        match keeper.plan(&schema::all_in_hand())? {
            Some(Statement { sql, .. }) if self.catalogue.table.model == KeyModel::Aggregate => {
                Err(refused(format!(
                    "{} is an aggregate table, so a new column needs an aggregation type, or it \
                     becomes part of the key. Write the aggregation type that you want in place \
                     of REPLACE, and run: {sql}",
                    config.table
                )))
            }
            statement => Ok(statement),
        }
    }

    /// Tells the host whether records of this schema fit the table.
    pub(crate) fn look(&self, schema: &Schema) -> Fit {
        self.keeper
            .as_ref()
            .map_or(Fit::Fits, |keeper| keeper.look(schema))
    }

    /// Whether the table is a copy whose migrations the sink can follow.
    pub(crate) fn keeps_copy(&self) -> bool {
        self.keeper.as_ref().is_some_and(Keeper::keeps_copy)
    }

    /// Follows a migration of the source.
    pub(crate) fn migrate<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        request: &Request,
    ) -> Result<Outcome, Error> {
        let deadline = client.start_call();
        self.fetch_table(client, deadline)?;
        self.apply_fetched_table(&client.config)?;
        let keeper = self.keeper.as_ref();
        let keeper = keeper.ok_or_else(|| weir_sdk::error::broken("the sink keeps no copy"))?;
        let database = client.config.database.clone();
        let outcome = keeper.migrate(request, |sql| {
            client.run_statement(&database, sql, deadline).map(drop)
        });
        // The operator may have changed a column, which Doris shows only when it has finished.
        if !matches!(outcome, Ok(Outcome::Applied(_))) && client.is_rewriting(deadline) {
            let table = &client.config.table;
            return Err(unavailable(format!("Doris is changing the table {table}")));
        }
        outcome
    }

    /// Returns the statement that renames the table, or `None` if the table does not exist.
    pub(crate) fn move_aside<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        suffix: &str,
    ) -> Result<Option<String>, Error> {
        let deadline = client.start_call();
        self.fetch_table(client, deadline)?;
        let exists = self.catalogue.missing.is_none();
        Ok(exists.then(|| ddl::move_aside(&client.config, suffix)))
    }

    /// Creates or changes the table if that is due, and returns the headers of the next load.
    pub(crate) fn prepare<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<Vec<(String, String)>, Error> {
        self.apply_fetched_table(&client.config)?;
        if !self.is_ready() {
            self.change_table(client, deadline)
                .map_err(|error| self.unless_outdated(error, client, deadline))?;
        }
        plan::refuse_unchecked(self.format, &self.catalogue, &client.config)?;
        let has_first_rules = schema::table::has_first_rules();
        if let Some(keeper) = &mut self.keeper {
            keeper.options.rules.unknown_fields = client.config.unknown_fields_by(has_first_rules);
        }
        let plan = match self.plan.take() {
            Some(plan) if plan.has_first_rules == has_first_rules => plan,
            _ => LoadPlan::new(self.format, &self.header(), &self.catalogue, &client.config)?,
        };
        Ok(self.plan.insert(plan).headers.clone())
    }

    /// Whether the table can take the current record schemas without a DDL statement.
    fn is_ready(&self) -> bool {
        self.keeper
            .as_ref()
            .is_none_or(|keeper| keeper.is_ready(&schema::all_in_hand()))
    }

    /// Runs the statement that creates or alters the table. If it fails because another lane has
    /// made the same change first, that counts as success.
    fn change_table<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Result<(), Error> {
        self.fetch_table(client, deadline)?;
        self.apply_fetched_table(&client.config)?;
        let Some(statement) = self.pending_statement(&client.config)? else {
            return Ok(());
        };
        let database = client.config.database.clone();
        if self.catalogue.missing == Some(MissingObject::Database) {
            client.run_statement(
                SYSTEM_DATABASE,
                &format!("CREATE DATABASE IF NOT EXISTS {}", quote_name(&database)),
                deadline,
            )?;
        }
        statement.warn();
        let outcome = client
            .run_statement(&database, &statement.sql, deadline)
            .map(drop);
        self.fetch_table(client, deadline)?;
        self.apply_fetched_table(&client.config)?;
        match (outcome, self.is_ready()) {
            (Err(_), true) => Ok(()),
            (Ok(()), false) => statement.report(Err(unavailable(
                "the new columns are not yet visible in Doris",
            ))),
            (outcome, _) => statement.report(outcome),
        }
    }

    /// Turns a refusal into a retriable error if the table has changed since its schema was
    /// applied, or is changing now. A refusal stops the pipeline, so it must not rest on an
    /// outdated schema.
    fn unless_outdated<T: Transport>(
        &mut self,
        error: Error,
        client: &mut DorisClient<T>,
        deadline: CallDeadline,
    ) -> Error {
        if error.kind != ErrorKind::Refused || self.catalogue.table.storage.is_none() {
            return error;
        }
        let is_outdated = client.is_rewriting(deadline)
            || (self.fetch_table(client, deadline).is_ok()
                && self.catalogue.table != *self.table.borrow());
        self.catalogue.fetched_ms = None;
        if is_outdated {
            unavailable(format!(
                "Doris is changing the table {}",
                client.config.table
            ))
            .with_cause(Cause::NewColumns)
        } else {
            error
        }
    }

    /// Encodes a batch. Fails with a retriable error if the table has meanwhile got a column for
    /// one of its unknown JSON keys.
    pub(crate) fn rows<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        deadline: CallDeadline,
    ) -> Result<EncodedRows, Error> {
        let unknown_fields =
            |plan: &Option<LoadPlan>| plan.iter().flat_map(LoadPlan::unknown_fields).collect();
        let earlier: Vec<_> = unknown_fields(&self.plan);
        let rows = self
            .encode(&client.config, schema, batch)
            .map_err(|error| self.unless_outdated(error, client, deadline))?;
        let mut unknown: Vec<_> = unknown_fields(&self.plan);
        unknown.retain(|name| !earlier.contains(name));
        if !unknown.is_empty() {
            self.refresh(client, deadline)?;
            let is_added = |name: &&String| {
                self.catalogue
                    .table
                    .columns
                    .iter()
                    .any(|it| it.name == **name)
                    && self.table.borrow().column(name).is_none()
            };
            if let Some(added) = unknown.iter().find(is_added) {
                // Doris would drop the new column's values until this load ends.
                let table = &client.config.table;
                return Err(unavailable(format!(
                    "the column {added} was added to the table {table}, so the load must start \
                     again"
                )));
            }
        }
        Ok(rows)
    }

    /// Encodes a batch with the current plan, without a request to Doris.
    pub(crate) fn encode(
        &mut self,
        config: &DorisConfig,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<EncodedRows, Error> {
        let header = self.header();
        let plan = self
            .plan
            .as_mut()
            .ok_or_else(|| weir_sdk::error::broken("no load has begun"))?;
        let mut rows = EncodedRows::default();
        let mut write = |batch: Batch<'_>| {
            plan.set_header(&header, &self.table.borrow())?;
            rows = plan.rows(schema, batch)?;
            Ok(std::mem::take(&mut rows.rejections))
        };
        let batch = Batch {
            ends: &ends_of(batch),
            ..batch
        };
        let rejections = match &mut self.keeper {
            Some(keeper) => keeper.pass(schema, batch, write)?,
            None => faults::conclude(&config.options.keys.round, || {
                write(Respelled::default().of(batch, schema, &self.input))
            })?,
        };
        Ok(EncodedRows { rejections, ..rows })
    }
}
