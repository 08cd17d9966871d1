#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "tests")]

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io::{self, Read, Write};
use std::rc::Rc;

use super::*;
use crate::{Address, Stream};

const LIMIT: Duration = Duration::from_secs(5);
const SECRET: &str = "s3 cr&t:+";

/// An issuer that gives these answers in turn, a few bytes at a time, and then is down.
#[derive(Default)]
struct Script {
    answers: RefCell<VecDeque<String>>,
    requests: Rc<RefCell<Vec<String>>>,
}

struct Call(VecDeque<u8>, Rc<RefCell<Vec<String>>>);

impl Network for Script {
    type Stream = Call;

    fn connect(&self, address: &Address, _: Duration) -> Result<Call, Error> {
        let answer = self
            .answers
            .borrow_mut()
            .pop_front()
            .ok_or_else(|| Error::unavailable(format!("{address} is down")))?;
        Ok(Call(answer.into_bytes().into(), self.requests.clone()))
    }

    fn connect_to_issuer(
        &self,
        address: &Address,
        tls: bool,
        limit: Duration,
    ) -> Result<Call, Error> {
        assert_eq!(
            (address.to_string().as_str(), tls),
            ("issuer.test:443", true)
        );
        self.connect(address, limit)
    }

    fn nonce(&self) -> Result<[u8; 24], Error> {
        Ok([0; 24])
    }
}

impl Stream for Call {
    fn set_timeout(&mut self, _: Duration) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Call {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        self.0.read(&mut into[..7])
    }
}

