//! Follows the manual's guides as their reader would: writes the files, runs the commands, and
//! compares the output with the page. [`page`] says how a page is read.

mod page;
mod servers;
mod shell;

use page::{Action, Page};
use servers::Servers;
use shell::Shell;

fn follow(mut page: Page) {
    let servers = Servers::start_for(&mut page);
    let mut shell = Shell::start(&servers.variables);
    let mut has_checked_output = false;
    for action in page.actions() {
        match action {
            Action::Write { file, contents } => {
                shell.project.write(&file, contents);
            }
            Action::Run(commands) => {
                shell.follow(&commands);
                has_checked_output |= !commands.expected.is_empty();
            }
        }
    }
    assert!(has_checked_output, "the page shows no output to compare");
}

/// The tutorial allows a reader without a broker to leave out that step.
#[test]
fn the_tutorial_without_kafka() {
    follow(Page::read("docs/start/tutorial.md").without_section("Switch to Kafka"));
}

mod on_servers {
    use super::*;

    #[test]
    fn the_tutorial() {
        follow(Page::read("docs/start/tutorial.md"));
    }

    #[test]
    fn load_a_file() {
        follow(Page::read("docs/start/load-a-file.md"));
    }

    #[test]
    fn kafka_to_doris() {
        follow(Page::read("docs/guides/kafka-to-doris.md"));
    }

    #[test]
    fn database_to_doris() {
        follow(Page::read("docs/guides/database-to-doris.md"));
    }

    #[test]
    fn from_doris_loaders() {
        follow(Page::read("docs/guides/from-doris-loaders.md"));
    }

    #[test]
    fn kafka_to_kafka() {
        follow(Page::read("docs/guides/kafka-to-kafka.md"));
    }

    #[test]
    fn kafka_to_clickhouse() {
        follow(Page::read("docs/guides/kafka-to-clickhouse.md"));
    }

    #[test]
    fn kafka_to_postgres_or_mysql() {
        follow(Page::read("docs/guides/kafka-to-postgres-or-mysql.md"));
    }

    #[test]
    fn kafka_to_iceberg_or_parquet() {
        follow(Page::read("docs/guides/kafka-to-iceberg-or-parquet.md"));
    }

    #[test]
    fn cdc_with_debezium() {
        follow(Page::read("docs/guides/cdc-with-debezium.md"));
    }

    #[test]
    fn files_and_buckets() {
        follow(Page::read("docs/guides/files-and-buckets.md"));
    }

    #[test]
    fn transform_and_route() {
        follow(Page::read("docs/guides/transform-and-route.md"));
    }

    #[test]
    fn bad_records() {
        follow(Page::read("docs/guides/bad-records.md"));
    }

    #[test]
    fn schema_evolution() {
        follow(Page::read("docs/guides/schema-evolution.md"));
    }

    #[test]
    fn migrate() {
        follow(Page::read("docs/guides/migrate.md"));
    }

    #[test]
    fn high_availability() {
        follow(Page::read("docs/operate/high-availability.md"));
    }

    #[test]
    fn monitoring() {
        follow(Page::read("docs/operate/monitoring.md"));
    }

    #[test]
    fn backup() {
        follow(Page::read("docs/operate/backup.md"));
    }

    #[test]
    fn re_read() {
        follow(Page::read("docs/operate/re-read.md"));
    }
}
