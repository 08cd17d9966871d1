//! Connects, encrypts and authenticates.

mod password;
mod rsa;

use std::time::Duration;

use weir_sdk::error::{refused, unavailable};
use weir_sdk::{Error, ErrorKind};

use crate::config::Config;
use crate::connection::{Connection, EOF, ERROR, Fields, OK, foreign};
use crate::error::{ACCESS_DENIED, NEEDS_TLS, ServerError};
use password::Method;

const CONNECT_LIMIT: Duration = Duration::from_secs(8);
const TLS: u32 = 1 << 11;
/// The client's capability flags: long passwords, found rows, a database, protocol 4.1,
/// transactions, scrambled passwords, several statements and results in one query, and
/// authentication plugins. `CLIENT_LOCAL_FILES` is off, so the server cannot ask for files.
const CAPABILITIES: u32 =
    1 | 1 << 1 | 1 << 3 | 1 << 9 | 1 << 13 | 1 << 15 | 1 << 16 | 1 << 17 | 1 << 19;
const UTF8MB4: u8 = 45;
const MORE_DATA: u8 = 1;
/// A message of `caching_sha2_password`: the server has no hash in its cache, and needs the
/// password.
const SEND_PASSWORD: u8 = 4;
const ASK_FOR_KEY: u8 = 2;

const SILENT: &str =
    "the server sent no greeting; check that `host` and `port` point to a MySQL server";
const OWN_CERTIFICATE: &str = "to trust the certificate that MySQL generates for itself, you need \
                               the server's `ca.pem`, and `ssl-mode=VERIFY_CA` in `url`";
/// These authentication methods send the password itself, so they need TLS. Cloud tokens and LDAP
/// use the second.
const PLAIN_LOGINS: [&[u8]; 2] = [b"sha256_password", b"mysql_clear_password"];
const NEEDS_KEY: &str = "caching_sha2_password needs an encrypted password after each restart of \
                         the server; set `trust_server_key: true` on a network that you trust, or \
                         else `tls: true`. In a URL, these are `?allowPublicKeyRetrieval=true` \
                         and `?ssl-mode=REQUIRED`";

struct Greeting {
    session: u32,
    offers_tls: bool,
    nonce: Vec<u8>,
    method: Method,
}

/// Returns an authenticated connection, and the session id from the server's greeting.
pub(crate) fn log_in(config: &Config, call_limit: Duration) -> Result<(Connection, u32), Error> {
    let server = &config.server;
    let limit = CONNECT_LIMIT.min(call_limit / 4);
    let mut db = Connection::new(server.connect(limit)?);
    let packet = db.receive().map_err(|error| {
        if error.kind == ErrorKind::Unavailable {
            unavailable(SILENT)
        } else {
            error
        }
    })?;
    let greeting = Greeting::read(&check(packet, config)?).ok_or_else(foreign)?;
    let encrypts = server.tls() || (server.prefers_tls() && greeting.offers_tls);
    let flags = CAPABILITIES | if encrypts { TLS } else { 0 };
    let head = [
        &flags.to_le_bytes()[..],
        &(1_u32 << 30).to_le_bytes(),
        &[UTF8MB4],
        &[0; 23],
    ]
    .concat();
    if encrypts {
        if !greeting.offers_tls {
            return Err(refused(format!(
                "{}:{} does not offer TLS; configure a certificate on the server, or remove the \
                 setting that requires TLS: `tls`, `ssl-mode`, or a certificate file in `grant`",
                server.host,
                server.port()
            )));
        }
        db.send(&[&head])?;
        let is_private = config.verifies_only_authority && weir_sdk::tcp::trust_only_ca_file();
        let advise = |error: Error| {
            if error.kind == ErrorKind::Refused && server.tls() && !is_private {
                error.with_advice(OWN_CERTIFICATE)
            } else {
                error
            }
        };
        db = db
            .replace_socket(|socket| server.start_tls(socket, limit))
            .map_err(advise)?;
    }
    db.socket().set_timeout(call_limit * 9 / 10);
    let proof = greeting.method.prove(password(config), &greeting.nonce);
    let user = server.user.as_bytes();
    let database = server.database.as_bytes();
    let method = greeting.method.name().as_bytes();
    db.send(&[
        &head,
        user,
        &[0, proof.len() as u8],
        &proof,
        database,
        &[0],
        method,
        &[0],
    ])?;
    authenticate(&mut db, config, encrypts, greeting.nonce)?;
    Ok((db, greeting.session))
}

