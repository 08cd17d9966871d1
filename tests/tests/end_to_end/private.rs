//! Weir's own files, and an admin server that other machines can reach, show no record to others.

use std::os::unix::fs::PermissionsExt as _;

use weir_tests::host::Host;

use super::admin::get;
use super::job::{JSON, Job, OUT};

#[tokio::test(flavor = "multi_thread")]
async fn the_ledger_its_backup_and_a_windows_state_are_private() {
    let window = "time: at, steps: [window: { every: 1m, rows: { n: count }, late: drop }]";
    let job = Job::new(JSON, OUT, window);
    job.write("in/a", "{\"at\":\"2999-01-01T00:00:00Z\"}\n");
    job.run(0).await;
    let copy = job.project.join("weir-copy.db");
    job.weir(&["backup", copy.to_str().unwrap()], 0).await;
    let mut paths = job.files(".");
    paths.retain(|path| path.file_name().unwrap().to_string_lossy().contains(".db"));
    let mut checked = 0;
    while let Some(path) = paths.pop() {
        let mode = path.metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "{path:?}");
        checked += 1;
        paths.extend(
            path.read_dir()
                .into_iter()
                .flatten()
                .map(|it| it.unwrap().path()),
        );
    }
    assert!(checked >= 7, "{checked}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_admin_server_quotes_no_record_unless_that_is_asked_for() {
    for shows_values in [false, true] {
        let job = Job::new(
            JSON,
            OUT,
            "time: at, steps: [window: { every: 1m, rows: { n: count }, late: drop }]",
        );
        job.write("in/a", "{\"at\":\"top secret\"}\n");
        // The second pipeline keeps the host running.
        let more = format!(
            "  other: {{ source: {{ generate: {{ rate: 1 }} }}, sinks: {{ o: {{ plugin: file, \
             config: {{ directory: dead, prefix: o }} }} }} }}\n\
             admin: {{ listen: '127.0.0.1:0', remote: true, show_values: {shows_values} }}\n"
        );
        job.write("weir.yaml", job.read("weir.yaml") + &more);
        let mut host = Host::start(&job.config, &[]);
        let address = host.admin().await;
        host.runs_until("the pipeline has stopped", async || {
            get(&address, "/health").0 != 200
        })
        .await;
        for path in ["/pipelines/p", "/health", "/api/v1/status"] {
            let (_, body) = get(&address, path);
            assert_eq!(body.contains("top secret"), shows_values, "{body}");
            assert_eq!(body.contains("show_values"), !shows_values, "{body}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_remote_admin_server_shows_the_choices_of_a_question() {
    let job = Job::new(JSON, OUT, "");
    job.write("in/a", "{\"id\":1}\n");
    job.run(0).await;
    job.write("in/a", "{\"id\":2}\n");
    // The second pipeline keeps the host running.
    let more = "  other: { source: { generate: { rate: 1 } }, sinks: { o: { plugin: file, config: \
                { directory: dead, prefix: o } } } }\n\
                admin: { listen: '127.0.0.1:0', remote: true }\n";
    job.write("weir.yaml", job.read("weir.yaml") + more);
    let mut host = Host::start(&job.config, &[]);
    let address = host.admin().await;
    host.runs_until("the pipeline has stopped", async || {
        get(&address, "/health").0 != 200
    })
    .await;
    for path in ["/pipelines/p", "/health", "/api/v1/status"] {
        let (_, body) = get(&address, path);
        assert!(body.contains("show_values"), "{body}");
        assert!(body.contains("weir resolve p q-"), "{body}");
    }
}
