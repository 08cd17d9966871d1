//! The part of `make soak` that copies tables through Debezium. An argument replaces the number of
//! kills.

use weir_tests::changes::job::Job;
use weir_tests::changes::replica::Postgres;
use weir_tests::emulator::Emulator;
use weir_tests::project::Project;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let (kills, project) = (
        std::env::args()
            .nth(1)
            .map_or(Ok(100), |kills| kills.parse())?,
        Project::default(),
    );
    let doris = Emulator::start(&project.folder("doris")).await;
    println!(
        "soak: {}",
        Job {
            kills,
            statements: 500
        }
        .run(&[&Postgres::default(), &doris])
        .await
    );
    Ok(())
}