impl Greeting {
    fn read(packet: &[u8]) -> Option<Self> {
        let mut fields = Fields(packet.strip_prefix(&[10])?);
        let _version = fields.word();
        let session = fields.number(4)? as u32;
        let first = fields.bytes(8)?;
        let (_, flags, _) = (
            fields.bytes(1)?,
            fields.number(2)? as u32,
            fields.bytes(16)?,
        );
        let (second, _) = (fields.bytes(12)?, fields.word());
        // The server asks again if the account has another method.
        let method = Method::named(fields.word()).unwrap_or(Method::Native);
        Some(Self {
            session,
            offers_tls: flags & TLS != 0,
            nonce: [first, second].concat(),
            method,
        })
    }
}

/// Answers the server until it accepts the login. The password itself goes only to a verified
/// server, or to one that `trust_server_key` trusts.
fn authenticate(
    db: &mut Connection,
    config: &Config,
    is_encrypted: bool,
    mut nonce: Vec<u8>,
) -> Result<(), Error> {
    let plain = [password(config), &[0]].concat();
    loop {
        match *check(db.receive()?, config)?.as_slice() {
            [OK, ..] => return Ok(()),
            [EOF, ref request @ ..] => {
                let mut fields = Fields(request);
                let name = fields.word();
                if PLAIN_LOGINS.contains(&name) && config.server.tls() {
                    db.send(&[&plain])?;
                    continue;
                }
                let method = Method::named(name).ok_or_else(|| unsupported(name))?;
                nonce = fields
                    .bytes(method.nonce_bytes())
                    .ok_or_else(foreign)?
                    .to_vec();
                db.send(&[&method.prove(password(config), &nonce)])?;
            }
            // Fail even if the server has cached the hash. Otherwise the pipeline would work only
            // until the server restarts.
            [MORE_DATA, ..] if !config.server.tls() && !config.trusts_server_key() => {
                return Err(refused(NEEDS_KEY));
            }
            [MORE_DATA, SEND_PASSWORD] if is_encrypted => db.send(&[&plain])?,
            [MORE_DATA, SEND_PASSWORD] => db.send(&[&[ASK_FOR_KEY]])?,
            [MORE_DATA, _] => {}
            [MORE_DATA, ref key @ ..] => {
                db.send(&[&rsa::encrypt(key, &password::xor(&plain, &nonce))?])?
            }
            _ => return Err(foreign()),
        }
    }
}

fn password(config: &Config) -> &[u8] {
    config
        .server
        .password
        .as_deref()
        .unwrap_or_default()
        .as_bytes()
}

fn check(packet: Vec<u8>, config: &Config) -> Result<Vec<u8>, Error> {
    let Some((&ERROR, body)) = packet.split_first() else {
        return Ok(packet);
    };
    let error = ServerError::new(body);
    let advice = match error.number {
        ACCESS_DENIED if config.server.prefers_tls() => {
            "check `user` and `password`; if the account needs a client certificate, set \
             `grant.cert_file`"
        }
        ACCESS_DENIED => {
            "check `user` and `password`; if the account or the server demands TLS, set `tls: true`"
        }
        NEEDS_TLS => "set `tls: true`, or `ssl-mode=REQUIRED` in `url`",
        _ => return Err(error.into()),
    };
    Err(Error::from(error).with_advice(advice))
}

/// The error also suggests checking `user`, because MySQL picks a random method for unknown users.
fn unsupported(name: &[u8]) -> Error {
    refused(format!(
        "the server requires the authentication method {}; check `user`, and switch that account \
         to caching_sha2_password or mysql_native_password{}",
        name.escape_ascii(),
        if PLAIN_LOGINS.contains(&name) {
            ", or set `tls: true`"
        } else {
            ""
        }
    ))
}
