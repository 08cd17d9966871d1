//! Gets and keeps a bearer token, by RFC 6749, section 4.4.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, Instant};

use data_encoding::BASE64;
use percent_encoding::utf8_percent_encode;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;
use weir_sdk::error::refused;
use weir_sdk::http::{Body, Call, Limits};
use weir_sdk::{Error, ErrorKind};

use crate::answer::excerpt;
use crate::head::ENCODED;
use crate::secrets::Secrets;
use crate::url::Url;

/// For a server that names none. A 401 renews the token in any case.
const USUAL_LIFE_S: u64 = 3600;

/// The keys of a login.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RawLogin {
    /// Where tokens come from. Grant its host, too.
    token_url: String,
    /// The client's name.
    client_id: String,
    /// Its secret.
    #[schemars(extend("writeOnly" = true))]
    client_secret: String,
    /// Further fields of the request, such as `scope` or `audience`.
    #[serde(default)]
    fields: BTreeMap<String, String>,
    /// Send name and secret as fields, and not by Basic authentication.
    #[serde(default)]
    in_body: bool,
}

/// The checked keys, and the current token.
pub struct Login {
    key: &'static str,
    url: Url,
    headers: Vec<(String, String)>,
    form: Rc<Vec<u8>>,
    secrets: Secrets,
    /// With the time of its renewal.
    pub token: Option<(String, Instant)>,
}

impl Login {
    /// `key` names the login in messages.
    pub fn new(raw: &RawLogin, key: &'static str) -> Result<Self, Error> {
        let url = Url::parse(&raw.token_url).map_err(|problem| refused(format!("`{key}.token_url` {problem}")))?;
        let encode = |text: &str| utf8_percent_encode(text, ENCODED).to_string();
        let (id, secret) = (encode(&raw.client_id), encode(&raw.client_secret));
        let (basic, mut form) = (BASE64.encode(format!("{id}:{secret}").as_bytes()), "grant_type=client_credentials".to_owned());
        form.extend(raw.fields.iter().map(|(name, value)| format!("&{}={}", encode(name), encode(value))));
        form.extend(raw.in_body.then(|| format!("&client_id={id}&client_secret={secret}")));
        let mut headers =
            vec![("content-type".into(), "application/x-www-form-urlencoded".into()), ("accept".into(), "application/json".into())];
        headers.extend((!raw.in_body).then(|| ("authorization".into(), format!("Basic {basic}"))));
        let secrets = Secrets::new(&url, &BTreeMap::new()).with(&raw.client_secret).with(&secret).with(&basic);
        Ok(Self { key, url, headers, form: Rc::new(form.into()), secrets, token: None })
    }

    /// Asks for a new one if the last is near its end.
    pub fn token(&mut self, limits: Limits) -> Result<String, Error> {
        if let Some((token, _)) = self.token.as_ref().filter(|(_, due)| Instant::now() < *due) {
            return Ok(token.clone());
        }
        let call = Call::new("POST", self.url.server.clone(), &self.url.path_and_query(), limits);
        let answer = self.url.exchange(&Call { headers: self.headers.clone(), body: Body::Sized(self.form.clone()), ..call })?;
        if answer.status != 200 {
            let kind = if matches!(answer.status, 408 | 429 | 500..) { ErrorKind::Unavailable } else { ErrorKind::Refused };
            return Err(
                Error::new(kind, excerpt(&self.url, &self.secrets, &answer)).with_advice(&format!("check the keys under `{}`", self.key))
            );
        }
        let fields: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let token = fields.get("access_token").and_then(Value::as_str).filter(|token| token.bytes().all(|byte| byte.is_ascii_graphic()));
        let token =
            token.ok_or_else(|| refused(format!("{} answered without a token; check `{}.token_url`", self.url.origin(), self.key)))?;
        // Some servers send the number as a string.
        let life_s =
            fields.get("expires_in").and_then(|life| life.as_u64().or_else(|| life.as_str()?.parse().ok())).unwrap_or(USUAL_LIFE_S);
        self.token = Some((token.to_owned(), Instant::now() + Duration::from_secs(life_s.min(u32::MAX.into())) * 4 / 5));
        Ok(token.to_owned())
    }
}
