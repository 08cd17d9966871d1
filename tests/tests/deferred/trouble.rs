//! A pipeline that needs a person says so.

use weir_tests::host::{Host, eventually, says, signal, weir};
use weir_tests::webhook::Reply;

use super::fixture::{Keys, Pipeline, RECORDS, USUAL};

const SERVICE: Keys<'static> = Keys {
    head: "admin: 127.0.0.1:0\n",
    source: "file: { path: in/*, format: json, follow: true }",
    checkpoint: "interval: 100ms",
    ..USUAL
};

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_is_red_until_the_target_takes_the_part() {
    let pipeline = Pipeline::with_files(SERVICE);
    pipeline.webhook.reply(|_, _| Reply::status(503, "busy"));
    let host = Host::start(&pipeline.config, &[]);
    let address = host.admin().await;
    let get = |path: &str| {
        ureq::get(format!("http://{address}{path}"))
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap()
    };
    eventually("the page has the answer", async || {
        get("/").contains("busy")
    })
    .await;
    says(&get("/"), &[r#"<tbody class="troubled">"#]);

    pipeline.webhook.reply(|_, _| Reply::status(401, ""));
    eventually("it counts as refused", async || {
        get("/health").contains(r#""refused""#)
    })
    .await;
    let before = pipeline.repeats();
    eventually("the part is repeated", async || {
        says(
            &get("/"),
            &[r#"<tbody class="failed">"#, "records rejected for "],
        );
        pipeline.repeats() > before
    })
    .await;
    pipeline.webhook.accept();
    eventually("the reason goes", async || {
        !get("/health").contains("refused")
    })
    .await;
    says(
        &get("/metrics"),
        &["weir_sink_refused_seconds{pipeline=\"orders\",sink=\"out\"} 0.0\n"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_mistake_that_only_the_sink_sees_fails_the_check_and_the_reload() {
    let mut pipeline = Pipeline::with_files(SERVICE);
    let mut host = Host::start(&pipeline.config, &[]);
    host.runs_until("the records arrive", async || {
        pipeline.webhook.count() == RECORDS
    })
    .await;
    pipeline.configure(Keys {
        config: "timeout: 2m",
        ..SERVICE
    });
    let check = weir(&pipeline.config, &["check"]).await;
    assert!(
        check.code == Some(8) && check.stderr.contains("`timeout`"),
        "{check:?}"
    );
    signal(host.pid(), "HUP");
    host.says("the host keeps the old configuration").await;
    pipeline.add_file(RECORDS..RECORDS + 1);
    host.runs_until("one more arrives", async || {
        pipeline.webhook.count() > RECORDS
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_time_limit_ends_a_run_and_the_next_one_goes_on() {
    let pipeline = Pipeline::with_files(SERVICE);
    let late = weir(&pipeline.config, &["run", "--time-limit", "300ms"]).await;
    assert!(
        late.code == Some(9) && late.stderr.contains("time limit of 300ms"),
        "{late:?}"
    );
    pipeline.configure(USUAL);
    pipeline.command(&["run", "--time-limit", "1h"]).await;
    pipeline.assert_done();
}
