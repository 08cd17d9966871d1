//! The configuration and the ledger name different pipelines, sinks or targets. Decided data is
//! never dropped silently, and unaffected pipelines keep running.

use std::path::{Path, PathBuf};
use std::time::Duration;

use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::{CommandEnd, Host, HostEnd, answer, weir};
use weir_tests::project::Project;
use weir_tests::{paths, pipeline};

const RECORDS: u64 = 100;

/// Pipelines from files of lines into tables of Doris.
struct Shop {
    project: Project,
    emulator: Emulator,
}

impl Shop {
    async fn open() -> Self {
        let project = Project::default();
        let emulator = Emulator::start(&project.folder("doris")).await;
        for table in ["orders", "others"] {
            emulator.create_table("shop", table, ORDERS_COLUMNS).await;
        }
        Self { project, emulator }
    }

    /// Writes more orders to a new file.
    fn write(&self, name: &str, first: u64) {
        let lines: String = (first..first + RECORDS)
            .map(|id| format!("{{\"id\":{id}}}\n"))
            .collect();
        self.project.write(name, lines);
    }

    /// A pipeline into a table. `more`: lines of the pipeline; `config`: keys of the sink's config.
    fn pipeline(&self, name: &str, files: &str, table: &str, more: &str, config: &str) -> String {
        let sink = pipeline::doris(&self.emulator, "shop", table)
            .join(", ")
            .replacen("settle: 1", &format!("settle: 1{config}"), 1);
        format!(
            "{name}:\n  source: {{ file: {{ path: \"{files}\", format: json }} }}\n  checkpoint: \
             {{ interval: 200ms }}\n{more}  sinks:\n    doris: {{ {sink} }}\n"
        )
    }

    /// The same pipeline with another address of the front end, instead of the one that it has or
    /// beside it.
    fn through_localhost(&self, pipeline: &str, beside: bool) -> String {
        let known = format!("\"{}\"", self.emulator.fe());
        let port = known.rsplit_once(':').unwrap().1.trim_end_matches('"');
        let (more, grant) = (
            if beside {
                format!(", {known}")
            } else {
                String::new()
            },
            format!("http: [\"localhost:{port}\", "),
        );
        pipeline
            .replace(
                &format!("fe: [{known}"),
                &format!("fe: [\"http://localhost:{port}\"{more}"),
            )
            .replace("http: [", &grant)
    }

    fn config(&self, pipelines: &[String]) -> PathBuf {
        self.project.config(&paths::plugins(), &pipelines.concat())
    }

    async fn rows(&self, table: &str) -> u64 {
        self.emulator.visible_rows("shop", table).await
    }

    /// Runs until an epoch is decided, and dies before Doris shows it.
    async fn die_owing(&self, config: &Path) {
        self.emulator.fail_commits(true).await;
        let mut host = Host::start(config, &[]);
        host.says("commit failed").await;
        assert!(host.kill().await);
        self.emulator.fail_commits(false).await;
    }
}

async fn run(config: &Path, arguments: &[&str]) -> HostEnd {
    Host::start(config, arguments).wait().await
}

async fn check(config: &Path) -> CommandEnd {
    weir(config, &["check", "--connect"]).await
}

/// What the newest host wrote, beside the hosts before it.
fn since<'a>(end: &'a HostEnd, before: &str) -> &'a str {
    end.log.strip_prefix(before).unwrap()
}

