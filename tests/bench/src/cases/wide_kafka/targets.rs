//! The servers of all sinks, and an empty table in each.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::Context as _;
use doris_emulator::ColumnType;
use serde_json::json;
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::emulator::{Emulator, nullable_table};
use weir_tests::iceberg::Catalog;
use weir_tests::kafka::Kafka;
use weir_tests::lake::{Lake, PREFIX};
use weir_tests::parquet::Place;
use weir_tests::sql::{Database, Product};
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::{database, mysql};

use super::records::Records;
use crate::cases::Bench;
use crate::cases::doris::DATABASE;
use crate::data::empty;

pub(super) struct Targets {
    /// The broker of both the source and the Kafka sink.
    pub(super) kafka: Kafka,
    pub(super) coupled: Emulator,
    pub(super) postgres: database::Database,
    decoupled: Emulator,
    clickhouse: ClickHouse,
    mysql: mysql::Database,
    catalog: Arc<Catalog>,
    webhook: Webhook,
    folder: PathBuf,
    tables: Cell<u32>,
}

/// A place for the records of one run.
pub(super) struct Table<'a> {
    /// No other run has this name.
    pub(super) name: String,
    /// The sink that writes to it, as the contents of a YAML flow mapping.
    pub(super) sink: String,
    /// Counts the rows, and frees their space.
    pub(super) count: Box<dyn Fn() -> anyhow::Result<u64> + 'a>,
}

impl<'a> Table<'a> {
    fn new(name: &str, sink: String, count: impl Fn() -> anyhow::Result<u64> + 'a) -> Self {
        Self {
            name: name.to_owned(),
            sink,
            count: Box::new(count),
        }
    }
}

impl Targets {
    pub(super) fn start(bench: &Bench) -> anyhow::Result<Self> {
        let decoupled = Emulator::start_discarding(&bench.empty("decoupled")?);
        let dialect = json!({ "dialect": "cloud" });
        decoupled.client.change_settings(&dialect)?;
        Ok(Self {
            kafka: Kafka::start(&["--optimised"]),
            coupled: Emulator::start_discarding(&bench.empty("coupled")?),
            postgres: database::Database::default(),
            decoupled,
            clickhouse: ClickHouse::start(),
            mysql: mysql::Flavor::MySql.database(),
            catalog: Catalog::start(),
            webhook: Webhook::start(),
            folder: bench.join("wide-files"),
            tables: Cell::new(0),
        })
    }

    fn new_name(&self) -> String {
        format!("run_{}", self.tables.replace(self.tables.get() + 1))
    }

    pub(super) fn doris(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        self.in_emulator(&self.coupled, "doris", records)
    }

    pub(super) fn decoupled(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        self.in_emulator(&self.decoupled, "doris-decoupled", records)
    }

