//! The ClickHouse sink: the HTTP sink, with the settings and the checks that exactly-once needs
//! there.
//!
//! In reading order: `config` turns the keys into those of the HTTP sink. `catalogue` asks the
//! server, `repeats` refuses a table that would double rows, and `fields` the records that it would
//! change. `respell` rewrites the values that it would misread, and `changes` handles keys and
//! deletes.
//! `kind` maps its types to the SDK's model, and `ddl` creates and changes the table.

mod catalogue;
mod changes;
mod config;
mod ddl;
mod fields;
mod kind;
mod repeats;
mod respell;

use weir_http_sender::Http;
use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::Cause;
use weir_sdk::migration::{Migrate, Outcome, Request};
use weir_sdk::table::model::{Keeper, Table};
use weir_sdk::{Batch, Column, Error, Format, Input, Profile, RecordBatch, Role, Setup, schema};

use catalogue::Catalogue;
use changes::ChangeRows;
use config::Config;
use fields::Fields;

weir_sdk::export!(ClickHouse, deferred, migrate);

struct ClickHouse {
    config: Config,
    setup: Setup,
    catalogue: Catalogue,
    keeper: Keeper,
    /// From the last look at the table, until a request fails.
    ready: Option<(Http, Fields)>,
}

/// A part in the spelling of the table. It has no batches if they need no other.
type Spelled = (Input, Vec<RecordBatch>);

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

    fn model(&mut self, table: &catalogue::Table) -> Result<Table, Error> {
        Ok(Table {
            columns: self.catalogue.columns(table)?,
            key: table.key(),
            ..Table::default()
        })
    }

    fn inspect(&mut self) -> Result<(Http, Fields), Error> {
        let table = self
            .catalogue
            .find(self.config.database.as_deref(), &self.config.table)?;
        repeats::check(&mut self.catalogue, &table, self.setup.role == Role::Probe)?;
        changes::check_table(&self.config, &table)?;
        let model = self.model(&table)?;
        let columns = model.columns.clone();
        self.keeper.see(model);
        let settings = self.catalogue.settings()?;
        Ok((
            self.config
                .inserter(&table.relation(), &settings, &self.setup)?,
            Fields::new(columns, ChangeRows::new(&self.config, &table), &self.config),
        ))
    }

    /// Looks again before it blames a record, because the table may have changed.
    fn ready_for(&mut self, part: Part<'_>) -> Result<((Http, Fields), Spelled), Error> {
        self.keeper.options.header =
            (part.input.format == Format::Csv).then(|| part.input.columns.clone());
        if let Some(ready) = self.ready.take()
            && let Ok(spelled) = self.check(&ready.1, part)
        {
            return Ok((ready, spelled));
        }
        if self.keeper.options.follows() {
            self.see()?;
            if let Some(statement) = self.keeper.plan(&schema::all_in_hand())? {
                statement.run(|| self.catalogue.run(&statement.sql).map(drop))?;
            }
        }
        let ready = self.inspect()?;
        self.check(&ready.1, part).map(|spelled| (ready, spelled))
    }

    fn check(&mut self, fields: &Fields, part: Part<'_>) -> Result<Spelled, Error> {
        let input = fields.respelled(part.input);
        let schemas = schema::in_hand();
        let may_change = schemas.iter().any(Option::is_some);
        let mut changed = Vec::new();
        for (batch, schema) in part.batches().zip(&schemas) {
            let rejections = self.keeper.pass(schema.as_deref(), batch, |batch| {
                let rejections = fields.check(&self.config, &input, schema.as_deref(), batch)?;
                changed.push(match fields.respelled_values(&input, batch)? {
                    Some(values) => Some(RecordBatch {
                        values,
                        ..copy(batch)
                    }),
                    None => may_change.then(|| copy(batch)),
                });
                Ok(rejections)
            })?;
            if let Some(first) = rejections.first() {
                return Err(fields::refusal(batch, first));
            }
        }
        if changed.iter().all(Option::is_none) {
            return Ok((input, Vec::new()));
        }
        let batches = changed
            .into_iter()
            .zip(part.batches())
            .map(|(changed, batch)| changed.unwrap_or_else(|| copy(batch)));
        Ok((input, batches.collect()))
    }
}

fn copy(
    Batch {
        split,
        first,
        count,
        framing,
        bytes,
        ends,
        absent,
        ..
    }: Batch<'_>,
) -> RecordBatch {
    let values = Column {
        bytes: bytes.into(),
        ends: ends.into(),
        absent: absent.into(),
    };
    RecordBatch {
        split: split.into(),
        first,
        count,
        framing,
        values,
        keys: None,
        timestamps: None,
        headers: None,
    }
}

impl Migrate for ClickHouse {
    fn keeps_copy(&self) -> bool {
        self.keeper.keeps_copy()
    }

    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        self.see()?;
        self.keeper
            .migrate(request, |sql| self.catalogue.run(sql).map(drop))
    }

    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        Ok(self.see()?.then(|| ddl::move_aside(&self.config, suffix)))
    }
}

impl DeferredSink for ClickHouse {
    const NAME: &str = "clickhouse";
    const SUMMARY: &str = "Exactly-once inserts into a ClickHouse table and its views";
    const DOCUMENTATION: &str = include_str!("../README.md");
    const NEEDS: &[(&str, &str)] = Http::NEEDS;
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<Self, Error> {
        changes::check_config(&config, setup)?;
        let mut sink = Self {
            catalogue: Catalogue(config.reader(setup)?),
            keeper: ddl::keeper(&config, setup),
            config,
            setup: setup.clone(),
            ready: None,
        };
        if setup.role != Role::Probe {
            return Ok(sink);
        }
        sink.see()?;
        if sink.keeper.open(setup, &schema::all_in_hand())? {
            let (_, fields) = sink.inspect()?;
            let input = fields.respelled(&setup.input);
            fields.warn_of_misfit(&sink.config, &input.columns);
            sink.keeper.try_first_records(|schema, batch| {
                fields.check(&sink.config, &input, schema, batch)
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
        let ((mut inserter, fields), (input, batches)) = self
            .ready_for(part)
            .map_err(|error| error.with_cause(Cause::StoredNothing))?;
        let mut part = if batches.is_empty() {
            part
        } else {
            Part::new(&input, &batches)
        };
        part.input = &input;
        inserter.deliver(key, part)?;
        self.ready = Some((inserter, fields));
        Ok(())
    }
}
