//! Logins: SASL PLAIN (RFC 4616), SCRAM (RFC 5802) and OAUTHBEARER. Like Kafka, it does not
//! normalise passwords.

mod aws;
mod bearer;
mod issuer;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use data_encoding::BASE64;
use hmac::{EagerHash, Hmac, KeyInit as _, Mac as _};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Sha256, Sha512};

use crate::{Error, ErrorKind, Network};
use issuer::Issuer;

/// Kafka stores 4096 to 16384. Fewer would make the password cheap to guess, and many more would
/// stall the client.
const ITERATIONS: RangeInclusive<u32> = 4096..=65_536;

/// The key `sasl` of a configuration. [`Login::schema`] describes the keys, and [`Login::check`]
/// their combinations. Clones share their token.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    mechanism: Mechanism,
    user: Option<String>,
    password: Option<String>,
    token_file: Option<PathBuf>,
    token_url: Option<String>,
    client_id: Option<String>,
    client_secret: Option<String>,
    scope: Option<String>,
    audience: Option<String>,
    aws: Option<aws::Aws>,
    #[serde(default)]
    extensions: BTreeMap<String, String>,
    #[serde(skip)]
    shared: Arc<Mutex<bearer::Shared>>,
}

/// What one login shows a broker: a password or a token.
pub(crate) struct Attempt<'a> {
    login: &'a Login,
    secret: String,
    nonce: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login")
            .field("mechanism", &self.mechanism)
            .finish_non_exhaustive()
    }
}

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
enum Mechanism {
    /// Sends the password as it is.
    #[serde(rename = "PLAIN")]
    Plain,
    /// SCRAM with SHA-256.
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// SCRAM with SHA-512.
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
    /// Sends a token.
    #[serde(rename = "OAUTHBEARER")]
    Bearer,
}

impl Mechanism {
    fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
            Self::Bearer => "OAUTHBEARER",
        }
    }
}

impl Login {
    /// The JSON Schema of the key `sasl`.
    pub fn schema() -> Value {
        let text = |description: &str| json!({ "type": "string", "description": description });
        let secret = |description: &str| json!({ "type": "string", "writeOnly": true, "description": description });
        json!({
            "type": "object",
            "additionalProperties": false,
            "required": ["mechanism"],
            "if": { "properties": { "mechanism": { "const": "OAUTHBEARER" } } },
            "else": { "required": ["user", "password"] },
            "properties": {
                "mechanism": {
                    "type": "string",
                    "enum": ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"],
                    "description": "The SASL mechanism that the broker's listener uses."
                },
                "user": text("The user name. Required for PLAIN and SCRAM."),
                "password": secret("The password. Required for PLAIN and SCRAM. Prefer an environment variable: `${KAFKA_PASSWORD}`."),
                "token_file": text("For OAUTHBEARER: a file that contains the token. Another \
                    program must renew the token. Weir reads the file each time it \
                    authenticates."),
                "token_url": text("For OAUTHBEARER, instead of `token_file`: the token endpoint \
                    of an OpenID Connect issuer, from which Weir requests its tokens."),
                "client_id": text("The OAuth client id that Weir sends to the issuer. Required \
                    with `token_url`."),
                "client_secret": secret("The OAuth client secret that Weir sends to the issuer. \
                    Required with `token_url`. Prefer an environment variable to a secret in the \
                    file."),
                "scope": text("With `token_url`: the OAuth scopes to request from the issuer, \
                    separated by spaces."),
                "audience": text("With `token_url`: the audience to request from the issuer, if \
                    the issuer requires one."),
                "aws": aws::Aws::schema(),
                "extensions": {
                    "type": "object",
                    "additionalProperties": { "type": "string" },
                    "description": "For OAUTHBEARER: SASL extensions, which are names and values \
                        that Weir sends to the broker with the token, such as `logicalCluster`."
                },
            },
        })
    }

