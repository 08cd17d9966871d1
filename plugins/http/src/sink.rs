//! Sends each part in one request. The host retries, so this sink never does.

use std::collections::BTreeSet;
use std::rc::Rc;

use weir_sdk::deferred::{DeferredSink, Part};
use weir_sdk::http::{Answer, Body, Call, Client, TransportError, WasiClient};
use weir_sdk::{Error, Profile, Role, Setup, warn};

use crate::config::{Config, Raw};
use crate::{answer, clickhouse};

pub(crate) struct Http {
    config: Config,
    /// An instance gives each warning once.
    warned: BTreeSet<&'static str>,
}

impl DeferredSink for Http {
    const NAME: &str = "http";
    const SUMMARY: &str = "Sends records to an HTTP server, exactly once if the server remembers idempotency keys";
    const DOCUMENTATION: &str = include_str!("../README.md");
    const NEEDS: &[(&str, &str)] = &[("wasi:http/outgoing-handler", "to send requests: grant the host and port of `url`")];
    type Config = Raw;

    fn open(raw: Raw, setup: &Setup) -> Result<Self, Error> {
        let sink = Self { config: Config::check(raw, setup)?, warned: BTreeSet::new() };
        if setup.role == Role::Probe {
            // Any status will do. The request has no secret, and cannot change anything.
            let answer = sink.exchange(&Call::new("HEAD", sink.config.url.server.clone(), "/", sink.config.limits))?;
            clickhouse::hazards(&sink.config, &answer).for_each(|hazard| warn!("{hazard}"));
        }
        Ok(sink)
    }

    fn target(&self) -> String {
        self.config.url.origin()
    }

    fn profile(&self, default: Profile) -> Profile {
        let Config { max_records, max_value_bytes, keys_kept_s, .. } = self.config;
        Profile { max_batch_records: max_records, max_batch_bytes: max_value_bytes, labels_kept_s: keys_kept_s, ..default }
    }

    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error> {
        let Some(call) = self.call(key, part)? else { return Ok(()) };
        let answer = self.exchange(&call)?;
        self.judge(&answer)?;
        let hazards = clickhouse::hazards(&self.config, &answer).chain(answer::hazard(&answer));
        hazards.filter(|hazard| self.warned.insert(hazard)).for_each(|hazard| warn!("{hazard}"));
        Ok(())
    }
}

impl Http {
    /// The request for a part, unless all its records are skipped. The records reach only its body.
    pub(crate) fn call(&self, key: &str, part: Part<'_>) -> Result<Option<Call>, Error> {
        let Config { url, head, encoding, chunked, limits, .. } = &self.config;
        let Some(bytes) = encoding.body(part)?.map(Rc::new) else { return Ok(None) };
        let body = if *chunked { Body::Chunked(bytes) } else { Body::Sized(bytes) };
        Ok(Some(Call { headers: head.headers(key), body, ..Call::new(head.method, url.server.clone(), &head.path(url, key), *limits) }))
    }

    /// Succeeds if the answer says that the target holds the part.
    pub(crate) fn judge(&self, answer: &Answer) -> Result<(), Error> {
        answer::judge(&self.config, answer)
    }

    fn exchange(&self, call: &Call) -> Result<Answer, Error> {
        WasiClient.send(call).map_err(|error| match error {
            // A grant needs the port, which the `Host` header may lack.
            TransportError::NotGranted { .. } => TransportError::NotGranted { authority: self.config.url.address.clone() }.into(),
            other => other.into(),
        })
    }
}
