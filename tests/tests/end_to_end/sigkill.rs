//! The host is killed at any moment, again and again. `make soak` does so for longer.

use std::time::{Duration, Instant};

use weir_tests::host::{Host, eventually};
use weir_tests::moments::Moments;

use crate::end_to_end::fixture::Orders;

const RECORDS: u64 = 300_000;
/// Those that are killed would have to read for a hundred seconds to come to the end.
const RATE: &str = ", rate: 3_000";
/// How often it is killed in one run.
const KILLS: u32 = 50;

mod kills_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn fifty_kills_at_random_moments_lose_nothing_and_double_nothing() {
        let orders = Orders::new(RECORDS, RATE, "interval: 50ms").await;
        let mut moments = Moments::new("fifty kills");
        let mut longest_life = Duration::ZERO;
        for kills in 0..KILLS {
            let (started, before) = (Instant::now(), orders.visible().await);
            let mut host = Host::start(&orders.config, &[]);
            if kills % 10 == 0 {
                eventually("a host has shown something", async || {
                    orders.visible().await > before
                })
                .await;
                // So that kills come before the lease, in the recovery, in the sweep, in an epoch,
                // in a barrier, in a decision, in a commit, however fast the machine is; and
                // measured again now and then, because a single start can take very long.
                longest_life = started.elapsed() * 3 / 2;
            } else {
                tokio::time::sleep(moments.within(longest_life)).await;
            }
            assert!(
                host.kill().await,
                "the source ended after {kills} kills; it must be longer"
            );
        }
        assert!(
            orders.visible().await < RECORDS,
            "all records are visible: the hosts were not killed at work"
        );
        let text = std::fs::read_to_string(&orders.config).unwrap();
        std::fs::write(&orders.config, text.replace(RATE, "")).unwrap();
        let end = Host::start(&orders.config, &[]).wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        orders.assert_exactly_once().await;
    }
}