    /// Fails if the keys do not fit the mechanism.
    pub fn check(&self) -> Result<(), Error> {
        let refuse = |is_wrong: bool, message: &str| {
            if is_wrong {
                Err(Error::refused(message))
            } else {
                Ok(())
            }
        };
        let has_client = [
            &self.client_id,
            &self.client_secret,
            &self.scope,
            &self.audience,
        ]
        .iter()
        .any(|key| key.is_some());
        let has_token = has_client
            || self.token_file.is_some()
            || self.token_url.is_some()
            || !self.extensions.is_empty();
        if self.mechanism != Mechanism::Bearer {
            refuse(
                self.user.is_none() || self.password.is_none(),
                "PLAIN and SCRAM need `user` and `password`",
            )?;
            return refuse(
                has_token || self.aws.is_some(),
                "PLAIN and SCRAM accept only `user` and `password`; for a token, write \
                 `mechanism: OAUTHBEARER`",
            );
        }
        refuse(
            self.user.is_some() || self.password.is_some(),
            "OAUTHBEARER does not use `user` or `password`; remove them",
        )?;
        if let Some(aws) = &self.aws {
            refuse(
                has_token,
                "together with `aws`, `sasl` accepts only `mechanism`; remove its other options",
            )?;
            return aws.signer().map(drop);
        }
        refuse(
            self.token_file.is_some() == self.token_url.is_some(),
            "OAUTHBEARER needs either `token_file` or `token_url`, or `aws` for MSK",
        )?;
        let is_extension = |(name, value): (&String, &String)| {
            let is_name = !matches!(name.as_str(), "" | "auth")
                && name.bytes().all(|byte| byte.is_ascii_alphabetic());
            is_name && !value.is_empty() && value.bytes().all(|byte| (b' '..=b'~').contains(&byte))
        };
        refuse(
            !self.extensions.iter().all(is_extension),
            "each entry of `extensions` needs a name that has only letters and is not `auth`, and \
             a value in ASCII",
        )?;
        let Some(url) = &self.token_url else {
            return refuse(
                has_client,
                "`token_file` cannot be combined with `client_id`, `client_secret`, `scope` or \
                 `audience` under `sasl`; remove them",
            );
        };
        refuse(
            self.client_id.is_none() || self.client_secret.is_none(),
            "`token_url` needs `client_id` and `client_secret` under `sasl`",
        )?;
        Issuer::at(url).map(drop)
    }

    /// Warnings about secrets that travel unencrypted. `tls` is about the connections to brokers.
    pub fn warnings(&self, tls: bool) -> Vec<String> {
        let to_broker = match self.mechanism {
            Mechanism::Plain if !tls => {
                Some("SASL PLAIN sends the password unencrypted; add `tls: true`")
            }
            Mechanism::Bearer if !tls => {
                Some("SASL OAUTHBEARER sends the token unencrypted; add `tls: true`")
            }
            _ => None,
        };
        let to_issuer = self
            .issuer()
            .filter(|issuer| !issuer.0.tls)
            .map(|_| "Weir sends the client's secret unencrypted to `token_url`; use `https`");
        to_broker
            .into_iter()
            .chain(to_issuer)
            .map(str::to_owned)
            .collect()
    }

    /// Whether tokens come over TLS.
    pub fn has_tls_issuer(&self) -> bool {
        self.issuer().is_some_and(|issuer| issuer.0.tls)
            || self
                .aws
                .as_ref()
                .is_some_and(|aws| aws.credentials.uses_tls())
    }

