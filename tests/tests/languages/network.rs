//! Each SDK reaches servers by TCP, TLS and HTTP, hands on all columns of a record, and shows the
//! place of a crash. The sinks are `tests/sdk-guests/network-*`.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, mpsc};

use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use weir_tests::host::{Host, says, weir};
use weir_tests::kafka::{Kafka, Record};
use weir_tests::pipeline::letters_into_files;
use weir_tests::project::Project;
use weir_tests::{letters, paths};

/// Answers one request on each connection, until the test ends.
pub(super) struct Server {
    pub(super) port: u16,
    pub(super) received: mpsc::Receiver<String>,
}

impl Server {
    /// With TLS, it writes its certificate to the project's `ca.pem`.
    pub(super) fn start(project: &Project, tls: bool) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, (sender, received)) = (listener.local_addr().unwrap().port(), mpsc::channel());
        let identity = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        project.write("ca.pem", identity.cert.pem());
        let key = PrivateKeyDer::Pkcs8(identity.signing_key.serialize_der().into());
        #[expect(deprecated, reason = "the build has only one provider of cryptography")]
        let config = Arc::new(
            ServerConfig::builder()
                .with_no_client_auth()
                .with_single_cert(vec![identity.cert.der().clone()], key)
                .unwrap(),
        );
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                // A broken connection shows as missing lines.
                let _ = if tls {
                    answer(
                        StreamOwned::new(ServerConnection::new(config.clone()).unwrap(), socket),
                        &sender,
                    )
                } else {
                    answer(socket, &sender)
                };
            }
        });
        Self { port, received }
    }
}

fn answer(stream: impl Read + Write, received: &mpsc::Sender<String>) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let head: Vec<String> = (&mut stream)
        .lines()
        .map_while(Result::ok)
        .take_while(|line| !line.is_empty())
        .collect();
    let (lines, answer) = if head.first().is_some_and(|line| line.starts_with("POST ")) {
        (
            body(&head, &mut stream)?
                .lines()
                .map(str::to_owned)
                .collect(),
            "HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok",
        )
    } else {
        (head, "ok\n")
    };
    lines.into_iter().for_each(|line| drop(received.send(line)));
    stream.get_mut().write_all(answer.as_bytes())?;
    stream.get_mut().flush()
}

/// The sinks know the length of their bodies, so they must send it.
fn body(head: &[String], stream: &mut impl Read) -> std::io::Result<String> {
    let length = head.iter().find_map(|line| {
        line.to_lowercase()
            .strip_prefix("content-length: ")?
            .parse()
            .ok()
    });
    std::io::read_to_string(stream.take(length.unwrap_or_else(|| panic!("no length in {head:?}"))))
}

fn pipeline(language: &str, source: &str, config: &str, grant: &str) -> String {
    let sink = format!("plugin: network-{language}, config: {{ {config} }}, grant: {{ {grant} }}");
    format!(
        "orders:\n  source: {{ {source} }}\n  delivery: at-least-once\n  sinks: {{ out: {{ {sink} \
         }} }}\n"
    )
}

