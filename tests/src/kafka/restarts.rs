//! A copy from Kafka to Kafka under load, while three brokers restart one by one and then all at
//! once. A test runs one round, and the soak many.

use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use super::{Kafka, Pipe, Record};
use crate::host::Host;

const PARTITIONS: u32 = 6;
const BROKERS: &str = "1 2 3";
/// The controller is node 0.
const ALL_NODES: &str = "0 1 2 3";

/// Ends the load when dropped, also after a failed assertion.
struct Load<'a>(&'a AtomicBool);

impl Drop for Load<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::Relaxed);
    }
}

/// Panics unless one host runs throughout, and each record arrives once and in order. Returns a
/// line for people.
pub fn run(rounds: usize) -> String {
    let kafka = Kafka::start(&[
        "--brokers",
        "3",
        "min.insync.replicas=2",
        "transaction.state.log.min.isr=2",
    ]);
    let pipe = Pipe::new(&kafka);
    [&pipe.input, &pipe.output]
        .into_iter()
        .for_each(|topic| kafka.grow(topic, PARTITIONS as i32));
    let config = pipe.config_of(
        &pipe.source("discover_every: 1s"),
        &pipe.sink("partition_by: source"),
        "lanes: 2",
    );
    let (is_loaded, written) = (AtomicBool::new(true), AtomicU32::new(0));
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let mut host = runtime.block_on(async { Host::start(&config, &[]) });
    std::thread::scope(|scope| {
        let _load = Load(&is_loaded);
        scope.spawn(|| {
            while is_loaded.load(Ordering::Relaxed) {
                let first = written.load(Ordering::Relaxed);
                let record = |number: u32| Record {
                    partition: (number % PARTITIONS) as i32,
                    ..Record::of(number)
                };
                kafka.write(&pipe.input, (first..first + 120).map(record));
                written.store(first + 120, Ordering::Relaxed);
                std::thread::sleep(Duration::from_millis(100));
            }
        });
        runtime.block_on(restart(&pipe, &mut host, &written, rounds));
    });
    // The load repeats a batch whose answer was lost, so the input itself says what must arrive.
    let input = kafka.read(&pipe.input);
    let end = runtime.block_on(async {
        await_output(&pipe, &mut host, |output| output.len() >= input.len()).await;
        host.terminate();
        host.wait().await
    });
    assert!(
        end.code == Some(0) && !end.log.contains("weir resolve"),
        "{}",
        end.log
    );
    let output = kafka.read(&pipe.output);
    let differs = input
        .iter()
        .zip(&output)
        .find(|(read, copied)| read != copied);
    assert_eq!((output.len(), differs), (input.len(), None));
    format!(
        "{} records arrived once and in order, across {rounds} rolling restarts of three brokers \
         and {rounds} of the cluster",
        input.len()
    )
}

/// Takes turns between orderly stops and kills.
async fn restart(pipe: &Pipe<'_>, host: &mut Host, written: &AtomicU32, rounds: usize) {
    let mut goes_on = async || {
        // Each partition must deliver a record that is written from now on.
        let from = written.load(Ordering::Relaxed) + 120;
        let is_new = |record: &&Record| {
            record
                .value
                .as_ref()
                .is_some_and(|value| value.parse::<u32>().unwrap() >= from)
        };
        let has_all = |output: &[Record]| {
            (0..PARTITIONS).all(|index| {
                output
                    .iter()
                    .filter(is_new)
                    .any(|new| new.partition == index as i32)
            })
        };
        await_output(pipe, host, has_all).await;
    };
    goes_on().await;
    for [one_by_one, all_at_once] in [["stop", "kill"], ["kill", "stop"]]
        .into_iter()
        .cycle()
        .take(rounds)
    {
        for broker in BROKERS.split(' ') {
            pipe.kafka.order(&format!("{one_by_one} {broker}"));
            goes_on().await;
            pipe.kafka.order(&format!("start {broker}"));
            pipe.kafka.await_replicas();
        }
        for order in [
            format!("{all_at_once} {BROKERS}"),
            format!("{all_at_once} 0"),
            format!("start {ALL_NODES}"),
        ] {
            pipe.kafka.order(&order);
        }
        pipe.kafka.await_replicas();
        goes_on().await;
    }
}

async fn await_output(pipe: &Pipe<'_>, host: &mut Host, holds: impl Fn(&[Record]) -> bool) {
    let arrived = async || {
        tokio::time::sleep(Duration::from_millis(500)).await;
        holds(&pipe.kafka.read(&pipe.output))
    };
    host.runs_until("the records arrive", arrived).await;
}
