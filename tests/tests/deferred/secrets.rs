//! The secrets of the URL and of the headers reach the target, and nothing else.

use std::fs;

use data_encoding::HEXLOWER;
use weir_tests::host::{Host, says, weir};
use weir_tests::pipeline::edit;
use weir_tests::webhook::{Reply, Request};

use super::fixture::{Keys, Pipeline, WITH_LETTERS, files_below};

/// No name in the configuration tells the host that these are secret.
const IN_FILES: [(&str, &str); 3] = [
    ("path", "T0pathvalue9"),
    ("query", "q8queryvalue"),
    ("header", "h7headervalue"),
];
const IN_CONFIG: &str = "l6literalvalue";

/// An answer that quotes the head of its request.
fn echo(status: u16, request: &Request) -> Reply {
    Reply::status(
        status,
        &format!("echo of {} with {:?}", request.path, request.headers),
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn no_secret_reaches_the_log_the_status_the_ledger_or_a_refused_part() {
    let config = format!(
        "max_records: 10, headers: {{ X-One: 'Key ${{file:private/header}}', X-Two: {IN_CONFIG} }}"
    );
    let pipeline = Pipeline::with_files(Keys {
        head: "admin: 127.0.0.1:0",
        config: &config,
        ..WITH_LETTERS
    });
    let private = pipeline.project.folder("private");
    IN_FILES
        .iter()
        .for_each(|(name, secret)| fs::write(private.join(name), format!("{secret}\n")).unwrap());
    edit(
        &pipeline.config,
        "/orders'",
        "/hooks/${file:private/path}?sig=${file:private/query}'",
    );
    pipeline.webhook.reply(|number, request| match number {
        1 => Reply::DropAnswer,
        2 => echo(422, request),
        _ => echo(401, request),
    });

    let mut host = Host::start_as(
        "traced",
        &pipeline.config,
        &[],
        &[("WEIR_LOG", "debug,weir=trace,cranelift=info,wasmtime=info")],
    );
    host.runs_until("the ledger has the target's answer", async || {
        weir(&pipeline.config, &["status", "--json"])
            .await
            .stdout
            .contains("answered 401")
    })
    .await;
    let mut seen = String::new();
    for page in ["", "health", "metrics", "api/v1/status"] {
        let request = ureq::get(format!("http://{}/{page}", host.admin().await))
            .config()
            .http_status_as_error(false)
            .build();
        seen += &request.call().unwrap().body_mut().read_to_string().unwrap();
    }
    says(&seen, &["echo of ***"]);
    for command in [
        "check --connect --json",
        "status",
        "status --json",
        "epochs orders --json",
        "transactions orders --json",
    ] {
        seen += &format!(
            "{:?}",
            weir(&pipeline.config, &command.split(' ').collect::<Vec<_>>()).await
        );
    }
    assert!(host.kill().await);
    // An error in the configuration shows its line.
    edit(&pipeline.config, "X-Two", "X-Three: [], X-Two");
    seen += &format!("{:?}", weir(&pipeline.config, &["check"]).await);
    for file in files_below(pipeline.project.path())
        .iter()
        .filter(|file| **file != pipeline.config && !file.starts_with(&private))
    {
        seen += &String::from_utf8_lossy(&fs::read(file).unwrap());
    }

    says(&seen, &["DEBUG", "SQLite format 3", "refusals", "X-Three"]);
    let (sent, seen) = (
        format!("{:?}", pipeline.webhook.requests()[0]),
        seen.to_lowercase(),
    );
    for secret in IN_FILES
        .map(|(_, secret)| secret)
        .into_iter()
        .chain([IN_CONFIG])
    {
        assert!(sent.contains(secret), "{secret} was not sent");
        assert!(
            !seen.contains(&secret.to_lowercase())
                && !seen.contains(&HEXLOWER.encode(secret.as_bytes())),
            "{secret} is shown"
        );
    }
}
