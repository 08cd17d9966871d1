//! Asks an OpenID Connect issuer for a token, with client credentials (RFC 6749, section 4.4). The
//! request uses the caller's [`Network`], so a sink needs the same kind of grant as for a broker.

use std::io::{self, Read as _, Write as _};
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use httparse::Status;
use serde_json::Value;

use crate::{Address, Error, Network, Stream};

const MAX_ANSWER_BYTES: usize = 256 * 1024;

/// Where an issuer gives out tokens. Messages name only its address, because a query may be secret.
#[derive(Debug)]
pub(super) struct Issuer<'a> {
    pub(super) tls: bool,
    pub(super) address: Address,
    authority: &'a str,
    path: &'a str,
}

/// What a client shows the issuer.
pub(super) struct Credentials<'a> {
    pub(super) id: &'a str,
    pub(super) secret: &'a str,
    pub(super) scope: Option<&'a str>,
    pub(super) audience: Option<&'a str>,
}

impl<'a> Issuer<'a> {
    pub(super) fn at(url: &'a str) -> Result<Self, Error> {
        let parsed = url.split_once("://").filter(|_| url.bytes().all(|byte| byte.is_ascii_graphic())).and_then(|(scheme, rest)| {
            let (tls, port) = [("https", (true, 443)), ("http", (false, 80))].into_iter().find(|(name, _)| *name == scheme)?.1;
            let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
            let address = authority.parse().or_else(|_| format!("{authority}:{port}").parse()).ok()?;
            (!authority.contains(['@', '?', '#'])).then_some(Self { tls, address, authority, path })
        });
        parsed
            .ok_or_else(|| Error::refused("`token_url` takes a URL without credentials, such as `https://login.example.org/oauth2/token`"))
    }

    /// A token, and its lifetime if the issuer names one.
    pub(super) fn token(
        &self,
        network: &impl Network,
        client: &Credentials<'_>,
        limit: Duration,
    ) -> Result<(String, Option<Duration>), Error> {
        let Self { address, .. } = self;
        let deadline = Instant::now() + limit;
        let mut answer = self.post(network, &self.request(client, true), deadline)?;
        // An issuer takes the credentials in a header or in the body, and some refuse both at once.
        if matches!(answer.0, 400 | 401) {
            answer = self.post(network, &self.request(client, false), deadline)?;
        }
        let (status, body) = (answer.0, serde_json::from_slice::<Value>(&answer.1).unwrap_or_default());
        let field = |name| body.get(name).and_then(Value::as_str);
        // Free text could repeat the secret, so only the standard codes are shown.
        let code = field("error").filter(|code| CODES.contains(code)).map(|code| format!(" {code}")).unwrap_or_default();
        let answers = format!("the token issuer {address} answers HTTP {status}{code}");
        match (status, field("access_token")) {
            (200, Some(token)) => {
                let seconds = body.get("expires_in").and_then(Value::as_u64).or_else(|| field("expires_in")?.parse().ok());
                Ok((token.to_owned(), seconds.map(Duration::from_secs)))
            }
            (408 | 429 | 500.., _) => Err(Error::unavailable(answers)),
            (400 | 401 | 403, _) => Err(Error::refused(format!("{answers}. Check `client_id`, `client_secret`, `scope` and `audience`"))),
            _ => {
                Err(Error::refused(format!("{answers} without a token. `token_url` must be its token endpoint; Weir follows no redirect")))
            }
        }
    }

    fn request(&self, client: &Credentials<'_>, in_header: bool) -> String {
        let Self { authority, path, .. } = self;
        let mut form = form_urlencoded::Serializer::new(String::new());
        form.append_pair("grant_type", "client_credentials");
        form.extend_pairs(
            [("scope", client.scope), ("audience", client.audience)].into_iter().filter_map(|(name, value)| Some((name, value?))),
        );
        let authorization = if in_header {
            let [id, secret] = [client.id, client.secret].map(|text| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>());
            format!("Authorization: Basic {}\r\n", BASE64.encode(format!("{id}:{secret}").as_bytes()))
        } else {
            form.append_pair("client_id", client.id).append_pair("client_secret", client.secret);
            String::new()
        };
        let form = form.finish();
        format!(
            "POST /{path} HTTP/1.1\r\nHost: {authority}\r\nUser-Agent: weir\r\nAccept: application/json\r\nConnection: close\r\n{authorization}\
             Content-Type: application/x-www-form-urlencoded\r\nContent-Length: {}\r\n\r\n{form}",
            form.len()
        )
    }

