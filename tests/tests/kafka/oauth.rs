//! OAUTHBEARER and `client_id`, for source and sink. The broker checks a token's expiry, subject
//! and scope, and ends each session when its token expires.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use data_encoding::BASE64URL_NOPAD;
use serde_json::json;
use weir_kafka::messages::ApiKey;
use weir_tests::host::{Host, says};
use weir_tests::kafka::{Kafka, Pipe, Record};

use crate::kafka::access::{SECURE, check, secure_pipe};
use crate::kafka::proxy;

pub(crate) const SECRET: &str = "a+secret/of=ours";
/// How every token begins.
pub(crate) const TOKEN_START: &str = "eyJhbGciOiJub25lIn0";
pub(crate) const LIFETIME_S: u64 = 6;

/// Serves HTTPS, and notes each token that it gives out in the file `issued`.
const ISSUER: &str = r#"
import base64, http.server, json, ssl, sys, threading, time, urllib.parse
folder, secret, lifetime = sys.argv[1], sys.argv[2], int(sys.argv[3])
part = lambda value: base64.urlsafe_b64encode(json.dumps(value, separators=(",", ":")).encode()).decode().rstrip("=")
class Issuer(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        basic = urllib.parse.unquote_plus(base64.b64decode(self.headers.get("Authorization", "")[6:]).decode())
        status, answer = 401, {"error": "invalid_client", "error_description": basic + str(form)}
        if basic == "weir:" + secret and form["grant_type"] == "client_credentials":
            claims = {"sub": "weir", "scope": form["scope"], "exp": time.time() + lifetime}
            status, answer = 200, {"access_token": part({"alg": "none"}) + "." + part(claims) + ".", "expires_in": lifetime}
            print(claims, file=open("issued", "a"))
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(answer).encode())
    def log_message(self, *_): pass
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain(folder + "/server.pem", folder + "/server.key")
server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Issuer)
server.socket = tls.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
print(server.server_port, flush=True)
sys.stdin.read()
"#;

pub(crate) struct Issuer {
    program: Child,
    pub(crate) address: String,
}

impl Issuer {
    pub(crate) fn start(pipe: &Pipe<'_>) -> Self {
        let mut python = Command::new("python3");
        python
            .args(["-c", ISSUER])
            .arg(&SECURE.folder)
            .args([SECRET, &LIFETIME_S.to_string()])
            .current_dir(pipe.project.path());
        let mut program = python
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let port = BufReader::new(program.stdout.take().unwrap())
            .lines()
            .next()
            .unwrap()
            .unwrap();
        Self {
            program,
            address: format!("localhost:{port}"),
        }
    }

    /// A source and a sink that log in with these keys.
    fn ends(&self, pipe: &Pipe<'_>, secret: &str, scope: &str) -> [String; 2] {
        let keys = format!(
            "token_url: 'https://{}/token', client_id: weir, client_secret: '{secret}', scope: \
             {scope}",
            self.address
        );
        ends(pipe, [&keys; 2], &format!(", '{}'", self.address))
    }
}

impl Drop for Issuer {
    fn drop(&mut self) {
        // Waiting closes its input.
        drop(self.program.wait());
    }
}

fn ends(pipe: &Pipe<'_>, logins: [&str; 2], more_grants: &str) -> [String; 2] {
    let (broker, Pipe { input, output, .. }) = (&SECURE.secure[1], pipe);
    let [source, sink] = logins.map(|keys| {
        format!("brokers: ['{broker}'], tls: true, sasl: {{ mechanism: OAUTHBEARER, {keys} }}")
    });
    pipe.project.folder("login");
    let grant = format!(
        "tcp: ['{broker}'{more_grants}], ca_file: ca.pem, folders: {{ /login: {{ path: ./login, \
         write: false }} }}"
    );
    [
        format!("kafka: {{ {source}, topics: [{input}], ca_file: ca.pem }}"),
        format!("plugin: kafka, config: {{ {sink}, topic: {output} }}, grant: {{ {grant} }}"),
    ]
}

fn ends_with_file(pipe: &Pipe<'_>) -> [String; 2] {
    ends(
        pipe,
        [
            "token_file: login/token",
            "token_file: /login/token, extensions: { logicalCluster: one }",
        ],
        "",
    )
}

/// Replaces the file as Kubernetes does, by a new link.
fn write_token(pipe: &Pipe<'_>, lifetime_s: i64) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let claims =
        json!({ "sub": "weir", "scope": "kafka", "exp": now.as_secs_f64() + lifetime_s as f64 })
            .to_string();
    let name = now.as_nanos().to_string();
    pipe.project.write(
        &format!("login/{name}"),
        format!(
            "{TOKEN_START}.{}.\n",
            BASE64URL_NOPAD.encode(claims.as_bytes())
        ),
    );
    std::os::unix::fs::symlink(name, pipe.project.join("login/next")).unwrap();
    std::fs::rename(
        pipe.project.join("login/next"),
        pipe.project.join("login/token"),
    )
    .unwrap();
}

