//! Each row of docs/reference/libraries.md is true. The sinks are `tests/sdk-guests/libraries-*`,
//! and `library-results.txt` in that folder has a copy of the rows. The module `rust` makes its
//! own sink.

mod rust;

use std::path::PathBuf;
use std::process::Command;

use serde_json::json;
use weir_tests::clickhouse::{self, ClickHouse};
use weir_tests::database::Database;
use weir_tests::host::{Host, PATIENCE, says, weir};
use weir_tests::mysql::Flavor;
use weir_tests::project::Project;
use weir_tests::s3::Store;
use weir_tests::script::{Served, script};
use weir_tests::valkey::Valkey;
use weir_tests::webhook::{Reply, Webhook};
use weir_tests::{orders, paths, sql};

use super::network::Server;

const TEXT: &str = "Grüße";

/// What a library talks to.
#[derive(Clone)]
struct Target {
    url: String,
    address: String,
    ca_file: Option<PathBuf>,
}

impl Target {
    fn at(start: &str, address: &str, path: &str) -> Self {
        Self {
            url: format!("{start}{address}{path}"),
            address: address.to_owned(),
            ca_file: None,
        }
    }

    fn none() -> Self {
        Self::at("", "127.0.0.1:1", "")
    }

    fn https(project: &Project) -> Self {
        let address = format!("localhost:{}", Server::start(project, true).port);
        Self {
            ca_file: Some(project.join("ca.pem")),
            ..Self::at("https://", &address, "/")
        }
    }

    /// For a server whose script has written its certificates into the project's folder.
    fn with_tls(start: &str, server: &Served, path: &str, project: &Project) -> Self {
        let address = server.address.replace("127.0.0.1", "localhost");
        Self {
            ca_file: Some(project.join("ca.pem")),
            ..Self::at(start, &address, path)
        }
    }

    fn without_ca_file(&self) -> Self {
        Self {
            ca_file: None,
            ..self.clone()
        }
    }

    fn bucket() -> Self {
        let bucket = Store::MinIo.bucket();
        Self::at("http://", &bucket.address(), &format!("/{}", bucket.name))
    }

    fn database<P: sql::Product>(db: &sql::Database<P>) -> Self {
        let (_, address) = db.config(&json!({ "host": "localhost" }));
        Self::at(
            &format!("{}://{}:{}@", P::PLUGIN, db.name, db.password),
            &address,
            &format!("/{}", db.name),
        )
    }

    fn postgres(db: &Database) -> Self {
        Self {
            ca_file: Some(db.folder().join("ca.pem")),
            ..Self::database(db)
        }
    }
}

/// For a product whose server the tests lack. It answers only the requests to `path` that hold
/// [`TEXT`].
fn stand_in(path: &'static str, reply: Reply) -> Webhook {
    let webhook = Webhook::start();
    webhook.reply(move |_, request| {
        match request.path.starts_with(path) && request.text().contains(TEXT) {
            true => reply.clone(),
            false => Reply::status(400, "an unexpected request"),
        }
    });
    webhook
}

fn sink(language: &str, library: &str, target: &Target) -> serde_json::Value {
    let mut grant = json!({ "tcp": [target.address], "http": [target.address] });
    if let Some(file) = &target.ca_file {
        grant["ca_file"] = json!(file);
    }
    json!({
        "plugin": format!("libraries-{}", language.to_lowercase()),
        "config": { "library": library, "url": target.url },
        "grant": grant,
    })
}

/// Opens the sink once. Returns whether that succeeded, and all that Weir said.
async fn open(language: &str, library: &str, target: &Target) -> (bool, String) {
    let sink = sink(language, library, target);
    let pipeline = format!(
        "orders: {{ source: {{ generate: {{}} }}, delivery: at-least-once, sinks: {{ out: {sink} \
         }} }}"
    );
    let project = Project::default();
    let config = project.config(&paths::test_guests(), &pipeline);
    let end = weir(&config, &["check", "--connect"]).await;
    (end.code == Some(0), end.stdout + &end.stderr)
}

/// Returns the library and the claimed result of each row of a language.
fn rows(language: &str) -> Vec<(String, String)> {
    let file = paths::root().join("tests/sdk-guests/library-results.txt");
    let mut rows = Vec::new();
    for line in std::fs::read_to_string(file).unwrap().lines() {
        if let Some(row) = line.strip_prefix(&format!("{language} | ")) {
            let (library, claim) = row.split_once(" | ").unwrap();
            rows.push((library.to_owned(), claim.to_owned()));
        }
    }
    rows
}

