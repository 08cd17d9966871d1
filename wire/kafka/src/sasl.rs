//! Logins: SASL PLAIN (RFC 4616) and SCRAM (RFC 5802). Like Kafka, it does not normalise passwords.

use std::fmt;
use std::ops::RangeInclusive;

use data_encoding::BASE64;
use hmac::{EagerHash, Hmac, KeyInit as _, Mac as _};
use serde::Deserialize;
use sha2::{Sha256, Sha512};

use crate::Error;

/// Kafka stores 4096 to 16384. Fewer would make the password cheap to guess, and many more would
/// stall the client.
const ITERATIONS: RangeInclusive<u32> = 4096..=65_536;

/// The key `sasl` of a configuration.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    /// The authentication method.
    pub mechanism: Mechanism,
    user: String,
    password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Login").field("mechanism", &self.mechanism).finish_non_exhaustive()
    }
}

/// A SASL mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Mechanism {
    /// Sends the password as it is.
    #[serde(rename = "PLAIN")]
    Plain,
    /// SCRAM with SHA-256.
    #[serde(rename = "SCRAM-SHA-256")]
    ScramSha256,
    /// SCRAM with SHA-512.
    #[serde(rename = "SCRAM-SHA-512")]
    ScramSha512,
}

impl Mechanism {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
        }
    }
}

impl Login {
    /// Logs in. `exchange` sends one message and returns the server's.
    pub(crate) fn authenticate(&self, nonce: &str, mut exchange: impl FnMut(String) -> Result<String, Error>) -> Result<(), Error> {
        match self.mechanism {
            Mechanism::Plain => exchange(format!("\0{}\0{}", self.user, self.password)).map(drop),
            Mechanism::ScramSha256 => self.scram::<Sha256>(nonce, exchange),
            Mechanism::ScramSha512 => self.scram::<Sha512>(nonce, exchange),
        }
    }

    fn scram<H: EagerHash>(&self, nonce: &str, mut exchange: impl FnMut(String) -> Result<String, Error>) -> Result<(), Error> {
        let sign = |key: &[u8], text: &str| {
            Hmac::<H>::new_from_slice(key).map(|mac| mac.chain_update(text).finalize().into_bytes().to_vec()).map_err(Error::malformed)
        };
        let first = format!("n={},r={nonce}", self.user.replace('=', "=3D").replace(',', "=2C"));
        let challenge = exchange(format!("n,,{first}"))?;
        let (Some(nonces), Some(salt), Some(iterations)) = (
            attribute(&challenge, "r=").filter(|both| both.starts_with(nonce)),
            attribute(&challenge, "s=").and_then(|salt| BASE64.decode(salt.as_bytes()).ok()),
            attribute(&challenge, "i=").and_then(|count| count.parse().ok()).filter(|count| ITERATIONS.contains(count)),
        ) else {
            return Err(Error::refused("the broker's SCRAM challenge is not valid"));
        };
        let mut salted = H::digest([]).to_vec();
        pbkdf2::pbkdf2_hmac::<H>(self.password.as_bytes(), &salt, iterations, &mut salted);
        let last = format!("c=biws,r={nonces}");
        let transcript = format!("{first},{challenge},{last}");
        let key = sign(&salted, "Client Key")?;
        let proof: Vec<u8> = sign(&H::digest(&key), &transcript)?.iter().zip(&key).map(|(a, b)| a ^ b).collect();
        let answer = exchange(format!("{last},p={}", BASE64.encode(&proof)))?;
        if attribute(&answer, "v=") != Some(&BASE64.encode(&sign(&sign(&salted, "Server Key")?, &transcript)?)) {
            return Err(Error::refused("the broker cannot prove that it knows the password, so it may be an impostor"));
        }
        Ok(())
    }
}

fn attribute<'a>(message: &'a str, prefix: &str) -> Option<&'a str> {
    message.split(',').find_map(|part| part.strip_prefix(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_with_a_weak_challenge_or_without_the_password_is_refused() {
        let login = Login { mechanism: Mechanism::ScramSha256, user: "a,b=c".into(), password: "secret".into() };
        for (challenge, messages) in [("r=ours+,s=c2FsdA==,i=1", 1), ("r=other,s=c2FsdA==,i=4096", 1), ("r=ours+,s=c2FsdA==,i=4096", 2)] {
            let mut sent = Vec::new();
            let result = login.authenticate("ours", |message| {
                sent.push(message);
                Ok(if sent.len() == 1 { challenge } else { "v=AAAA" }.to_owned())
            });
            assert!(result.is_err() && sent.len() == messages, "{challenge}");
            assert_eq!(sent.first().map(String::as_str), Some("n,,n=a=2Cb=3Dc,r=ours"));
        }
        assert!(!format!("{login:?}").contains("secret"));
    }
}
