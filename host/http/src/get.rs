//! Gets small documents, such as the schemas of a registry.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use ureq::{Agent, Error};

/// A client with one time limit for each request. It takes no proxy from the environment.
#[derive(Debug)]
pub struct Getter {
    agent: Agent,
    timeout: Duration,
    max_bytes: u64,
}

/// Why a request has no answer. No text quotes the request or the answer.
#[derive(Debug)]
pub enum NoAnswer {
    /// There is no connection, it broke, or the time ran out.
    Unavailable(String),
    /// One side refuses the other's TLS.
    Tls(String),
    /// The request or the answer is not HTTP, or the answer is too long.
    Invalid,
}

impl Getter {
    /// Only `https` needs `tls`.
    pub fn new(tls: Option<Arc<ClientConfig>>, timeout: Duration, max_bytes: u64) -> Self {
        Self {
            agent: crate::agent_with(tls, None),
            timeout,
            max_bytes,
        }
    }

    /// A client that trusts the system's authorities.
    pub fn with_usual_tls(timeout: Duration, max_bytes: u64) -> Result<Self, weir_tls::TlsError> {
        Ok(Self::new(
            Some(weir_tls::client(None, None, None)?),
            timeout,
            max_bytes,
        ))
    }

    /// The answer's status and body.
    pub fn get(&self, url: &str, headers: &[(&str, String)]) -> Result<(u16, Vec<u8>), NoAnswer> {
        self.send(url, headers).map_err(|error| match error {
            Error::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
                NoAnswer::Tls(weir_tls::explain(&error))
            }
            Error::Io(error) => NoAnswer::Unavailable(error.to_string()),
            Error::BadUri(_)
            | Error::Http(_)
            | Error::Protocol(_)
            | Error::BodyExceedsLimit(_)
            | Error::LargeResponseHeader(..) => NoAnswer::Invalid,
            error => NoAnswer::Unavailable(error.to_string()),
        })
    }

    fn send(&self, url: &str, headers: &[(&str, String)]) -> Result<(u16, Vec<u8>), Error> {
        let limits = self
            .agent
            .get(url)
            .config()
            .timeout_global(Some(self.timeout));
        let limits = limits
            .timeout_resolve(None)
            .timeout_connect(None)
            .timeout_per_read(None);
        // Requests are rare, so a kept connection would mostly be stale.
        let mut request = limits.build().header("connection", "close");
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let mut answer = request.call()?;
        let body = answer
            .body_mut()
            .with_config()
            .limit(self.max_bytes)
            .read_to_vec()?;
        Ok((answer.status().as_u16(), body))
    }
}
