//! TLS, logins, rights and grants, and what `weir check --connect` says when one is missing.

use std::sync::LazyLock;

use weir_tests::host::{Host, weir};
use weir_tests::kafka::{Kafka, Pipe, Record, unique_name};

use crate::kafka::says;

pub(crate) static SECURE: LazyLock<Kafka> = LazyLock::new(|| Kafka::start(&["--secure"]));
const CA: &str = "ca_file: ca.pem";
const CERTIFICATE: &str = "ca_file: ca.pem, cert_file: client.pem, key_file: client.key";

fn password() -> String {
    std::fs::read_to_string(SECURE.folder.join("password")).unwrap()
}

fn login(mechanism: &str, user: &str, password: &str) -> String {
    format!("tls: true, sasl: {{ mechanism: {mechanism}, user: {user}, password: '{password}' }}")
}

pub(crate) fn secure_pipe() -> Pipe<'static> {
    let pipe = Pipe::new(&SECURE);
    for file in ["ca.pem", "client.pem", "client.key"] {
        std::fs::copy(SECURE.folder.join(file), pipe.project.join(file)).unwrap();
    }
    pipe
}

/// A source and a sink that go through a listener with these keys and certificates.
fn ends(pipe: &Pipe<'_>, broker: &str, keys: &str, files: &str) -> [String; 2] {
    [
        format!(
            "kafka: {{ brokers: ['{broker}'], topics: [{}], follow: false, {keys}, {files} }}",
            pipe.input
        ),
        format!(
            "plugin: kafka, config: {{ brokers: ['{broker}'], topic: {}, {keys} }}, grant: {{ \
             tcp: ['{broker}'], {files} }}",
            pipe.output
        ),
    ]
}

pub(crate) async fn check(pipe: &Pipe<'_>, source: &str, sink: &str, passes: bool) -> String {
    let end = weir(&pipe.config_of(source, sink, ""), &["check", "--connect"]).await;
    assert_eq!(end.code == Some(0), passes, "{end:?}");
    end.stdout + &end.stderr
}

#[tokio::test(flavor = "multi_thread")]
async fn each_login_and_a_client_certificate_work_over_tls_with_a_private_authority() {
    let pipe = secure_pipe();
    let logins = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
        .map(|mechanism| (1, login(mechanism, "weir", &password()), CA));
    for (listener, keys, files) in
        logins
            .into_iter()
            .chain([(0, "tls: true".to_owned(), CERTIFICATE)])
    {
        SECURE.write(
            &pipe.input,
            (0..1500).map(|number| Record::of(format!("{number:01000}"))),
        );
        let [source, sink] = ends(&pipe, &SECURE.secure[listener], &keys, files);
        pipe.config_of(&source, &sink, "");
        assert!(!pipe.run_as_configured(0).await.contains(&password()));
    }
    assert_eq!(
        pipe.numbers(),
        (0..6000).map(|number| number % 1500).collect::<Vec<_>>()
    );
}

mod servers_long {
    use super::*;
    use crate::end_to_end::admin::{get, serve_admin};

