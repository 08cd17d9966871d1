//! Connects to a database server, and turns connection failures into errors for the user.

use std::io;
use std::time::Duration;

use super::Server;
use crate::Error;
use crate::error::{refused, unavailable};
use crate::schema::table::{ask, encryption};
use crate::tcp::{ErrorCode, Socket, TlsError};

impl<const PORT: u16> Server<PORT> {
    /// Requires TLS if the sink's grant has certificate files, and returns whether it has some. Call
    /// this after [`Server::apply_url`].
    pub fn apply_grant(&mut self) -> Result<bool, Error> {
        let has_certificates = ask(encryption::has_certificates);
        if has_certificates {
            self.require_tls("a certificate file in `grant`")?;
        }
        Ok(has_certificates)
    }

    /// Opens an unencrypted TCP connection to the server, with the timeout `limit`.
    pub fn connect(&self, limit: Duration) -> Result<Socket, Error> {
        let host = &self.host;
        let port = self.port();
        Socket::connect(host, port, limit).map_err(|code| match code {
            ErrorCode::AccessDenied => refused(format!(
                "the sink may not connect to {host}:{port}; add it to `grant.tcp`"
            )),
            _ => unavailable(format!(
                "cannot connect to {host}:{port}: {}",
                code.name().replace('-', " ")
            )),
        })
    }

    /// Upgrades a connection to TLS, with the timeout `limit`. Call this after the server has
    /// agreed to the upgrade. Like the database's own client, this verifies the server's
    /// certificate only if TLS is required.
    pub fn start_tls(&self, socket: Socket, limit: Duration) -> Result<Socket, Error> {
        let host = &self.host;
        let port = self.port();
        if !self.tls() {
            encryption::trust_any_server();
        }
        socket.start_tls(host, limit).map_err(|error| match error {
            TlsError::Refused(why) if !self.tls() => refused(format!(
                "TLS with {host}:{port} failed: {why}; to connect without TLS, set `tls: false`"
            )),
            TlsError::Refused(why) => refused(format!(
                "TLS with {host}:{port} failed: {why}; check `host` and `grant.ca_file`"
            )),
            TlsError::Unavailable(why) => {
                unavailable(format!("TLS with {host}:{port} failed: {why}"))
            }
        })
    }
}

/// Returns the variables of the host's environment with which libpq is asked for TLS, such as
/// `PGSSLMODE`. A variable that holds a path has an empty value.
pub fn libpq_variables() -> Vec<(String, String)> {
    ask(encryption::libpq_variables)
}

/// Converts the I/O error of a failed read or write on a database connection into a sink error.
/// Only a TLS failure is permanent; the host retries the others.
pub fn cut_off(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::TimedOut => unavailable(
            "the server did not respond in time; if it is only slow, raise `limits.call`",
        ),
        io::ErrorKind::UnexpectedEof => unavailable("the server closed the connection"),
        io::ErrorKind::InvalidData => refused(format!(
            "the server ended TLS: {error}; check `grant.cert_file`"
        )),
        _ => unavailable(format!("the connection to the server failed: {error}")),
    }
}