impl Write for Call {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.1
            .borrow_mut()
            .push(String::from_utf8_lossy(bytes).into_owned());
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn script(answers: &[&str]) -> Script {
    Script {
        answers: RefCell::new(answers.iter().map(ToString::to_string).collect()),
        ..Script::default()
    }
}

fn answer(status: u16, body: Value) -> String {
    format!(
        "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}",
        body.to_string().len()
    )
}

fn issued(token: &str, lifetime: Value) -> String {
    answer(
        200,
        json!({ "access_token": token, "expires_in": lifetime }),
    )
}

fn login(keys: Value) -> Login {
    let mut all = json!({ "mechanism": "OAUTHBEARER" });
    all.as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    serde_json::from_value(all).unwrap()
}

fn client() -> Login {
    login(
        json!({ "token_url": "https://issuer.test/t?p=1", "client_id": "we", "client_secret": SECRET, "scope": "a b" }),
    )
}

/// The token that a login would show.
fn token(login: &Login, issuer: &Script) -> Result<String, Error> {
    login.attempt(issuer, LIMIT, |attempt| Ok(attempt.secret.clone()))
}

/// A login at a broker that repeats the message in its refusal.
fn refused(login: &Login, issuer: &Script) -> Error {
    login
        .attempt(issuer, LIMIT, |attempt| {
            attempt.authenticate(|message| Err(Error::refused(message)))
        })
        .unwrap_err()
}

#[test]
fn a_server_with_a_weak_challenge_or_without_the_password_is_refused() {
    let login =
        login(json!({ "mechanism": "SCRAM-SHA-256", "user": "a,b=c", "password": "secret" }));
    for (challenge, messages) in [
        ("r=ours+,s=c2FsdA==,i=1", 1),
        ("r=other,s=c2FsdA==,i=4096", 1),
        ("r=ours+,s=c2FsdA==,i=4096", 2),
    ] {
        let mut sent = Vec::new();
        let result = Attempt {
            login: &login,
            secret: "secret".into(),
            nonce: "ours".into(),
        }
        .authenticate(|message| {
            sent.push(message);
            Ok(if sent.len() == 1 { challenge } else { "v=AAAA" }.to_owned())
        });
        assert!(result.is_err() && sent.len() == messages, "{challenge}");
        assert_eq!(
            sent.first().map(String::as_str),
            Some("n,,n=a=2Cb=3Dc,r=ours")
        );
    }
    assert!(!format!("{login:?}").contains("secret"));
}

#[test]
fn an_answer_may_have_a_length_or_chunks_or_end_with_its_connection() {
    for answer in [
        &issued("a.b", json!("3599")),
        &issued("a.b", json!(u64::MAX)),
        "HTTP/1.1 200 OK\r\nTransfer-Encoding: \
         chunked\r\n\r\n3\r\n{\"a\r\n13\r\nccess_token\":\"a.b\"}\r\n0\r\n\r\n",
        "HTTP/1.0 200 OK\r\n\r\n{\"access_token\":\"a.b\"}",
    ] {
        let login = client();
        let issuer = script(&[answer, &issued("next", json!(60))]);
        assert_eq!(
            [
                token(&login, &issuer).unwrap(),
                token(&login.clone(), &issuer).unwrap()
            ],
            ["a.b"; 2],
            "{answer}"
        );
    }
}

#[test]
fn credentials_go_into_the_header_and_then_into_the_body_and_never_into_both() {
    let issuer = script(&[&answer(401, json!({})), &issued("t", json!(60))]);
    token(&client(), &issuer).unwrap();
    let [first, second] = issuer.requests.take().try_into().unwrap();
    assert!(
        first.starts_with("POST /t?p=1 HTTP/1.1\r\nHost: issuer.test\r\n"),
        "{first}"
    );
    assert!(
        first.contains(&format!(
            "Authorization: Basic {}\r\n",
            BASE64.encode(b"we:s3%20cr%26t%3A%2B")
        )),
        "{first}"
    );
    assert!(
        first.ends_with("\r\n\r\ngrant_type=client_credentials&scope=a%20b"),
        "{first}"
    );
    assert!(
        !second.contains("Authorization")
            && second.ends_with("&client_id=we&client_secret=s3%20cr%26t%3A%2B"),
        "{second}"
    );
}

#[test]
fn an_issuers_failure_is_passing_or_lasting_and_shows_no_secret() {
    for (answer, is_retriable, words) in [
        (answer(503, json!({})), true, "HTTP 503"),
        (answer(429, json!({})), true, "HTTP 429"),
        (
            "HTTP/1.1 200 OK\r\nContent-Length: 99\r\n\r\n{".to_owned(),
            true,
            "no complete response",
        ),
        (
            answer(
                401,
                json!({ "error": "invalid_client", "error_description": SECRET }),
            ),
            false,
            "401 invalid_client. Check `client_id`",
        ),
        (
            answer(400, json!({ "error": SECRET })),
            false,
            "HTTP 400. Check",
        ),
        (answer(302, json!({})), false, "does not follow redirects"),
        (
            answer(200, json!({ "issuer": "x" })),
            false,
            "must be its token endpoint",
        ),
        (issued(SECRET, json!(60)), false, "not a bearer token"),
        (
            "SSH-2.0\r\n".to_owned(),
            false,
            "does not send a valid HTTP response",
        ),
    ] {
        let error = token(&client(), &script(&[&answer, &answer])).unwrap_err();
        assert!(
            error.is_retriable() == is_retriable
                && error.message.contains(words)
                && !error.message.contains(SECRET),
            "{error}"
        );
    }
}

#[test]
fn a_token_is_renewed_at_half_of_its_lifetime_and_outlives_a_failed_renewal() {
    let [(renewed, up), (kept, down)] = [2, 1].map(|answers| {
        let login = client();
        let issuer =
            script(&[issued("old", json!(2)).as_str(), &issued("new", json!(0))][..answers]);
        assert_eq!(token(&login, &issuer).unwrap(), "old");
        (login, issuer)
    });
    std::thread::sleep(Duration::from_millis(1010));
    assert_eq!(
        [token(&renewed, &up).unwrap(), token(&kept, &down).unwrap()],
        ["new", "old"]
    );
    assert!(
        token(&renewed, &up).unwrap_err().is_retriable(),
        "an expired token is not used"
    );
}

#[test]
fn a_refused_token_is_not_shown_or_used_again_and_is_passing_once_a_login_has_worked() {
    let tokens =
        ["first-token", "second-token", "third-token"].map(|token| issued(token, json!(600)));
    let login = client();
    let issuer = script(&tokens.each_ref().map(String::as_str));
    let first = refused(&login, &issuer);
    assert_eq!(token(&login, &issuer).unwrap(), "second-token");
    let second = refused(&login, &issuer);
    assert_eq!((first.is_retriable(), second.is_retriable()), (false, true));
    assert!(
        !first.message.contains("-token") && !second.message.contains("-token"),
        "{first} {second}"
    );
    assert_eq!(token(&login, &issuer).unwrap(), "third-token");
}

#[test]
fn a_token_file_is_read_at_each_login_and_goes_out_with_the_extensions() {
    let folder = tempfile::tempdir().unwrap();
    let issuer = Script::default();
    let login =
        login(json!({ "token_file": "token", "extensions": { "logicalCluster": "lkc-1" } }))
            .in_folder(folder.path());
    let write = |text: &str| std::fs::write(folder.path().join("token"), text).unwrap();
    assert!(token(&login, &issuer).unwrap_err().is_lasting());
    for bad in [
        "",
        "Bearer abc",
        "abc\x01auth=x",
        "{\"access_token\":\"abc\"}",
        &"abc".repeat(30_000),
    ] {
        write(bad);
        let error = token(&login, &issuer).unwrap_err();
        assert!(
            error.is_lasting() && !error.message.contains("abc"),
            "{error}"
        );
    }
    for (text, token) in [("a.b.\n", "a.b."), ("\u{feff}c\r\n", "c")] {
        write(text);
        let exchange = |message| {
            assert_eq!(
                message,
                format!("n,,\x01auth=Bearer {token}\x01logicalCluster=lkc-1\x01\x01")
            );
            Ok(String::new())
        };
        login
            .attempt(&issuer, LIMIT, |attempt| attempt.authenticate(exchange))
            .unwrap();
    }
    write("");
    assert!(
        token(&login, &issuer).unwrap_err().is_retriable(),
        "the file is being replaced"
    );
}

#[test]
fn keys_that_do_not_fit_the_mechanism_are_named() {
    let at = |url: &str| json!({ "token_url": url, "client_id": "a", "client_secret": "b" });
    for (keys, words) in [
        (json!({}), "either `token_file` or `token_url`"),
        (
            json!({ "token_file": "t", "user": "a" }),
            "does not use `user`",
        ),
        (
            json!({ "token_file": "t", "scope": "a" }),
            "`token_file` cannot be combined",
        ),
        (
            json!({ "token_file": "t", "extensions": { "auth": "a" } }),
            "`extensions`",
        ),
        (
            json!({ "token_file": "t", "extensions": { "a": "b\u{1}c=d" } }),
            "`extensions`",
        ),
        (
            json!({ "token_url": "https://issuer.test", "client_id": "a" }),
            "`client_secret`",
        ),
        (at("https://a:b@issuer.test/"), "without credentials"),
        (at("https://issuer.test/\r\nX: y"), "must be a URL"),
        (at("issuer.test/token"), "must be a URL"),
        (json!({ "mechanism": "PLAIN", "user": "a" }), "`password`"),
        (
            json!({ "mechanism": "PLAIN", "user": "a", "password": "b", "token_file": "t" }),
            "`mechanism: OAUTHBEARER`",
        ),
    ] {
        assert!(
            login(keys.clone())
                .check()
                .unwrap_err()
                .message
                .contains(words),
            "{keys}"
        );
    }
    let plain = login(at("http://[::1]:8080"));
    plain.check().unwrap();
    assert_eq!(
        [
            plain.warnings(false).len(),
            plain.warnings(true).len(),
            client().warnings(true).len()
        ],
        [2, 1, 0]
    );
}

#[test]
fn the_login_of_msk_keeps_its_keys_until_a_broker_refuses_them() {
    let aws =
        json!({ "region": "eu-west-1", "credentials": { "url": "https://issuer.test/keys" } });
    let login: Login =
        serde_json::from_value(json!({ "mechanism": "OAUTHBEARER", "aws": aws })).unwrap();
    let answer = |key| {
        format!(
            "HTTP/1.1 200 OK\r\n\r\n{}",
            json!({ "AccessKeyId": key, "SecretAccessKey": "s", "Token": "t", "Expiration": "2999-01-01T00:00:00Z" })
        )
    };
    let script = Script {
        answers: RefCell::new(["FIRST", "SECOND"].map(answer).into()),
        ..Script::default()
    };
    let url = || {
        String::from_utf8(
            data_encoding::BASE64URL_NOPAD
                .decode(login.secret(&script, LIMIT).unwrap().as_bytes())
                .unwrap(),
        )
        .unwrap()
    };
    assert!(
        login.check().is_ok()
            && login.has_tls_issuer()
            && url().contains("Credential=FIRST")
            && url().contains("Credential=FIRST")
    );
    assert!(
        login
            .bear("token", |_| Err(Error::refused("denied")))
            .unwrap_err()
            .message
            .contains("`kafka-cluster:Connect`")
    );
    assert!(
        url().contains("Credential=SECOND")
            && script.requests.borrow()[0]
                .starts_with("GET /keys HTTP/1.1\r\nHost: issuer.test\r\n")
    );
}
