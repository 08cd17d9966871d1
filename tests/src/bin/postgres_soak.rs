//! The part of `make soak` that writes to PostgreSQL.

use weir_tests::database::job::Job;

#[tokio::main]
async fn main() {
    println!("soak: {}", Job { orders: 1_000_000, host_kills: 100, server_stops: 20 }.run().await);
}