    fn change_password(kafka: &Kafka, password: &str) {
        let user = "--entity-type users --entity-name weir";
        let setting = format!("SCRAM-SHA-512=[password={password}]");
        kafka.tool(
            &format!("ConfigCommand --alter {user} --add-config {setting}"),
            "",
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_pattern_shows_a_rejected_password_and_finds_its_topics_with_the_new_one() {
        let kafka = Kafka::start(&["--secure"]);
        let pipe = Pipe::new(&kafka);
        for file in ["ca.pem", "password"] {
            std::fs::copy(kafka.folder.join(file), pipe.project.join(file)).unwrap();
        }
        let source = format!(
            "kafka: {{ brokers: ['{}'], discover_every: 1s, {}, {CA} }}",
            kafka.secure[1],
            login("SCRAM-SHA-512", "weir", "${file:password}")
        );
        let config = pipe.config_of(&source, &pipe.sink(""), "each: 'shop.*'");
        serve_admin(&config);
        let mut host = Host::start(&config, &[]);
        let admin = host.admin().await;
        change_password(&kafka, "second-password");
        kafka.write(&kafka.create("shop.items", 1, &[]), [Record::of(1)]);
        host.runs_until("the health shows the rejection", async || {
            get(&admin, "/health").1.contains("kafka-refused")
        })
        .await;
        pipe.project.write("password", "second-password");
        pipe.shows(1).await;
        host.runs_until("the rejection is gone", async || {
            !get(&admin, "/health").1.contains("kafka-refused")
        })
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn the_sources_password_changes_in_either_order_of_file_and_broker() {
        let kafka = Kafka::start(&["--secure"]);
        let pipe = Pipe::new(&kafka);
        for file in ["ca.pem", "password"] {
            std::fs::copy(kafka.folder.join(file), pipe.project.join(file)).unwrap();
        }
        let keys = login("SCRAM-SHA-512", "weir", "${file:password}");
        let [source, _] = ends(&pipe, &kafka.secure[1], &keys, CA);
        let config = pipe.config_of(&source.replace("follow: false, ", ""), &pipe.sink(""), "");
        let change_broker = |password| change_password(&kafka, password);
        let delivers = async |number: usize| {
            kafka.write(&pipe.input, [Record::of(number)]);
            pipe.shows(number).await;
        };
        let host = Host::start(&config, &["--watch"]);
        delivers(1).await;

        pipe.project.write("password", "second-password");
        host.says("reload-refused").await;
        delivers(2).await;
        change_broker("second-password");
        host.says(r#"changed=["orders"]"#).await;
        delivers(3).await;

        change_broker("third-password");
        kafka.kill(1);
        kafka.restart(1);
        host.says(r#"code="kafka-refused""#).await;
        pipe.project.write("password", "third-password");
        delivers(4).await;
        assert_eq!(pipe.numbers(), [1, 2, 3, 4]);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_check_warns_of_a_schema_registry_compaction_short_retention_and_a_single_replica() {
        let (kafka, mut pipe) = (&*SECURE, secure_pipe());
        pipe.input = kafka.create(&unique_name(), 1, &[("cleanup.policy", "compact")]);
        pipe.output = kafka.create(&unique_name(), 1, &[("retention.ms", "60000")]);
        kafka.write(
            &pipe.input,
            [Record {
                key: Some("k".into()),
                ..Record::of("\0\0\0\0\x07avro")
            }],
        );
        let said = check(&pipe, &pipe.source(""), &pipe.sink(""), true).await;
        says(
            &said,
            &[
                "schema registry",
                "min.compaction.lag.ms",
                "retention.ms",
                "min.insync.replicas",
            ],
        );
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_missing_topic_or_grant_and_a_time_out_that_does_not_fit_are_named() {
        let (kafka, pipe) = (&*SECURE, secure_pipe());
        says(
            &check(
                &pipe,
                &kafka.source("topics: [missing]"),
                &pipe.sink(""),
                false,
            )
            .await,
            &["kafka-no-topic", "topic missing"],
        );
        let broker = &kafka.brokers[0];
        let granted = |grant: &str| {
            pipe.sink("").replace(
                &format!("tcp: [\"{broker}\"]"),
                &format!("tcp: ['{grant}']"),
            )
        };
        for (sink, said) in [
            (
                kafka.sink("topic: missing"),
                ["plugin-refused", "topic missing does not exist"],
            ),
            (
                pipe.sink("transaction_timeout: 10s"),
                ["config-expiry-budget", "checkpoint.interval"],
            ),
            (
                pipe.sink("transaction_timeout: 1h"),
                ["plugin-refused", "transaction.max.timeout.ms"],
            ),
            (
                granted("127.0.0.1:1"),
                [
                    "tcp-not-granted",
                    &format!("grant: {{ tcp: [\"{broker}\"] }}"),
                ],
            ),
            (
                granted("*.localhost:1").replace("127.0.0.1", "localhost"),
                ["tcp-not-granted", "localhost:"],
            ),
        ] {
            says(&check(&pipe, &pipe.source(""), &sink, false).await, &said);
        }
        check(
            &pipe,
            &pipe.source(""),
            &granted("127.0.0.0/30:1024-65535"),
            true,
        )
        .await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_wrong_password_authority_name_or_certificate_is_named_for_source_and_sink() {
        let pipe = secure_pipe();
        let [ssl, sasl] = &SECURE.secure[..] else {
            panic!("two listeners were expected")
        };
        for (broker, keys, files, why) in [
            (
                sasl,
                login("PLAIN", "weir", "a-wrong-one").as_str(),
                CA,
                "rejects the authentication",
            ),
            (
                sasl,
                &login("SCRAM-SHA-512", "weir", "a-wrong-one"),
                CA,
                "rejects the authentication",
            ),
            (ssl, "tls: true", "", "UnknownIssuer"),
            (
                &ssl.replace("localhost", "127.0.0.1"),
                "tls: true",
                CERTIFICATE,
                "not valid for name",
            ),
            (ssl, "tls: true", CA, "`cert_file`"),
            (ssl, "tls: false", "", "add `tls: true`"),
        ] {
            let [source, sink] = ends(&pipe, broker, keys, files);
            for (source, sink, code) in [
                (source, pipe.sink(""), "kafka-refused"),
                (pipe.source(""), sink, "plugin-refused"),
            ] {
                let said = check(&pipe, &source, &sink, false).await;
                says(&said, &[code, why]);
                assert!(!said.contains("a-wrong-one"));
            }
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn each_missing_right_is_named_and_the_documented_ones_are_enough() {
        let pipe = secure_pipe();
        let [source, sink] = ends(
            &pipe,
            &SECURE.secure[1],
            &login("PLAIN", "guest", &password()),
            CA,
        );
        let (input, output, ids) = (
            &pipe.input,
            &pipe.output,
            "--transactional-id orders --resource-pattern-type prefixed",
        );
        SECURE.write(input, [Record::of(1)]);
        pipe.config_of(&source, &pipe.sink(""), "");
        says(&pipe.run_as_configured(5).await, &["kafka-not-authorized"]);
        for (missing, right) in [
            (
                "kafka-not-authorized",
                format!("Write --topic {input} --topic {output}"),
            ),
            ("may not read", format!("Read --topic {input}")),
            ("Write, Read and Describe", format!("Read --topic {output}")),
            ("on transactional ids", format!("Describe {ids}")),
            ("on transactional ids", format!("Write {ids}")),
        ] {
            says(&check(&pipe, &source, &sink, false).await, &[missing]);
            SECURE.tool(
                &format!("AclCommand --add --allow-principal User:guest --operation {right}"),
                "",
            );
        }
        check(&pipe, &source, &sink, true).await;
        pipe.run_as_configured(0).await;
        assert_eq!(pipe.numbers(), [1]);
    }
}
