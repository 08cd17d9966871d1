//! The catalog and the store together. Loading the table also renews the store's keys.

use std::time::Duration;

use serde_json::Value;
use weir_s3::{Bytes, Call, Transport as _};
use weir_s3_link::{Link, Platform, Requests};
use weir_sdk::error::{broken, unavailable};
use weir_sdk::{Error, ErrorKind};

use crate::catalog::Catalog;
use crate::session::{Delegation, hide};
use crate::store::{Access, Store, Vended, split};
use crate::table::{Loaded, Table};

const FIRST_PAUSE_MS: u64 = 50;
const LONGEST_PAUSE_MS: u64 = 1600;

pub(crate) struct Lake<P> {
    pub(crate) link: Link<P>,
    pub(crate) catalog: Catalog,
    pub(crate) store: Store,
    /// The property with this sink's marks.
    pub(crate) marks_key: String,
}

impl<P: Platform> Lake<P> {
    /// The table knows the outcomes of these labels.
    pub(crate) fn find(&mut self, labels: &[&str]) -> Result<Option<Table>, Error> {
        let Some(body) = self.catalog.load(&self.link)? else {
            return Ok(None);
        };
        // The parser's words could quote a key.
        let loaded: Loaded<'_> = str::from_utf8(&body)
            .ok()
            .and_then(|text| serde_json::from_str(text).ok())
            .ok_or_else(|| self.catalog.strange())?;
        self.catalog
            .session
            .take_table_config(&loaded.config.clone().unwrap_or_default());
        // A configuration for signing is an offer to sign.
        let offer = loaded.remote_signing_config.as_ref().map(|_| {
            crate::table::Properties::from_iter([(
                "s3.remote-signing-enabled".into(),
                "true".into(),
            )])
        });
        self.catalog.signing = loaded.remote_signing_config.unwrap_or_default();
        let general = self
            .catalog
            .settings
            .clone()
            .into_iter()
            .chain(offer)
            .chain(loaded.config)
            .map(|config| Vended {
                prefix: String::new(),
                config,
            });
        self.store.take(
            general
                .chain(loaded.storage_credentials.into_iter().flatten())
                .collect(),
            self.link.wall_ms(),
        );
        // Signatures cost a request each, so the sink asks for them only if it gets no keys.
        if self.catalog.session.delegation == Some(Delegation::Keys) && !self.store.has_access() {
            self.catalog.session.delegation = Some(Delegation::Signatures);
            return self.find(labels).map_err(|error| {
                error.while_doing(
                    "`credentials` is not set, and the catalog provided no access keys",
                )
            });
        }
        Table::new(loaded.metadata, &self.marks_key, labels)
            .map(Some)
            .map_err(|error| error.while_doing(&format!("cannot use {}", self.catalog)))
    }

    pub(crate) fn load(&mut self, labels: &[&str]) -> Result<Table, Error> {
        self.find(labels)?.ok_or_else(|| {
            unavailable(format!(
                "{} no longer exists; if it was renamed, rename it back",
                self.catalog
            ))
        })
    }

    /// See [`Catalog::commit`].
    pub(crate) fn commit(
        &mut self,
        table: &Table,
        mut requirements: Vec<Value>,
        updates: Value,
    ) -> Result<bool, Error> {
        requirements.insert(
            0,
            serde_json::json!({ "type": "assert-table-uuid", "uuid": table.uuid }),
        );
        self.catalog
            .commit(&self.link, requirements.into(), updates)
    }

    /// Repeats a step with random pauses, while it gives `None` because another writer came first.
    pub(crate) fn contend<T>(
        &mut self,
        mut step: impl FnMut(&mut Self) -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        let mut longest_ms = FIRST_PAUSE_MS;
        let reserve_ms = self.link.left_ms() / 3;
        loop {
            match step(self)? {
                Some(done) => return Ok(done),
                None if self.link.left_ms() > reserve_ms => self
                    .link
                    .pause(Duration::from_millis(1 + self.random()? % longest_ms)),
                None => {
                    return Err(unavailable(format!(
                        "other writers keep changing {}; let them commit less often",
                        self.catalog
                    )));
                }
            }
            longest_ms = LONGEST_PAUSE_MS.min(2 * longest_ms);
        }
    }

