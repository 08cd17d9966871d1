//! Real hosts under kills, outages and the hands of operators.

use serde_json::json;
use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::database::{Database, ORDERS, PREPARED_SLOTS, run_job};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{Host, says, weir};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::pipeline::{Orders, PIPELINE, edit};
use weir_tests::postgres::Server;
use weir_tests::project::Project;
use weir_tests::sql::job::Job;
use weir_tests::{orders, paths};

const RECORDS: u64 = 3000;

#[tokio::test(flavor = "multi_thread")]
async fn kills_of_the_host_and_a_stop_of_the_server_lose_and_double_nothing() {
    println!(
        "{}",
        run_job(Job {
            orders: 100_000,
            rate: 2000,
            host_kills: 5,
            server_stops: 1
        })
        .await
    );
}

/// A pipeline whose host died between its first decision and the commit.
async fn decided(mode: &str) -> (Database, Project) {
    let (db, project) = (Database::default(), Project::default());
    project.quick_config(
        &format!("generate: {{ records: {RECORDS} }}"),
        &db.sink(&db.table("orders", ORDERS, mode)),
        "",
    );
    project.crash_at("sink.commit.before").await;
    assert_eq!(db.count("orders"), 0);
    (db, project)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_that_was_rolled_back_by_hand_is_written_again_and_one_committed_by_hand_is_not()
 {
    for (verb, state) in [("rollback", "aborted"), ("commit", "committed")] {
        let (db, project) = decided("prepared").await;
        let label = db
            .prepared()
            .into_iter()
            .find(|label| label.contains("-e1-"))
            .unwrap();
        db.admin(&format!("{verb} prepared '{label}'"));
        project.run(0).await;
        db.assert_exactly_once("orders", RECORDS).await;
        assert_eq!(
            db.sql(&format!(
                "select state from weir.labels where label = '{label}'"
            )),
            [state]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_that_outlasts_its_call_is_rewritten_on_the_advised_command() {
    let (db, project) = (Database::default(), Project::default());
    let keys = weir_tests::sql::with(
        &db.table("orders", ORDERS, "staged"),
        &json!({ "trust_triggers": true }),
    );
    let sink = format!("{}, limits: {{ call: 5s }}", db.sink(&keys));
    let config = project.quick_config("generate: { records: 1000 }", &sink, "lanes: 1");
    project.crash_at("sink.commit.before").await;
    db.sql(
        "create function slow() returns trigger language plpgsql as
           $$ begin perform pg_sleep(8) from added having count(*) > 500; return null; end $$;
         create trigger slow after insert on orders referencing new table as added execute \
         function slow()",
    );
    let host = Host::start(&config, &[]);
    project.answer("rewrite").await;
    let end = host.wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    db.assert_exactly_once("orders", 1000).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_stops_at_a_key_that_is_taken_until_that_row_is_deleted() {
    let (db, project) = decided("prepared").await;
    db.roll_back_by_hand().await;
    db.sql("alter table orders add unique (id); insert into orders (id) values (0)");
    says(&project.run(5).await, &["Key (id)=(0) already exists"]);
    db.sql("delete from orders where id = 0");
    project.run(0).await;
    db.assert_exactly_once("orders", RECORDS).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_the_mode_settles_the_transactions_of_the_old_one() {
    for (old, new) in [("prepared", "staged"), ("staged", "prepared")] {
        let (db, project) = decided(old).await;
        edit(
            &project.join("weir.yaml"),
            &json!(old).to_string(),
            &json!(new).to_string(),
        );
        project.run(0).await;
        db.assert_exactly_once("orders", RECORDS).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_beside_the_labels_is_named_and_the_manual_moves_it() {
    const WARNING: &str = "holds both a ledger and the sink's labels";
    let (db, project) = (Database::default(), Project::default());
    let generate = |records: u64| format!("generate: {{ records: {records} }}");
    let config = project.quick_config(
        &generate(RECORDS),
        &db.sink(&db.table("orders", ORDERS, "prepared")),
        "",
    );
    let (_, server) = db.url.split_once('@').unwrap();
    let ledger = format!("postgres://{}:{}@{server}", db.name, db.password);
    edit(&config, "sqlite://weir.db", &ledger);
    says(&project.run(0).await, &[WARNING]);

    let manual = include_str!("../../../docs/reference/ledger.md");
    let statements = manual
        .split("```sql")
        .filter_map(|block| block.split("```").next())
        .find(|block| block.starts_with("\nALTER"));
    db.sql(statements.unwrap().trim_end().trim_end_matches(';'));
    edit(&config, &ledger, &format!("{ledger}&schema=weir_ledger"));
    edit(&config, &generate(RECORDS), &generate(2 * RECORDS));
    project.run(0).await;
    db.assert_exactly_once("orders", 2 * RECORDS).await;
    let check = weir(&config, &["check", "--connect"]).await;
    assert!(
        check.code == Some(0) && !check.stderr.contains(WARNING),
        "{check:?}"
    );
}

mod servers_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn kafka_goes_to_postgres_doris_and_files_under_one_decision_while_one_target_is_down() {
        const THIRD: u64 = RECORDS / 3;
        let (kafka, mut server, project) = (
            Kafka::shared(),
            Server::start_with(&[PREPARED_SLOTS]),
            Project::default(),
        );
        let (topic, db, out) = (kafka.topic(1), Database::on(&server), project.folder("out"));
        let doris = Emulator::start(&project.folder("doris")).await;
        doris.create_table("shop", PIPELINE, ORDERS_COLUMNS).await;
        let others = Orders::new(
            &kafka.source(&format!("topics: [{topic}], format: json, follow: true")),
            "interval: 100ms",
        )
        .yaml(&doris);
        let config = project.config(
            &paths::plugins(),
            &format!(
                "{others}    db: {{ {} }}",
                db.sink(&db.table("orders", ORDERS, "prepared"))
            ),
        );
        let (text, mut written) = (
            String::from_utf8(orders::lines(RECORDS).await).unwrap(),
            Records::default(),
        );
        written.add_lines(text.as_bytes());
        let mut lines = text.lines();
        let mut feed = || kafka.write(&topic, lines.by_ref().take(THIRD as usize).map(Record::of));
        let others_show = async |found: u64| {
            let (mut table, mut files) = (written.same_hashes(), written.same_hashes());
            doris.add_visible("shop", PIPELINE, &mut table).await;
            files.add_folder(&out, None);
            [table, files].map(|shown| written.compare(&shown))
                == [Comparison {
                    found,
                    missing: RECORDS - found,
                    duplicated: 0,
                }; 2]
        };
        let mut host = Host::start(&config, &[]);
        feed();
        host.runs_until("all show a third", async || {
            db.count("orders") == THIRD && others_show(THIRD).await
        })
        .await;

        server.crash();
        feed();
        let failures = || {
            std::fs::read_to_string(config.with_extension("log"))
                .unwrap()
                .matches("cannot connect")
                .count()
        };
        host.runs_until("it has tried for a while", async || failures() >= 5)
            .await;
        assert!(
            others_show(THIRD).await,
            "an epoch was decided without PostgreSQL"
        );
        db.recover(&mut server);
        host.runs_until("all show two thirds", async || {
            db.count("orders") == 2 * THIRD && others_show(2 * THIRD).await
        })
        .await;

        doris.fail_commits(true).await;
        feed();
        host.runs_until("PostgreSQL commits without Doris", async || {
            db.count("orders") > 2 * THIRD
        })
        .await;
        assert!(host.kill().await);
        doris.fail_commits(false).await;
        edit(&config, "follow: true", "follow: false");
        project.run(0).await;
        db.assert_exactly_once("orders", RECORDS).await;
        assert_eq!(
            (
                others_show(RECORDS).await,
                doris.unfinished().await,
                temporary_files(&out).len()
            ),
            (true, 0, 0)
        );
    }
}
