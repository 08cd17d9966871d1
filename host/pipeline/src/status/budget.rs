//! Compares the ages of prepared transactions with the time for which their targets keep them.
//! For a deferred sink, that is the time for which its target remembers keys.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use weir_ledger::{Times, Written};
use weir_protocol::{
    Epoch, Label, Manifest, PipelineState, PreparedHandle, SinkId, SinkManifest, Transaction,
};

use crate::base::clock;
use crate::base::settings::{CheckpointConfig, LONGEST_COMMIT_PAUSE, RestartConfig, Settings};

/// The number of plugin calls between a failure and the end of the next commit: `open`, and the
/// commit itself.
const CALLS_TO_A_COMMIT: u32 = 2;
/// A transaction is near expiry, and affects the health check, when at most 1/`NEAR_EXPIRY` of its
/// lifetime is left.
const NEAR_EXPIRY: u32 = 4;

/// The lifetime that a prepared transaction needs to survive one failure. It covers the checkpoint
/// interval, the restart backoff, the `open` and `commit` calls, and one retry pause. Any lifetime
/// beyond that is the outage that the pipeline survives without a repair.
fn needed(checkpoint: &CheckpointConfig, restart: &RestartConfig, call: Duration) -> Duration {
    [
        restart.max_backoff,
        LONGEST_COMMIT_PAUSE,
        call.saturating_mul(CALLS_TO_A_COMMIT),
    ]
    .into_iter()
    .fold(checkpoint.interval, Duration::saturating_add)
}

/// Returns a message if the sink's target forgets prepared transactions too soon. `call` is the
/// time limit of one plugin call.
pub fn too_short(
    settings: &Settings,
    sink: &SinkId,
    lifetime: Duration,
    call: Duration,
) -> Option<String> {
    let needed = needed(&settings.checkpoint, &settings.restart, call);
    let text = humantime::format_duration;
    (needed > lifetime).then(|| {
        format!(
            "sink {sink}: its target forgets a prepared transaction after {}, but one failure can \
             delay the commit for {} (checkpoint.interval {}, restart.max_backoff {}, twice \
             limits.call {}, and {} between two commit attempts). Raise the target's transaction \
             timeout, or shorten those times",
            text(lifetime),
            text(needed),
            text(settings.checkpoint.interval),
            text(settings.restart.max_backoff),
            text(call),
            text(LONGEST_COMMIT_PAUSE),
        )
    })
}

/// Returns a message if a deferred sink's target forgets idempotency keys too soon. Weir still
/// sends after that time, so this is only a warning.
pub fn keys_too_short(
    settings: &Settings,
    sink: &SinkId,
    kept: Duration,
    call: Duration,
) -> Option<String> {
    let needed = needed(&settings.checkpoint, &settings.restart, call);
    let text = humantime::format_duration;
    (needed > kept).then(|| {
        format!(
            "sink {sink}: its target forgets an idempotency key after {}, but one failure can \
             delay a retry for {}. Such a late retry duplicates its records",
            text(kept),
            text(needed)
        )
    })
}

/// The age and the remaining lifetime of a pipeline's decided and unconfirmed transactions, at
/// their worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Prepared {
    /// The time of the measurement.
    seen: Instant,
    /// The age of the oldest transaction at the time `seen`. It counts from the barrier, or from
    /// the decision if an earlier run made it.
    age: Duration,
    /// The least lifetime that any transaction had left at the time `seen`.
    left: Option<RemainingLifetime>,
}

/// How much of its lifetime a transaction has left.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RemainingLifetime {
    time: Duration,
    lifetime: Duration,
}

