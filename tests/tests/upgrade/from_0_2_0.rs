//! `tests/data/upgrade-0.2.0/write.sh` created the data. Each host crashed just after a decision,
//! with half-read splits. `expected/` holds what version 0.2.0 itself made of the rest.

use std::fs;

use serde_json::Value;
use weir_tests::host::Host;
use weir_tests::kafka::Kafka;
use weir_tests::paths;
use weir_tests::postgres::{Server, Session, psql};

use super::left::Left;

fn unpack(name: &str, values: &[(&str, &str)]) -> Left {
    let config = fs::read_to_string(paths::released("0.2.0", &format!("{name}.yaml"))).unwrap();
    let plugins = if config.contains("map:") || config.contains("filter:") {
        paths::steps()
    } else {
        paths::plugins()
    };
    Left::unpack(
        "0.2.0",
        name,
        &[values, &[("PLUGINS", plugins.to_str().unwrap())]].concat(),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn open_windows_continue_with_their_unconfirmed_rows_and_late_records() {
    let left = unpack("window", &[]);
    assert!(!left.expected("late").is_empty());
    left.gives_the_same_files().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_rows_and_late_records_are_written_again_from_the_state_folder() {
    unpack("window", &[]).repairs_with_the_same_bytes().await;
}

/// That version delivered `"Weird" Al` as `Weird Al`. This one rejects the row.
#[tokio::test(flavor = "multi_thread")]
async fn a_repair_stops_at_a_misplaced_quote_and_writes_no_other_records() {
    let left = unpack("quotes", &[]);
    left.lose_transactions().await;
    let before = left.visible("out");
    let config = fs::read_to_string(&left.config).unwrap();
    // With a sink for dead letters, only the repair can stop the pipeline.
    let letters = "    dead_letter: { plugin: file, config: { directory: /r, prefix: r }, grant: \
                   { folders: { /r: ./rejected } } }\n";
    fs::write(&left.config, config + letters).unwrap();
    let end = Host::start(&left.config, &[]).wait().await;
    assert!(
        end.code == Some(5) && end.log.contains("range-changed"),
        "{}",
        end.log
    );
    assert_eq!(left.visible("out"), before);
    assert_ne!(left.owed().await["transactions"], Value::Array(Vec::new()));
}

/// The last records stay in the queue until the host stops.
#[tokio::test(flavor = "multi_thread")]
async fn the_queue_of_a_file_sink_is_published() {
    let left = unpack("queue", &[]);
    assert_eq!(left.visible("out"), Vec::<String>::new());
    let decided = || {
        left.project
            .epochs("p")
            .iter()
            .map(|epoch| epoch["records"].as_u64().unwrap())
            .sum::<u64>()
    };
    let log = left
        .run(async || decided() >= left.expected("out").len() as u64)
        .await;
    left.assert_same_files(&log);
}

mod with_vrl {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn steps_continue_behind_half_read_files() {
        for name in ["steps", "csv"] {
            unpack(name, &[]).gives_the_same_files().await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn steps_give_the_same_bytes_in_a_repair() {
        for name in ["steps", "csv"] {
            unpack(name, &[]).repairs_with_the_same_bytes().await;
        }
    }
}

mod on_kafka {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kafka_positions_continue_and_repair() {
        let kafka = Kafka::start(&[]);
        let [resumed, repaired] =
            [(); 2].map(|()| unpack("kafka", &[("BROKER", &kafka.brokers[0])]));
        resumed.restore_broker(&kafka);
        resumed.gives_the_same_files().await;
        repaired.repairs_with_the_same_bytes().await;
    }
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn prepared_and_staged_transactions_of_postgresql_are_committed() {
        postgresql(&["database.sql", "prepared.sql"]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_prepared_transaction_that_postgresql_lost_is_written_again() {
        postgresql(&["database.sql"]).await;
    }

    async fn postgresql(dumps: &[&str]) {
        let server = Server::start_with(&["max_prepared_transactions=8"]);
        let mut db = Session::connect(server.url());
        let password = server.url().split([':', '@']).nth(2).unwrap();
        let left = unpack(
            "postgres",
            &[("PORT", &db.run("show port")[0]), ("PASSWORD", password)],
        );
        for file in dumps
            .iter()
            .map(|dump| left.project.join(dump))
            .chain([paths::released("0.2.0", "same-server.sql")])
        {
            assert!(
                psql(server.url())
                    .arg("-f")
                    .arg(file)
                    .output()
                    .unwrap()
                    .status
                    .success()
            );
        }
        // These rows end with an empty cell, which is NULL unless 0.2.0 has written it.
        let with_null = |row: String| match row.parse::<serde_json::Value>().unwrap()["id"].as_u64()
        {
            Some(id) if id % 16 == 4 => row.replace(r#""note":"""#, r#""note":null"#),
            _ => row,
        };
        let tables = ["prepared", "staged", "upsert"];
        let expected = Vec::from_iter(left.expected("rows").into_iter().map(with_null));
        let mut rows = |table: &str| {
            let mut rows = db.run(&format!("select to_json(t) from public.{table} t"));
            rows.sort();
            Vec::from_iter(rows.into_iter().map(with_null))
        };
        let log = left
            .run(async || {
                tables
                    .iter()
                    .all(|table| rows(table).len() >= expected.len())
            })
            .await;
        for table in tables {
            assert_eq!(rows(table), expected, "{table}\n{log}");
        }
        assert_eq!(
            db.run(
                "select gid from pg_prepared_xacts union select tablename from pg_tables where \
                 tablename like 'stage\\_%'"
            ),
            [""; 0]
        );
    }
}