async fn sends_records(language: &str) {
    let kafka = Kafka::shared();
    let topic = kafka.topic(1);
    let headers = vec![("a".into(), Some("1".into())), ("b".into(), None)];
    let full = Record {
        key: Some("k".into()),
        headers,
        ..Record::of("Grüße 你好 🦫")
    };
    // Longer than one write to a socket.
    let long = "x".repeat(200_000);
    kafka.write(
        &topic,
        [
            full,
            Record::of("reject"),
            Record {
                value: None,
                ..Record::of("")
            },
            Record::of(&long),
        ],
    );
    let time = Record::of("").timestamp;
    let expected = [
        format!("0\tk\t{time}\ta=1,b=-\tGrüße 你好 🦫"),
        format!("2\t-\t{time}\t\t-"),
        format!("3\t-\t{time}\t\t{long}"),
    ];
    let source = kafka.source(&format!("topics: [{topic}], format: opaque, follow: false"));
    for (via, scheme, tls) in [
        ("tcp", "", false),
        ("tls", "", true),
        ("http", "http://", false),
        ("http", "https://", true),
    ] {
        let project = Project::default();
        let (server, dead) = (Server::start(&project, tls), project.folder("dead"));
        let (address, kind) = (
            format!("localhost:{}", server.port),
            if via == "http" { "http" } else { "tcp" },
        );
        let (config, grant) = (
            format!("via: {via}, address: '{scheme}{address}'"),
            format!("{kind}: ['{address}'], ca_file: ca.pem"),
        );
        let pipeline = pipeline(language, &source, &config, &grant)
            + &format!("  dead_letter: {{ {} }}", letters_into_files());
        project.config(&paths::test_guests(), &pipeline);
        let log = project.run(0).await;
        assert!(
            log.lines()
                .any(|line| line.contains("WARN") && line.contains("opened")),
            "{log}"
        );
        // The standard libraries of the other two have no time zones.
        assert_eq!(
            log.contains("Shanghai has +0800"),
            ["go", "python"].contains(&language),
            "{log}"
        );
        let [letter] = &letters::in_folder(&dead)[..] else {
            panic!("one dead letter was expected: {log}")
        };
        assert_eq!((letter.record(), letter.reason()), (1, "asked to"));
        let split = letter.0["split"].as_str().unwrap();
        let received: Vec<String> = server.received.try_iter().collect();
        assert_eq!(
            received,
            expected.each_ref().map(|line| format!("{split}:{line}")),
            "{via} {scheme}"
        );
    }
}

async fn sees_columns(language: &str) {
    let (project, topic) = (Project::default(), Kafka::shared().topic(1));
    let record = r#"{"schema":{"type":"struct","fields":[{"field":"größe","type":"int32","optional":true,"default":1}]},"payload":{}}"#;
    Kafka::shared().write(&topic, [Record::of(record)]);
    let source = Kafka::shared().source(&format!(
        "topics: [{topic}], format: connect-json, follow: false, metadata: {{ offset: at }}"
    ));
    let address = format!("'127.0.0.1:{}'", Server::start(&project, false).port);
    let pipeline = pipeline(
        language,
        &source,
        &format!("via: tcp, address: {address}"),
        &format!("tcp: [{address}]"),
    );
    let config = project.config(
        &paths::test_guests(),
        &(pipeline + "  types: { id: uuid key, tags: list<int> required }"),
    );
    says(
        &weir(&config, &["check", "--connect", "--ddl"]).await.stdout,
        &["\nplanned;"],
    );
    says(
        &project.run(0).await,
        &[
            "größe: int 0010",
            "at: long 0001",
            "id: uuid 1100",
            "tags: list<int> 1000",
        ],
    );
}

/// The log must name the line of the sink's source that has the text `marker`.
async fn shows_the_place_of_a_crash(language: &str, file: &str, marker: &str) {
    let source = std::fs::read_to_string(
        paths::root().join(format!("tests/sdk-guests/network-{language}/{file}")),
    )
    .unwrap();
    let line = source
        .lines()
        .position(|line| line.contains(marker))
        .unwrap()
        + 1;
    let project = Project::default();
    project.write("in.txt", "crash\n");
    let address = format!("'127.0.0.1:{}'", Server::start(&project, false).port);
    let pipeline = pipeline(
        language,
        "file: { path: in.txt, format: lines }",
        &format!("via: tcp, address: {address}"),
        &format!("tcp: [{address}]"),
    );
    let host = Host::start(&project.config(&paths::test_guests(), &pipeline), &[]);
    host.says(&format!("{file}:{line}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_c_uses_the_network_and_names_its_bug() {
    sends_records("c").await;
    sees_columns("c").await;
    shows_the_place_of_a_crash("c", "sink.c", "assert(!weir_equals").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_go_uses_the_network_and_names_its_bug() {
    sends_records("go").await;
    sees_columns("go").await;
    shows_the_place_of_a_crash("go", "sink.go", "asked to crash").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_python_uses_the_network_and_names_its_bug() {
    sends_records("python").await;
    sees_columns("python").await;
    shows_the_place_of_a_crash("python", "sink.py", "asked to crash").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sink_in_typescript_uses_the_network_and_names_its_bug() {
    sends_records("typescript").await;
    sees_columns("typescript").await;
    shows_the_place_of_a_crash("typescript", "sink.ts", "asked to crash").await;
}