    fn issuer(&self) -> Option<Issuer<'_>> {
        Issuer::at(self.token_url.as_ref()?).ok()
    }

    /// Lets a relative `token_file` start at a folder.
    pub fn in_folder(self, folder: &Path) -> Self {
        let aws = self.aws.map(|aws| aws::Aws {
            credentials: aws.credentials.in_folder(folder),
            ..aws
        });
        Self {
            aws,
            token_file: self.token_file.map(|file| folder.join(file)),
            ..self
        }
    }

    /// The password or the current token, for another client.
    pub fn secret(&self, network: &impl Network, limit: Duration) -> Result<String, Error> {
        self.attempt(network, limit, |attempt| Ok(attempt.secret.clone()))
    }

    /// Gets the secret, and lets `connect` log in with it. A token may take `limit`.
    pub(crate) fn attempt<T>(
        &self,
        network: &impl Network,
        limit: Duration,
        connect: impl FnOnce(&Attempt<'_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let nonce = BASE64.encode(&network.nonce()?);
        let show = |secret| {
            connect(&Attempt {
                login: self,
                secret,
                nonce,
            })
        };
        match self.mechanism {
            Mechanism::Bearer => self.judge(self.token(network, limit).and_then(show)),
            _ => show(self.password.clone().unwrap_or_default()),
        }
    }
}

impl Attempt<'_> {
    pub(crate) fn mechanism(&self) -> &'static str {
        self.login.mechanism.name()
    }

    /// Logs in. `exchange` sends one message and returns the server's.
    pub(crate) fn authenticate(
        &self,
        mut exchange: impl FnMut(String) -> Result<String, Error>,
    ) -> Result<(), Error> {
        let advise = |error: Error| match error.kind {
            ErrorKind::Refused => {
                Error::refused(format!("{error}. Check `user` and `password` under `sasl`"))
            }
            _ => error,
        };
        match self.login.mechanism {
            Mechanism::Plain => exchange(format!("\0{}\0{}", self.user(), self.secret))
                .map(drop)
                .map_err(advise),
            Mechanism::ScramSha256 => {
                self.scram::<Sha256>(|message| exchange(message).map_err(advise))
            }
            Mechanism::ScramSha512 => {
                self.scram::<Sha512>(|message| exchange(message).map_err(advise))
            }
            Mechanism::Bearer => self.login.bear(&self.secret, exchange),
        }
    }

    fn user(&self) -> &str {
        self.login.user.as_deref().unwrap_or_default()
    }

    fn scram<H: EagerHash>(
        &self,
        mut exchange: impl FnMut(String) -> Result<String, Error>,
    ) -> Result<(), Error> {
        let nonce = &self.nonce;
        let sign = |key: &[u8], text: &str| {
            Hmac::<H>::new_from_slice(key)
                .map(|mac| mac.chain_update(text).finalize().into_bytes().to_vec())
                .map_err(Error::malformed)
        };
        let first = format!(
            "n={},r={nonce}",
            self.user().replace('=', "=3D").replace(',', "=2C")
        );
        let challenge = exchange(format!("n,,{first}"))?;
        let (Some(nonces), Some(salt), Some(iterations)) = (
            attribute(&challenge, "r=").filter(|both| both.starts_with(nonce)),
            attribute(&challenge, "s=").and_then(|salt| BASE64.decode(salt.as_bytes()).ok()),
            attribute(&challenge, "i=")
                .and_then(|count| count.parse().ok())
                .filter(|count| ITERATIONS.contains(count)),
        ) else {
            return Err(Error::refused("the broker's SCRAM challenge is not valid"));
        };
        let mut salted = H::digest([]).to_vec();
        pbkdf2::pbkdf2_hmac::<H>(self.secret.as_bytes(), &salt, iterations, &mut salted);
        let last = format!("c=biws,r={nonces}");
        let transcript = format!("{first},{challenge},{last}");
        let key = sign(&salted, "Client Key")?;
        let proof: Vec<u8> = sign(&H::digest(&key), &transcript)?
            .iter()
            .zip(&key)
            .map(|(a, b)| a ^ b)
            .collect();
        let answer = exchange(format!("{last},p={}", BASE64.encode(&proof)))?;
        if attribute(&answer, "v=")
            != Some(&BASE64.encode(&sign(&sign(&salted, "Server Key")?, &transcript)?))
        {
            return Err(Error::refused(
                "the broker cannot prove that it knows the password, so it may be an impostor",
            ));
        }
        Ok(())
    }
}

fn attribute<'a>(message: &'a str, prefix: &str) -> Option<&'a str> {
    message
        .split(',')
        .find_map(|part| part.strip_prefix(prefix))
}
