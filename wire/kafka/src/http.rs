//! One HTTP/1.1 request on a [`Stream`], for the services that give out tokens and keys. The sink's
//! released grants for them are for TCP, so it cannot use the host's HTTP.

use std::io;
use std::time::{Duration, Instant};

use httparse::Status;
use serde_json::Value;
use weir_formats::url::HttpUrl;

use crate::{Address, Stream};

const MAX_ANSWER_BYTES: usize = 256 * 1024;

/// An `http` or `https` URL without credentials.
#[derive(Debug)]
pub struct Url<'a> {
    /// Whether it is `https`.
    pub tls: bool,
    /// The server.
    pub address: Address,
    /// The value of the header `Host`.
    pub authority: &'a str,
    /// The rest, without its first slash.
    pub path: &'a str,
}

/// The only request of its connection.
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    pub(crate) authority: &'a str,
    /// With its query, encoded.
    pub(crate) path: &'a str,
    pub(crate) headers: &'a [(String, String)],
    pub(crate) body: &'a [u8],
}

/// Why a request has no answer.
#[derive(Debug)]
pub(crate) enum NoAnswer {
    /// The connection broke, or the time ran out.
    Incomplete(io::ErrorKind),
    /// The answer is not HTTP, or is too long.
    Invalid,
}

impl<'a> Url<'a> {
    /// `None` for any other text.
    pub fn parse(url: &'a str) -> Option<Self> {
        let url = HttpUrl::parse(url).filter(|url| {
            url.login.is_none() && url.rest.bytes().all(|byte| byte.is_ascii_graphic())
        })?;
        let path = if url.rest.is_empty() {
            ""
        } else {
            url.rest.strip_prefix('/')?
        };
        Some(Self {
            tls: url.https,
            address: url.address().parse().ok()?,
            authority: url.authority,
            path,
        })
    }
}

impl Request<'_> {
    fn encode(&self) -> Vec<u8> {
        let Self {
            method,
            authority,
            path,
            headers,
            body,
        } = *self;
        let mut head = format!(
            "{method} {path} HTTP/1.1\r\nHost: {authority}\r\nUser-Agent: weir\r\nConnection: \
             close\r\n"
        );
        for (name, value) in headers
            .iter()
            .filter(|(name, _)| !name.eq_ignore_ascii_case("content-length"))
        {
            head += &format!("{name}: {value}\r\n");
        }
        if method != "GET" {
            head += &format!("Content-Length: {}\r\n", body.len());
        }
        [head.as_bytes(), b"\r\n", body].concat()
    }
}

/// The time until a deadline. It is never zero, which a socket would refuse.
pub(crate) fn time_left(deadline: Instant) -> Duration {
    deadline
        .saturating_duration_since(Instant::now())
        .max(Duration::from_millis(1))
}

/// Sends a whole request, and returns the answer's status and body.
pub(crate) fn exchange(
    mut stream: impl Stream,
    request: &Request<'_>,
    deadline: Instant,
) -> Result<(u16, Vec<u8>), NoAnswer> {
    let broken = |error: io::Error| NoAnswer::Incomplete(error.kind());
    stream
        .write_all(&request.encode())
        .and_then(|()| stream.flush())
        .map_err(broken)?;
    let mut bytes = Vec::new();
    let mut piece = [0; 8192];
    while bytes.len() <= MAX_ANSWER_BYTES {
        let read = match stream
            .set_timeout(time_left(deadline))
            .and_then(|()| stream.read(&mut piece))
        {
            // Some servers end TLS without a closing alert, which each stream reports in its own
            // way.
            Err(error) if error.kind() == io::ErrorKind::UnexpectedEof || is_whole(&bytes) => 0,
            read => read.map_err(broken)?,
        };
        bytes.extend(piece.iter().take(read));
        match parse(&bytes, read == 0).map_err(|_| NoAnswer::Invalid)? {
            Some(answer) => return Ok(answer),
            None if read == 0 => return Err(NoAnswer::Incomplete(io::ErrorKind::UnexpectedEof)),
            None if Instant::now() >= deadline => {
                return Err(NoAnswer::Incomplete(io::ErrorKind::TimedOut));
            }
            None => {}
        }
    }
    Err(NoAnswer::Invalid)
}

/// Whether the answer so far has a whole JSON body.
fn is_whole(bytes: &[u8]) -> bool {
    matches!(parse(bytes, true), Ok(Some((_, body))) if serde_json::from_slice::<Value>(&body).is_ok())
}

/// `None` while more must arrive.
fn parse(bytes: &[u8], is_closed: bool) -> Result<Option<(u16, Vec<u8>)>, httparse::Error> {
    let mut headers = [httparse::EMPTY_HEADER; 100];
    let mut response = httparse::Response::new(&mut headers);
    let Status::Complete(head) = response.parse(bytes)? else {
        return Ok(None);
    };
    let header = |name: &str| {
        response
            .headers
            .iter()
            .find(|one| one.name.eq_ignore_ascii_case(name))
            .map(|one| one.value)
    };
    let length = header("content-length")
        .and_then(|length| str::from_utf8(length).ok()?.trim().parse::<usize>().ok());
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
    while let Status::Complete((start, size)) =
        httparse::parse_chunk_size(rest).map_err(|_| httparse::Error::Token)?
    {
        if size == 0 {
            return Ok(Some(body));
        }
        let chunk = usize::try_from(size)
            .ok()
            .and_then(|size| rest.split_at(start).1.split_at_checked(size));
        let Some((chunk, [_, _, after @ ..])) = chunk else {
            break;
        };
        body.extend_from_slice(chunk);
        rest = after;
    }
    Ok(None)
}