    fn in_emulator<'a>(
        &self,
        emulator: &'a Emulator,
        plugin: &str,
        records: &Records,
    ) -> anyhow::Result<Table<'a>> {
        use ColumnType::{Bigint, Datetime, Double, Json, String};
        let name = self.new_name();
        let columns = records.columns([Bigint, Double, Datetime, String, Json]);
        let client = &emulator.client;
        client.create_table(&nullable_table(DATABASE, &name, &columns))?;
        let (fe, grants) = (emulator.fe(), emulator.grants());
        let sink = format!(
            "plugin: {plugin}, grant: {{ http: {grants} }}, config: {{ fe: ['{fe}'], database: \
             {DATABASE}, table: {name}, user: root }}"
        );
        let table = name.clone();
        let count = move || Ok(client.table_counts(DATABASE, &table)?.rows);
        Ok(Table::new(&name, sink, count))
    }

    pub(super) fn clickhouse(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        let name = self.new_name();
        let columns = records.definitions([
            "Nullable(Int64)",
            "Nullable(Float64)",
            "Nullable(DateTime64(6, 'UTC'))",
            "Nullable(String)",
            "Nullable(String)",
        ]);
        self.clickhouse.sql(&format!(
            "CREATE OR REPLACE TABLE records ({columns}) ENGINE = MergeTree ORDER BY tuple() \
             SETTINGS non_replicated_deduplication_window = 10000"
        ));
        let address = &self.clickhouse.address;
        let sink = format!(
            "plugin: clickhouse, grant: {{ http: ['{address}'] }}, config: {{ url: \
             'http://{address}', table: records, user: weir, password: {PASSWORD} }}"
        );
        Ok(Table::new(&name, sink, || {
            let count = self.clickhouse.sql("SELECT count() FROM records");
            self.clickhouse.sql("TRUNCATE TABLE records");
            Ok(count.concat().parse()?)
        }))
    }

    pub(super) fn postgres(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        let types = ["bigint", "double precision", "timestamp", "text", "jsonb"];
        Ok(self.in_database(&self.postgres, &records.definitions(types)))
    }

    pub(super) fn mysql(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        let types = ["bigint", "double", "datetime(6)", "text", "json"];
        Ok(self.in_database(&self.mysql, &records.definitions(types)))
    }

    fn in_database<'a, P: Product>(&self, database: &'a Database<P>, columns: &str) -> Table<'a> {
        let name = self.new_name();
        let sink = database.sink(&database.table(&name, columns, "prepared"));
        let table = name.clone();
        Table::new(&name, sink, move || {
            let rows = database.count(&table);
            database.sql(&format!("drop table {table}"));
            Ok(rows)
        })
    }

    pub(super) fn kafka(&self, _: &Records) -> anyhow::Result<Table<'_>> {
        let topic = self.kafka.topic(1);
        let sink = self.kafka.sink(&format!("topic: {topic}"));
        Ok(Table::new(&self.new_name(), sink, move || {
            let mut records = 0;
            self.kafka.scan(&topic, |_, _| records += 1);
            self.kafka.delete(&topic);
            Ok(records)
        }))
    }

    pub(super) fn http(&self, _: &Records) -> anyhow::Result<Table<'_>> {
        let lines = Arc::new(AtomicU64::new(0));
        let counted = lines.clone();
        self.webhook.reply(move |_, request| {
            counted.fetch_add(request.lines().count() as u64, Ordering::Relaxed);
            Reply::Discard
        });
        let count = move || Ok(lines.load(Ordering::Relaxed));
        Ok(Table::new(&self.new_name(), self.webhook.sink(""), count))
    }

    pub(super) fn files(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        empty(&self.folder)?;
        let sink = format!(
            "plugin: file, grant: {{ folders: {{ /out: '{}' }} }}, config: {{ directory: /out, {} }}",
            self.folder.display(),
            parquet_keys(records)
        );
        let count = || Ok(Place::folder(&self.folder).count());
        Ok(Table::new(&self.new_name(), sink, count))
    }

    pub(super) fn s3(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        let lake = Lake::new(self.catalog.bucket.clone(), &json!({}));
        let sink = lake.sink().replace(PREFIX, &parquet_keys(records));
        Ok(Table::new(&self.new_name(), sink, move || {
            let rows = Ok(lake.place().count());
            lake.files().iter().for_each(|key| lake.bucket.delete(key));
            rows
        }))
    }

    pub(super) fn iceberg(&self, records: &Records) -> anyhow::Result<Table<'_>> {
        let snappy = json!({ "write.parquet.compression-codec": "snappy" });
        let table = self.catalog.table(&json!({ "properties": snappy }));
        let sink = table.sink(&format!("{{ {} }}", records.shape.columns));
        Ok(Table::new(&self.new_name(), sink, move || {
            let head = crate::cases::iceberg::head(&table)?;
            let total = head.pointer("/summary/total-records");
            let total = total.and_then(|total| total.as_str());
            Ok(total.context("the snapshot has no count")?.parse()?)
        }))
    }
}

fn parquet_keys(records: &Records) -> String {
    let columns = records.shape.columns;
    format!("prefix: part, format: parquet, columns: {{ {columns} }}")
}
