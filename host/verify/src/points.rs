//! Chooses the writes and answers at which a call is interrupted. The choice depends only on what
//! the plugin did in an undisturbed call, and never on a clock.

use std::collections::BTreeSet;

use weir_engine::{Activity, Fault, WriteFailure};

/// The maximum number of points at which a scenario is interrupted. Each point costs an instance
/// and a transaction, so the suite takes a sample if there are more.
pub(crate) const MAX_POINTS: usize = 32;

/// The HTTP statuses that the suite injects: too many requests, an internal error, and an outage.
const STATUSES: [u16; 3] = [429, 500, 503];

/// The kind of fault that interrupts a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    /// The instance ends after a write.
    Crash,
    /// The answer to a write does not arrive.
    DroppedAnswer,
    /// A write does not reach the target.
    FailedWrite,
}

impl FaultKind {
    /// The number of points at which this kind of fault can strike, given the activity of an
    /// undisturbed call.
    pub(crate) fn points(self, whole: &Activity) -> u32 {
        match self {
            Self::Crash | Self::FailedWrite => whole.writes,
            Self::DroppedAnswer => whole.answers,
        }
    }

    /// Chooses the faults to inject, at most `most` of each sort. A crash after the last write is
    /// left out, because the undisturbed call already ends that way.
    pub(crate) fn faults(self, whole: &Activity, most: usize) -> Vec<Fault> {
        match self {
            Self::Crash => {
                // The ends of requests come first, because a half-sent request seldom has an
                // effect.
                let mut chosen = sample(&whole.pauses, most - most / 4);
                let others: Vec<u32> = (1..whole.writes)
                    .filter(|write| !chosen.contains(write))
                    .collect();
                chosen.extend(sample(&others, most - chosen.len()));
                chosen.into_iter().map(Fault::EndAfterWrite).collect()
            }
            Self::DroppedAnswer => sample(&(1..=whole.answers).collect::<Vec<_>>(), most)
                .into_iter()
                .map(Fault::DropAnswer)
                .collect(),
            Self::FailedWrite => {
                let writes: Vec<u32> = (1..=whole.writes).collect();
                let failing = |all: &[u32], most, failure: WriteFailure| {
                    sample(all, most)
                        .into_iter()
                        .map(move |write| Fault::FailWrite(write, failure.clone()))
                };
                let cuts = failing(
                    if whole.uses_network { &writes } else { &[] },
                    most.div_ceil(4),
                    WriteFailure::Cut,
                );
                let statuses = STATUSES.into_iter().flat_map(|status| {
                    failing(
                        &whole.requests,
                        most.div_ceil(4),
                        WriteFailure::status(status),
                    )
                });
                failing(&writes, most, WriteFailure::Lost)
                    .chain(cuts)
                    .chain(statuses)
                    .collect()
            }
        }
    }
}

/// Picks at most `most` points: a third from the start and a third from the end, where a call's
/// steps differ most, and the rest evenly between them.
fn sample(all: &[u32], most: usize) -> BTreeSet<u32> {
    if all.len() <= most {
        return all.iter().copied().collect();
    }
    let edge = most / 3;
    let between = most - 2 * edge;
    let span = all.len() - 2 * edge;
    let middle = (0..between).map(|step| edge + (2 * step + 1) * span / (2 * between));
    (0..edge)
        .chain(middle)
        .chain(all.len() - edge..all.len())
        .filter_map(|index| all.get(index).copied())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_call_is_interrupted_at_every_point() {
        for writes in 0..=33 {
            let whole = Activity {
                writes,
                answers: writes.min(32),
                pauses: (1..writes).collect(),
                ..Activity::default()
            };
            assert_eq!(
                FaultKind::Crash.faults(&whole, MAX_POINTS),
                (1..writes).map(Fault::EndAfterWrite).collect::<Vec<_>>()
            );
            assert_eq!(
                FaultKind::DroppedAnswer.faults(&whole, MAX_POINTS),
                (1..=whole.answers)
                    .map(Fault::DropAnswer)
                    .collect::<Vec<_>>()
            );
        }
    }

    #[test]
    fn a_long_call_is_interrupted_at_its_edges_and_between_its_requests() {
        let whole = Activity {
            writes: 10_000,
            answers: 5_000,
            pauses: vec![4_321],
            ..Activity::default()
        };
        let deaths = FaultKind::Crash.faults(&whole, MAX_POINTS);
        assert!(
            [1, 4_321, 9_999]
                .iter()
                .all(|write| deaths.contains(&Fault::EndAfterWrite(*write))),
            "{deaths:?}"
        );
        let drops = FaultKind::DroppedAnswer.faults(&whole, MAX_POINTS);
        assert!(
            drops.contains(&Fault::DropAnswer(1)) && drops.contains(&Fault::DropAnswer(5_000)),
            "{drops:?}"
        );
        assert_eq!((deaths.len(), drops.len()), (MAX_POINTS, MAX_POINTS));
    }
}
