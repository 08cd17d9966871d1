//! Finds the S3 client for a location, from the sink's keys and from what the catalog says.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::Deserialize;
use serde_json::json;
use weir_s3::{Client, Credentials};
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};

use crate::table::{Properties, text};

/// For keys whose end the catalog does not name. AWS gives none for less.
const USUAL_LIFE_MS: i64 = 15 * 60_000;
const LEAST_LIFE_MS: i64 = 10_000;

/// What the catalog says about the locations with a prefix.
#[derive(PartialEq, Deserialize)]
pub(crate) struct Vended {
    pub(crate) prefix: String,
    pub(crate) config: Properties,
}

pub(crate) struct Store {
    /// Without a URL and credentials.
    keys: weir_s3::Config,
    credentials: Option<Credentials>,
    /// A later one wins.
    vended: Vec<Vended>,
    /// When half of the life of the catalog's keys is over.
    renew_at_ms: i64,
    /// By the bucket, and the longest prefix.
    clients: BTreeMap<(String, Option<usize>), Client>,
}

/// The bucket and the key of a location.
pub(crate) fn split(location: &str) -> Result<(&str, &str), Error> {
    let parts = ["s3://", "s3a://", "s3n://"].iter().find_map(|scheme| location.strip_prefix(scheme)?.split_once('/'));
    parts
        .ok_or_else(|| refused(format!("the table has a file at {location:?}; the sink needs a table in a store with the interface of S3")))
}

impl Store {
    pub(crate) fn new(keys: weir_s3::Config, credentials: Option<Credentials>) -> Result<Self, Error> {
        let mut store = Self { keys, credentials, vended: Vec::new(), renew_at_ms: 0, clients: BTreeMap::new() };
        // Stand-ins for the catalog's answer let `weir check` find mistakes in the sink's own keys.
        let config = ["client.region", "s3.access-key-id", "s3.secret-access-key"].map(|key| (key.into(), "stand-in".into()));
        store.take(vec![Vended { prefix: String::new(), config: config.into_iter().collect() }], 0);
        store.client("s3://stand-in/")?;
        Ok(store)
    }

    pub(crate) fn wants_keys(&self) -> bool {
        self.credentials.is_none()
    }

    pub(crate) fn is_due(&self, now_ms: i64) -> bool {
        self.wants_keys() && now_ms >= self.renew_at_ms
    }

    pub(crate) fn take(&mut self, mut vended: Vec<Vended>, now_ms: i64) {
        vended.sort_by_key(|one| one.prefix.len());
        let ends = vended.iter().filter_map(|one| text(&one.config, "s3.session-token-expires-at-ms")?.parse::<i64>().ok());
        self.renew_at_ms = now_ms + ends.min().map_or(USUAL_LIFE_MS, |end| end.saturating_sub(now_ms)).max(LEAST_LIFE_MS) / 2;
        if vended != self.vended {
            (self.vended, self.clients) = (vended, BTreeMap::new());
        }
    }

    pub(crate) fn client(&mut self, location: &str) -> Result<&Client, Error> {
        let ((bucket, _), applies) = (split(location)?, |one: &Vended| location.starts_with(&one.prefix));
        let entry = match self.clients.entry((bucket.to_owned(), self.vended.iter().rposition(applies))) {
            Entry::Occupied(known) => return Ok(known.into_mut()),
            Entry::Vacant(entry) => entry,
        };
        let with = |key: &str| self.vended.iter().rfind(|one| applies(one) && text(&one.config, key).is_some()).map(|one| &one.config);
        let told = |key: &str| text(with(key)?, key).map(str::to_owned);
        let credentials = match (&self.credentials, with("s3.access-key-id")) {
            (Some(own), _) => own.clone(),
            (None, Some(config)) => {
                let [access, secret, token] = ["s3.access-key-id", "s3.secret-access-key", "s3.session-token"].map(|key| text(config, key));
                serde_json::from_value(json!({ "access_key": access, "secret_key": secret, "session_token": token })).map_err(broken)?
            }
            (None, None) => return Err(refused(format!("the catalog gives out no keys for the bucket {bucket}; set `credentials`"))),
        };
        let mut keys = weir_s3::Config { url: format!("s3://{bucket}"), credentials, ..self.keys.clone() };
        keys.region = keys.region.or_else(|| told("s3.region")).or_else(|| told("client.region"));
        if keys.endpoint.is_none() {
            keys.endpoint = told("s3.endpoint");
            keys.bucket_in_host = keys.bucket_in_host.or_else(|| told("s3.path-style-access").map(|style| style == "false"));
        }
        Ok(entry.insert(Client::new(keys.check().map_err(refused)?)))
    }
}
