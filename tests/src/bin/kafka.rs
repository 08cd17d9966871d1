//! Jobs on a real Kafka: `kafka demo`, `kafka soak`, `kafka restarts`, and
//! `kafka read BROKERS TOPIC` for `weir verify`.

use std::io::Write as _;

use weir_tests::kafka::Kafka;
use weir_tests::kafka::job::Job;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["demo"] => println!(
            "demo: {}",
            Job {
                orders: 1_000_000,
                host_kills: 4,
                broker_kills: 1,
                brokers: 1
            }
            .run()
            .await
        ),
        ["soak"] => {
            for brokers in [1, 2] {
                println!(
                    "soak: {}",
                    Job {
                        orders: 2_400_000,
                        host_kills: 100,
                        broker_kills: 20,
                        brokers
                    }
                    .run()
                    .await
                );
            }
        }
        ["restarts"] => println!(
            "soak: {}",
            tokio::task::spawn_blocking(|| weir_tests::kafka::restarts::run(10)).await?
        ),
        ["read", brokers, topic] => {
            let mut lines = Vec::new();
            Kafka::at(brokers).scan(topic, |_, record| {
                lines.extend_from_slice(record.value.unwrap_or_default());
                lines.push(b'\n');
            });
            std::io::stdout().write_all(&lines)?;
        }
        _ => anyhow::bail!("say `demo`, `soak`, `restarts`, or `read BROKERS TOPIC`"),
    }
    Ok(())
}
