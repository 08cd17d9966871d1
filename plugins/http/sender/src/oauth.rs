//! Sends the requests of `weir_oauth` over wasi:http, and keeps the token.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use schemars::JsonSchema;
use serde::Deserialize;
use weir_oauth::{Answer, Client, CredentialsLocation, NoToken, Request};
use weir_sdk::error::refused;
use weir_sdk::http::{Body, Call, Limits};
use weir_sdk::{Error, ErrorKind};

use crate::answer::excerpt;
use crate::secrets::Secrets;
use crate::url::Url;

/// For a server that names none. A 401 renews the token in any case.
const USUAL_LIFETIME: Duration = Duration::from_secs(3600);
const LONGEST_LIFETIME: Duration = Duration::from_secs(u32::MAX as u64);

/// The settings for OAuth2 authentication.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct RawLogin {
    /// The URL of the OAuth2 token endpoint. Grant access to its server, too.
    token_url: String,
    /// The OAuth2 client ID.
    client_id: String,
    /// The OAuth2 client secret.
    #[schemars(extend("writeOnly" = true))]
    client_secret: String,
    /// Additional fields of the token request, such as `scope` or `audience`.
    #[serde(default)]
    fields: BTreeMap<String, String>,
    /// Send the client ID and secret as fields of the request body first, and try Basic
    /// authentication second.
    #[serde(default)]
    in_body: bool,
}

/// The checked keys, and the current token.
pub struct Login {
    key: &'static str,
    url: Url,
    client: Client,
    secrets: Secrets,
    headers: BTreeMap<String, String>,
    /// With the time of its renewal.
    pub token: Option<(String, Instant)>,
}

impl RawLogin {
    pub(crate) fn check(&self) -> Result<Login, Error> {
        let client = Client {
            id: self.client_id.clone(),
            secret: self.client_secret.clone(),
            fields: self.fields.clone().into_iter().collect(),
            first_in: if self.in_body {
                CredentialsLocation::Body
            } else {
                CredentialsLocation::Header
            },
        };
        Login::new("oauth", &self.token_url, client)
    }
}

impl Login {
    /// `key` names the login in messages.
    pub fn new(key: &'static str, token_url: &str, client: Client) -> Result<Self, Error> {
        let url = Url::parse(token_url)
            .map_err(|problem| refused(format!("`{key}.token_url` {problem}")))?;
        let secrets = client
            .secrets()
            .iter()
            .fold(Secrets::new(&url, &BTreeMap::new()), |secrets, secret| {
                secrets.with(secret)
            });
        Ok(Self {
            key,
            url,
            client,
            secrets,
            headers: BTreeMap::new(),
            token: None,
        })
    }

    /// For each request. Their names are in lower case.
    pub fn set_headers(&mut self, headers: &BTreeMap<String, String>) {
        for value in headers.values() {
            self.secrets = self.secrets.with(value);
        }
        self.headers = headers.clone();
    }

    /// Asks for a new one if the last is near its end.
    pub fn token(&mut self, limits: Limits) -> Result<String, Error> {
        if let Some((token, _)) = self.token.as_ref().filter(|(_, due)| Instant::now() < *due) {
            return Ok(token.clone());
        }
        let answer = self.client.ask(|request| self.post(request, limits))?;
        let token = match answer.token() {
            Ok(token) if token.text.bytes().all(|byte| byte.is_ascii_graphic()) => token,
            Err(why) if answer.status != 200 => {
                let kind = if why == NoToken::Unavailable {
                    ErrorKind::Unavailable
                } else {
                    ErrorKind::Refused
                };
                let said = excerpt(&self.url, &self.secrets, answer.status, &answer.body);
                return Err(Error::new(kind, said)
                    .with_advice(&format!("check the options under `{}`", self.key)));
            }
            _ => {
                return Err(refused(format!(
                    "{} responded without a token; check `{}.token_url`",
                    self.url.origin(),
                    self.key
                )));
            }
        };
        let lifetime = token
            .lifetime
            .unwrap_or(USUAL_LIFETIME)
            .min(LONGEST_LIFETIME);
        self.token = Some((token.text.clone(), Instant::now() + lifetime * 4 / 5));
        Ok(token.text)
    }

    fn post(&self, Request { headers, body }: Request, limits: Limits) -> Result<Answer, Error> {
        let call = Call::new(
            "POST",
            self.url.server.clone(),
            &self.url.path_and_query(),
            limits,
        );
        let headers = BTreeMap::from_iter(self.headers.clone().into_iter().chain(headers))
            .into_iter()
            .collect();
        let answer = self.url.exchange(&Call {
            headers,
            body: Body::Sized(Rc::new(body.into())),
            ..call
        })?;
        Ok(Answer {
            status: answer.status,
            body: answer.body,
        })
    }
}
