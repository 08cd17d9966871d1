//! The instance of a deferred sink, which exports `weir:deferred/sender` instead of the sink's
//! calls.

use std::time::Duration;

use async_trait::async_trait;

use super::Profile;
use crate::batch::{Batch, Input};
use crate::error::PluginError;

/// The format of a deferred sink's handles. The host writes them, not the plugin.
pub use weir_protocol::PARTS_FORMAT;

/// The arguments of `send`.
#[derive(Clone, Copy, Debug)]
pub struct SendCall<'a> {
    /// The idempotency key.
    pub key: &'a str,
    /// The format of the records.
    pub input: &'a Input,
    /// One batch with `ends` for each run of consecutive records.
    pub part: &'a [Batch],
    /// The longest time since an earlier call can have stored the part.
    pub sent_before: Option<Duration>,
    /// Whether Weir 0.6.0 or an earlier release has spooled the part. The sink then applies only the
    /// checks of that time.
    pub has_first_rules: bool,
}

/// An open instance of a deferred sink. Only [`Sender`] and conformance suites call it.
#[async_trait]
pub trait SenderInstance: Send {
    /// Sends a part, whose batches have the columns that `profile` asks for.
    async fn send(&mut self, call: SendCall<'_>, profile: &Profile) -> Result<(), PluginError>;

    /// Whether it can be called.
    fn is_usable(&self) -> bool;

    /// Ends the instance, and waits for its local operations.
    async fn finish(self: Box<Self>) -> Result<(), PluginError>;
}

/// Sends parts to a target, each under its key.
pub struct Sender {
    instance: Box<dyn SenderInstance>,
    profile: Profile,
}

impl Sender {
    /// An opened instance.
    pub fn new(instance: Box<dyn SenderInstance>, profile: Profile) -> Self {
        Self { instance, profile }
    }

    /// The plugin's requirements and guarantees.
    pub fn profile(&self) -> &Profile {
        &self.profile
    }

    /// Whether it can be called. If not, close it and open another one.
    pub fn usable(&self) -> bool {
        self.instance.is_usable()
    }

    /// Sends a part. On success, the target holds the whole part durably.
    pub async fn send(&mut self, call: SendCall<'_>) -> Result<(), PluginError> {
        self.instance
            .send(
                SendCall {
                    part: &with_wanted_columns(call.part, &self.profile),
                    ..call
                },
                &self.profile,
            )
            .await
    }

    /// Ends the instance, and waits for its local operations.
    pub async fn close(self) -> Result<(), PluginError> {
        self.instance.finish().await
    }
}

/// Adds null columns where the profile asks for keys, timestamps or headers that a batch lacks.
pub fn with_wanted_columns(part: &[Batch], profile: &Profile) -> Vec<Batch> {
    let filled = |batch: &Batch| {
        if super::missing_column(batch, profile).is_some() {
            batch.with_null_columns()
        } else {
            batch.clone()
        }
    };
    part.iter().map(filled).collect()
}
