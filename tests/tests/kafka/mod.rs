//! The Kafka source and the Kafka sink against real brokers.

pub(crate) mod access;
mod answers;
mod backfill;
mod examples;
mod fields;
mod joining;
mod losses;
pub(crate) mod oauth;
mod production;
mod proxy;
mod reading;
mod rewind;
mod steps;
mod target;
mod verdicts;
mod writing;

use weir_tests::host::says;
use weir_tests::kafka::job::Job;

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kills_of_the_host_and_of_both_brokers_lose_double_and_reorder_nothing() {
        println!(
            "{}",
            Job {
                orders: 140_000,
                host_kills: 5,
                broker_kills: 2,
                brokers: 2
            }
            .run()
            .await
        );
    }
}
