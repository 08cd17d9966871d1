//! What a writer knows about its target, and when it asks again. Tables change while a pipeline runs.

use weir_sdk::error::unavailable;
use weir_sdk::formats::time::Parts;
use weir_sdk::formats::{csv, json};
use weir_sdk::http::Transport;
use weir_sdk::{Batch, Error};

use crate::changes::Changes;
use crate::client::{Client, Deadline};
use crate::config::Config;
use crate::csv::Fields;
use crate::headers::{RowFormat, fields, named};
use crate::objects::Objects;
use crate::probe::{Storage, decoupled};
use crate::rows::{Rows, rows};
use crate::table::Table;

/// A load does not begin with an older schema, so a dropped column is noticed after this time.
const SCHEMA_LIFETIME_MS: u64 = 60_000;
/// Unknown keys make the writer ask for the schema again, but not more often than this.
const SCHEMA_PAUSE_MS: u64 = 1_000;

/// State that a committer does not need.
pub(crate) struct Writer {
    format: RowFormat,
    pub(crate) headers: Vec<(String, String)>,
    /// The names of the CSV header.
    header: Vec<String>,
    /// Doris has said that its back ends store the tables.
    integrated: bool,
    pub(crate) table: Table,
    /// When Doris last showed the table.
    seen_ms: Option<u64>,
    fields: Fields,
    objects: Objects,
    /// With `key`, `deleted` or `version`, once Doris has shown the table.
    changes: Option<Changes>,
    /// The next batch is the first of its load, and no warning about time zones has been given.
    looks_for_zone: bool,
    has_warned_of_zone: bool,
}

impl Writer {
    pub(crate) fn new(format: RowFormat, headers: Vec<(String, String)>, header: Vec<String>, config: &Config) -> Self {
        let (table, objects, header) = (Table::default(), Objects::default(), if format.is_csv() { header } else { Vec::new() });
        let (fields, has_warned_of_zone) =
            (fields(&header, config, &table), config.gives_header("timezone") || config.takes_changes() || config.ddl.are_set());
        Self {
            format,
            headers,
            header,
            integrated: false,
            table,
            seen_ms: None,
            fields,
            objects,
            changes: None,
            looks_for_zone: false,
            has_warned_of_zone,
        }
    }

    /// Checks the target at `open` and before each load. It refuses a cluster that cannot abort prepared
    /// loads. If the cluster is unavailable, the load reports that.
    pub(crate) fn check_target<T: Transport>(&mut self, client: &mut Client<T>, deadline: Deadline) -> Result<(), Error> {
        self.looks_for_zone = !self.has_warned_of_zone;
        if !self.integrated {
            match client.storage(deadline) {
                Ok(Storage::Decoupled) => return Err(decoupled()),
                Ok(Storage::Integrated) => self.integrated = true,
                // Do not wait twice for an unresponsive cluster.
                Ok(Storage::Unclear(_)) | Err(_) if !client.config.needs_schema() => return Ok(()),
                Ok(Storage::Unclear(_)) | Err(_) => {}
            }
        }
        let lifetime_ms = if self.objects.has_unknown_keys() { SCHEMA_PAUSE_MS } else { SCHEMA_LIFETIME_MS };
        let is_first = self.seen_ms.is_none();
        let Some(table) = self.ask(client, lifetime_ms, deadline)?.filter(|table| is_first || *table != self.table) else { return Ok(()) };
        // After a refusal, the next load must ask again.
        let (config, seen_ms) = (&client.config, self.seen_ms.take());
        table.check(self.format, named(&self.header), config)?;
        self.changes = Changes::new(&table, config, self.format.is_csv().then_some(&*self.header))?;
        self.changes.iter().filter(|_| is_first).for_each(|changes| changes.warn(&table, config, &[]));
        self.seen_ms = seen_ms;
        self.objects = Objects::new(table.known_names(self.format, config), config.unknown_fields);
        self.fields = fields(&self.header, config, &table);
        self.table = table;
        Ok(())
    }

    /// Makes the next check ask for the table.
    pub(crate) fn forget_table(&mut self) {
        self.seen_ms = None;
    }

    /// The table, if the last answer is older than `lifetime_ms`. A failure counts only if records would
    /// be rejected on the strength of an old answer, or pass without any.
    fn ask<T: Transport>(&mut self, client: &mut Client<T>, lifetime_ms: u64, deadline: Deadline) -> Result<Option<Table>, Error> {
        let now_ms = client.transport.now_ms();
        if self.seen_ms.is_some_and(|seen_ms| now_ms < seen_ms + lifetime_ms) {
            return Ok(None);
        }
        match client.table(deadline) {
            Ok(table) => {
                self.seen_ms = Some(now_ms);
                Ok(Some(table))
            }
            Err(error) if client.config.needs_schema() => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Makes rows of a batch, and deals with the unknown keys in it.
    pub(crate) fn rows<'a, T: Transport>(
        &mut self,
        client: &mut Client<T>,
        batch: Batch<'a>,
        deadline: Deadline,
    ) -> Result<Rows<'a>, Error> {
        let mut rows = self.changes.as_ref().map_or_else(|| rows(self.format, &self.fields, batch), |changes| changes.rows(batch))?;
        if std::mem::take(&mut self.looks_for_zone) {
            self.look_for_zone(batch);
        }
        if self.format.is_csv() {
            return Ok(rows);
        }
        let rejected = self.objects.check(&rows.bytes);
        rows.reject_lines(rejected)?;
        let unknown = std::mem::take(&mut self.objects.news);
        if !unknown.is_empty()
            && let Some(table) = self.ask(client, SCHEMA_PAUSE_MS, deadline)?
            && let Some(added) = table.known_names(self.format, &client.config).iter().find(|column| unknown.contains(column))
        {
            // Doris plans a load when it begins, and would drop the new column's values until it ends.
            self.seen_ms = None;
            return Err(unavailable(format!("the table {} has got the column {added}, so the load must begin again", client.config.table)));
        }
        self.table.report_keys(&unknown, self.objects.other_case.take(), &client.config)?;
        Ok(rows)
    }

    /// Warns if the first record has a time with a zone. Where Doris moves it to depends on its version.
    fn look_for_zone(&mut self, batch: Batch<'_>) {
        let end = batch.ends.first().map(|end| *end as usize).or_else(|| batch.bytes.iter().position(|byte| *byte == b'\n'));
        let record = batch.bytes.get(..end.unwrap_or_default()).unwrap_or_default();
        let zoned = |name: &str, text: &[u8]| {
            self.table.column(name).filter(|column| column.is_datetime() && Parts::parse(text).is_some_and(|time| time.zone.is_some()))
        };
        let column = match self.format.is_csv() {
            true => self.header.iter().zip(csv::fields(record)).find_map(|(name, field)| zoned(name, &field.ok()??)),
            false => json::members(record).into_iter().flatten().find_map(|(key, value)| zoned(&key, value.trim_matches('"').as_bytes())),
        };
        if let Some(column) = column {
            weir_sdk::warn!(
                "the times for the column {} have a zone, and Doris moves them to Asia/Shanghai or to the cluster's zone, depending on its \
                 version. Choose the zone, for example with `load_headers: {{ timezone: UTC }}`",
                column.name
            );
            self.has_warned_of_zone = true;
        }
    }
}
