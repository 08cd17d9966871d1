//! Asks an issuer for a bearer token, with client credentials (RFC 6749, section 4.4). This crate
//! keeps sockets and clocks out: the caller sends each request, and keeps the token. Types with a
//! secret have no `Debug`.

#[cfg(test)]
mod tests;

use std::time::Duration;

use data_encoding::BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

/// Some issuers do not decode a header, so these stay as they are.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~')
    .remove(b'*');

/// The errors of RFC 6749, section 5.2, and some that issuers add.
const CODES: [&str; 9] = [
    "invalid_request",
    "invalid_client",
    "invalid_grant",
    "unauthorized_client",
    "unsupported_grant_type",
    "invalid_scope",
    "invalid_target",
    "invalid_resource",
    "access_denied",
];

/// What a client shows the issuer.
pub struct Client {
    /// Its name at the issuer.
    pub id: String,
    /// Its password.
    pub secret: String,
    /// Further fields of the form, such as `scope`.
    pub fields: Vec<(String, String)>,
    /// Where the first token request carries the client's id and secret.
    pub first_in: CredentialsLocation,
}

/// Where a token request carries the client's credentials. Some issuers refuse a request that has
/// them in both locations.
#[derive(Clone, Copy, Debug)]
pub enum CredentialsLocation {
    /// In the `Authorization` header, as Basic authentication.
    Header,
    /// In the request's body, as form fields.
    Body,
}

/// A POST to the token endpoint.
pub struct Request {
    /// All headers but the host and the length.
    pub headers: Vec<(String, String)>,
    /// The encoded form.
    pub body: String,
}

/// The issuer's answer.
pub struct Answer {
    /// The HTTP status.
    pub status: u16,
    /// It may quote any of [`Client::secrets`].
    pub body: Vec<u8>,
}

/// A bearer token.
pub struct Token {
    /// The caller must check that its protocol can carry this text.
    pub text: String,
    /// `None` if the issuer names none.
    pub lifetime: Option<Duration>,
}

/// Why an answer has no token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoToken {
    /// A later request may succeed.
    Unavailable,
    /// The issuer refuses the credentials or a field.
    Refused,
    /// The URL is no token endpoint.
    WrongUrl,
}

impl Client {
    /// Sends a request with `post`. After a refusal, it tries the credentials in the other place.
    pub fn ask<E>(&self, mut post: impl FnMut(Request) -> Result<Answer, E>) -> Result<Answer, E> {
        let first = post(self.request(self.first_in))?;
        if !matches!(first.status, 400 | 401) {
            return Ok(first);
        }
        let second = post(self.request(match self.first_in {
            CredentialsLocation::Header => CredentialsLocation::Body,
            CredentialsLocation::Body => CredentialsLocation::Header,
        }))?;
        // A refusal of the other place must not hide the first reason, such as a wrong scope.
        Ok(
            if second.status == 401 || second.code() == Some("invalid_client") {
                first
            } else {
                second
            },
        )
    }

    /// Each spelling of the secret that an issuer could quote.
    pub fn secrets(&self) -> [String; 3] {
        [self.secret.clone(), encode(&self.secret), self.basic()]
    }

    fn request(&self, place: CredentialsLocation) -> Request {
        let mut headers = vec![
            ("Accept".to_owned(), "application/json".to_owned()),
            (
                "Content-Type".to_owned(),
                "application/x-www-form-urlencoded".to_owned(),
            ),
        ];
        let mut body = "grant_type=client_credentials".to_owned();
        for (name, value) in &self.fields {
            body += &format!("&{}={}", encode(name), encode(value));
        }
        match place {
            CredentialsLocation::Header => headers.push((
                "Authorization".to_owned(),
                format!("Basic {}", self.basic()),
            )),
            CredentialsLocation::Body => {
                body += &format!(
                    "&client_id={}&client_secret={}",
                    encode(&self.id),
                    encode(&self.secret)
                )
            }
        }
        Request { headers, body }
    }

    fn basic(&self) -> String {
        BASE64.encode(format!("{}:{}", encode(&self.id), encode(&self.secret)).as_bytes())
    }
}

impl Answer {
    /// Reads the token.
    pub fn token(&self) -> Result<Token, NoToken> {
        match (self.status, self.field("access_token")) {
            (200, Value::String(text)) => {
                let lifetime = self.field("expires_in");
                // Some issuers send the number as a string.
                let seconds = lifetime
                    .as_u64()
                    .or_else(|| lifetime.as_str()?.parse().ok());
                Ok(Token {
                    text,
                    lifetime: seconds.map(Duration::from_secs),
                })
            }
            (408 | 429 | 500.., _) => Err(NoToken::Unavailable),
            (400 | 401 | 403, _) => Err(NoToken::Refused),
            _ => Err(NoToken::WrongUrl),
        }
    }

    /// The error's code, if it is a standard one. Other text could repeat the secret.
    pub fn code(&self) -> Option<&'static str> {
        let error = self.field("error");
        CODES.into_iter().find(|code| error == *code)
    }

    fn field(&self, name: &str) -> Value {
        serde_json::from_slice::<Value>(&self.body)
            .unwrap_or_default()
            .get(name)
            .cloned()
            .unwrap_or_default()
    }
}

/// The fields `scope` and `audience`, as far as they are given.
pub fn usual_fields(scope: Option<&str>, audience: Option<&str>) -> Vec<(String, String)> {
    let fields = [("scope", scope), ("audience", audience)];
    fields
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned())))
        .collect()
}

fn encode(text: &str) -> String {
    utf8_percent_encode(text, ENCODED).to_string()
}
