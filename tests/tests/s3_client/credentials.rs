//! Each form of `credentials`. MinIO gives out the sessions and checks them. The issuer of web
//! identities, the container's agent and the metadata service are mocks on loopback.

use std::fs;
use std::os::unix::fs::symlink;
use std::time::{SystemTime, UNIX_EPOCH};

use data_encoding::BASE64URL_NOPAD;
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde_json::{Value, json};
use weir_http::S3Transport;
use weir_s3::{Call, ErrorKind, Method, Request, Server, Transport as _};
use weir_tests::s3::{ACCESS_KEY, Bucket, Mock, SECRET_KEY, Store, answer, credentials_file};
use weir_tests::script::Served;

use super::Caller;

const CLIENT_ID: &str = "weir";
const CLIENT_SECRET: &str = "secret-of-the-issuer";
/// MinIO names the role after the SHA-1 of the client's id.
const ROLE: &str = "arn:minio:iam:::role/czWeUrlZz4X3UVipv3hQHuLJ9Sk";

/// A MinIO that trusts the tokens of [`web_identity`], and its issuer.
fn store_with_sts() -> (Served, Mock) {
    let issuer = Mock::start(|request| {
        let keys = format!("http://{}/keys", request.header("host").unwrap());
        Some(answer(
            200,
            if request.path == "/keys" {
                json!({ "keys": [] })
            } else {
                json!({ "jwks_uri": keys })
            }
            .to_string(),
        ))
    });
    let settings = [
        ("CONFIG_URL", issuer.url()),
        ("CLIENT_ID", CLIENT_ID.into()),
        ("CLIENT_SECRET", CLIENT_SECRET.into()),
    ];
    let [url, id, secret] =
        settings.map(|(name, value)| format!("MINIO_IDENTITY_OPENID_{name}={value}"));
    (
        Store::MinIo.start(&[
            &url,
            &id,
            &secret,
            "MINIO_IDENTITY_OPENID_ROLE_POLICY=readwrite",
        ]),
        issuer,
    )
}

/// A JSON Web Token for the next hour.
fn web_identity(secret: &str) -> String {
    let ends = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs()
        + 3600;
    let parts = [
        json!({ "alg": "HS256", "kid": CLIENT_ID }),
        json!({ "sub": "host", "aud": CLIENT_ID, "exp": ends }),
    ];
    let signed = parts
        .map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes()))
        .join(".");
    let signature = Hmac::<sha2::Sha256>::new_from_slice(secret.as_bytes())
        .unwrap()
        .chain_update(&signed)
        .finalize()
        .into_bytes();
    format!("{signed}.{}", BASE64URL_NOPAD.encode(&signature))
}

/// A new session, as an agent would pass it on.
fn session(bucket: &Bucket) -> Value {
    let token = web_identity(CLIENT_SECRET);
    let path = format!(
        "/?Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn={ROLE}&\
         WebIdentityToken={token}"
    );
    let server = Server::parse(&bucket.endpoint).unwrap().0;
    let request = Request {
        method: Method::Post,
        server,
        path,
        headers: Vec::new(),
        body: "".into(),
        is_login: true,
    };
    let body = String::from_utf8(
        S3Transport::new(None)
            .unwrap()
            .exchange(&request)
            .unwrap()
            .body,
    )
    .unwrap();
    let text = |name: &str| {
        body.split_once(&format!("<{name}>"))
            .expect(&body)
            .1
            .split('<')
            .next()
            .unwrap()
    };
    json!({
        "AccessKeyId": text("AccessKeyId"), "SecretAccessKey": text("SecretAccessKey"),
        "Token": text("SessionToken"), "Expiration": text("Expiration"),
    })
}

#[track_caller]
fn writes(caller: &Caller, bucket: &Bucket, name: &str) {
    caller.run(Call::put(name, "x".into()));
    assert!(bucket.get(name).is_some());
}

