//! The host's own HTTP client, on blocking sockets. This crate keeps the rest of the host out, so
//! that tests can use it without waiting for the binary and its sinks.

mod get;
mod s3;
mod tls;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rustls::ClientConfig;
use ureq::config::Config;
use ureq::unversioned::resolver::DefaultResolver;
use ureq::unversioned::transport::{ConnectProxyConnector, Connector as _, TcpConnector};
use ureq::{Agent, Proxy};
use weir_tls::TlsError;

pub use get::{Getter, NoAnswer};
pub use s3::{MAX_FILE_BYTES, S3Transport};
use tls::TlsConnector;
pub use weir_tls::explain as explain_tls;

const CONNECT_LIMIT: Duration = Duration::from_secs(5);
/// A large file may take any time, as long as bytes move.
const SILENCE_LIMIT: Duration = Duration::from_secs(20);

/// Trusts the public authorities and those in `ca_file`. It follows no redirect, and no status is
/// an error.
pub fn agent(ca_file: Option<&Path>, proxy: Option<Proxy>) -> Result<Agent, TlsError> {
    Ok(agent_with(
        Some(weir_tls::client(ca_file, None, None)?),
        proxy,
    ))
}

/// Without `tls`, the agent refuses `https`.
fn agent_with(tls: Option<Arc<ClientConfig>>, proxy: Option<Proxy>) -> Agent {
    let config = Config::builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .proxy(proxy)
        .user_agent(concat!("weir/", env!("CARGO_PKG_VERSION")))
        .timeout_resolve(Some(CONNECT_LIMIT))
        .timeout_connect(Some(CONNECT_LIMIT))
        .timeout_per_read(Some(SILENCE_LIMIT))
        .timeout_per_write(Some(SILENCE_LIMIT))
        .build();
    let connector =
        ().chain(ConnectProxyConnector::default())
            .chain(TcpConnector::default())
            .chain(TlsConnector(tls));
    Agent::with_parts(config, connector, DefaultResolver::default())
}
