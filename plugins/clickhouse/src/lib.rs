//! The ClickHouse sink: the HTTP sink, with the settings and the checks that exactly-once needs
//! there.
//!
//! In reading order: `config` turns the keys into those of the HTTP sink. `catalogue` asks the
//! server, `repeats` refuses a table that would double rows, and `changes` one that would not keep a
//! row for each key. `columns` gives the table layer the columns to fill. `text_rows` checks and
//! writes any value, `row_binary` is the fast way for ordinary ones, and `insert` chooses the way.
//! `times` gives times their zone, and `ranges` checks that their columns can hold them. `kind` maps
//! ClickHouse's types to the table model, and `ddl` creates and changes the table.

mod catalogue;
mod changes;
mod columns;
mod config;
mod ddl;
mod insert;
mod kind;
mod ranges;
mod read_back;
mod repeats;
mod row_binary;
mod text_rows;
mod times;

use weir_http_sender::Http;
use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::migration::stored::{KeyCursor, StoredTable};
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::{Error, Format, Profile, Role, Setup, schema};
use weir_table::model::{Keeper, Table};

use catalogue::{Catalogue, TableColumns};
use config::Config;
use insert::{MAX_BINARY_REFUSALS, stored_nothing};
use ranges::TimeRanges;
use times::Times;

weir_sdk::export!(ClickHouse, deferred, migrate);

struct ClickHouse {
    config: Config,
    setup: Setup,
    catalogue: Catalogue,
    keeper: Keeper,
    ranges: ddl::SharedRanges,
    /// From the last look at the table, until a request fails.
    ready: Option<KnownTable>,
    /// How often the server has refused a part in RowBinary, and then taken it as JSON.
    binary_refusals: u32,
    /// The table that is being read back, and how far.
    scan: Option<(StoredTable, KeyCursor)>,
}

/// What the sink has learned from a look at the table.
struct KnownTable {
    table: catalogue::Table,
    columns: TableColumns,
    times: Times,
    ranges: TimeRanges,
    text_inserter: Http,
    binary_inserter: Option<Http>,
}

impl ClickHouse {
    /// Shows the keeper the table as it is now. Returns whether the table exists.
    fn see(&mut self) -> Result<bool, Error> {
        let table = self
            .catalogue
            .look_up(self.config.database.as_deref(), &self.config.table)?;
        let model = table.as_ref().map(|table| self.model(table)).transpose()?;
        self.keeper.see(model.unwrap_or_default());
        Ok(table.is_some())
    }

    /// Says that the table has rows, if it would keep a second copy of them.
    fn find_rows(&mut self) -> Result<Option<String>, Error> {
        let table = self
            .catalogue
            .look_up(self.config.database.as_deref(), &self.config.table)?;
        let Some(table) = table.filter(|it| !it.engine.ends_with("ReplacingMergeTree")) else {
            return Ok(None);
        };
        let has_rows = self.catalogue.has_rows(&table)?;
        Ok(has_rows.then(|| format!("the table {} already has rows", table.relation())))
    }

    fn model(&mut self, table: &catalogue::Table) -> Result<Table, Error> {
        Ok(self.catalogue.columns(table)?.to_model(table))
    }

    fn inspect(&mut self) -> Result<KnownTable, Error> {
        let table = self
            .catalogue
            .find(self.config.database.as_deref(), &self.config.table)?;
        repeats::check(&mut self.catalogue, &table, self.setup.lanes)?;
        changes::check_table(&self.config, &table)?;
        let columns = self.catalogue.columns(&table)?;
        self.keeper.see(columns.to_model(&table));
        let settings = self.catalogue.settings()?;
        let relation = table.relation();
        let (config, setup) = (&self.config, &self.setup);
        let text_inserter = config.text_inserter(&relation, &settings, setup)?;
        let ranges = self.catalogue.time_ranges()?;
        let times = Times::new(&config.options.time_zone, Some(&ranges.server_zone));
        let binary_inserter = config.binary_inserter(&relation, &settings, setup)?;
        Ok(KnownTable {
            table,
            columns,
            times,
            ranges,
            text_inserter,
            binary_inserter: binary_inserter.filter(|_| self.binary_refusals < MAX_BINARY_REFUSALS),
        })
    }