#[test]
fn a_replaced_file_serves_as_soon_as_the_store_refuses_the_old_keys() {
    let (bucket, folder) = (Store::MinIo.bucket(), tempfile::tempdir().unwrap());
    let [old, new, link] = ["old", "new", "credentials"].map(|name| folder.path().join(name));
    fs::write(&old, credentials_file("WITHDRAWN", SECRET_KEY)).unwrap();
    fs::write(&new, credentials_file(ACCESS_KEY, SECRET_KEY)).unwrap();
    symlink(&old, &link).unwrap();
    let caller = Caller::with(bucket.config(""), "credentials", json!({ "file": link }));
    let error = caller.try_to(Call::get("a").once()).unwrap_err();
    assert_eq!(
        (error.kind, error.code.as_str()),
        (ErrorKind::Unavailable, "InvalidAccessKeyId")
    );
    // As Kubernetes does it.
    fs::remove_file(&link)
        .and_then(|()| symlink(&new, &link))
        .unwrap();
    writes(&caller, &bucket, "a");
}

#[test]
fn sessions_come_from_web_identity_an_agent_a_machine_or_the_configuration() {
    let (store, _issuer) = store_with_sts();
    let (bucket, folder) = (Bucket::on(&store), tempfile::tempdir().unwrap());
    let using = |credentials: Value| Caller::with(bucket.config(""), "credentials", credentials);
    let token_file = folder.path().join("token");

    let caller =
        using(json!({ "role_arn": ROLE, "token_file": token_file, "sts": bucket.endpoint }));
    let forged = web_identity("another secret");
    fs::write(&token_file, &forged).unwrap();
    let error = caller.try_to(Call::get("a").once()).unwrap_err();
    assert!(
        error.kind == ErrorKind::Unavailable
            && error.message.contains("Check `role_arn`")
            && !error.message.contains(&forged),
        "{error}"
    );
    fs::write(&token_file, web_identity(CLIENT_SECRET) + "\n").unwrap();
    writes(&caller, &bucket, "web-identity");

    let keys = session(&bucket);
    let fixed = json!({ "access_key": keys["AccessKeyId"], "secret_key": keys["SecretAccessKey"], "session_token": keys["Token"] });
    writes(&using(fixed), &bucket, "fixed");

    // The first session has ended at the store, although it claims to be valid.
    let ended = json!({ "AccessKeyId": "ENDED", "SecretAccessKey": "secret", "Expiration": keys["Expiration"] });
    let sessions = std::sync::Mutex::new(vec![keys.to_string(), ended.to_string()]);
    let agent = Mock::start(move |request| {
        match (request.path.as_str(), request.header("authorization")) {
            ("/v1/credentials", Some("pod-token")) => {
                Some(answer(200, sessions.lock().unwrap().pop().unwrap()))
            }
            _ => Some(answer(403, "")),
        }
    });
    fs::write(&token_file, "pod-token").unwrap();
    let caller = using(json!({ "url": agent.url() + "/v1/credentials", "token_file": token_file }));
    writes(&caller, &bucket, "agent");
    writes(&caller, &bucket, "agent-again");
    assert_eq!(agent.requests().len(), 2);

    let machine = Mock::start(move |request| {
        let role = request
            .path
            .strip_prefix("/latest/meta-data/iam/security-credentials/");
        Some(
            match (
                request.method.as_str(),
                request.header("x-aws-ec2-metadata-token"),
                role,
            ) {
                ("PUT", ..)
                    if request
                        .header("x-aws-ec2-metadata-token-ttl-seconds")
                        .is_some() =>
                {
                    answer(200, "ticket")
                }
                ("GET", Some("ticket"), Some("")) => answer(200, "weir"),
                ("GET", Some("ticket"), Some("weir")) => answer(200, keys.to_string()),
                _ => answer(401, ""),
            },
        )
    });
    writes(
        &using(json!({ "instance_url": machine.url() })),
        &bucket,
        "machine",
    );
}

#[test]
fn keys_can_assume_a_role() {
    let bucket = Store::MinIo.bucket();
    let assuming = |secret: &str| {
        let keys = json!({ "access_key": ACCESS_KEY, "secret_key": secret, "assume_role": ROLE, "external_id": "a b", "sts": bucket.endpoint });
        Caller::with(bucket.config(""), "credentials", keys)
    };
    writes(&assuming(SECRET_KEY), &bucket, "assumed");
    let error = assuming("a wrong secret")
        .try_to(Call::get("assumed").once())
        .unwrap_err();
    assert!(error.message.contains("Check `assume_role`"), "{error}");
}
