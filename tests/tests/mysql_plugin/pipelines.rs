//! Real hosts under kills and the hands of operators.

use serde_json::json;
use weir_tests::host::{Host, says};
use weir_tests::mysql::{Flavor, ORDERS};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;
use weir_tests::soak::size;
use weir_tests::sql::job::Job;
use weir_tests::sql::{MODES, with};
use weir_tests::{letters, paths};

use super::on_both;
use super::replicas::{LOGGED, logged_modes};

const RECORDS: u64 = 3000;

on_both!(
    kills_lose_and_double_nothing_in_tables_and_binary_log,
    a_transaction_that_was_rolled_back_by_hand_is_written_again,
    a_move_beyond_the_cache_of_the_log_is_rewritten,
    lanes_upsert_and_delete_the_same_keys,
    the_example_loads_three_orders_and_rejects_one,
);

fn job() -> Job {
    size(
        Job {
            orders: 20_000,
            rate: 100,
            host_kills: 5,
            server_stops: 1,
        },
        Job {
            orders: 300_000,
            rate: 300,
            host_kills: 100,
            server_stops: 20,
        },
    )
}

/// Each mode has two writers. A new replica then reads the whole log.
async fn kills_lose_and_double_nothing_in_tables_and_binary_log(flavor: Flavor) {
    let (mut server, modes) = (flavor.start(&LOGGED), logged_modes(flavor));
    let db = flavor.database_on(&server);
    println!("{}", job().run(&db, &mut server, modes).await);
    let (_server, copy) = db.replica().await;
    for table in modes {
        copy.assert_exactly_once(table, job().orders).await;
    }
    let labels = "select * from weir_labels order by label";
    assert_eq!(copy.admin(labels), db.admin(labels));
    assert_eq!(
        [db.admin("xa recover"), copy.admin("xa recover")].concat(),
        [""; 0]
    );
}

/// airbytehq/airbyte#54131, after the decision.
async fn a_move_beyond_the_cache_of_the_log_is_rewritten(flavor: Flavor) {
    let server = flavor.start(&["log-bin=log", "sync-binlog=1", "binlog-format=row"]);
    let (db, project) = (flavor.database_on(&server), Project::default());
    let config = project.quick_config(
        "generate: { records: 1000 }",
        &db.sink(&db.table("orders", ORDERS, "staged")),
        "lanes: 1",
    );
    project.crash_at("sink.commit.before").await;
    db.admin("set global binlog_cache_size = 4096, max_binlog_cache_size = 28672");
    let mut host = Host::start(&config, &[]);
    host.says("set `checkpoint.records`").await;
    host.kill().await;
    edit(&config, "100ms, records: 1000", "100ms, records: 300");
    project.run(0).await;
    db.assert_exactly_once("orders", 1000).await;
}

async fn a_transaction_that_was_rolled_back_by_hand_is_written_again(flavor: Flavor) {
    for mode in MODES {
        let (db, project) = (flavor.database(), Project::default());
        project.quick_config(
            &format!("generate: {{ records: {RECORDS} }}"),
            &db.sink(&db.table("orders", ORDERS, mode)),
            "",
        );
        project.crash_at("sink.commit.before").await;
        db.roll_back_by_hand().await;
        project.run(0).await;
        db.assert_exactly_once("orders", RECORDS).await;
        assert_ne!(
            db.count("weir_labels where state = 'committed' and label like '%-a2'"),
            0,
            "there was no repair"
        );
    }
}

/// Each file deletes the keys that the next one updates. Its last records win by their version.
async fn lanes_upsert_and_delete_the_same_keys(flavor: Flavor) {
    let (db, project) = (flavor.database(), Project::default());
    let keys = with(
        &db.table("orders", "id int, version int", "upsert"),
        &json!({ "version": "version", "deleted": "gone" }),
    );
    project.folder("in");
    for file in 0..4 {
        let change = |number: u32| {
            let (id, round) = (
                if file % 2 == 0 {
                    number % 500
                } else {
                    499 - number % 500
                },
                number / 500,
            );
            json!({ "id": id, "version": 1 + round * 4 + file, "gone": round < 5 && (id + file) % 2 == 0 }).to_string() + "\n"
        };
        project.write(
            &format!("in/{file}.jsonl"),
            (0..3000).map(change).collect::<String>(),
        );
    }
    project.quick_config(
        "file: { path: 'in/*.jsonl', format: json }",
        &db.sink(&keys),
        "lanes: 4",
    );
    project.run(0).await;
    assert_eq!(
        (
            db.count("orders"),
            db.count("orders where version = 24"),
            db.unfinished()
        ),
        (500, 500, 0)
    );
}

/// `examples/files-to-mysql`, with only its port changed.
async fn the_example_loads_three_orders_and_rejects_one(flavor: Flavor) {
    let (db, project) = (flavor.database(), Project::default());
    let read = |file| {
        std::fs::read_to_string(paths::root().join("examples/files-to-mysql").join(file)).unwrap()
    };
    db.sql(read("orders.sql").trim_end().trim_end_matches(';'));
    project.write("orders.jsonl", read("orders.jsonl"));
    project.write("password", format!("{}\n", db.password));
    let (config, rejected) = (
        project.write(
            "weir.yaml",
            read("weir.yaml").replace("3306", &db.sql("select @@port")[0]),
        ),
        project.folder("rejected"),
    );
    let end = Host::start_as(
        "example",
        &config,
        &[],
        &[("MYSQL_DATABASE", &db.name), ("MYSQL_USER", &db.name)],
    )
    .wait()
    .await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    assert_eq!(
        db.sql("select id, product, quantity, price, time(created) from orders order by id"),
        [
            "1|drill|2|347.72|09:45:00",
            "2|screws, 4 mm|200|0.05|09:30:00",
            "4|ladder|1|NULL|10:00:00"
        ]
    );
    let [letter] = &letters::in_folder(&rejected)[..] else {
        panic!("one dead letter was expected")
    };
    says(letter.reason(), &["some_quantity"]);
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kills_lose_and_double_nothing_in_mariadb_without_a_log() {
        let mut server = Flavor::MariaDb.start(&[]);
        let db = Flavor::MariaDb.database_on(&server);
        println!("{}", job().run(&db, &mut server, &MODES).await);
        assert_eq!(db.admin("xa recover"), [""; 0]);
    }
}
