//! Limits how often failed heartbeats are logged.

use std::time::Duration;

use tokio::time::Instant;

/// How often a host logs that it still cannot renew its lease.
pub(super) const REMIND_EVERY: Duration = Duration::from_secs(30);

/// The current run of failed heartbeats, if any.
#[derive(Debug, Default)]
pub(super) struct HeartbeatErrors {
    outage: Option<Outage>,
}

#[derive(Debug)]
struct Outage {
    since: Instant,
    logged_at: Instant,
}

/// How to log a failed heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogAction {
    /// This is the first failure of an outage, so it is logged.
    Begins,
    /// A reminder is due, with the duration so far.
    Lasts(Duration),
    /// The failure was logged recently.
    Nothing,
}

impl HeartbeatErrors {
    /// Records a failed heartbeat that was sent at `sent`, and says whether to log the failure.
    pub(super) fn failed(&mut self, sent: Instant, now: Instant) -> LogAction {
        match &mut self.outage {
            None => {
                self.outage = Some(Outage {
                    since: sent,
                    logged_at: now,
                });
                LogAction::Begins
            }
            Some(outage) if now.duration_since(outage.logged_at) >= REMIND_EVERY => {
                outage.logged_at = now;
                LogAction::Lasts(now.duration_since(outage.since))
            }
            Some(_) => LogAction::Nothing,
        }
    }

    /// Records a successful heartbeat. Returns the duration of the outage that it ends, if any.
    pub(super) fn succeeded(&mut self, now: Instant) -> Option<Duration> {
        self.outage
            .take()
            .map(|outage| now.duration_since(outage.since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trouble_is_told_when_it_begins_then_now_and_then_and_when_it_is_over() {
        let mut errors = HeartbeatErrors::default();
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        assert_eq!(errors.succeeded(start), None, "there was none");

        assert_eq!(errors.failed(start, after(1)), LogAction::Begins);
        let words = (2..=100).map(|seconds| errors.failed(after(seconds - 1), after(seconds)));
        let told: Vec<LogAction> = words.filter(|word| *word != LogAction::Nothing).collect();
        assert_eq!(
            told,
            [31, 61, 91].map(|seconds| LogAction::Lasts(Duration::from_secs(seconds)))
        );
        assert_eq!(errors.succeeded(after(101)), Some(Duration::from_secs(101)));

        assert_eq!(errors.succeeded(after(102)), None, "it was told already");
        assert_eq!(
            errors.failed(after(103), after(104)),
            LogAction::Begins,
            "the next one is another"
        );
    }
}