impl Prepared {
    /// Measures these unconfirmed handles. Returns `None` if the age of none of them is known.
    pub fn look<'a>(
        handles: impl IntoIterator<Item = &'a PreparedHandle>,
        manifest: &Manifest,
        age: impl Fn(&PreparedHandle) -> Option<Duration>,
    ) -> Option<Self> {
        let aged: Vec<_> = handles
            .into_iter()
            .filter_map(|handle| Some((handle, age(handle)?)))
            .collect();
        let oldest = aged.iter().map(|(_, age)| *age).max()?;
        let left = aged.iter().filter_map(|(handle, age)| {
            let lifetime = lifetime(manifest.sink(&handle.transaction.sink)?)?;
            Some(RemainingLifetime {
                time: lifetime.saturating_sub(*age),
                lifetime,
            })
        });
        Some(Self {
            seen: clock::now(),
            age: oldest,
            left: left.min(),
        })
    }

    /// The age of the oldest transaction at `now`.
    pub fn age(&self, now: Instant) -> Duration {
        self.age
            .saturating_add(now.saturating_duration_since(self.seen))
    }

    /// The time until a target may forget one of the transactions, or `None` if no target ever
    /// does.
    pub fn left(&self, now: Instant) -> Option<Duration> {
        self.left.map(|left| {
            left.time
                .saturating_sub(now.saturating_duration_since(self.seen))
        })
    }

    /// Whether a transaction is close enough to expiry to alert an operator.
    pub fn near_expiry(&self, now: Instant) -> bool {
        self.left
            .zip(self.left(now))
            .is_some_and(|(left, time)| time <= left.lifetime / NEAR_EXPIRY)
    }
}

/// How long a sink's target keeps a prepared transaction, or the keys of a deferred sink. `None`
/// means for ever, as far as is known.
pub fn lifetime(sink: &SinkManifest) -> Option<Duration> {
    let seconds = if sink.is_deferred() {
        sink.labels_kept_s
    } else {
        sink.prepared_lifetime_s
    };
    seconds.map(Duration::from_secs)
}

/// The ledger write from which a handle's age counts. A repair repeats the keys of a spool, so it
/// does not reset a spool's age.
pub(crate) fn since(times: &Times, handle: &PreparedHandle) -> Option<Written> {
    let transaction = &handle.transaction;
    let replaced = if handle.is_spooled() {
        None
    } else {
        times.replaced.get(&transaction.label)
    };
    replaced
        .or_else(|| times.decided.get(&transaction.epoch))
        .copied()
}

/// The age of a handle according to the ledger.
pub fn age(times: &Times, handle: &PreparedHandle) -> Option<Duration> {
    since(times, handle).map(|written| written.age)
}

/// The ages of a generation's transactions. Inherited ones come from the ledger, and new ones from
/// the monotonic clock.
#[derive(Debug)]
pub(crate) struct Ages {
    started: Instant,
    ledger_times: Times,
    own: BTreeMap<Epoch, Instant>,
    /// When the lanes began to fill each epoch.
    begun: BTreeMap<Epoch, Instant>,
    replaced: BTreeMap<Label, Instant>,
}

impl Ages {
    pub(crate) fn new(ledger_times: Times) -> Self {
        Self {
            started: clock::now(),
            ledger_times,
            own: BTreeMap::new(),
            begun: BTreeMap::new(),
            replaced: BTreeMap::new(),
        }
    }

    /// Records that the lanes begin to fill an epoch now.
    pub(crate) fn begun(&mut self, epoch: Epoch) {
        self.begun.insert(epoch, clock::now());
    }

    /// The oldest epoch of this generation that was not visible at the last measurement, and when
    /// it began.
    pub(crate) fn oldest_open(&self) -> Option<(Epoch, Instant)> {
        self.begun
            .first_key_value()
            .map(|(epoch, since)| (*epoch, *since))
    }

    /// Records that an epoch has reached its barrier now. The age of its transactions counts from
    /// here.
    pub(crate) fn prepared(&mut self, epoch: Epoch) {
        self.own.insert(epoch, clock::now());
    }

    /// Records that the transaction with this label has replaced a lost one now.
    pub(crate) fn replaced(&mut self, label: &Label) {
        self.replaced.insert(label.clone(), clock::now());
    }

