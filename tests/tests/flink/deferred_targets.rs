//! The targets of the three deferred sinks, with the faults that the tests on Flink need.

use std::time::Duration;

use doris_emulator::{ColumnType, Fault, FaultName};
use serde_json::Value;
use weir_tests::clickhouse::{ClickHouse, PASSWORD};
use weir_tests::emulator::Emulator;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Request, Webhook};

use super::deferred_job::{BAD_RECORD, ids_at};

/// A target for records such as `{"id":7}`. It or its sink refuses each part with [`BAD_RECORD`].
pub(super) trait DeferredTarget {
    /// The keys of the sink, as the contents of a YAML flow mapping.
    fn sink(&self) -> String;

    /// The ids of the stored records, with their duplicates.
    fn ids(&self) -> Vec<u64>;

    /// From now on, the target stores each part, but some of its responses get lost.
    fn lose_some_responses(&self);

    /// From now on, the target stores the next part, and its sink never learns of that.
    fn stop_responding(&self);

    /// Makes the target forget all idempotency keys, so that it would store a repeated part again.
    fn forget_keys(&self);
}

fn refuse_bad_record_or(otherwise: Reply, request: &Request) -> Reply {
    match request.lines().any(|line| line == BAD_RECORD.as_bytes()) {
        true => Reply::status(400, "a bad record"),
        false => otherwise,
    }
}

impl DeferredTarget for Webhook {
    fn sink(&self) -> String {
        Webhook::sink(self, "max_records: 500, split: true")
    }

    fn ids(&self) -> Vec<u64> {
        ids_at(self)
    }

    fn lose_some_responses(&self) {
        self.reply(|number, request| match number % 20 {
            7 => refuse_bad_record_or(Reply::DropAnswer, request),
            _ => refuse_bad_record_or(Reply::Accept, request),
        });
        self.release();
    }

    fn stop_responding(&self) {
        self.reply(|_, request| refuse_bad_record_or(Reply::Hold, request));
    }

    fn forget_keys(&self) {
        Webhook::forget_keys(self);
    }
}

pub(super) struct ClickHouseTable(ClickHouse);

impl ClickHouseTable {
    pub(super) fn start() -> Self {
        let table = Self(ClickHouse::start());
        table.create("orders");
        table
    }

    fn create(&self, name: &str) {
        self.0.sql(&format!(
            "CREATE TABLE {name} (id UInt64) ENGINE = MergeTree ORDER BY id SETTINGS \
             non_replicated_deduplication_window = 10000"
        ));
    }
}

impl DeferredTarget for ClickHouseTable {
    fn sink(&self) -> String {
        format!(
            "plugin: clickhouse, config: {{ url: 'http://{}', table: orders, user: weir, \
             password: {PASSWORD}, max_records: 2000 }}",
            self.0.address
        )
    }

    fn ids(&self) -> Vec<u64> {
        let rows = self.0.sql("SELECT id FROM orders");
        rows.iter().map(|id| id.parse().unwrap()).collect()
    }

    fn lose_some_responses(&self) {
        self.0.drop_answers(10);
    }

    fn stop_responding(&self) {
        self.0.drop_answers(1);
    }

    /// A table keeps its own deduplication tokens, so a copy of its rows has none of them.
    fn forget_keys(&self) {
        self.0.drop_answers(0);
        self.0.sql("RENAME TABLE orders TO earlier");
        self.create("orders");
        self.0.sql("INSERT INTO orders SELECT id FROM earlier");
        self.0.sql("DROP TABLE earlier");
    }
}

/// A table of the Doris emulator, in the mode of decoupled storage.
pub(super) struct DorisTable {
    emulator: Emulator,
    _folder: Project,
}

impl DorisTable {
    /// The labels of parts begin with one of these. Those of the sink's marker loads do not.
    const FIRST_DIGITS: &str = "0123456789abcdef";

    pub(super) async fn start() -> Self {
        let folder = Project::default();
        let emulator = Emulator::start(&folder.folder("doris")).await;
        emulator.speak("cloud").await;
        let columns = [("id", ColumnType::Bigint)];
        emulator.create_table("shop", "orders", &columns).await;
        Self {
            emulator,
            _folder: folder,
        }
    }

    /// From now on, the load of each part waits before it begins, and stores nothing.
    pub(super) fn hold_loads(&self) {
        self.arm_only(&Fault::new(FaultName::LoadHold), Self::FIRST_DIGITS);
    }

    pub(super) fn holds_a_load(&self) -> bool {
        !self.emulator.client.held().unwrap().is_empty()
    }

    /// Replaces all faults with this one, for the labels that begin with one of `digits`.
    fn arm_only(&self, fault: &Fault, digits: &str) {
        self.emulator.client.clear_faults().unwrap();
        for digit in digits.chars() {
            let fault = fault.clone().times(u64::MAX).label_prefix(digit);
            self.emulator.client.arm(&fault).unwrap();
        }
    }
}

impl DeferredTarget for DorisTable {
    fn sink(&self) -> String {
        format!(
            "plugin: doris-decoupled, grant: {{ http: {} }}, config: {{ fe: ['{}'], database: \
             shop, table: orders, user: root }}",
            self.emulator.grants(),
            self.emulator.fe()
        )
    }

    fn ids(&self) -> Vec<u64> {
        let rows = self.emulator.client.rows("shop", "orders").unwrap();
        let id = |row: &String| serde_json::from_str::<Value>(row).unwrap()["id"].as_u64();
        rows.iter().map(|row| id(row).unwrap()).collect()
    }

    fn lose_some_responses(&self) {
        self.arm_only(&Fault::new(FaultName::LoadDropAfterPrecommit), "01234567");
    }

    fn stop_responding(&self) {
        let fault = Fault::new(FaultName::LoadReplyDelay).delay(Duration::from_secs(3_600));
        self.arm_only(&fault, Self::FIRST_DIGITS);
    }

    fn forget_keys(&self) {
        let longer_than_labels_last = Duration::from_secs(7 * 24 * 3_600);
        let control = &self.emulator.client;
        control.advance_clock(longer_than_labels_last).unwrap();
    }
}
