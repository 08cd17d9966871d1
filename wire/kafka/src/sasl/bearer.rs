//! OAUTHBEARER (RFC 7628), with a token from a file, from an issuer, or signed for AWS.

use std::io::Read as _;
use std::path::Path;
use std::sync::{MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::Login;
use super::issuer::Issuer;
use crate::{Error, ErrorKind, Network};

const MAX_TOKEN_BYTES: u64 = 64 * 1024;
/// Assumed if the issuer names none.
const USUAL_LIFETIME: Duration = Duration::from_secs(120);
const LONGEST_LIFETIME: Duration = Duration::from_secs(24 * 3600);
/// The pause after a failed renewal, while the old token is valid.
const RENEWAL_PAUSE: Duration = Duration::from_secs(2);
/// How long refusals count as passing once a login has worked. A token file may be replaced late,
/// and a broker needs time to learn an issuer's new key.
const GRACE: Duration = Duration::from_secs(300);

/// What the clones of one [`Login`] share, so that a new connection needs no new token.
#[derive(Default)]
pub(super) struct Shared {
    token: Option<Token>,
    signer: Option<weir_s3::Signer>,
    has_worked: bool,
    refused_since: Option<Instant>,
}

struct Token {
    text: String,
    renew_at: Instant,
    expires: Instant,
}

impl Login {
    /// The token for the next login. A file is read each time.
    pub(super) fn token(&self, network: &impl Network, limit: Duration) -> Result<String, Error> {
        match &self.token_file {
            Some(path) => read(path),
            None if let Some(aws) = &self.aws => {
                aws.token(&mut self.shared().signer, network, limit)
            }
            None => self.issued(network, limit),
        }
    }

    /// Renews the token after half of its lifetime. If that fails, the old one serves until it
    /// expires.
    fn issued(&self, network: &impl Network, limit: Duration) -> Result<String, Error> {
        // Other connections wait here for the same token.
        let mut shared = self.shared();
        let asked = Instant::now();
        if let Some(token) = shared.token.as_ref().filter(|token| asked < token.renew_at) {
            return Ok(token.text.clone());
        }
        let [url, id, secret] = [&self.token_url, &self.client_id, &self.client_secret]
            .map(|key| key.as_deref().unwrap_or_default());
        let fields = weir_oauth::usual_fields(self.scope.as_deref(), self.audience.as_deref());
        let client = weir_oauth::Client {
            id: id.to_owned(),
            secret: secret.to_owned(),
            fields,
            first_in: weir_oauth::CredentialsLocation::Header,
        };
        match (
            Issuer::at(url)?.token(network, &client, limit),
            &mut shared.token,
        ) {
            (Ok(weir_oauth::Token { text, lifetime }), token) => {
                let text = checked(&text).ok_or_else(|| {
                    Error::refused("the issuer's `access_token` is not a bearer token")
                })?;
                let lifetime = lifetime.unwrap_or(USUAL_LIFETIME).min(LONGEST_LIFETIME);
                Ok(token
                    .insert(Token {
                        text,
                        renew_at: asked + lifetime / 2,
                        expires: asked + lifetime,
                    })
                    .text
                    .clone())
            }
            (Err(_), Some(old)) if Instant::now() < old.expires => {
                old.renew_at = old.expires.min(Instant::now() + RENEWAL_PAUSE);
                Ok(old.text.clone())
            }
            (Err(error), _) => Err(error),
        }
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Shows the token to a broker.
    pub(super) fn bear(
        &self,
        token: &str,
        mut exchange: impl FnMut(String) -> Result<String, Error>,
    ) -> Result<(), Error> {
        let extensions: String = self
            .extensions
            .iter()
            .map(|(name, value)| format!("{name}={value}\x01"))
            .collect();
        let shown = exchange(format!("n,,\x01auth=Bearer {token}\x01{extensions}\x01")).and_then(
            |challenge| {
                if challenge.is_empty() {
                    return Ok(());
                }
                // A challenge is a refusal. The broker gives its reason once the client has
                // acknowledged it.
                exchange("\x01".to_owned()).and(Err(Error::refused("the broker rejects the token")))
            },
        );
        shown.map_err(|error| {
            if error.kind != ErrorKind::Refused {
                return error;
            }
            let mut shared = self.shared();
            (shared.token, shared.signer) = (None, None);
            let words = token
                .split('.')
                .filter(|part| part.len() > 7)
                .chain([token])
                .fold(error.message, |words, part| words.replace(part, "..."));
            if self.aws.is_some() {
                return Error::refused(format!(
                    "{words}. Check `sasl.aws`, and that its policy allows `kafka-cluster:Connect`"
                ));
            }
            let keys = if self.token_file.is_some() {
                "that the token in `token_file` has not expired"
            } else {
                "`scope`, `audience`"
            };
            Error::refused(format!(
                "{words}. Check {keys}, and `extensions` under `sasl`"
            ))
        })
    }

    /// Notes how a login ended. A refusal is retriable during the [`GRACE`].
    pub(super) fn judge<T>(&self, result: Result<T, Error>) -> Result<T, Error> {
        let mut shared = self.shared();
        match result {
            Ok(_) => (shared.has_worked, shared.refused_since) = (true, None),
            Err(error)
                if error.kind == ErrorKind::Refused
                    && shared.has_worked
                    && shared
                        .refused_since
                        .get_or_insert_with(Instant::now)
                        .elapsed()
                        < GRACE =>
            {
                return Err(Error::unavailable(error));
            }
            Err(_) => {}
        }
        result
    }
}

fn read(path: &Path) -> Result<String, Error> {
    let mut bytes = Vec::new();
    // The path is not shown, because a user may have written the token in its place.
    std::fs::File::open(path)
        .and_then(|file| file.take(MAX_TOKEN_BYTES + 1).read_to_end(&mut bytes))
        .map_err(|error| {
            Error::refused(format!(
                "cannot read `token_file`: {}. A sink reads only the folders in its \
                 `grant.folders`",
                error.kind()
            ))
        })?;
    let token = str::from_utf8(&bytes)
        .ok()
        .filter(|text| text.len() as u64 <= MAX_TOKEN_BYTES)
        .and_then(checked);
    token.ok_or_else(|| {
        Error::refused(
            "`token_file` must hold one token of at most 64 KiB, without `Bearer`, quotes or JSON",
        )
    })
}

/// The token without the white space around it, if it has the syntax of RFC 6750, section 2.1.
fn checked(text: &str) -> Option<String> {
    let token = text.trim_start_matches('\u{feff}').trim();
    (!token.is_empty()
        && token
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte)))
    .then(|| token.to_owned())
}
