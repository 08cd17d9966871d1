//! Orders from Kafka to Kafka, Doris and files under one decision, in three lanes, while hosts and
//! brokers are killed. The demo, the soak and a test run it.

use std::collections::HashMap;
use std::path::PathBuf;
use std::time::Duration;

use super::{Kafka, Record};
use crate::compare::{Comparison, Records, temporary_files};
use crate::emulator::{Emulator, ORDERS_COLUMNS};
use crate::host::Host;
use crate::moments::Moments;
use crate::pipeline::{Orders, PIPELINE, set_lanes};
use crate::project::Project;
use crate::{orders, paths};

const PARTITIONS: i32 = 6;
const KEYS: usize = 600;
/// A kill comes within this time after a host has begun to write.
const KILL_WITHIN: Duration = Duration::from_millis(400);

/// How large the job is.
#[derive(Clone, Copy, Debug)]
pub struct Job {
    /// Orders in all.
    pub orders: u64,
    /// How often the host is killed.
    pub host_kills: usize,
    /// How often a broker is.
    pub broker_kills: usize,
    /// With two, the pipeline has to go on while one is down.
    pub brokers: usize,
}

struct Run {
    kafka: Kafka,
    input: String,
    output: String,
    emulator: Emulator,
    config: PathBuf,
    project: Project,
    written: Records,
}

impl Job {
    /// Panics unless each target shows each order once, and nothing is left open. Returns a line
    /// for people.
    pub async fn run(self) -> String {
        let text = String::from_utf8(orders::lines(self.orders).await).unwrap();
        let lines: Vec<&str> = text.lines().collect();
        let kills = self.host_kills + self.broker_kills;
        let mut run = Run::new(self.brokers, lines.len() / kills / 10).await;
        let mut moments = Moments::new("kafka");
        let mut host = Host::start(&run.config, &[]);
        let mut broker_kills = 0;
        for kill in 0..kills {
            // Each kill has its own share of the orders, so it finds the host at work.
            let label =
                run.feed(&lines[lines.len() * kill / kills..lines.len() * (kill + 1) / kills]);
            let loads = run.emulator.loads_begun().await;
            run.kafka.end(&label, true);
            host.runs_until("the host writes", async || {
                run.emulator.loads_begun().await > loads
            })
            .await;
            tokio::time::sleep(moments.within(KILL_WITHIN)).await;
            if (2 * kill + 1) * self.broker_kills >= (2 * broker_kills + 1) * kills {
                run.outage(1 + broker_kills % self.brokers, &mut host).await;
                broker_kills += 1;
            } else {
                assert!(host.kill().await);
                host = Host::start(&run.config, &[]);
            }
        }
        run.finish(host).await;
        let marked = std::fs::read_to_string(run.config.with_extension("log"))
            .unwrap()
            .matches("without a marker")
            .count();
        let Comparison {
            found,
            missing,
            duplicated,
        } = run.compare().await;
        format!(
            "{} read, {found} visible in each of kafka, doris and files, {missing} missing, \
             {duplicated} duplicated; {} kills of the host, {broker_kills} of a broker (of {}); \
             {marked} missing markers written again; no transaction left open",
            self.orders,
            kills - broker_kills,
            self.brokers
        )
    }
}

impl Run {
    async fn new(brokers: usize, epoch_records: usize) -> Self {
        let kafka = Kafka::start(&["--brokers", &brokers.to_string()]);
        let (input, output, project) =
            (kafka.topic(PARTITIONS), kafka.topic(4), Project::default());
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_table("shop", PIPELINE, ORDERS_COLUMNS)
            .await;
        project.folder("out");
        let source = kafka.source(&format!("topics: [{input}], format: json, follow: true"));
        let others = Orders::new(
            &source,
            &format!("interval: 200ms, records: {epoch_records}"),
        )
        .yaml(&emulator);
        let config = project.config(
            &paths::plugins(),
            &format!(
                "{others}    kafka: {{ {} }}",
                kafka.sink(&format!("topic: {output}"))
            ),
        );
        set_lanes(&config, 3);
        Self {
            kafka,
            input,
            output,
            emulator,
            config,
            project,
            written: Records::default(),
        }
    }