fn log(config: &Path) -> String {
    std::fs::read_to_string(config.with_extension("log")).unwrap_or_default()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_that_is_renamed_while_it_owes_commits_is_reported_and_the_others_run() {
    let shop = Shop::open().await;
    shop.write("a.jsonl", 0);
    shop.write("b.jsonl", RECORDS);
    let old = shop.pipeline("orders", "a.jsonl", "orders", "", "");
    let new = shop.pipeline("other", "b.jsonl", "others", "", "");
    shop.die_owing(&shop.config(std::slice::from_ref(&old)))
        .await;

    let renamed = shop.config(std::slice::from_ref(&new));
    let told = check(&renamed).await;
    assert_eq!(told.code, Some(8), "{told:?}");
    let says = [
        "error[unsettled-obligations]: pipeline orders",
        "sink doris: 100 records of epoch 1, transaction orders-",
        "its target keeps them for 59m",
    ];
    for words in says {
        assert!(
            told.stderr.contains(words),
            "{words:?} is not in\n{}",
            told.stderr
        );
    }
    let before = log(&renamed);
    let end = run(&renamed, &[]).await;
    assert_eq!(end.code, Some(5), "{}", end.log);
    assert!(
        says.iter()
            .all(|words| since(&end, &before).contains(words)),
        "{}",
        end.log
    );
    assert_eq!(
        (shop.rows("orders").await, shop.rows("others").await),
        (0, RECORDS),
        "the other pipeline has run"
    );

    // One pipeline alone is asked for, so it is that one's success that counts.
    let end = run(&renamed, &["--pipeline", "other"]).await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let status = weir(&renamed, &["status"]).await;
    assert!(
        status
            .stderr
            .contains("orders: this pipeline is not in the configuration"),
        "{status:?}"
    );

    let both = shop.config(&[old, new.clone()]);
    let end = run(&both, &["--pipeline", "orders"]).await;
    assert_eq!(
        (end.code, shop.rows("orders").await),
        (Some(0), RECORDS),
        "{}",
        end.log
    );
    let without = shop.config(&[new]);
    assert_eq!(
        (check(&without).await.code, run(&without, &[]).await.code),
        (Some(0), Some(0)),
        "nothing is owed any more"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn files_that_share_a_ledger_warn_of_each_others_pipelines_and_run() {
    let shop = Shop::open().await;
    shop.write("a.jsonl", 0);
    shop.write("b.jsonl", RECORDS);
    let first = shop.config(&[shop.pipeline("orders", "a.jsonl", "orders", "", "")]);
    let first = {
        let moved = first.with_file_name("first.yaml");
        std::fs::rename(first, &moved).unwrap();
        moved
    };
    shop.die_owing(&first).await;
    let second = shop.config(&[shop.pipeline("other", "b.jsonl", "others", "", "")]);
    let told = check(&second).await;
    assert!(
        told.code == Some(0)
            && told.stderr.contains("first.yaml")
            && told.stderr.contains("transaction orders-"),
        "{told:?}"
    );
    let end = run(&second, &[]).await;
    assert!(
        end.code == Some(0)
            && end.log.contains("first.yaml")
            && end.log.contains("transaction orders-"),
        "{}",
        end.log
    );
    assert_eq!(run(&first, &[]).await.code, Some(0));
    assert_eq!(
        (shop.rows("orders").await, shop.rows("others").await),
        (RECORDS, RECORDS)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pipeline_that_reads_everything_again_under_a_new_name_says_so() {
    let shop = Shop::open().await;
    shop.write("a.jsonl", 0);
    let end = run(
        &shop.config(&[shop.pipeline("orders", "a.jsonl", "orders", "", "")]),
        &[],
    )
    .await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    let told =
        check(&shop.config(&[shop.pipeline("shop-orders", "a.jsonl", "orders", "", "")])).await;
    assert!(
        told.code == Some(0)
            && told
                .stderr
                .contains("pipeline orders, which this configuration does not have, has delivered"),
        "{told:?}"
    );
    let elsewhere =
        check(&shop.config(&[shop.pipeline("shop-orders", "b.jsonl", "orders", "", "")])).await;
    assert!(!elsewhere.stderr.contains("has delivered"), "{elsewhere:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_with_another_name_settles_what_is_owed_once_the_configuration_says_that_it_is_the_same()
 {
    let shop = Shop::open().await;
    shop.write("a.jsonl", 0);
    shop.die_owing(&shop.config(&[shop.pipeline("orders", "a.jsonl", "orders", "", "")]))
        .await;

    let renamed = |more: &str| {
        shop.config(&[shop.through_localhost(
            &shop.pipeline("orders", "a.jsonl", "orders", more, ""),
            false,
        )])
    };
    let refused = run(&renamed(""), &[]).await;
    assert_eq!(refused.code, Some(5), "{}", refused.log);
    let line = refused
        .log
        .rsplit_once("add this to the pipeline: `")
        .unwrap()
        .1
        .split_once('`')
        .unwrap()
        .0;
    assert!(
        line.starts_with("same_target: [{ was: \"doris://shop.orders@")
            && line.contains("now: \"doris://shop.orders@localhost:"),
        "{line}"
    );
    let same = renamed(&format!("  {line}\n"));
    let told = check(&same).await;
    assert_eq!(told.code, Some(0), "{told:?}");
    let end = run(&same, &[]).await;
    assert_eq!(
        (end.code, shop.rows("orders").await),
        (Some(0), RECORDS),
        "{}",
        end.log
    );
    let end = run(&renamed(""), &[]).await;
    assert_eq!(
        (end.code, shop.rows("orders").await),
        (Some(0), RECORDS),
        "the line can go: {}",
        end.log
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn another_front_end_of_the_same_cluster_makes_no_other_target() {
    let shop = Shop::open().await;
    shop.write("a.jsonl", 0);
    let alone = shop.pipeline("orders", "a.jsonl", "orders", "", "");
    shop.die_owing(&shop.config(std::slice::from_ref(&alone)))
        .await;
    let both = shop.config(&[shop.through_localhost(&alone, true)]);
    assert_eq!(check(&both).await.code, Some(0));
    let end = run(&both, &[]).await;
    assert_eq!(
        (end.code, shop.rows("orders").await),
        (Some(0), RECORDS),
        "{}",
        end.log
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_that_was_quiet_for_longer_than_a_target_remembers_labels_asks_unless_its_witness_is_there()
 {
    quiet(true).await;
    quiet(false).await;
}

async fn quiet(witness: bool) {
    let shop = Shop::open().await;
    let kept = Duration::from_secs(2);
    shop.write("a.jsonl", 0);
    let config = shop.config(&[shop.pipeline(
        "orders",
        "*.jsonl",
        "orders",
        "",
        &format!(", labels_kept: {}", kept.as_secs()),
    )]);
    let end = run(&config, &[]).await;
    assert!(end.code == Some(0), "{}", end.log);
    // As on another machine: nothing but the ledger is there.
    for file in std::fs::read_dir(shop.project.path())
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        if file
            .extension()
            .is_some_and(|extension| !witness && extension == "witness")
        {
            std::fs::remove_file(file).unwrap();
        }
    }
    tokio::time::sleep(kept + Duration::from_secs(1)).await;
    let end = run(&config, &[]).await;
    assert_eq!(
        (end.code, end.log.contains("ledger-may-be-older")),
        (Some(if witness { 0 } else { 5 }), !witness),
        "{}",
        end.log
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_answer_gives_up_nothing_that_is_owed_later() {
    let shop = Shop::open().await;
    let into = |table: &str| shop.config(&[shop.pipeline("orders", "*.jsonl", table, "", "")]);
    let answers = async |table: &str, code: &str| {
        let config = into(table);
        let before = log(&config);
        let end = run(&config, &[]).await;
        assert_eq!(end.code, Some(5), "{}", end.log);
        assert!(since(&end, &before).contains(code), "{}", end.log);
        answer(&config, "skip").await;
    };
    for round in 0..2 {
        shop.write(&format!("{round}.jsonl"), round * RECORDS);
        std::fs::remove_file(into("orders").with_extension("log")).ok();
        shop.die_owing(&into("orders")).await;
        assert_eq!(check(&into("others")).await.code, Some(8));
        answers("others", "unsettled-obligations").await;
        answers("others", "sink-gap").await;
        shop.write(&format!("{round}-more.jsonl"), (round + 2) * RECORDS);
        assert_eq!(run(&into("others"), &[]).await.code, Some(0));
        assert_eq!(
            (shop.rows("orders").await, shop.rows("others").await),
            (0, (round + 1) * RECORDS)
        );
        answers("orders", "sink-gap").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_that_comes_back_or_is_new_is_told_with_the_epochs_that_it_misses() {
    let project = Project::default();
    for folder in ["one", "two", "three"] {
        project.folder(folder);
    }
    let config = |sinks: &[&str]| {
        let sink = |name: &&str| {
            format!(
                "    {name}: {{ plugin: file, config: {{ directory: /out, prefix: o }}, grant: {{ \
                 folders: {{ /out: ./{name} }} }} }}\n"
            )
        };
        let sinks: String = sinks.iter().map(sink).collect();
        project.config(
            &paths::plugins(),
            &format!(
                "orders:\n  source: {{ file: {{ path: \"*.jsonl\", format: json }} }}\n  \
                 sinks:\n{sinks}"
            ),
        )
    };
    let add = |name: &str| project.write(name, "{\"id\":1}\n".repeat(10));
    let mut before = String::new();
    let mut start = async |sinks: &[&str]| {
        let mut end = run(&config(sinks), &[]).await;
        if since(&end, &before).contains("sink-gap") {
            assert_eq!(end.code, Some(5));
            answer(&config(sinks), "skip").await;
            end = run(&config(sinks), &[]).await;
        }
        assert_eq!(end.code, Some(0), "{}", end.log);
        let said = since(&end, &before).to_owned();
        before = end.log;
        said
    };
    add("a.jsonl");
    assert!(
        !start(&["one", "two"]).await.contains("sink two"),
        "nothing was read yet"
    );
    add("b.jsonl");
    assert!(!start(&["one"]).await.contains("WARN"));
    let words = "sink two was out of this pipeline for a while and gets records from epoch 3 on. \
                 It never gets epoch 2, read until ";
    let told = check(&config(&["one", "two"])).await;
    let file = format!(
        "ago: 10 records of {}, line 1, byte 0",
        project.join("b.jsonl").display()
    );
    assert!(
        told.code == Some(0) && told.stderr.contains(words) && told.stderr.contains(&file),
        "{told:?}"
    );
    add("c.jsonl");
    let said = start(&["one", "two"]).await;
    assert!(said.contains(words), "{said}");
    assert!(
        !start(&["one", "two"]).await.contains("sink two"),
        "it is said once"
    );

    let status = weir(&config(&["one", "two"]), &["status", "--json"])
        .await
        .json();
    let sinks = &status["pipelines"]["orders"]["sinks"];
    assert_eq!(
        (
            &sinks["one"]["complete_from_epoch"],
            &sinks["two"]["complete_from_epoch"]
        ),
        (&1.into(), &3.into()),
        "{status}"
    );

    let said = start(&["one", "two", "three"]).await;
    assert!(
        said.contains("sink three is new in this pipeline and gets records from epoch 4 on"),
        "{said}"
    );
}
