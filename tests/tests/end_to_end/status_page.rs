//! The status page, and the metrics of each sink.

use std::fs::File;
use std::io::Write as _;

use weir_tests::host::{Host, eventually, says, weir};
use weir_tests::letters::poisoned;
use weir_tests::orders;
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

use crate::end_to_end::admin::{get, metric, serve_admin};
use crate::end_to_end::fixture::{files_config, files_show};
use crate::end_to_end::letters::Pipeline;

const ORDERS_PAGE: &str = "/pipelines/orders";
const FOLLOWED: &str = "file: { path: in/*.jsonl, format: json, follow: true }";

#[tokio::test(flavor = "multi_thread")]
async fn each_sink_shows_its_own_lag_commits_and_dead_letters() {
    let pipeline = Pipeline::into_doris(FOLLOWED, "interval: 200ms", "").await;
    let doris = pipeline.emulator.as_ref().unwrap();
    pipeline.project.write(
        "in/1.jsonl",
        [orders::lines(10).await, poisoned(1), b"\n{\"id".to_vec()].concat(),
    );
    serve_admin(&pipeline.config);
    doris.fail_commits(true).await;
    let host = pipeline.host();
    let admin = host.admin().await;
    let of = |sink: &str| {
        [
            "records_committed_total",
            "lag_records",
            "dead_letters_total",
        ]
        .map(|name| {
            metric(
                &admin,
                &format!(r#"weir_sink_{name}{{pipeline="orders",sink="{sink}"}}"#),
            )
            .unwrap_or(-1.0)
        })
    };
    let stalled = [[0.0, 10.0, 1.0], [11.0, 0.0, 0.0], [1.0, 0.0, 0.0]];
    eventually("only Doris lags", async || {
        ["doris", "archive", "dead_letter"].map(of) == stalled
    })
    .await;
    eventually("half a line is unread", async || {
        metric(&admin, r#"weir_source_lag_bytes{pipeline="orders"}"#) == Some(4.0)
    })
    .await;
    for text in [
        "has a pending commit in sink <b>doris</b>, with 10 records",
        "<dt>Delivered</dt><dd>0<",
        "<dt>Waiting</dt><dd>10, for ",
        "Lag, last 5 minutes",
        "Time left: <b>59m",
        "<dt>New dead letters</dt><dd>1<",
        "weir explain plugin-unavailable",
        "repeated for",
        r#"<td class="number">pending</td>"#,
        "Newest dead letters",
        "<code>weir letters orders</code>",
    ] {
        eventually(text, async || get(&admin, ORDERS_PAGE).1.contains(text)).await;
    }
    // Delivered, dead letters and waiting.
    for (sink, counts) in [(" doris ", " 0 1 10 "), (" archive ", " 11 1 0")] {
        eventually(counts, async || {
            let status = weir(&pipeline.config, &["status"]).await.stdout;
            status.lines().any(|row| {
                row.contains(sink)
                    && row
                        .split_whitespace()
                        .collect::<Vec<_>>()
                        .join(" ")
                        .contains(counts)
            })
        })
        .await;
    }
    doris.fail_commits(false).await;
    eventually("Doris has caught up", async || {
        of("doris") == [10.0, 0.0, 1.0]
    })
    .await;
    eventually("the page has no pending commit", async || {
        let (_, page) = get(&admin, ORDERS_PAGE);
        !page.contains("has a pending commit in sink") && !page.contains(">pending<")
    })
    .await;
    // The error stays on the page after the outage.
    says(
        &get(&admin, ORDERS_PAGE).1,
        &["weir explain plugin-unavailable", "repeated for"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_is_repeated_after_a_failure_counts_once() {
    let project = Project::default();
    let source = "file: { path: a.jsonl, format: json, follow: true, validate: true }";
    let config = files_config(&project, source);
    let records = orders::lines(20).await;
    let input = project.write("a.jsonl", &records);
    let run = weir(&config, &["run", "--json"]);
    // The ledger learns of a commit only with the next checkpoint, or after a second.
    let fail_soon_after_the_commit = async {
        files_show(&project, 20).await;
        let mut file = File::options().append(true).open(&input).unwrap();
        file.write_all(b"no json\n").unwrap();
    };
    let (end, ()) = tokio::join!(run, fail_soon_after_the_commit);
    assert_eq!(end.code, Some(5), "{end:?}");
    let summary = end.json();
    let sinks = summary["pipelines"]["orders"]["sinks"].as_object().unwrap();
    assert_eq!(
        Vec::from_iter(sinks.values().map(|sink| &sink["committed"])),
        [20]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_pipeline_comes_first_with_its_remedy_and_foreign_text_stays_text() {
    let pipeline = Pipeline::into_files(FOLLOWED, "interval: 200ms", "");
    pipeline.project.write("<img src=x> & co.bad", "no json\n");
    let failing = "pipelines:\n  wrong: { source: { file: { path: '*.bad', format: json, \
                   validate: true } }, sinks: { files: { plugin: file, config: { directory: /out, \
                   prefix: wrong }, grant: { folders: { /out: ./out } } } } }\n";
    edit(&pipeline.config, "pipelines:\n", failing);
    serve_admin(&pipeline.config);
    let host = pipeline.host();
    let admin = host.admin().await;
    eventually("it has stopped", async || get(&admin, "/health").0 == 503).await;
    for path in ["/", "/pipelines/wrong"] {
        let (_, page) = get(&admin, path);
        assert!(
            page.contains("&lt;img src=x&gt; &amp; co.bad") && !page.contains("<img"),
            "{page}"
        );
    }
    for (path, status) in [("/?q=%22%3E%3Cimg%3E", 200), ("/pipelines/%3Cimg%3E", 404)] {
        let (found, page) = get(&admin, path);
        assert!(
            found == status && page.contains("&lt;img&gt;") && !page.contains("<img"),
            "{page}"
        );
    }
    says(
        &get(&admin, "/pipelines/wrong").1,
        &["What to do", "weir explain source-"],
    );
    let (_, page) = get(&admin, "/");
    let order = [
        "Pipelines with problems: 1 of 2",
        "pipelines/wrong",
        "pipelines/orders",
    ];
    assert!(
        order
            .map(|text| page
                .find(text)
                .unwrap_or_else(|| panic!("{text} is not in {page}")))
            .is_sorted(),
        "{page}"
    );
    let paused = get(&admin, "/?paused").1;
    assert!(page.contains("refresh") && !paused.contains("refresh"));
    says(&paused, &["Updates are stopped"]);

    // The search survives a visit to a pipeline, and a slash after its name does no harm.
    says(&get(&admin, "/?q=or").1, &["pipelines/orders?q=%6F%72"]);
    says(&get(&admin, "/pipelines/orders?q=or").1, &["../?q=%6F%72"]);
    says(
        &get(&admin, "/pipelines/orders/").1,
        &["Recent checkpoints"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_shows_the_throughput_and_the_newest_epoch() {
    let pipeline = Pipeline::into_files(FOLLOWED, "interval: 200ms", "");
    pipeline
        .project
        .write("in/1.jsonl", orders::lines(100).await);
    serve_admin(&pipeline.config);
    let host = pipeline.host();
    let admin = host.admin().await;
    let figure = |name: &str| -> Option<f64> {
        let (_, page) = get(&admin, ORDERS_PAGE);
        page.split_once(&format!("<dt>{name}</dt><dd>"))?
            .1
            .split_once('<')?
            .0
            .parse()
            .ok()
    };
    eventually("the page shows a rate", async || {
        figure("Records/s").is_some_and(|rate| rate > 0.0 && rate <= 100.0)
    })
    .await;
    eventually("the page shows the ledger's newest epoch", async || {
        let decided = weir(&pipeline.config, &["status", "--json"]).await.json()["pipelines"]
            ["orders"]["head"]["epoch"]
            .as_f64();
        decided >= Some(1.0) && figure("Last checkpoint") == decided
    })
    .await;

    host.terminate();
    host.wait().await;
    let host = Host::start_as("second", &pipeline.config, &[], &[]);
    let admin = host.admin().await;
    eventually("the page shows the earlier deliveries", async || {
        let (_, page) = get(&admin, ORDERS_PAGE);
        page.contains("orders: running")
            && !page.contains("<dt>Delivered</dt><dd>0</dd>")
            && !page.contains("<dt>Last delivery</dt><dd>none")
    })
    .await;
}
