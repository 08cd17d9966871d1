//! The other programs that do the same jobs. Each stays in one JVM, so that it is measured warm.

use std::cell::RefCell;
use std::time::Instant;

use anyhow::Context as _;
use serde_json::Value;
use weir_tests::kafka::Kafka;
use weir_tests::script::{Served, script};

use super::targets::{Table, Targets};
use crate::cases::Bench;
use crate::cases::doris::DATABASE;
use crate::measure::Usage;

pub(super) struct Peers {
    flink: RefCell<Served>,
    jdbc: RefCell<Served>,
}

impl Peers {
    pub(super) fn start(bench: &Bench, kafka: &Kafka) -> anyhow::Result<Self> {
        let (brokers, folder) = (kafka.brokers.join(","), bench.empty("connect")?);
        let flink = Served::start(script("peers.sh").args(["flink-doris", &brokers]));
        let jdbc = Served::start(script("peers.sh").args(["jdbc-sink", &brokers]).arg(folder));
        Ok(Self {
            flink: flink.into(),
            jdbc: jdbc.into(),
        })
    }

    pub(super) fn flink(&self, topic: &str, to: &Targets, table: &Table) -> anyhow::Result<Usage> {
        let front_end = to.coupled.fe().replace("http://", "");
        let order = format!("{topic} {front_end} {DATABASE}.{}", table.name);
        run(&self.flink, &order)
    }

    pub(super) fn jdbc(
        &self,
        topic: &str,
        records: u64,
        schema: &Value,
        to: &Targets,
        table: &Table,
    ) -> anyhow::Result<Usage> {
        let (config, address) = to.postgres.config(&Value::Object(Default::default()));
        let key = |name: &str| {
            let value = config.get(name).and_then(Value::as_str);
            value.with_context(|| format!("the sink's config has no {name}"))
        };
        let url = format!("jdbc:postgresql://{address}/{}", key("database")?);
        let (user, password, table) = (key("user")?, key("password")?, &table.name);
        let order = format!("{topic} {records} {url} {user} {password} {table} {schema}");
        run(&self.jdbc, &order)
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
