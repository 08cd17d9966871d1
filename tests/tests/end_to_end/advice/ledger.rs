//! The errors of a ledger that the right copy mends.

use std::fs;

use weir_tests::host::{says, weir};

use super::stops_with;
use crate::end_to_end::job::{JSON, Job, OUT, orders};

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_is_older_or_damaged() {
    let job = Job::new(JSON, OUT, "");
    let put_back = |copy: &[Vec<u8>; 2]| {
        job.replace("weir.db", &copy[0]);
        job.replace("weir.db-wal", &copy[1]);
    };
    let mut copies = Vec::new();
    for (name, ids) in [("in/a", 1..=20), ("in/b", 21..=40)] {
        job.write(name, orders(ids));
        job.run(0).await;
        copies.push(
            ["weir.db", "weir.db-wal"]
                .map(|name| fs::read(job.project.join(name)).unwrap_or_default()),
        );
    }
    job.write("in/c", orders(41..=50));
    put_back(&copies[0]);
    stops_with(&job, "ledger-is-older").await;
    let mut damaged = copies[1][0].clone();
    damaged[100..].fill(0);
    put_back(&[damaged, Vec::new()]);
    says(
        &weir(&job.config, &["run"]).await.stderr,
        &["ledger-cannot-open", "malformed"],
    );
    put_back(&copies[1]);
    job.delivers(&orders(1..=50)).await;
}