/// Copies records for longer than two tokens live. No restart may be needed.
async fn outlives_its_tokens(
    pipe: &Pipe<'_>,
    [source, sink]: [String; 2],
    renew: impl Fn() + Sync,
) {
    let (stop, stopped) = std::sync::mpsc::channel::<()>();
    let (config, mut sent) = (pipe.config_of(&source, &sink, ""), 0);
    renew();
    let host = Host::start_as("host", &config, &[], &[("WEIR_LOG", "debug")]);
    std::thread::scope(|scope| {
        let (renew, stop) = (&renew, stop);
        scope.spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(1))
                == Err(std::sync::mpsc::RecvTimeoutError::Timeout)
            {
                renew();
            }
        });
        let mut began = None;
        while began.is_none_or(|began: Instant| began.elapsed().as_secs() <= 2 * LIFETIME_S) {
            SECURE.write(&pipe.input, [Record::of(sent)]);
            sent += 1;
            tokio::task::block_in_place(|| {
                tokio::runtime::Handle::current().block_on(pipe.shows(sent as usize))
            });
            began.get_or_insert_with(Instant::now);
            std::thread::sleep(Duration::from_millis(500));
        }
        drop(stop);
    });
    host.terminate();
    let end = host.wait().await;
    assert_eq!(
        (end.code, end.log.matches("generation raised").count()),
        (Some(0), 1),
        "{}",
        end.log
    );
    assert!(!end.log.contains(SECRET) && !end.log.contains(TOKEN_START));
    assert_eq!(pipe.numbers(), (0..sent).collect::<Vec<_>>());
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_of_an_issuer_are_renewed_while_source_and_sink_go_on() {
    let pipe = secure_pipe();
    let issuer = Issuer::start(&pipe);
    outlives_its_tokens(&pipe, issuer.ends(&pipe, SECRET, "kafka"), || ()).await;
    let issued = std::fs::read_to_string(pipe.project.join("issued"))
        .unwrap()
        .lines()
        .count();
    assert!(
        issued >= 9,
        "the source, a writer and the committer each need three tokens: {issued}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_file_is_replaced_while_source_and_sink_go_on() {
    let pipe = secure_pipe();
    outlives_its_tokens(&pipe, ends_with_file(&pipe), || {
        write_token(&pipe, LIFETIME_S as i64)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_secret_or_scope_an_expired_token_and_a_missing_grant_are_named_without_secrets() {
    let pipe = secure_pipe();
    let issuer = Issuer::start(&pipe);
    let with_file = ends_with_file(&pipe);
    write_token(&pipe, -60);
    for ([source, sink], why) in [
        (
            issuer.ends(&pipe, "a-wrong-one", "kafka"),
            "HTTP 401 invalid_client",
        ),
        (issuer.ends(&pipe, SECRET, "other"), "insufficient_scope"),
        (with_file, "has not expired"),
    ] {
        for (source, sink, code) in [
            (source, pipe.sink(""), "kafka-refused"),
            (pipe.source(""), sink, "plugin-refused"),
        ] {
            let said = check(&pipe, &source, &sink, false).await;
            says(&said, &[code, why]);
            assert!(
                ["a-wrong-one", SECRET, TOKEN_START]
                    .iter()
                    .all(|secret| !said.contains(secret)),
                "{said}"
            );
        }
    }
    let [_, sink] = issuer.ends(&pipe, SECRET, "kafka");
    let ungranted = sink.replace(&format!(", '{}']", issuer.address), "]");
    says(
        &check(&pipe, &pipe.source(""), &ungranted, false).await,
        &["tcp-not-granted", &issuer.address],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_carry_the_client_id() {
    let (kafka, pipe) = (Kafka::shared(), Pipe::new(Kafka::shared()));
    let seen = Arc::new(Mutex::new(std::collections::BTreeSet::new()));
    let noted = seen.clone();
    // The id follows the request's key, version and number, and its own length.
    let brokers = proxy::watching(kafka, ApiKey::Metadata, move |request| {
        noted.lock().unwrap().insert(
            String::from_utf8_lossy(&request[10..10 + usize::from(request[9])]).into_owned(),
        );
    });
    let proxy = Kafka::at(&brokers.join(","));
    let source = proxy.source(&format!("topics: [{}], client_id: reader", pipe.input));
    check(
        &pipe,
        &source,
        &proxy.sink(&format!("topic: {}, client_id: writer", pipe.output)),
        true,
    )
    .await;
    assert_eq!(
        Vec::from_iter(seen.lock().unwrap().clone()),
        ["reader", "writer"]
    );
}
