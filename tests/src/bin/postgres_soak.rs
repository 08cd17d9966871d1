//! The part of `make soak` that writes to PostgreSQL.

use weir_tests::database::run_job;
use weir_tests::sql::job::Job;

#[tokio::main]
async fn main() {
    println!(
        "soak: {}",
        run_job(Job {
            orders: 1_000_000,
            rate: 2000,
            host_kills: 100,
            server_stops: 20
        })
        .await
    );
}
