//! The benchmark's cases.

mod cdc;
mod changes;
mod checkpoint;
mod compare;
mod connector;
mod deferred_on_flink;
mod distance;
mod doris;
mod file;
mod first_job;
mod formats;
mod generated;
mod growth;
mod http;
mod iceberg;
mod kafka;
mod lanes;
mod languages;
mod map;
mod mysql;
mod null;
mod parquet;
mod pipelines;
mod postgres;
mod remembered;
mod s3;
mod shapes;
mod sql;
mod start;
mod state;
mod table_sinks;
mod tables;
mod vrl;
mod wide_kafka;
mod window;

use std::cell::OnceCell;
use std::path::PathBuf;

use anyhow::Context as _;
use clap::ValueEnum;

use crate::arguments::Arguments;
use crate::data::{Input, empty};
use crate::host::Runner;
use crate::report::{Goal, Row};

pub(crate) use doris::DATABASE;

/// Files that the records of the large cases lie in.
const INPUT_FILES: u64 = 4;

/// The memory for ten times the records, as a multiple.
const FLAT: Goal = Goal::AtMost(1.25);

/// A case.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Case {
    /// What the sandbox costs when the sink does nothing
    Null,
    /// CSV and JSON beside the same files read as lines, and records of 128 bytes beside 127
    Formats,
    /// `filter` and `map` beside a native program that runs the same VRL
    Vrl,
    /// A `map` that renames, sets and drops a field, beside DuckDB with one thread
    Map,
    /// Files to files, exactly once: beside a plain copy
    File,
    /// JSON orders into Parquet files, beside DuckDB with one thread
    Parquet,
    /// Wide and nested records into Parquet, out of it and through steps, beside DuckDB with one
    /// thread
    Shapes,
    /// `weir init` and `weir run` from a file into Parquet, beside DuckDB with its defaults
    FirstJob,
    /// Wide and nested records from Kafka into every sink, beside Flink and Debezium's JDBC sink
    WideKafka,
    /// Debezium's and Canal's events into Doris, ClickHouse and 100 tables, beside Flink SQL
    Cdc,
    /// Records made on the spot into files, beside Apache Flink
    Generated,
    /// Orders summed up by minute and product, beside Apache Flink
    Window,
    /// A window with ten times the keys, and the bytes that an epoch writes for a hundred changed
    /// ones
    State,
    /// Weir's sinks on Apache Flink, beside Flink's own
    Connector,
    /// The HTTP sink on Apache Flink: exactly once beside at least once
    DeferredOnFlink,
    /// The Doris sink beside a bare HTTP client that sends the same bytes
    Doris,
    /// The HTTP sink beside a bare HTTP client, and its memory while the target is down
    Http,
    /// Kafka into the null sink, and Kafka to Kafka beside a loop over the Java client
    Kafka,
    /// Debezium's Avro and JSON into the null sink, beside a loop over Apache Avro for Java
    Changes,
    /// CSV and JSON into PostgreSQL, beside psql
    Postgres,
    /// JSON into MySQL and MariaDB, beside LOAD DATA LOCAL
    Mysql,
    /// JSON lines into S3, beside rclone; the memory for ten times the records or folders
    S3,
    /// JSON orders into Iceberg, beside the S3 sink and Kafka Connect's writer
    Iceberg,
    /// The Valkey sink in five languages, and its memory over ten times the records
    Languages,
    /// The table sinks for PostgreSQL in Python and Go, beside the built-in sink
    TableSinks,
    /// `weir compare` on two tables in PostgreSQL, beside their export with psql
    Compare,
    /// A target that takes half a second for every answer, beside one that answers at once
    Distance,
    /// What the end of an epoch takes, beside a sync of the disk
    Checkpoint,
    /// Two lanes beside one, for Parquet, a `map` and a window
    Lanes,
    /// From the start of a process to its first record, and to what a killed host owed
    Start,
    /// Many pipelines in one host: their memory, and what a record takes
    Pipelines,
    /// Routing into 100 tables beside one table, and what 200 idle Kafka pipelines take
    Tables,
    /// What a record takes when there are more of them, and in more files
    Growth,
    /// A short run of a pipeline that remembers 20,000 deleted files
    Remembered,
}

