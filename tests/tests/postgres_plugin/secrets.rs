//! A password from a file: it logs in, a reload replaces it, and it shows up nowhere.

use std::path::Path;

use serde_json::json;
use weir_tests::database::{Database, ORDERS};
use weir_tests::host::{Host, says, signal, weir};
use weir_tests::pipeline::edit;
use weir_tests::project::Project;

const RECORDS: u64 = 20_000;
const NEW: &str = "a-second-password";

/// The log, the configuration and the ledger with its write-ahead log.
fn files(folder: &Path) -> String {
    let paths = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file());
    paths
        .map(|path| String::from_utf8_lossy(&std::fs::read(path).unwrap()).into_owned())
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_file_is_read_again_at_a_reload_and_is_in_no_log_output_or_ledger() {
    let (db, project) = (Database::default(), Project::default());
    db.table("orders", ORDERS, "prepared");
    project.folder("secrets");
    let secret = project.write("secrets/db", format!("\u{feff}{}\r\n", db.password));
    let source = format!("generate: {{ records: {RECORDS}, rate: 50 }}");
    let config = project.quick_config(
        &source,
        &db.sink(&json!({ "password": "${file:secrets/db}" })),
        "",
    );
    edit(&config, "pipelines:", "admin: 127.0.0.1:0\npipelines:");
    let mut host = Host::start_as(
        "traced",
        &config,
        &[],
        &[("WEIR_LOG", "debug,weir=trace,cranelift=info,wasmtime=info")],
    );
    host.runs_until("all its sessions are open", async || {
        db.count("orders") > 50
    })
    .await;

    std::fs::remove_file(&secret).unwrap();
    signal(host.pid(), "HUP");
    host.says("config-secret-file").await;

    let new = format!("{NEW} with \"quotes\", a \\ and ${{NO_VARIABLE}}");
    project.write("secrets/db", format!("{new}\n"));
    let mut seen = format!("{:?}", weir(&config, &["check", "--connect"]).await);
    says(&seen, &["password authentication failed"]);
    let changed = db
        .sql(&format!(
            "alter role current_user password '{new}'; select now()"
        ))
        .concat();
    signal(host.pid(), "HUP");
    host.says(r#"changed=["orders"]"#).await;
    host.runs_until("a new session writes", async || {
        db.sessions(&format!("backend_start > '{changed}' and query ~ 'copy'")) > 0
    })
    .await;

    for command in [
        "check",
        "check --connect",
        "check --connect --json",
        "status --json",
        "epochs orders --json",
        "transactions orders --json",
    ] {
        let end = weir(&config, &command.split(' ').collect::<Vec<_>>()).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        seen += &format!("{end:?}");
    }
    for page in ["", "metrics", "api/v1/status"] {
        seen += &ureq::get(format!("http://{}/{page}", host.admin().await))
            .call()
            .unwrap()
            .body_mut()
            .read_to_string()
            .unwrap();
    }
    assert!(host.kill().await);
    seen += &files(project.path());
    says(&seen, &["DEBUG", "SQLite format 3", "postgres-2"]);
    for password in [&db.password, NEW] {
        assert!(
            !seen.contains(password)
                && !seen.contains(&data_encoding::HEXLOWER.encode(password.as_bytes())),
            "{password}"
        );
    }
    edit(&config, ", rate: 50", "");
    project.run(0).await;
    db.assert_exactly_once("orders", RECORDS).await;
}
