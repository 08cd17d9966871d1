//! A pipeline that moves to a real Flink cluster: `flink demo` and `flink soak`. A further argument
//! sets the number of orders.

use weir_tests::flink::job::Job;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let (name, orders) = (
        arguments.next().unwrap_or_default(),
        arguments.next().map(|orders| orders.parse()).transpose()?,
    );
    let kills = match name.as_str() {
        "demo" => 2,
        "soak" => 30,
        _ => anyhow::bail!("say `demo` or `soak`"),
    };
    println!(
        "{name}: {}",
        Job {
            orders: orders.unwrap_or(1_000_000),
            kills
        }
        .run(&name)
        .await?
    );
    Ok(())
}