    /// Creates or changes the table if the records need that, and inspects it.
    fn prepare_table(&mut self) -> Result<KnownTable, Error> {
        let inspected = self.follow_schemas().and_then(|()| self.inspect());
        inspected.map_err(stored_nothing)
    }

    fn follow_schemas(&mut self) -> Result<(), Error> {
        if self.keeper.options.follows() {
            self.see()?;
            if let Some(statement) = self.keeper.plan(&schema::all_in_hand())? {
                statement.run(|| self.catalogue.run(&statement.sql).map(drop))?;
            }
        }
        Ok(())
    }
}

impl Migrate for ClickHouse {
    fn keeps_copy(&self) -> bool {
        self.keeper.keeps_copy()
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        self.see()?;
        self.ranges.replace(Some(self.catalogue.time_ranges()?));
        self.keeper
            .migrate(request, |sql| self.catalogue.run(sql).map(drop))
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        Ok(self.see()?.then(|| ddl::move_aside(&self.config, suffix)))
    }

    fn stored(&mut self) -> Result<StoredTable, Error> {
        self.definition()
    }

    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error> {
        self.next_page(columns, page == 0)
    }
}

impl DeferredSink for ClickHouse {
    const NAME: &str = "clickhouse";
    const SUMMARY: &str = "Exactly-once inserts into a ClickHouse table and its views";
    const DOCUMENTATION: &str = include_str!("../README.md");
    const NEEDS: &[(&str, &str)] = Http::NEEDS;
    type Config = Config;

    fn open(mut config: Config, setup: &Setup) -> Result<Self, Error> {
        // The engine applies deletes only with a version.
        if config.deleted().is_some() && config.options.keys.version.is_none() {
            config.options.keys.version = schema::table::require_version();
        }
        config.options.complete(config.options.takes_changes())?;
        changes::check_config(&config, setup)?;
        let mut catalogue = Catalogue(config.reader(setup)?);
        if config.deleted().is_none() {
            // A table keeps no order of rows, so a log of changes needs a column for it.
            schema::table::take_version(|field| {
                let table = catalogue.look_up(config.database.as_deref(), &config.table)?;
                let columns = table.map(|it| catalogue.columns(&it)).transpose()?;
                let table = Table {
                    columns: columns.unwrap_or_default().all,
                    ..Table::default()
                };
                Ok::<_, Error>(table.wants_version(field, config.options.ddl.create))
            })?;
        }
        let ranges = ddl::SharedRanges::default();
        let mut sink = Self {
            catalogue,
            keeper: ddl::keeper(&config, setup, ranges.clone()),
            ranges,
            config,
            setup: setup.clone(),
            ready: None,
            binary_refusals: 0,
            scan: None,
        };
        schema::table::look_for_earlier_rows(|| sink.find_rows())?;
        if setup.role != Role::Probe {
            return Ok(sink);
        }
        sink.see()?;
        if sink.keeper.open(setup, &schema::all_in_hand())? {
            let known = sink.inspect()?;
            let mapping = known.mapping(&sink.config, &setup.input)?;
            if !mapping.is_csv() {
                mapping.warn_of_misfit(&setup.input.columns);
            }
            sink.keeper.try_first_records(|schema, batch| {
                known.write_text((&sink.config, &mapping), schema, batch, &mut Vec::new())
            })?;
        }
        Ok(sink)
    }

    fn target(&self) -> String {
        let database = self
            .config
            .database
            .as_ref()
            .map(|database| format!("{database}."))
            .unwrap_or_default();
        format!(
            "{}/{database}{}",
            self.catalogue.0.target(),
            self.config.table
        )
    }

    fn profile(&self, default: Profile) -> Profile {
        self.catalogue.0.profile(default)
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        self.catalogue.0.check_age(part)?;
        self.keeper.options.header =
            (part.input.format == Format::Csv).then(|| part.input.columns.clone());
        if let Some(known) = self.ready.take() {
            return self.send_part(key, part, known, false);
        }
        let known = self.prepare_table()?;
        self.send_part(key, part, known, true)
    }
}
