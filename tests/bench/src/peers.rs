//! The other programs that do the same jobs. Each stays in one JVM, so that it is measured warm.

use std::cell::RefCell;
use std::path::Path;
use std::time::Instant;

use anyhow::Context as _;
use serde_json::Value;
use weir_tests::database::Database;
use weir_tests::emulator::Emulator;
use weir_tests::kafka::Kafka;
use weir_tests::script::{Served, script};

use crate::cases::DATABASE;
use crate::measure::Usage;

/// Apache Flink with Doris's own connector.
pub(crate) struct Flink(RefCell<Served>);

/// Kafka Connect with Debezium's JDBC sink.
pub(crate) struct JdbcSink(RefCell<Served>);

impl Flink {
    pub(crate) fn start(kafka: &Kafka) -> Self {
        let brokers = kafka.brokers.join(",");
        Self(Served::start(script("peers.sh").args(["flink-doris", &brokers])).into())
    }

    /// Passes the JSON of a topic on to a table, without parsing it.
    pub(crate) fn pass_on(&self, topic: &str, table: (&Emulator, &str)) -> anyhow::Result<Usage> {
        run(&self.0, &format!("{topic}\t{}", address_and_name(table)))
    }

    /// Applies the change events of a topic to a table, with Flink SQL. `format` is the value of
    /// that option followed by the format's own options, and `columns` has the definitions.
    pub(crate) fn apply(
        &self,
        topic: &str,
        format: &str,
        columns: &str,
        table: (&Emulator, &str),
    ) -> anyhow::Result<Usage> {
        let table = address_and_name(table);
        run(&self.0, &format!("{topic}\t{table}\t{format}\t{columns}"))
    }
}

fn address_and_name((doris, table): (&Emulator, &str)) -> String {
    format!("{}\t{DATABASE}.{table}", doris.fe().replace("http://", ""))
}

impl JdbcSink {
    /// Starts Kafka Connect for Debezium's JDBC sink, with its files in `folder`.
    pub(crate) fn start(kafka: &Kafka, folder: &Path) -> Self {
        let brokers = kafka.brokers.join(",");
        let mut command = script("peers.sh");
        Self(Served::start(command.args(["jdbc-sink", &brokers]).arg(folder)).into())
    }

    /// Inserts the records of a topic, which have this `schema`, into a table of PostgreSQL.
    pub(crate) fn insert(
        &self,
        topic: &str,
        records: u64,
        schema: &Value,
        (database, table): (&Database, &str),
    ) -> anyhow::Result<Usage> {
        let (config, address) = database.config(&Value::Object(Default::default()));
        let key = |name: &str| {
            let value = config.get(name).and_then(Value::as_str);
            value.with_context(|| format!("the sink's config has no {name}"))
        };
        let url = format!("jdbc:postgresql://{address}/{}", key("database")?);
        let (user, password) = (key("user")?, key("password")?);
        let order = format!("{topic} {records} {url} {user} {password} {table} {schema}");
        run(&self.0, &order)
    }
}

fn run(peer: &RefCell<Served>, order: &str) -> anyhow::Result<Usage> {
    let began = Instant::now();
    Ok(Usage {
        cpu: peer.borrow_mut().order(order).parse()?,
        wall: began.elapsed().as_secs_f64(),
        peak: 0,
    })
}
