//! Keeps the table in step with the records, and turns batches into rows for it. Both sinks have
//! one writer.

use std::cell::RefCell;
use std::rc::Rc;

use weir_sdk::error::{Cause, refused, unavailable};
use weir_sdk::http::Transport;
use weir_sdk::schema::table::Fit;
use weir_sdk::schema::{self, Respelled, Schema};
use weir_sdk::table::model::{Keeper, Statement};
use weir_sdk::{Batch, Error, ErrorKind, Input, Setup};

use crate::catalogue::{Catalogue, Missing};
use crate::client::{Client, Deadline};
use crate::config::Config;
use crate::headers::RowFormat;
use crate::plan::{self, Plan};
use crate::reply::Reply;
use crate::rows::{Rows, ends_of};
use crate::statement::{SYSTEM_DATABASE, name};
use crate::table::{Model, Table};
use crate::{changes, ddl};

/// A load does not begin with an older look at the table, so a dropped column is noticed after this
/// time.
const LOOK_LIFETIME_MS: u64 = 60_000;
/// Unknown keys make the writer look again, but not more often than this.
const LOOK_PAUSE_MS: u64 = 1_000;

pub(crate) struct Writer {
    pub(crate) format: RowFormat,
    input: Input,
    pub(crate) catalogue: Catalogue,
    /// `None` if only Doris knows which field fills which column.
    pub(crate) keeper: Option<Keeper>,
    /// The table that the keeper and the plan have seen.
    table: Rc<RefCell<Table>>,
    plan: Option<Plan>,
    /// Whether the next batch is the first of its load.
    is_first_batch: bool,
}

impl Writer {
    /// It tells the host what the sink needs, so make one in every role. It sends no request.
    pub(crate) fn new(config: &Config, setup: &Setup) -> Result<Self, Error> {
        let format = RowFormat::of(setup.input.format, config)?;
        let table = Rc::default();
        let is_mapped = config.columns.is_some()
            || config.maps_json()
            || format == RowFormat::CsvAsGiven && !config.ddl.are_set();
        let keeper = (!is_mapped).then(|| ddl::keeper(config, Rc::clone(&table), setup));
        if !is_mapped && plan::always_encodes(format, config) {
            schema::table::ask_for_headers();
        }
        Ok(Self {
            format,
            input: setup.input.clone(),
            catalogue: Catalogue::default(),
            keeper,
            table,
            plan: None,
            is_first_batch: false,
        })
    }

    /// Call it before the first request. A deferred sink learns the CSV header only with each part.
    pub(crate) fn set_input(&mut self, input: &Input, config: &Config) -> Result<(), Error> {
        if input.columns != self.input.columns && self.format.is_csv() {
            self.input = input.clone();
            self.plan = None;
            self.keeper
                .iter_mut()
                .for_each(|keeper| keeper.options.header = Some(input.columns.clone()));
        }
        plan::check_config(self.format, &self.header(), config)
    }

    /// Files with a space after each comma have those spaces in the header too.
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

    /// Whether records would be rejected on the strength of an old look, or pass unchecked without
    /// any.
    pub(crate) fn needs_table(&self, config: &Config) -> bool {
        let has_types = self.keeper.as_ref().is_some_and(|keeper| {
            !keeper.options.declared.is_empty() || !schema::all_in_hand().is_empty()
        });
        config.needs_schema() || has_types || self.header().iter().any(|name| name.contains('.'))
    }

    /// Looks at the table, unless the last look is recent. If the sink can do without, the load
    /// reports a failure.
    pub(crate) fn refresh<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Result<(), Error> {
        let has_unknown_keys = self
            .plan
            .as_ref()
            .is_some_and(|plan| plan.objects.has_unknown_keys());
        let lifetime_ms = if has_unknown_keys {
            LOOK_PAUSE_MS
        } else {
            LOOK_LIFETIME_MS
        };
        if self
            .catalogue
            .seen_ms
            .is_none_or(|seen_ms| client.transport.now_ms() >= seen_ms + lifetime_ms)
        {
            self.ask(client, deadline).or_else(|error| {
                if self.needs_table(&client.config) {
                    Err(error)
                } else {
                    Ok(())
                }
            })?;
        }
        Ok(())
    }

