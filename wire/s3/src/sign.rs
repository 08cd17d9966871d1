//! Signature Version 4, as in Amazon's "Authenticating Requests: Using the Authorization Header".

use std::time::{SystemTime, UNIX_EPOCH};

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};

use crate::Request;
use crate::credentials::Keys;

/// In place of the body's hash. `Content-MD5` is signed, and protects the body.
pub(crate) const UNSIGNED: &str = "UNSIGNED-PAYLOAD";

/// Adds the signature, which covers all headers but the length. The query is in canonical order already.
pub(crate) fn sign(request: &mut Request, payload: &str, keys: &Keys, region: &str, now: SystemTime) {
    sign_for("s3", request, payload, keys, region, now);
}

/// The same for another service.
pub(crate) fn sign_for(service: &str, request: &mut Request, payload: &str, keys: &Keys, region: &str, now: SystemTime) {
    let time = humantime::format_rfc3339_seconds(now.max(UNIX_EPOCH)).to_string().replace(['-', ':'], "");
    let day = time.split('T').next().unwrap_or_default();
    request.add("x-amz-content-sha256", payload);
    request.add("x-amz-date", &time);
    if let Some(token) = &keys.token {
        request.add("x-amz-security-token", token);
    }
    let (canonical, names) = canonical(request, payload);
    let scope = [day, region, service, "aws4_request"];
    let text = format!("AWS4-HMAC-SHA256\n{time}\n{}\n{}", scope.join("/"), HEXLOWER.encode(&Sha256::digest(canonical)));
    let signature = scope.into_iter().chain([text.as_str()]).fold(format!("AWS4{}", keys.secret).into_bytes(), |key, part| mac(&key, part));
    let (scope, signature) = (scope.join("/"), HEXLOWER.encode(&signature));
    request
        .add("authorization", format!("AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={names}, Signature={signature}", keys.access));
}

/// The canonical request, and the names of its headers.
fn canonical(request: &Request, payload: &str) -> (String, String) {
    let signed = request.headers.iter().filter(|(name, _)| name != "content-length");
    let mut headers: Vec<_> = signed.map(|(name, value)| (name.as_str(), value.split_whitespace().collect::<Vec<_>>().join(" "))).collect();
    headers.push(("host", request.server.authority()));
    headers.sort();
    let names = headers.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
    let lines = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect::<Vec<_>>().concat();
    let (path, query) = request.path.split_once('?').unwrap_or((&request.path, ""));
    ([request.method.name(), path, query, &lines, &names, payload].join("\n"), names)
}

fn mac(key: &[u8], text: &str) -> Vec<u8> {
    // HMAC takes a key of any length.
    Hmac::<Sha256>::new_from_slice(key).map(|mac| mac.chain_update(text).finalize().into_bytes().to_vec()).unwrap_or_default()
}
