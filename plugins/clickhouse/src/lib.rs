//! The ClickHouse sink: the HTTP sink, with the settings and the checks that exactly-once needs there.
//!
//! In reading order: `config` turns the keys into those of the HTTP sink. `catalogue` asks the server,
//! `repeats` refuses a table that would double rows, and `fields` the records that it would change.

mod catalogue;
mod config;
mod fields;
mod kind;
mod repeats;

use weir_http_sender::Http;
use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::error::Cause;
use weir_sdk::{Error, Profile, Role, Setup};

use catalogue::Catalogue;
use config::Config;
use fields::Fields;

weir_sdk::export!(ClickHouse, deferred);

struct ClickHouse {
    config: Config,
    setup: Setup,
    catalogue: Catalogue,
    /// From the last look at the table, until a request fails.
    ready: Option<(Http, Fields)>,
}

impl ClickHouse {
    fn inspect(&mut self) -> Result<(Http, Fields), Error> {
        let table = self.catalogue.find(self.config.database.as_deref(), &self.config.table)?;
        repeats::check(&mut self.catalogue, &table, self.setup.role == Role::Probe)?;
        let (fields, settings) = (Fields::new(self.catalogue.columns(&table)?), self.catalogue.settings()?);
        Ok((self.config.inserter(&table.relation(), &settings, &self.setup)?, fields))
    }

    /// Looks again before it blames a record, because the table may have gained a column.
    fn ready_for(&mut self, part: Part<'_>) -> Result<(Http, Fields), Error> {
        if let Some(ready) = self.ready.take().filter(|(_, fields)| fields.check(&self.config, part).is_ok()) {
            return Ok(ready);
        }
        let (inserter, fields) = self.inspect()?;
        fields.check(&self.config, part).map(|()| (inserter, fields))
    }
}

impl DeferredSink for ClickHouse {
    const NAME: &str = "clickhouse";
    const SUMMARY: &str = "Exactly-once inserts into a ClickHouse table and its views";
    const DOCUMENTATION: &str = include_str!("../README.md");
    const NEEDS: &[(&str, &str)] = Http::NEEDS;
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<Self, Error> {
        let mut sink = Self { catalogue: Catalogue(config.reader(setup)?), config, setup: setup.clone(), ready: None };
        if setup.role == Role::Probe {
            let (_, fields) = sink.inspect()?;
            fields.warn_of_misfit(&sink.config, &fields.respelled(&setup.input).columns);
        }
        Ok(sink)
    }

    fn target(&self) -> String {
        let database = self.config.database.as_ref().map(|database| format!("{database}.")).unwrap_or_default();
        format!("{}/{database}{}", self.catalogue.0.target(), self.config.table)
    }

    fn profile(&self, default: Profile) -> Profile {
        self.catalogue.0.profile(default)
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        let (mut inserter, fields) = self.ready_for(part).map_err(|error| error.with_cause(Cause::StoredNothing))?;
        let (input, mut part) = (fields.respelled(part.input), part);
        part.input = &input;
        inserter.deliver(key, part)?;
        self.ready = Some((inserter, fields));
        Ok(())
    }
}