    fn ask<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Result<(), Error> {
        let reply = client.get_any(&client.schema_path(), deadline)?;
        self.see(client, reply, deadline)
    }

    /// Takes an answer of `_schema`.
    pub(crate) fn see<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        reply: Reply,
        deadline: Deadline,
    ) -> Result<(), Error> {
        self.catalogue
            .see(client, reply, self.needs_table(&client.config), deadline)
    }

    /// Lets the last look count. Doris plans a load when it begins, so this must not happen during
    /// one.
    fn adopt(&mut self, config: &Config) -> Result<(), Error> {
        let table = &self.catalogue.table;
        let name = &config.table;
        if table.columns.is_empty() && self.catalogue.missing.is_none() && config.needs_schema() {
            return Err(refused(format!(
                "this config needs the columns of the table {name}; grant the user SELECT on it"
            )));
        }
        if table.model == Model::Duplicate && weir_sdk::context::has_updates() {
            return Err(refused(format!(
                "{name} would keep every version of a row; use a table with a UNIQUE KEY, or set \
                 the option `updates` to false"
            )));
        }
        if *table == *self.table.borrow() {
            return Ok(());
        }
        if self.table.replace(table.clone()).columns.is_empty() && table.model == Model::Unique {
            changes::warn(table, config);
            if config.version.is_none() && !config.gives_header("function_column.sequence_col") {
                weir_sdk::log::warn_if_unordered(&format!("table {}.{name}", config.database));
            }
        }
        self.keeper
            .iter_mut()
            .for_each(|keeper| keeper.see(table.to_model()));
        self.plan = None;
        Ok(())
    }

    /// Compares the input with the table, and changes nothing. `None` if the table has to change
    /// first.
    pub(crate) fn open(&mut self, config: &Config, setup: &Setup) -> Result<Option<&Plan>, Error> {
        self.adopt(config)?;
        if self.catalogue.table.model == Model::Aggregate {
            self.due(config)?;
        }
        if !self.keeper.as_ref().map_or(Ok(true), |keeper| {
            keeper.open(setup, &schema::all_in_hand())
        })? {
            return Ok(None);
        }
        let header = self.header();
        let mut plan = Plan::new(self.format, &header, &self.catalogue, config)?;
        plan.set_header(&header, &self.catalogue.table, config)?;
        Ok(Some(self.plan.insert(plan)))
    }

    /// The statement that the schemas in hand need.
    pub(crate) fn due(&self, config: &Config) -> Result<Option<Statement>, Error> {
        match self
            .keeper
            .as_ref()
            .map_or(Ok(None), |keeper| keeper.plan(&schema::all_in_hand()))?
        {
            Some(Statement { sql, .. }) if self.catalogue.table.model == Model::Aggregate => {
                Err(refused(format!(
                    "{} is an aggregate table, so a new column needs an aggregation, or joins the \
                     key. Put yours in place of REPLACE, and run: {sql}",
                    config.table
                )))
            }
            due => Ok(due),
        }
    }

    pub(crate) fn look(&self, schema: &Schema) -> Fit {
        self.keeper
            .as_ref()
            .map_or(Fit::Fits, |keeper| keeper.look(schema))
    }

    /// Creates or changes the table if that is due, and returns the headers of the next load.
    pub(crate) fn prepare<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Result<Vec<(String, String)>, Error> {
        self.adopt(&client.config)?;
        if !self.is_ready() {
            self.change_table(client, deadline)
                .map_err(|error| self.unless_outdated(error, client, deadline))?;
        }
        let plan = self.plan.take().map_or_else(
            || Plan::new(self.format, &self.header(), &self.catalogue, &client.config),
            Ok,
        )?;
        self.is_first_batch = true;
        Ok(self.plan.insert(plan).headers.clone())
    }

    fn is_ready(&self) -> bool {
        self.keeper
            .as_ref()
            .is_none_or(|keeper| keeper.is_ready(&schema::all_in_hand()))
    }

    /// Another lane may be faster. Its statement then takes the place of this one.
    fn change_table<T: Transport>(
        &mut self,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Result<(), Error> {
        self.ask(client, deadline)?;
        self.adopt(&client.config)?;
        let Some(statement) = self.due(&client.config)? else {
            return Ok(());
        };
        let database = client.config.database.clone();
        if self.catalogue.missing == Some(Missing::Database) {
            client.run(
                SYSTEM_DATABASE,
                &format!("CREATE DATABASE IF NOT EXISTS {}", name(&database)),
                deadline,
            )?;
        }
        statement.warn();
        let outcome = client.run(&database, &statement.sql, deadline).map(drop);
        self.ask(client, deadline)?;
        self.adopt(&client.config)?;
        match (outcome, self.is_ready()) {
            (Err(_), true) => Ok(()),
            (Ok(()), false) => {
                statement.report(Err(unavailable("Doris does not show the columns yet")))
            }
            (outcome, _) => statement.report(outcome),
        }
    }

    /// A refusal stops the pipeline. So it must not rest on a table that has changed since, or is
    /// changing.
    fn unless_outdated<T: Transport>(
        &mut self,
        error: Error,
        client: &mut Client<T>,
        deadline: Deadline,
    ) -> Error {
        if error.kind != ErrorKind::Refused || self.catalogue.table.storage.is_none() {
            return error;
        }
        let is_outdated = client.is_rewriting(deadline)
            || self.ask(client, deadline).is_ok() && self.catalogue.table != *self.table.borrow();
        self.catalogue.seen_ms = None;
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

    /// Makes rows of a batch, and deals with the unknown keys in it.
    pub(crate) fn rows<'a, T: Transport>(
        &mut self,
        client: &mut Client<T>,
        schema: Option<&Schema>,
        batch: Batch<'a>,
        deadline: Deadline,
    ) -> Result<Rows<'a>, Error> {
        let rows = self
            .encode(&client.config, schema, batch)
            .map_err(|error| self.unless_outdated(error, client, deadline))?;
        let Some(Plan { objects, .. }) = &mut self.plan else {
            return Ok(rows);
        };
        let unknown = std::mem::take(&mut objects.news);
        let other_case = objects.other_case.take();
        if !unknown.is_empty() {
            self.refresh(client, deadline)?;
            if let Some(added) = self
                .catalogue
                .table
                .known_names(self.format, &client.config)
                .iter()
                .find(|name| unknown.contains(name))
            {
                // Doris would drop the new column's values until this load ends.
                let table = &client.config.table;
                return Err(unavailable(format!(
                    "the table {table} has got the column {added}, so the load must begin again"
                )));
            }
        }
        self.catalogue
            .table
            .report_keys(&unknown, other_case, &client.config)?;
        Ok(rows)
    }

    pub(crate) fn encode<'a>(
        &mut self,
        config: &Config,
        schema: Option<&Schema>,
        batch: Batch<'a>,
    ) -> Result<Rows<'a>, Error> {
        let header = self.header();
        let plan = self
            .plan
            .as_mut()
            .ok_or_else(|| weir_sdk::error::broken("no load has begun"))?;
        let is_first_batch = std::mem::take(&mut self.is_first_batch);
        let check = |plan: &mut Plan, batch: Batch<'_>| {
            plan.set_header(&header, &self.table.borrow(), config)
                .inspect(|()| {
                    if is_first_batch {
                        plan.sample(schema, batch);
                    }
                })
        };
        if schema.is_none() {
            return check(plan, batch).and_then(|()| plan.rows(None, batch));
        }
        let mut rows = Rows::default();
        let mut write = |batch: Batch<'_>| {
            check(plan, batch)?;
            rows = plan.rows(schema, batch)?.into_owned();
            Ok(std::mem::take(&mut rows.rejections))
        };
        let batch = Batch {
            ends: &ends_of(batch),
            ..batch
        };
        let rejections = match &mut self.keeper {
            Some(keeper) => keeper.pass(schema, batch, write)?,
            None => write(Respelled::default().of(batch, schema, &self.input))?,
        };
        Ok(Rows { rejections, ..rows })
    }
}