impl Case {
    /// Its name on the command line, and what it is about.
    pub(crate) fn name(self) -> (String, String) {
        let value = self.to_possible_value().unwrap_or_default();
        (
            value.get_name().to_owned(),
            value
                .get_help()
                .map(ToString::to_string)
                .unwrap_or_default(),
        )
    }

    /// Measures it.
    pub(crate) fn measure(self, bench: &Bench) -> anyhow::Result<Vec<Row>> {
        match self {
            Self::Null => null::measure(bench),
            Self::Formats => formats::measure(bench),
            Self::Vrl => vrl::measure(bench),
            Self::Map => map::measure(bench),
            Self::Iceberg => iceberg::measure(bench),
            Self::File => file::measure(bench),
            Self::Parquet => parquet::measure(bench),
            Self::Shapes => shapes::measure(bench),
            Self::FirstJob => first_job::measure(bench),
            Self::WideKafka => wide_kafka::measure(bench),
            Self::Cdc => cdc::measure(bench),
            Self::Generated => generated::measure(bench),
            Self::Window => window::measure(bench),
            Self::State => state::measure(bench),
            Self::Connector => connector::measure(bench),
            Self::DeferredOnFlink => deferred_on_flink::measure(bench),
            Self::Doris => doris::measure(bench),
            Self::Http => http::measure(bench),
            Self::Kafka => kafka::measure(bench),
            Self::Changes => changes::measure(bench),
            Self::Postgres => postgres::measure(bench),
            Self::Mysql => mysql::measure(bench),
            Self::S3 => s3::measure(bench),
            Self::Languages => languages::measure(bench),
            Self::TableSinks => table_sinks::measure(bench),
            Self::Compare => compare::measure(bench),
            Self::Distance => distance::measure(bench),
            Self::Checkpoint => checkpoint::measure(bench),
            Self::Lanes => lanes::measure(bench),
            Self::Start => start::measure(bench),
            Self::Pipelines => pipelines::measure(bench),
            Self::Tables => tables::measure(bench),
            Self::Growth => growth::measure(bench),
            Self::Remembered => remembered::measure(bench),
        }
    }
}

/// State shared by all cases: the arguments, and a folder that is removed at the end.
pub(crate) struct Bench {
    pub(crate) arguments: Arguments,
    folder: tempfile::TempDir,
    input: OnceCell<Input>,
}

impl Bench {
    /// Makes the folder.
    pub(crate) fn new(arguments: Arguments) -> anyhow::Result<Self> {
        let within = &arguments.folder;
        std::fs::create_dir_all(within)
            .with_context(|| format!("cannot make {}", within.display()))?;
        let folder = tempfile::Builder::new()
            .prefix("run-")
            .tempdir_in(within.canonicalize()?)?;
        Ok(Self {
            arguments,
            folder,
            input: OnceCell::new(),
        })
    }

    /// The cases that were asked for.
    pub(crate) fn cases(&self) -> Vec<Case> {
        match self.arguments.case.as_slice() {
            [] => Case::value_variants().to_vec(),
            some => some.to_vec(),
        }
    }

    /// A path in the folder.
    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// A project in it. All share the compiled plugins.
    pub(crate) fn project(&self, name: &str) -> Runner {
        Runner::new(self.join(name), self.join("compiled"))
    }

    /// The input of the large cases, made by the first that asks for it.
    pub(crate) fn input(&self) -> anyhow::Result<&Input> {
        if let Some(input) = self.input.get() {
            return Ok(input);
        }
        let input = Input::make(self.join("input"), self.arguments.records(), INPUT_FILES)?;
        Ok(self.input.get_or_init(|| input))
    }

    /// An empty folder in it.
    pub(crate) fn empty(&self, name: &str) -> anyhow::Result<PathBuf> {
        let folder = self.join(name);
        empty(&folder)?;
        Ok(folder)
    }

    /// A file's place in it.
    pub(crate) fn log(&self) -> PathBuf {
        self.join("log")
    }
}
