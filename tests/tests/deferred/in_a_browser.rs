//! The status page, as Chromium draws it.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;
use weir_tests::host::{Host, says, weir};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::webhook::{Reply, Webhook};

/// The options for a window as wide as a phone.
const PHONE: [&str; 2] = ["--width", "360"];

/// Opens a page with options of `scripts/browser.py`, and returns what it looks like in the end.
/// `meanwhile` runs when the page has loaded.
fn look(url: &str, options: &[&str], meanwhile: impl FnOnce()) -> Value {
    let mut browser = Command::new(paths::root().join("scripts/browser.py"))
        .arg(url)
        .args(options)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(browser.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "loaded");
    meanwhile();
    let page: Value = serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
    assert!(browser.wait().unwrap().success());
    assert_eq!(
        page["fits"], true,
        "the page is wider than the window: {page}"
    );
    page
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_a_waiting_and_a_healthy_pipeline_are_red_amber_and_green() {
    let (project, hooks) = (
        Project::default(),
        [("healthy", 200), ("waiting", 503), ("refused", 401)]
            .map(|(name, status)| (name, status, Webhook::start())),
    );
    project.write("in.txt", "a\nb\nc\n");
    let pipelines = hooks.each_ref().map(|&(name, status, ref hook)| {
        hook.reply(move |_, _| Reply::status(status, "<b>an answer</b>"));
        let source =
            "source: { file: { path: in.txt, follow: true } }, checkpoint: { interval: 100ms }";
        format!(
            "{name}: {{ {source}, sinks: {{ out: {{ {} }} }} }}\n",
            hook.sink("gzip: false")
        )
    });
    let mut host = Host::start(
        &project.config_with("admin: 127.0.0.1:0", &paths::plugins(), &pipelines.concat()),
        &[],
    );
    let url = format!("http://{}/", host.admin().await);
    let page = || {
        ureq::get(&url)
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap()
    };
    host.runs_until("each has its state", async || {
        let page = page();
        let without_delivery = page.matches("none yet").count();
        page.contains("records rejected for")
            && page.contains("answered 503")
            && without_delivery == 2
    })
    .await;
    let table = look(&url, &PHONE, || ());
    let expected = [
        (
            "refused",
            "rgb(192, 34, 43)",
            ["Waiting\n3, for", "401: <b>an answer</b>"],
        ),
        ("waiting", "rgb(146, 92, 0)", ["Delivered\n0", "503"]),
        (
            "healthy",
            "rgb(23, 117, 58)",
            ["Delivered\n3", "Waiting\n0"],
        ),
    ];
    let rows = table["parts"].as_array().unwrap();
    assert_eq!(rows.len(), expected.len());
    for (row, (name, colour, texts)) in rows.iter().zip(expected) {
        assert!(row["text"].as_str().unwrap().starts_with(name), "{row}");
        let page = look(&format!("{url}pipelines/{name}"), &PHONE, || ());
        says(page["text"].as_str().unwrap(), &texts);
        assert_eq!([&row["colour"], &page["parts"][0]["colour"]], [colour; 2]);
        assert!(page["charts"].as_u64() > Some(0), "{page}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_table_of_200_pipelines_can_be_searched_and_says_when_its_host_is_gone() {
    let project = Project::default();
    project.folder("out");
    // Each pipeline waits for its first CSV file, which costs little.
    let pipeline = |number| {
        format!(
            "shop-{number:03}: {{ source: {{ file: {{ path: 'in/{number}/*.csv', format: csv, \
             follow: true }} }}, sinks: {{ out: {{ plugin: file, config: {{ directory: /out, \
             prefix: shop-{number:03} }}, grant: {{ folders: {{ /out: ./out }} }} }} }} }}\n"
        )
    };
    let pipelines: String = (0..200).map(pipeline).collect();
    let config = project.config_with("admin: 127.0.0.1:0", &paths::plugins(), &pipelines);
    let host = Host::start(&config, &[]);
    let url = format!("http://{}/", host.admin().await);

    let all = look(
        &url,
        &["--wait-for", "Healthy pipelines: 200 of 200"],
        || (),
    );
    assert_eq!(all["parts"].as_array().unwrap().len(), 200);
    let options = [
        PHONE,
        ["--search", "SHOP-19"],
        ["--wait-for", "10 of 200 pipelines match"],
    ];
    let found = look(&url, &options.concat(), || ());
    assert_eq!(found["parts"].as_array().unwrap().len(), 10);
    assert_eq!(found["search"], "SHOP-19");
    look(&url, &["--wait-for", "The host does not respond"], || {
        host.terminate()
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_keeps_the_selected_text() {
    let project = Project::default();
    project.folder("out");
    let config = project.config_with(
        "admin: 127.0.0.1:0",
        &paths::plugins(),
        "busy: { source: { generate: { rate: 100 } }, checkpoint: { interval: 100ms }, sinks: { \
         out: { plugin: file, config: { directory: /out, prefix: o }, grant: { folders: { /out: \
         ./out } } } } }",
    );
    let host = Host::start(&config, &[]);
    let url = format!("http://{}/pipelines/busy", host.admin().await);
    host.says("generation raised").await;
    // The header shows the pause only after an update.
    let page = look(&url, &["--select", "--wait-for", "busy: paused"], || {
        let mut pause = Command::new(paths::binary("weir"));
        let paused = pause.args(["pause", "busy", "-c"]).arg(&config).output();
        assert!(paused.unwrap().status.success());
    });
    says(page["selected"].as_str().unwrap(), &["weir epochs busy"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_for_a_bad_record_leads_to_the_right_output() {
    let project = Project::default();
    let out = project.folder("out");
    let input = project.write("in.jsonl", "{\"n\":1}\n{\"n\":2}\n");
    let sink = |prefix: &str| {
        format!(
            "sinks: {{ out: {{ plugin: file, config: {{ directory: /out, prefix: {prefix} }}, \
             grant: {{ folders: {{ /out: ./out }} }} }} }}"
        )
    };
    let pipelines = format!(
        "events: {{ source: {{ file: {{ path: in.jsonl, format: json, validate: true, follow: true \
         }} }}, checkpoint: {{ interval: 100ms }}, {} }}\nother: {{ source: {{ file: {{ path: \
         'none/*', follow: true }} }}, {} }}",
        sink("events"),
        sink("other")
    );
    let config = project.config_with("admin: 127.0.0.1:0", &paths::plugins(), &pipelines);
    let mut host = Host::start(&config, &[]);
    let url = format!("http://{}/pipelines/events", host.admin().await);
    let delivered = || {
        let files = out.read_dir().unwrap().map(Result::unwrap);
        let visible = files.filter(|it| it.file_name().to_str().unwrap().starts_with("events"));
        let text = String::from_iter(visible.map(|it| std::fs::read_to_string(it.path()).unwrap()));
        let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
        lines.sort();
        lines
    };
    host.runs_until("two records arrive", async || delivered().len() == 2)
        .await;
    let mut file = std::fs::File::options().append(true).open(&input).unwrap();
    std::io::Write::write_all(&mut file, b"{\"n\": three\n{\"n\":4}\n").unwrap();

    let page = look(&url, &["--wait-for", "The pipeline has stopped"], || ());
    let advice = page["text"].as_str().unwrap().to_lowercase();
    says(&advice, &["line 3", "correct", "weir reload"]);
    let corrected = [1, 2, 3, 4].map(|n| format!("{{\"n\":{n}}}"));
    let edited = project.write("edited", corrected.join("\n") + "\n");
    std::fs::rename(edited, input).unwrap();
    assert_eq!(weir(&config, &["reload"]).await.code, Some(0));
    look(&url, &["--wait-for", "Delivered\n4"], || ());
    assert_eq!(delivered(), corrected);
}
