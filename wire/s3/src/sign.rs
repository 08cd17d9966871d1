//! Signature Version 4, as in Amazon's "Authenticating Requests: Using the Authorization Header".

use std::time::{SystemTime, UNIX_EPOCH};

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};

use crate::credentials::Keys;
use crate::http::{encode_pairs, encode_path};
use crate::{Bytes, Method, Request, Server};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// In place of the body's hash. `Content-MD5` is signed, and protects the body.
pub(crate) const UNSIGNED: &str = "UNSIGNED-PAYLOAD";
/// Headers that may change on the way. Google Cloud Storage rewrites `accept-encoding`.
const UNSIGNED_HEADERS: [&str; 2] = ["content-length", "accept-encoding"];

/// Adds the signature, which covers all headers but [`UNSIGNED_HEADERS`]. The query is in canonical
/// order already.
pub(crate) fn sign(
    request: &mut Request,
    payload: &str,
    keys: &Keys,
    region: &str,
    now: SystemTime,
) {
    sign_for("s3", request, payload, keys, region, now);
}

/// The same for another service.
pub(crate) fn sign_for(
    service: &str,
    request: &mut Request,
    payload: &str,
    keys: &Keys,
    region: &str,
    now: SystemTime,
) {
    let scope = Scope::new(service, region, now);
    request.add("x-amz-content-sha256", payload);
    request.add("x-amz-date", &scope.time);
    if let Some(token) = &keys.token {
        request.add("x-amz-security-token", token);
    }
    let (canonical, names) = canonical(request, payload, service);
    let access = &keys.access;
    let signature = scope.signature(keys, &canonical);
    request.add(
        "authorization",
        format!(
            "{ALGORITHM} Credential={access}/{}, SignedHeaders={names}, Signature={signature}",
            scope.path
        ),
    );
}

/// The URL for an action at a server's root, with the signature in its query.
pub(crate) fn presign(
    server: &Server,
    action: &str,
    life_s: u32,
    keys: &Keys,
    scope: &Scope,
) -> String {
    let credential = format!("{}/{}", keys.access, scope.path);
    let life = life_s.to_string();
    let mut pairs = vec![
        ("Action", action),
        ("X-Amz-Algorithm", ALGORITHM),
        ("X-Amz-Credential", &credential),
        ("X-Amz-Date", &scope.time),
    ];
    pairs.extend([("X-Amz-Expires", &*life), ("X-Amz-SignedHeaders", "host")]);
    pairs.extend(
        keys.token
            .as_deref()
            .map(|token| ("X-Amz-Security-Token", token)),
    );
    let request = Request::new(
        Method::Get,
        server,
        format!("/?{}", encode_pairs(&pairs)),
        Bytes::new(),
    );
    format!(
        "{server}{}&X-Amz-Signature={}",
        request.path,
        scope.signature(keys, &canonical(&request, &hash(b""), "").0)
    )
}

pub(crate) fn hash(bytes: &[u8]) -> String {
    HEXLOWER.encode(&Sha256::digest(bytes))
}

/// When and where a signature counts.
pub(crate) struct Scope {
    time: String,
    path: String,
}

impl Scope {
    pub(crate) fn new(service: &str, region: &str, now: SystemTime) -> Self {
        let time = humantime::format_rfc3339_seconds(now.max(UNIX_EPOCH))
            .to_string()
            .replace(['-', ':'], "");
        Self {
            path: format!("{time:.8}/{region}/{service}/aws4_request"),
            time,
        }
    }

    fn signature(&self, keys: &Keys, canonical: &str) -> String {
        let text = format!(
            "{ALGORITHM}\n{}\n{}\n{}",
            self.time,
            self.path,
            hash(canonical.as_bytes())
        );
        HEXLOWER.encode(
            &self
                .path
                .split('/')
                .chain([text.as_str()])
                .fold(format!("AWS4{}", keys.secret).into_bytes(), |key, part| {
                    mac(&key, part)
                }),
        )
    }
}

/// The canonical request, and the names of its headers.
fn canonical(request: &Request, payload: &str, service: &str) -> (String, String) {
    let signed = request
        .headers
        .iter()
        .filter(|(name, _)| !UNSIGNED_HEADERS.contains(&name.as_str()));
    let mut headers: Vec<_> = signed
        .map(|(name, value)| {
            (
                name.as_str(),
                value.split_whitespace().collect::<Vec<_>>().join(" "),
            )
        })
        .collect();
    headers.push(("host", request.server.authority()));
    headers.sort();
    let names = headers
        .iter()
        .map(|(name, _)| *name)
        .collect::<Vec<_>>()
        .join(";");
    let lines: String = headers
        .iter()
        .map(|(name, value)| format!("{name}:{value}\n"))
        .collect();
    let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
    // Every other service encodes the path a second time.
    let path = if service == "s3" {
        path
    } else {
        &encode_path(path)
    };
    (
        [request.method.name(), path, query, &lines, &names, payload].join("\n"),
        names,
    )
}

fn mac(key: &[u8], text: &str) -> Vec<u8> {
    // HMAC takes a key of any length.
    Hmac::<Sha256>::new_from_slice(key)
        .map(|mac| mac.chain_update(text).finalize().into_bytes().to_vec())
        .unwrap_or_default()
}
