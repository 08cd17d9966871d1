//! Connects, encrypts and authenticates.

mod binding;

use std::io::{Read, Write};
use std::time::Duration;

use bytes::BytesMut;
use postgres_protocol::authentication::md5_hash;
use postgres_protocol::authentication::sasl::{
    ChannelBinding, SCRAM_SHA_256, SCRAM_SHA_256_PLUS, ScramSha256,
};
use postgres_protocol::message::backend::Message;
use postgres_protocol::message::frontend;
use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::table::cut_off;
use weir_sdk::tcp::Socket;

use crate::config::Config;
use crate::connection::{Connection, foreign};
use crate::error::ServerError;

const CONNECT_LIMIT: Duration = Duration::from_secs(8);

/// Opens an authenticated connection. Also returns the process id that the server announced.
pub(crate) fn log_in(config: &Config, call_limit: Duration) -> Result<(Connection, i32), Error> {
    let mut socket = connect(config, CONNECT_LIMIT.min(call_limit / 4))?;
    socket.set_timeout(call_limit * 9 / 10);
    let mut db = Connection::new(socket);
    let keys = [
        ("user", &*config.server.user),
        ("database", &config.server.database),
        ("client_encoding", "UTF8"),
        ("application_name", "weir"),
    ];
    let options = config
        .server_options
        .as_deref()
        .map(|options| ("options", options));
    db.queue(|out| frontend::startup_message(keys.into_iter().chain(options), out))?;
    let password = || config.server.password();
    let mut pid = 0;
    let mut must_bind = config.binds_channel;
    loop {
        match next(&mut db).map_err(|error| suggest_tls(error, config))? {
            Message::AuthenticationSasl(_) => {
                scram(&mut db, password()?, std::mem::take(&mut must_bind))?
            }
            Message::NoticeResponse(_) => {}
            _ if must_bind => {
                return Err(refused(
                    "`channel_binding=require` needs scram-sha-256, but the server uses another \
                     authentication method; change pg_hba.conf, or remove that setting",
                ));
            }
            Message::AuthenticationMd5Password(body) => {
                let hash = md5_hash(config.server.user.as_bytes(), password()?, body.salt());
                db.queue(|out| frontend::password_message(hash.as_bytes(), out))?;
            }
            Message::AuthenticationCleartextPassword if config.server.tls() => {
                let password = password()?;
                db.queue(|out| frontend::password_message(password, out))?;
            }
            Message::AuthenticationCleartextPassword => {
                return Err(refused(
                    "the server asks for a plain-text password, which the sink sends only to a \
                     verified server; set `tls: true`",
                ));
            }
            Message::BackendKeyData(key) => pid = key.process_id(),
            Message::AuthenticationOk | Message::ParameterStatus(_) => {}
            Message::ReadyForQuery(_) => return Ok((db, pid)),
            _ => return Err(unsupported()),
        }
    }
}

/// Adds advice to an error that may be about TLS. PostgreSQL then reports that no rule in
/// `pg_hba.conf` matches, while poolers and managed services have their own messages.
fn suggest_tls(error: Error, config: &Config) -> Error {
    let may_demand_tls = ["pg_hba.conf", "SSL", "TLS", "sslmode"]
        .iter()
        .any(|word| error.message.contains(word));
    if config.server.tls() || !may_demand_tls {
        return error;
    }
    error.with_advice(if config.server.prefers_tls() {
        "the sink uses TLS if the server offers it; if pg_hba.conf has only `hostnossl` for this \
         user, set `tls: false`"
    } else {
        "if the server demands TLS, set `tls: true`, or `sslmode=require` in `url`"
    })
}

fn connect(config: &Config, limit: Duration) -> Result<Socket, Error> {
    let host = &config.server.host;
    let port = config.server.port();
    let mut socket = config.server.connect(limit)?;
    if !config.server.prefers_tls() {
        return Ok(socket);
    }
    // Read one byte only, so that no plain text can pass for an encrypted message.
    let mut request = BytesMut::new();
    let mut answer = [0];
    frontend::ssl_request(&mut request);
    socket
        .write_all(&request)
        .and_then(|()| socket.flush())
        .and_then(|()| socket.read_exact(&mut answer))
        .map_err(cut_off)?;
    match &answer {
        b"S" => config.server.start_tls(socket, limit),
        b"N" if !config.server.tls() => Ok(socket),
        b"N" => Err(refused(format!(
            "{host}:{port} does not offer TLS; turn on its `ssl` setting, or remove the setting \
             that requires TLS: `tls`, `sslmode`, PGSSLMODE, or a certificate file in `grant`"
        ))),
        // The error's text is not authenticated, so it is not shown. libpq does the same.
        b"E" => Err(unavailable(format!(
            "{host}:{port} responded to the request for TLS with an error; see the server's log"
        ))),
        _ => Err(foreign()),
    }
}

/// Authenticates with SCRAM. With `binds`, channel binding also proves that both sides see the same
/// certificate.
fn scram(db: &mut Connection, password: &[u8], binds: bool) -> Result<(), Error> {
    let (mechanism, binding) = if binds {
        let hash = binding::hash_of_server()?;
        (
            SCRAM_SHA_256_PLUS,
            ChannelBinding::tls_server_end_point(hash),
        )
    } else {
        (SCRAM_SHA_256, ChannelBinding::unsupported())
    };
    let mut scram = ScramSha256::new(password, binding);
    db.queue(|out| frontend::sasl_initial_response(mechanism, scram.message(), out))?;
    let Message::AuthenticationSaslContinue(challenge) = next(db)? else {
        return Err(unsupported());
    };
    scram.update(challenge.data()).map_err(refused)?;
    db.queue(|out| frontend::sasl_response(scram.message(), out))?;
    let Message::AuthenticationSaslFinal(proof) = next(db)? else {
        return Err(unsupported());
    };
    scram.finish(proof.data()).map_err(refused)
}

fn next(db: &mut Connection) -> Result<Message, Error> {
    match db.receive()? {
        Message::ErrorResponse(body) => Err(ServerError::new(body.fields()).into()),
        message => Ok(message),
    }
}

fn unsupported() -> Error {
    refused(
        "the server requires an unsupported authentication method; use scram-sha-256 or cert in \
         pg_hba.conf",
    )
}