    /// Measures the oldest unconfirmed transaction.
    pub(crate) fn look(&mut self, state: &PipelineState, manifest: &Manifest) -> Option<Prepared> {
        let to_commit = state.oldest_unconfirmed();
        let oldest = to_commit.unwrap_or_else(|| state.head().epoch.next());
        self.own.retain(|epoch, _| *epoch >= oldest);
        self.begun.retain(|epoch, _| *epoch >= oldest);
        if to_commit.is_none() {
            self.replaced.clear();
        }
        Prepared::look(state.unconfirmed(), manifest, |handle| self.of(handle))
    }

    /// A warning for each spool whose target may have forgotten its keys.
    pub(crate) fn expired_keys(&self, state: &PipelineState, manifest: &Manifest) -> Vec<String> {
        let warning = |handle: &PreparedHandle| {
            let Transaction { sink, epoch, .. } = &handle.transaction;
            let kept = lifetime(manifest.sink(sink)?)?;
            (self.of(handle)? >= kept).then(|| {
                format!(
                    "sink {sink} is still sending epoch {epoch}, and its idempotency keys have \
                     expired: the target forgets them after {}. If the target has already \
                     accepted a request that Weir now sends again, it gets those records twice",
                    humantime::format_duration(kept)
                )
            })
        };
        state
            .unconfirmed()
            .filter(|handle| handle.is_spooled())
            .filter_map(warning)
            .collect()
    }

    /// The age of a handle of this or an earlier generation.
    pub(crate) fn of(&self, handle: &PreparedHandle) -> Option<Duration> {
        let now = clock::now();
        let replaced = if handle.is_spooled() {
            None
        } else {
            self.replaced.get(&handle.transaction.label)
        };
        match replaced.or_else(|| self.own.get(&handle.transaction.epoch)) {
            Some(since) => Some(now.saturating_duration_since(*since)),
            None => age(&self.ledger_times, handle)
                .map(|age| age.saturating_add(now.saturating_duration_since(self.started))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prepared(age: u64, left: Option<(u64, u64)>) -> Prepared {
        let left = left.map(|(time, lifetime)| RemainingLifetime {
            time: Duration::from_secs(time),
            lifetime: Duration::from_secs(lifetime),
        });
        Prepared {
            seen: clock::now(),
            age: Duration::from_secs(age),
            left,
        }
    }

    #[test]
    fn an_age_grows_and_what_is_left_shrinks_to_nothing() {
        let prepared = prepared(10, Some((50, 60)));
        let later = prepared.seen + Duration::from_secs(20);
        assert_eq!(
            (prepared.age(later), prepared.left(later)),
            (Duration::from_secs(30), Some(Duration::from_secs(30)))
        );
        assert!(!prepared.near_expiry(later));
        let much_later = prepared.seen + Duration::from_secs(35);
        assert!(
            prepared.near_expiry(much_later),
            "a quarter of a minute is left"
        );
        assert_eq!(
            prepared.left(much_later + Duration::from_secs(3600)),
            Some(Duration::ZERO)
        );
    }

    #[test]
    fn what_no_target_forgets_never_expires() {
        let prepared = prepared(1_000_000, None);
        assert!(!prepared.near_expiry(prepared.seen + Duration::from_secs(1_000_000)));
        assert_eq!(prepared.left(prepared.seen), None);
    }

    #[test]
    fn the_times_of_a_pipeline_add_up_to_what_a_target_must_keep() {
        let seconds = Duration::from_secs;
        let checkpoint = CheckpointConfig {
            interval: seconds(5),
            records: None,
            bytes: None,
        };
        let restart = RestartConfig {
            backoff: seconds(1),
            max_backoff: seconds(60),
            attempts: None,
        };
        assert_eq!(
            needed(&checkpoint, &restart, seconds(60)),
            seconds(5 + 60 + 30 + 2 * 60)
        );
        let endless = CheckpointConfig {
            interval: Duration::MAX,
            ..checkpoint
        };
        assert_eq!(needed(&endless, &restart, seconds(60)), Duration::MAX);
    }
}
