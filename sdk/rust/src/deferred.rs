//! The pattern for targets that take an idempotency key. The host sends only decided records, in
//! *parts*. A repeat has the same key and the same records.

mod part;
#[cfg(test)]
mod tests;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use crate::{Error, Profile, Setup, Wishes, config};

pub use part::{Part, Record};

/// A sink that delivers exactly once if its target remembers keys, and otherwise at least once.
/// Export it with `export!(MySink, deferred)`.
pub trait DeferredSink: Sized {
    /// By convention, the component's file name without `.wasm`.
    const NAME: &'static str;
    /// One line for `weir plugins inspect`.
    const SUMMARY: &'static str = "Sends decided records in parts, each with an idempotency key.";
    /// Markdown.
    const DOCUMENTATION: &'static str = Self::SUMMARY;
    /// See [`About::needs`](crate::About::needs).
    const NEEDS: &'static [(&'static str, &'static str)] = &[];
    /// See [`Plugin::Config`](crate::Plugin::Config).
    type Config: DeserializeOwned + JsonSchema;

    /// Called once in each instance, also in those that never send. It must change nothing at the
    /// target.
    fn open(config: Self::Config, setup: &Setup) -> Result<Self, Error>;

    /// Names the place that the sink sends to, without credentials. The name must not change.
    fn target(&self) -> String;

    /// Override it to ask for keys, timestamps or headers. `max_batch_records` and
    /// `max_batch_bytes` limit a part. If the target forgets keys, set `labels_kept_s`.
    fn profile(&self, default: Profile) -> Profile {
        default
    }

    /// Override it to ask for large parts.
    fn wishes(&self) -> Wishes {
        Wishes::default()
    }

    /// Succeeds only when the target holds the whole part durably, from this call or from an
    /// earlier one with this key. The key is a UUID in lower case, and the part is never empty.
    ///
    /// It may run again, days later, and in two processes at once. So the bytes that it sends must
    /// depend only on its arguments and the config. The host retries every error.
    /// [`bad_data`](crate::error::bad_data) lets the operator set the part aside.
    fn send(&mut self, key: &str, part: Part<'_>) -> Result<(), Error>;
}

/// Reads the config, and opens a sink as the host does.
pub fn open<S: DeferredSink>(setup: &Setup) -> Result<(S, Profile), Error> {
    let sink = S::open(config::parse(&setup.config)?, setup)?;
    let profile = sink.profile(Profile {
        ends: true,
        ..Profile::new(sink.target())
    });
    Ok((sink, profile))
}
