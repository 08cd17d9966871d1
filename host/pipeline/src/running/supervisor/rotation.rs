//! Decides for how long a pipeline restarts after a server has rejected its credentials.

use std::time::Duration;

use tokio::time::Instant;
use weir_ledger::ROTATION_PATIENCE;

/// For this long after a host's start, a rejection counts as a mistake in the configuration, unless
/// the pipeline has committed records.
pub(crate) const START_PHASE: Duration = Duration::from_secs(60);

/// The retries of one pipeline whose credentials are rejected, perhaps in the middle of a rotation.
#[derive(Debug)]
pub(crate) struct RotationRetries {
    /// The end of the host's start phase.
    started: Instant,
    /// The time of the first rejection since the pipeline last worked.
    rejected_since: Option<Instant>,
}

/// What is known of a generation that has ended with a rejection.
#[derive(Clone, Copy, Debug)]
pub(super) struct RejectedGeneration {
    pub(super) began: Instant,
    pub(super) ended: Instant,
    /// Whether the pipeline has committed any record in this process.
    pub(super) has_committed: bool,
}

impl RotationRetries {
    /// `started` is the end of the host's [`START_PHASE`].
    pub(crate) fn new(started: Instant) -> Self {
        Self {
            started,
            rejected_since: None,
        }
    }

    /// Notes that the credentials have worked, so that the next rejection gets the full time.
    pub(super) fn reset(&mut self) {
        self.rejected_since = None;
    }

    /// Whether the pipeline should restart instead of stopping.
    pub(super) fn allows_retry(&mut self, generation: RejectedGeneration) -> bool {
        let RejectedGeneration {
            began,
            ended,
            has_committed,
        } = generation;
        if !has_committed && ended < self.started {
            return false;
        }
        // An idle pipeline completes no checkpoint, so only its long run shows that it has worked.
        if ended - began >= ROTATION_PATIENCE {
            self.reset();
        }
        ended - *self.rejected_since.get_or_insert(ended) < ROTATION_PATIENCE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejection_is_retried_for_a_while_unless_the_host_has_just_started() {
        let start = crate::base::clock::now();
        let at = |minutes: u64| start + Duration::from_secs(60 * minutes);
        let mut retries = RotationRetries::new(start + START_PHASE);
        for (began, ended, has_committed, expected) in [
            (0, 0, false, false),
            (0, 0, true, true),
            (9, 9, false, true),
            (10, 10, true, false),
            (10, 30, true, true),
            (39, 39, true, true),
            (40, 40, true, false),
        ] {
            let generation = RejectedGeneration {
                began: at(began),
                ended: at(ended),
                has_committed,
            };
            assert_eq!(retries.allows_retry(generation), expected, "minute {ended}");
        }
    }
}