    /// The answer's status and body.
    fn post(&self, network: &impl Network, request: &str, deadline: Instant) -> Result<(u16, Vec<u8>), Error> {
        let Self { address, tls, .. } = self;
        let left = || deadline.saturating_duration_since(Instant::now()).max(Duration::from_millis(1));
        let connected = network.connect_to_issuer(address, *tls, left());
        let mut stream = connected.map_err(|error| Error { message: format!("cannot reach the token issuer: {error}"), ..error })?;
        let broken =
            |error: io::Error| Error::unavailable(format!("the token issuer {address} gives no complete answer: {}", error.kind()));
        stream.write_all(request.as_bytes()).and_then(|()| stream.flush()).map_err(broken)?;
        let (mut bytes, mut piece) = (Vec::new(), [0; 8192]);
        while bytes.len() <= MAX_ANSWER_BYTES {
            let read = match stream.set_timeout(left()).and_then(|()| stream.read(&mut piece)) {
                // Some servers end TLS without a closing alert, which each stream reports in its own way.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof || is_whole(&bytes) => 0,
                read => read.map_err(broken)?,
            };
            bytes.extend(piece.iter().take(read));
            match parse(&bytes, read == 0) {
                Ok(Some(answer)) => return Ok(answer),
                Ok(None) if read == 0 => return Err(broken(io::ErrorKind::UnexpectedEof.into())),
                Ok(None) if Instant::now() >= deadline => return Err(broken(io::ErrorKind::TimedOut.into())),
                Ok(None) => {}
                Err(_) => break,
            }
        }
        Err(Error::refused(format!("the token issuer {address} does not answer with HTTP of at most 256 KiB. Check `token_url`")))
    }
}

/// The errors of RFC 6749, section 5.2, and some that issuers add.
const CODES: [&str; 9] = [
    "invalid_request",
    "invalid_client",
    "invalid_grant",
    "unauthorized_client",
    "unsupported_grant_type",
    "invalid_scope",
    "invalid_target",
    "invalid_resource",
    "access_denied",
];

/// Whether the answer so far has a whole JSON body.
fn is_whole(bytes: &[u8]) -> bool {
    matches!(parse(bytes, true), Ok(Some((_, body))) if serde_json::from_slice::<Value>(&body).is_ok())
}

/// `None` while more must arrive.
fn parse(bytes: &[u8], is_closed: bool) -> Result<Option<(u16, Vec<u8>)>, httparse::Error> {
    let mut headers = [httparse::EMPTY_HEADER; 100];
    let mut response = httparse::Response::new(&mut headers);
    let Status::Complete(head) = response.parse(bytes)? else { return Ok(None) };
    let header = |name: &str| response.headers.iter().find(|one| one.name.eq_ignore_ascii_case(name)).map(|one| one.value);
    let length = header("content-length").and_then(|length| str::from_utf8(length).ok()?.trim().parse::<usize>().ok());
    let rest = bytes.split_at(head).1;
    let body = match length {
        _ if header("transfer-encoding").is_some() => join_chunks(rest)?,
        Some(length) => rest.get(..length).map(<[u8]>::to_vec),
        None => is_closed.then(|| rest.to_vec()),
    };
    Ok(response.code.zip(body))
}

fn join_chunks(mut rest: &[u8]) -> Result<Option<Vec<u8>>, httparse::Error> {
    let mut body = Vec::new();
    while let Status::Complete((start, size)) = httparse::parse_chunk_size(rest).map_err(|_| httparse::Error::Token)? {
        if size == 0 {
            return Ok(Some(body));
        }
        let chunk = usize::try_from(size).ok().and_then(|size| rest.split_at(start).1.split_at_checked(size));
        let Some((chunk, [_, _, after @ ..])) = chunk else { break };
        body.extend_from_slice(chunk);
        rest = after;
    }
    Ok(None)
}