    /// Writes orders into an open transaction, behind an aborted one. An order's timestamp is its
    /// number.
    fn feed(&mut self, orders: &[&str]) -> String {
        let never = (0..PARTITIONS).map(|partition| Record {
            partition,
            ..Record::of(orders[0])
        });
        self.kafka
            .end(&self.kafka.write_open(&self.input, never), false);
        let records = (self.written.len() as usize..)
            .zip(orders)
            .map(|(number, order)| {
                self.written.add(order.as_bytes());
                let key = number % KEYS;
                Record {
                    partition: key as i32 % PARTITIONS,
                    key: Some(key.to_string()),
                    timestamp: number as i64,
                    ..Record::of(order)
                }
            });
        self.kafka.write_open(&self.input, records)
    }

    async fn outage(&self, node: usize, host: &mut Host) {
        self.kafka.kill(node);
        if self.kafka.brokers.len() > 1 {
            self.await_all(host).await;
        }
        self.kafka.restart(node);
        self.kafka.await_replicas();
        self.await_all(host).await;
    }

    async fn await_all(&self, host: &mut Host) {
        host.runs_until("the host catches up", async || {
            self.emulator.visible_rows("shop", PIPELINE).await >= self.written.len()
        })
        .await;
    }

    /// A last run that does not follow reads the rest, and ends once everything is settled.
    async fn finish(&self, mut host: Host) {
        host.kill().await;
        std::fs::write(
            &self.config,
            std::fs::read_to_string(&self.config)
                .unwrap()
                .replace("follow: true", "follow: false"),
        )
        .unwrap();
        let end = Host::start(&self.config, &[]).wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
    }

    /// Counts the committed records of the output topic, and checks that the records of each key
    /// are in order.
    fn count_and_check_order(&self) -> u64 {
        let mut count = 0;
        let mut newest = HashMap::new();
        self.kafka.scan(&self.output, |_, record| {
            count += 1;
            let previous = newest.insert(record.key.unwrap().to_vec(), record.timestamp);
            assert!(
                previous < Some(record.timestamp),
                "out of order: {record:?}"
            );
        });
        count
    }

    /// Compares the three targets with the input. Kafka's own tools read its topic, and list its
    /// open transactions.
    async fn compare(&self) -> Comparison {
        let [mut kafka, mut doris, mut files] = [(); 3].map(|()| self.written.same_hashes());
        // Kafka's consumer exits with 0 after its timeout, even if a busy machine has given it no
        // record yet. It therefore ends by a count, and the timeout only bounds a failing test.
        let committed = self.count_and_check_order();
        assert_eq!(committed, self.written.len(), "committed records in Kafka");
        let consume = format!(
            "consumer.ConsoleConsumer --topic {} --from-beginning --isolation-level \
             read_committed --max-messages {committed} --timeout-ms 600000",
            self.output
        );
        kafka.add_lines(self.kafka.tool(&consume, "").as_bytes());
        self.emulator
            .add_visible("shop", PIPELINE, &mut doris)
            .await;
        files.add_folder(&self.project.join("out"), None);
        let compared = [kafka, doris, files].map(|shown| self.written.compare(&shown));
        assert_eq!(
            compared,
            [Comparison {
                found: self.written.len(),
                missing: 0,
                duplicated: 0
            }; 3],
            "kafka, doris, files"
        );
        let listed = self.kafka.tool("TransactionsCommand list", "");
        let open: Vec<&str> = listed
            .lines()
            .filter(|line| line.contains("Ongoing") || line.contains("Prepare"))
            .collect();
        assert!(
            open.is_empty() && listed.contains("CompleteCommit"),
            "{open:?}"
        );
        assert_eq!(
            (
                self.emulator.unfinished().await,
                temporary_files(&self.project.join("out")).len()
            ),
            (0, 0)
        );
        compared[0]
    }
}
