//! The logins of a Kafka source, on a cluster.

use std::process::Command;
use std::time::Duration;

use weir_tests::flink::commands::outcome;

use super::rig::Rig;
use crate::kafka::access::{SECURE, secure_pipe};
use crate::kafka::oauth::{Issuer, LIFETIME_S, SECRET, TOKEN_START};

fn reads_with(listener: usize, keys: &str, secret: &str, pause: Duration) {
    let rig = Rig::on(&SECURE, &["a"]);
    let folder = SECURE.folder.display().to_string();
    let keys = format!(
        "brokers: ['{}'], topics: [{}], format: json, tls: true, ca_file: ~/ca.pem, {keys}",
        SECURE.secure[listener], rig.name
    );
    rig.read_from(&format!("kafka: {{ {} }}", keys.replace('~', &folder)), "");
    rig.project.write("secret", secret);
    let job = rig.deliver(&["--parallelism=1"]);
    std::thread::sleep(pause);
    rig.feed();
    rig.has_each_once();
    let pages = ["", "/config", "/plan", "/jobmanager/config", "/exceptions"]
        .map(|page| rig.cluster().get(&format!("jobs/{job}{page}")).to_string());
    let shown = pages.concat()
        + &rig.cluster().log(0)
        + &std::fs::read_to_string(rig.cluster().folder.join("jobmanager.log")).unwrap();
    assert!(
        shown.contains("ssl.keystore.key")
            && !shown.contains(secret)
            && !shown.contains(TOKEN_START)
    );
    rig.stop(&job);
}

#[test]
fn a_password_from_a_file() {
    let password = std::fs::read_to_string(SECURE.folder.join("password")).unwrap();
    reads_with(
        1,
        "sasl: { mechanism: SCRAM-SHA-512, user: weir, password: '${file:secret}' }",
        &password,
        Duration::ZERO,
    );
}

#[test]
fn a_client_certificate_with_a_key_in_the_old_form() {
    let key = outcome(
        Command::new("openssl")
            .args(["pkey", "-traditional", "-in"])
            .arg(SECURE.folder.join("client.key")),
    )
    .unwrap();
    reads_with(
        0,
        "cert_file: ~/client.pem, key_file: secret",
        &key,
        Duration::ZERO,
    );
}

#[test]
fn tokens_that_expire() {
    let pipe = secure_pipe();
    let issuer = Issuer::start(&pipe);
    let client = "client_id: weir, client_secret: '${file:secret}', scope: kafka";
    let keys = format!(
        "sasl: {{ mechanism: OAUTHBEARER, token_url: 'https://{}/token', {client} }}",
        issuer.address
    );
    reads_with(1, &keys, SECRET, Duration::from_secs(2 * LIFETIME_S));
}
