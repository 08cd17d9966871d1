//! A connection for the commands, pipelines and scripts of the crate `redis`. The sink needs
//! `grant.tcp`.

use std::io;

use redis::{
    ConnectionAddr, ConnectionLike, IntoConnectionInfo as _, Parser, RedisConnectionInfo,
    RedisError, RedisResult, RetryMethod, Value,
};
use weir_sdk::error::{refused, unavailable};
use weir_sdk::{Error, ErrorKind, Setup, net};

/// The codes of temporary failures that the crate `redis` does not know.
const TEMPORARY_CODES: [&str; 4] = ["BUSY", "MISCONF", "NOREPLICAS", "OOM"];

/// A blocking connection to one Redis or Valkey server, with the protocol RESP2.
///
/// It connects at the first command. After a network error, the next command connects and
/// authenticates again. Each network operation times out after a fifth of the call's time limit.
pub struct Connection {
    client: net::Client,
    settings: RedisConnectionInfo,
    /// Whether the current TCP connection has authenticated and selected its database.
    is_ready: bool,
}

impl Connection {
    /// Takes a URL such as `rediss://user:password@db:6379/0`. With the scheme `rediss`, Weir
    /// encrypts the connection. Native tests can use only the scheme `redis`.
    pub fn new(url: &str, setup: &Setup) -> Result<Self, Error> {
        // The message does not repeat the URL, which may contain a password.
        let invalid = || {
            refused("the Redis URL is invalid; write it like `rediss://user:password@db:6379/0`")
        };
        // The crate parses the schemes for TLS only if its own TLS is compiled in.
        let (scheme, rest) = url.split_once("://").ok_or_else(invalid)?;
        let uses_tls = match scheme {
            "rediss" | "valkeys" => true,
            "redis" | "valkey" => false,
            _ => return Err(invalid()),
        };
        let info = format!("redis://{rest}").into_connection_info();
        let info = info.map_err(|_| invalid())?;
        let address = match info.addr() {
            ConnectionAddr::Tcp(host, port) if host.contains(':') => format!("[{host}]:{port}"),
            ConnectionAddr::Tcp(host, port) => format!("{host}:{port}"),
            _ => return Err(invalid()),
        };
        let client = net::Client::new(&address, setup)?;
        Ok(Self {
            client: if uses_tls { client.with_tls() } else { client },
            settings: info.redis_settings().clone(),
            is_ready: false,
        })
    }

    /// Sends commands, and reads `count` responses.
    fn request(&mut self, commands: &[u8], count: usize) -> RedisResult<Vec<Value>> {
        if !self.is_ready {
            self.prepare()?;
            self.is_ready = true;
        }
        self.exchange(commands, count)
    }

    fn prepare(&mut self) -> RedisResult<()> {
        let mut commands = redis::pipe();
        if let Some(password) = self.settings.password() {
            commands.cmd("AUTH").arg(self.settings.username());
            commands.arg(password);
        }
        if self.settings.db() != 0 {
            commands.cmd("SELECT").arg(self.settings.db());
        }
        first_error(&self.exchange(&commands.get_packed_pipeline(), commands.len())?)
    }

    fn exchange(&mut self, commands: &[u8], count: usize) -> RedisResult<Vec<Value>> {
        let responses = self.client.exchange(commands, |stream| {
            let mut parser = Parser::new();
            let read = |_| parser.parse_value(&mut *stream).map_err(unavailable);
            (0..count).map(read).collect()
        });
        responses.map_err(|error| {
            self.is_ready = false;
            let kind = match error.kind {
                ErrorKind::Refused => io::ErrorKind::PermissionDenied,
                _ => io::ErrorKind::ConnectionAborted,
            };
            io::Error::new(kind, error.message).into()
        })
    }
}

impl ConnectionLike for Connection {
    fn req_packed_command(&mut self, command: &[u8]) -> RedisResult<Value> {
        Ok(self.request(command, 1)?.remove(0))
    }

    /// The first `offset` responses belong to `MULTI` and to the commands that it has queued.
    fn req_packed_commands(
        &mut self,
        commands: &[u8],
        offset: usize,
        count: usize,
    ) -> RedisResult<Vec<Value>> {
        let mut responses = self.request(commands, offset + count)?;
        let wanted = responses.split_off(offset);
        first_error(&responses)?;
        Ok(wanted)
    }

    fn get_db(&self) -> i64 {
        self.settings.db()
    }

    fn check_connection(&mut self) -> bool {
        redis::cmd("PING").exec(self).is_ok()
    }

    /// Always true, because the next command connects again.
    fn is_open(&self) -> bool {
        true
    }
}

/// Converts an error of the crate `redis`, as in `.map_err(weir_clients::redis::error)?`. A network
/// error and a server that is busy, loading or out of memory become `unavailable`. Errors that a
/// retry cannot fix, such as a wrong password, become `refused`.
pub fn error(error: RedisError) -> Error {
    let code = error.code().unwrap_or_default();
    let is_permanent = match error.retry_method() {
        RetryMethod::NoRetry => !TEMPORARY_CODES.contains(&code),
        // A connection to one server cannot follow the redirects of a cluster.
        RetryMethod::AskRedirect | RetryMethod::MovedRedirect => true,
        _ => error.kind() == redis::ErrorKind::AuthenticationFailed,
    };
    match is_permanent {
        true => refused(&error).with_code(code),
        false => unavailable(&error).with_code(code),
    }
}

fn first_error(responses: &[Value]) -> RedisResult<()> {
    for response in responses {
        if let Value::ServerError(error) = response {
            return Err(error.clone().into());
        }
    }
    Ok(())
}
