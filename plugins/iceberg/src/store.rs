//! Finds the S3 client for a location, from the sink's keys and from what the catalog says.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;
use serde_json::json;
use weir_s3::{Client, Credentials, Encryption};
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};

use crate::signer::Signer;
use crate::table::{Properties, text};

/// For keys whose end the catalog does not name. AWS gives none for less.
const USUAL_LIFE_MS: i64 = 15 * 60_000;
const LEAST_LIFE_MS: i64 = 10_000;
const ENCRYPTIONS: [(&str, Option<Encryption>); 4] = [
    ("none", None),
    ("s3", Some(Encryption::Aes256)),
    ("kms", Some(Encryption::Kms)),
    ("dsse-kms", Some(Encryption::DoubleKms)),
];
/// The beginnings of the catalog's settings for new objects that the sink does not obey.
const IGNORED: [&str; 2] = ["s3.write.", "s3.access-points."];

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
    clients: BTreeMap<(String, Option<usize>), Access>,
}

pub(crate) struct Access {
    pub(crate) client: Client,
    /// With it, the client's own keys are only stand-ins.
    pub(crate) signer: Option<Signer>,
}

/// The bucket and the key of a location.
pub(crate) fn split(location: &str) -> Result<(&str, &str), Error> {
    let parts = ["s3://", "s3a://", "s3n://"]
        .iter()
        .find_map(|scheme| location.strip_prefix(scheme)?.split_once('/'));
    parts.ok_or_else(|| {
        refused(format!(
            "the table has a file at {location:?}; the sink needs a table in an S3-compatible \
             store"
        ))
    })
}

impl Store {
    pub(crate) fn new(
        keys: weir_s3::Config,
        credentials: Option<Credentials>,
    ) -> Result<Self, Error> {
        let mut store = Self {
            keys,
            credentials,
            vended: Vec::new(),
            renew_at_ms: 0,
            clients: BTreeMap::new(),
        };
        // Stand-ins for the catalog's answer let `weir check` find mistakes in the sink's own keys.
        let config = ["client.region", "s3.access-key-id", "s3.secret-access-key"]
            .map(|key| (key.into(), "stand-in".into()));
        store.take(
            vec![Vended {
                prefix: String::new(),
                config: config.into_iter().collect(),
            }],
            0,
        );
        store.access("s3://stand-in/")?;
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
        let ends = vended.iter().filter_map(|one| {
            text(&one.config, "s3.session-token-expires-at-ms")?
                .parse::<i64>()
                .ok()
        });
        self.renew_at_ms = now_ms
            + ends
                .min()
                .map_or(USUAL_LIFE_MS, |end| end.saturating_sub(now_ms))
                .max(LEAST_LIFE_MS)
                / 2;
        if vended != self.vended {
            (self.vended, self.clients) = (vended, BTreeMap::new());
        }
    }

    /// Whether the catalog has offered keys or signatures.
    pub(crate) fn has_access(&self) -> bool {
        let told = |key: &str| {
            self.vended
                .iter()
                .rev()
                .find_map(|one| text(&one.config, key))
                .map(str::to_owned)
        };
        told("s3.access-key-id").is_some() || Signer::of(told, None).is_some()
    }

    /// The names of the catalog's settings that the sink does not obey.
    pub(crate) fn ignored(&self) -> BTreeSet<&str> {
        let all = self.vended.iter().flat_map(|one| &one.config);
        let ignored = all.filter(|(key, value)| match key.as_str() {
            "s3.sse.type" => {
                self.keys.encryption.is_none() && value.as_str().and_then(encryption).is_none()
            }
            _ => IGNORED.iter().any(|start| key.starts_with(start)),
        });
        ignored.map(|(key, _)| key.as_str()).collect()
    }

    pub(crate) fn access(&mut self, location: &str) -> Result<&Access, Error> {
        let (bucket, _) = split(location)?;
        let applies = |one: &Vended| location.starts_with(&one.prefix);
        let entry = match self
            .clients
            .entry((bucket.to_owned(), self.vended.iter().rposition(applies)))
        {
            Entry::Occupied(known) => return Ok(known.into_mut()),
            Entry::Vacant(entry) => entry,
        };
        let with = |key: &str| {
            self.vended
                .iter()
                .rfind(|one| applies(one) && text(&one.config, key).is_some())
                .map(|one| &one.config)
        };
        let told = |key: &str| text(with(key)?, key).map(str::to_owned);
        let region = self
            .keys
            .region
            .clone()
            .or_else(|| told("s3.region"))
            .or_else(|| told("client.region"));
        let signer = Signer::of(told, region.as_deref())
            .filter(|_| self.credentials.is_none() && with("s3.access-key-id").is_none());
        let credentials = match (&self.credentials, with("s3.access-key-id")) {
            (Some(own), _) => own.clone(),
            (None, Some(config)) => {
                let [access, secret, token] = [
                    "s3.access-key-id",
                    "s3.secret-access-key",
                    "s3.session-token",
                ]
                .map(|key| text(config, key));
                serde_json::from_value(
                    json!({ "access_key": access, "secret_key": secret, "session_token": token }),
                )
                .map_err(broken)?
            }
            (None, None) if signer.is_some() => serde_json::from_value(
                json!({ "access_key": "stand-in", "secret_key": "stand-in" }),
            )
            .map_err(broken)?,
            (None, None) => {
                return Err(refused(format!(
                    "the catalog provides no access keys for the bucket {bucket}; set \
                     `credentials`"
                )));
            }
        };
        let mut keys = weir_s3::Config {
            url: format!("s3://{bucket}"),
            credentials,
            region,
            acl: told("s3.acl"),
            ..self.keys.clone()
        };
        if keys.encryption.is_none() {
            keys.encryption = told("s3.sse.type")
                .and_then(|name| encryption(&name))
                .flatten();
            let takes_key = matches!(
                keys.encryption,
                Some(Encryption::Kms | Encryption::DoubleKms)
            );
            keys.kms_key = keys
                .kms_key
                .or_else(|| told("s3.sse.key").filter(|_| takes_key));
        }
        if keys.endpoint.is_none() {
            keys.endpoint = told("s3.endpoint");
            keys.bucket_in_host = keys
                .bucket_in_host
                .or_else(|| told("s3.path-style-access").map(|style| style == "false"));
        }
        Ok(entry.insert(Access {
            client: Client::new(keys.check().map_err(refused)?),
            signer,
        }))
    }
}

/// `None` for a kind that the sink cannot ask for.
fn encryption(name: &str) -> Option<Option<Encryption>> {
    ENCRYPTIONS
        .into_iter()
        .find(|(known, _)| known.eq_ignore_ascii_case(name))
        .map(|(_, kind)| kind)
}
