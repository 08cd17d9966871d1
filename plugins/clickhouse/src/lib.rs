//! The ClickHouse sink: the HTTP sink, with the settings and the checks that exactly-once needs
//! there.
//!
//! In reading order: `config` turns the keys into those of the HTTP sink. `catalogue` asks the
//! server, `repeats` refuses a table that would double rows, and `fields` the records that it would
//! change. `respell` rewrites the values that it would misread.
//! `kind` maps its types to the SDK's model, and `ddl` creates and changes the table.

mod catalogue;
mod config;
mod ddl;
mod fields;
mod kind;
mod repeats;
mod respell;

use weir_http_sender::Http;
use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::Cause;
use weir_sdk::table::model::{Keeper, Table};
use weir_sdk::{Batch, Column, Error, Format, Input, Profile, RecordBatch, Role, Setup, schema};

use catalogue::Catalogue;
use config::Config;
use fields::Fields;

weir_sdk::export!(ClickHouse, deferred);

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
    fn see(&mut self) -> Result<(), Error> {
        let table = self
            .catalogue
            .look_up(self.config.database.as_deref(), &self.config.table)?;
        let columns = table
            .map(|table| self.catalogue.columns(&table))
            .transpose()?
            .unwrap_or_default();
        self.keeper.see(Table {
            columns,
            ..Table::default()
        });
        Ok(())
    }

    fn inspect(&mut self) -> Result<(Http, Fields), Error> {
        let table = self
            .catalogue
            .find(self.config.database.as_deref(), &self.config.table)?;
        repeats::check(&mut self.catalogue, &table, self.setup.role == Role::Probe)?;
        let columns = self.catalogue.columns(&table)?;
        self.keeper.see(Table {
            columns: columns.clone(),
            ..Table::default()
        });
        let settings = self.catalogue.settings()?;
        Ok((
            self.config
                .inserter(&table.relation(), &settings, &self.setup)?,
            Fields::new(columns, &self.config),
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

impl DeferredSink for ClickHouse {
    const NAME: &str = "clickhouse";
    const SUMMARY: &str = "Exactly-once inserts into a ClickHouse table and its views";
    const DOCUMENTATION: &str = include_str!("../README.md");
    const NEEDS: &[(&str, &str)] = Http::NEEDS;
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<Self, Error> {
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