async fn rows_are_true(language: &str, trial: impl Fn(&str) -> (Target, &'static str)) {
    claims_are_true(language, &rows(language), trial).await;
}

/// `trial` gives a library's target, and the result that the sink must log.
async fn claims_are_true(
    language: &str,
    rows: &[(String, String)],
    trial: impl Fn(&str) -> (Target, &'static str),
) {
    let mut wrong = Vec::new();
    for (library, claim) in rows {
        let (target, result) = trial(library);
        let works = claim == "works";
        let expected = match works {
            true => format!("result: {result}"),
            false => claim.clone(),
        };
        let (has_opened, said) = open(language, library, &target).await;
        if has_opened != works || !said.contains(&expected) {
            wrong.push(format!("{library}: {said}"));
        }
    }
    assert!(!rows.is_empty() && wrong.is_empty(), "{}", wrong.join("\n"));
}

/// The target is a server with TLS, whose authority this takes out of the grant.
async fn an_unknown_authority_is_refused(language: &str, library: &str, target: &Target) {
    let (_, said) = open(language, library, &target.without_ca_file()).await;
    says(&said, &["plugin-refused", "ca_file"]);
}

async fn an_empty_post_has_a_length(language: &str, library: &str) {
    let webhook = Webhook::start();
    webhook.reply(|_, _| Reply::status(204, ""));
    let target = Target::at("http://", &webhook.address, "/commit");
    says(&open(language, library, &target).await.1, &["result: 204"]);
    assert_eq!(webhook.requests()[0].header("content-length"), Some("0"));
}

async fn statuses_have_their_kinds(language: &str, library: &str) {
    let webhook = Webhook::start();
    for (status, kind) in [(401, "plugin-refused"), (503, "plugin-unavailable")] {
        webhook.reply(move |_, _| Reply::status(status, ""));
        let (_, said) = open(
            language,
            library,
            &Target::at("http://", &webhook.address, "/private-path"),
        )
        .await;
        assert!(
            said.contains(kind) && !said.contains("private-path"),
            "{library}: {said}"
        );
    }
}

/// One test, because each host would compile the large plugin for itself.
#[tokio::test(flavor = "multi_thread")]
async fn the_libraries_of_python() {
    let (project, postgres, mariadb, valkey) = (
        Project::default(),
        Database::default(),
        Flavor::MariaDb.database(),
        Valkey::start(),
    );
    let [mosquitto, rabbitmq] = ["mosquitto", "rabbitmq"]
        .map(|broker| Served::start(script("broker.sh").args(["serve", broker])));
    let headers = vec![
        ("content-type", "application/json".to_owned()),
        ("x-elastic-product", "Elasticsearch".to_owned()),
    ];
    let elasticsearch = stand_in(
        "/words/_bulk",
        Reply::Answer(200, headers, r#"{"errors":false}"#.to_owned()),
    );
    let mqtt = Target::at("mqtt://", &mosquitto.address, "");
    let of_nats = Project::default();
    let nats_server = Served::start(
        script("broker.sh")
            .args(["serve", "nats"])
            .arg(of_nats.path()),
    );
    let nats = Target::with_tls("tls://", &nats_server, "", &of_nats);
    rows_are_true("Python", |library| match library {
        "asyncio" => (Target::https(&project), "ok+ok"),
        "nats-py" => (nats.clone(), "0 messages"),
        "amqp" | "pika" => (Target::at("amqp://", &rabbitmq.address, ""), TEXT),
        "elasticsearch" => (Target::at("http://", &elasticsearch.address, ""), "False"),
        "paho-mqtt" => (mqtt.clone(), TEXT),
        "boto3" => (Target::bucket(), TEXT),
        "aiohttp" | "httpx" | "requests" | "urllib3" => (Target::https(&project), "ok"),
        "pg8000" | "SQLAlchemy" => (Target::postgres(&postgres), "true"),
        "PyMySQL" => (Target::database(&mariadb), TEXT),
        "redis" => (Target::at("redis://", &valkey.address, ""), TEXT),
        "python-dateutil" | "tzdata" => (Target::none(), "CEST"),
        _ => (Target::none(), TEXT),
    })
    .await;
    for library in ["aiohttp", "httpx", "httpx with asyncio", "requests"] {
        statuses_have_their_kinds("Python", library).await;
        an_unknown_authority_is_refused("Python", library, &Target::https(&project)).await;
    }
    let (_, said) = open("Python", "httpx with asyncio", &Target::https(&project)).await;
    says(&said, &["result: ok"]);
    let (_, said) = open("Python", "requests with NaN", &Target::https(&project)).await;
    says(&said, &["plugin-broken", "JSON has no NaN"]);
    an_empty_post_has_a_length("Python", "urllib without a body").await;
    asyncio_leaves_no_work_behind(&nats).await;
    jetstream_gets_each_record(&nats).await;
    says(
        &open(
            "Python",
            "pika",
            &Target::at("amqp://", &rabbitmq.address, ""),
        )
        .await
        .1,
        &["Use amqp"],
    );
    says(
        &open("Python", "paho-mqtt in a thread", &mqtt).await.1,
        &["needs threads", "`loop` in place of"],
    );
    sqlite_rolls_back_after_a_kill().await;
}

async fn asyncio_leaves_no_work_behind(nats: &Target) {
    let (_, said) = open("Python", "asyncio without await", nats).await;
    says(
        &said,
        &["plugin-broken", "async_trials.py:", "Await each task"],
    );
    let (_, said) = open("Python", "nats-py without close", nats).await;
    says(&said, &["plugin-broken", "Close the client"]);

    let server = Server::start(&Project::default(), false);
    let target = Target::at("tcp://", &format!("localhost:{}", server.port), "");
    let (has_opened, said) = open("Python", "asyncio without drain", &target).await;
    assert!(has_opened, "{said}");
    let line = server.received.recv_timeout(PATIENCE).unwrap();
    assert_eq!(line.len(), TEXT.len() * 100_000);
}

/// The sink keeps one event loop and one connection across the calls of many checkpoints.
async fn jetstream_gets_each_record(nats: &Target) {
    let project = Project::default();
    let sink = sink("Python", "nats-py", nats);
    let pipeline = format!(
        "orders: {{ source: {{ generate: {{ records: 1000 }} }}, checkpoint: {{ records: 100 }}, \
         sinks: {{ out: {sink} }} }}"
    );
    project.config(&paths::test_guests(), &pipeline);
    let log = project.run(0).await;
    assert!(!log.contains("plugin-"), "{log}");
    says(
        &open("Python", "nats-py", nats).await.1,
        &["result: 1000 messages"],
    );
}

async fn sqlite_rolls_back_after_a_kill() {
    let project = Project::default();
    let file = project.folder("out").join("a.db");
    let config = |records: u64, pause: &str| {
        let grant = format!("folders: {{ /out: ./out }}, env: {{ PAUSE: '{pause}' }}");
        let sink = format!(
            "plugin: libraries-python, config: {{ library: sqlite3, url: /out/a.db }}, grant: {{ \
             {grant} }}"
        );
        project.config(
            &paths::test_guests(),
            &format!(
                "orders: {{ source: {{ generate: {{ records: {records} }} }}, sinks: {{ out: {{ \
                 {sink} }} }} }}"
            ),
        )
    };
    let script = "import sqlite3, sys\nfor line, in sqlite3.connect(sys.argv[1], \
                  0).execute('select line from records'): print(line.decode())";
    let read = || {
        Command::new("python3")
            .args(["-c", script])
            .arg(&file)
            .output()
            .unwrap()
    };
    config(100, "");
    project.run(0).await;
    let mut host = Host::start(&config(200, "50"), &[]);
    host.says("inside a transaction").await;
    says(
        &String::from_utf8_lossy(&read().stderr),
        &["database is locked"],
    );
    assert!(
        host.kill().await
            && project.join("out/a.db.lock").is_dir()
            && project.join("out/a.db-journal").is_file()
    );
    config(200, "");
    project.run(0).await;
    assert_eq!(
        String::from_utf8(read().stdout),
        String::from_utf8(orders::lines(200).await)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_libraries_of_typescript() {
    let (project, clickhouse) = (Project::default(), ClickHouse::start());
    let (influx, json) = (
        stand_in("/api/v2/write?", Reply::status(204, "")),
        vec![("content-type", "application/json".to_owned())],
    );
    let qdrant = stand_in(
        "/collections/words/points?",
        Reply::Answer(200, json, r#"{"result":{"status":"completed"}}"#.to_owned()),
    );
    rows_are_true("TypeScript", |library| match library {
        "@influxdata/influxdb-client" => (Target::at("http://", &influx.address, ""), "closed"),
        "@qdrant/js-client-rest" => (Target::at("http://", &qdrant.address, ""), "completed"),
        "@clickhouse/client-web" => (
            Target::at(
                &format!("http://weir:{}@", clickhouse::PASSWORD),
                &clickhouse.address,
                "",
            ),
            TEXT,
        ),
        "aws4fetch" => (Target::bucket(), TEXT),
        "axios" | "fetch" => (Target::https(&project), "ok"),
        "dayjs" => (Target::none(), "02-29"),
        "moment-timezone" => (Target::none(), "CEST"),
        "uuid" | "zod" => (Target::none(), "true"),
        _ => (Target::none(), TEXT),
    })
    .await;
    assert_eq!(influx.requests().len(), 1);
    statuses_have_their_kinds("TypeScript", "fetch").await;
    says(
        &open("TypeScript", "fetch without await", &Target::none())
            .await
            .1,
        &["`fetch` was pending"],
    );
    says(
        &open("TypeScript", "timeZone", &Target::none()).await.1,
        &["no time zone Asia/Shanghai", "sink.ts:"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn the_libraries_of_go() {
    let (postgres, mariadb) = (Database::default(), Flavor::MariaDb.database());
    let (user, address) = (&mariadb.name, Target::database(&mariadb).address);
    rows_are_true("Go", |library| match library {
        "pgx" => (Target::postgres(&postgres), "true"),
        _ => (
            Target::at(
                &format!("{user}:{}@tcp(", mariadb.password),
                &address,
                &format!(")/{user}"),
            ),
            TEXT,
        ),
    })
    .await;
    says(
        &open("Go", "pgx", &Target::database(&postgres)).await.1,
        &["plugin-refused", "`grant.ca_file`"],
    );
    says(
        &open("Go", "pgx without LookupFunc", &Target::postgres(&postgres))
            .await
            .1,
        &["weirnet.LookupHost"],
    );
}