    /// Sends a call for each item in parallel. Their locations lie in one folder. Each call must be
    /// safe to repeat.
    pub(crate) fn each<I, T>(
        &mut self,
        items: &[(&str, I)],
        call: impl Fn(&str, &I) -> Call<T>,
    ) -> Result<Vec<T>, Error> {
        let Some((first, _)) = items.first() else {
            return Ok(Vec::new());
        };
        let send = |lake: &mut Self| {
            let calls = items
                .iter()
                .map(|(location, item)| Ok(call(split(location)?.1, item)))
                .collect::<Result<Vec<_>, Error>>()?;
            lake.send(first, calls)
        };
        if self.store.is_due(self.link.wall_ms()) {
            // If that fails, the old keys may still serve.
            drop(self.load(&[]));
        }
        let may_have_ended =
            |error: &Error| error.kind == ErrorKind::Refused && !error.code.is_empty();
        match send(self) {
            Err(error) if self.store.wants_keys() && may_have_ended(&error) => {
                self.load(&[])?;
                send(self).map_err(|error| {
                    error.while_doing("with the access keys that the catalog provides")
                })
            }
            answers => answers,
        }
    }

    fn send<T>(&mut self, location: &str, calls: Vec<Call<T>>) -> Result<Vec<T>, Error> {
        let Self {
            link,
            catalog,
            store,
            ..
        } = self;
        let Access { client, signer } = store.access(location)?;
        let Some(signer) = signer else {
            return Requests::all(client, link, calls.into_iter(), |answer| answer);
        };
        let mut last = None;
        let mut sign = |call: &mut Call<T>| {
            signer
                .sign(catalog, link, client.unsigned(link, call)?)
                .inspect(|signed| last = Some(signed.clone()))
        };
        let answers =
            Requests::all_signed_by(client, link, calls.into_iter(), |answer| answer, &mut sign);
        // The client does not know the signer's token, which the store may quote.
        answers.map_err(|error| Error {
            message: last.iter().fold(error.message, |words, request| {
                hide(words, request, |_| false)
            }),
            ..error
        })
    }

    /// The locations that begin with a prefix.
    pub(crate) fn list(&mut self, prefix: &str) -> Result<Vec<String>, Error> {
        let bucket = prefix.strip_suffix(split(prefix)?.1).unwrap_or_default();
        let mut all = Vec::new();
        let mut token = None;
        loop {
            let page = self.one(prefix, |key| Call::list(key, token.as_deref()).once())?;
            all.extend(page.names.iter().map(|name| format!("{bucket}{name}")));
            if page.next.is_none() || page.next == token {
                return Ok(all);
            }
            token = page.next;
        }
    }

    pub(crate) fn one<T>(
        &mut self,
        location: &str,
        call: impl Fn(&str) -> Call<T>,
    ) -> Result<T, Error> {
        self.each(&[(location, ())], |key, ()| call(key))?
            .pop()
            .ok_or_else(|| broken("a request got no response"))
    }

    pub(crate) fn get(&mut self, location: &str) -> Result<Option<Vec<u8>>, Error> {
        Ok(self.one(location, Call::get)?.map(|object| object.body))
    }

    pub(crate) fn put(&mut self, location: &str, file: Vec<u8>) -> Result<(), Error> {
        let file = Bytes::from(file);
        self.one(location, |key| Call::put(key, file.clone()))
            .map(drop)
    }

    pub(crate) fn random(&self) -> Result<u64, Error> {
        Ok(self.link.platform.random()? as u64)
    }
}
