//! Samples each pipeline's throughput and lag once a second, and keeps five minutes of samples for
//! the status page.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::sync::watch;
use weir_pipeline::progress::Progress;
use weir_protocol::PipelineId;

use crate::clock;

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// A rate is the mean over this many samples.
const WINDOW: usize = 10;

/// The number of samples that are kept for each pipeline.
pub(super) const HISTORY: usize = 300;

/// The recent samples of each pipeline, newest first.
pub(super) type Rates = BTreeMap<PipelineId, VecDeque<RateSample>>;

#[derive(Clone, Copy, Debug)]
pub(super) struct RateSample {
    /// Records read per second.
    pub(super) rate: f64,
    /// The source's lag in records, if it is known.
    pub(super) lag: Option<u64>,
    /// The source's lag in bytes, if it is known.
    pub(super) unread_bytes: Option<u64>,
}

/// Starts a task that samples `progress` until the returned receiver is dropped.
pub(super) fn measure(progress: watch::Receiver<Progress>) -> watch::Receiver<Rates> {
    let (rates, receiver) = watch::channel(Rates::new());
    tokio::spawn(async move {
        let mut samples = VecDeque::from([(clock::now(), BTreeMap::<_, u64>::new())]);
        while !rates.is_closed() {
            clock::sleep(SAMPLE_EVERY).await;
            let now = clock::now();
            let mut read = BTreeMap::new();
            let mut new = BTreeMap::new();
            if let Some((then, before)) = samples.back() {
                for (id, pipeline) in &progress.borrow().pipelines {
                    let records = pipeline
                        .records
                        .saturating_sub(before.get(id).copied().unwrap_or(0));
                    let knows_backlog = pipeline.knows_backlog(now);
                    let sample = RateSample {
                        rate: records as f64 / (now - *then).as_secs_f64(),
                        lag: pipeline.lag.filter(|_| knows_backlog),
                        unread_bytes: pipeline.unread_bytes.filter(|_| knows_backlog),
                    };
                    read.insert(id.clone(), pipeline.records);
                    new.insert(id.clone(), sample);
                }
            }
            rates.send_modify(|all| {
                all.retain(|id, _| new.contains_key(id));
                for (id, sample) in new {
                    let history = all.entry(id).or_default();
                    history.push_front(sample);
                    history.truncate(HISTORY);
                }
            });
            samples.push_front((now, read));
            samples.truncate(WINDOW);
        }
    });
    receiver
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may")]

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_rate_is_the_mean_of_the_last_ten_seconds() {
        let id: PipelineId = "orders".parse().unwrap();
        let (progress, watched) = watch::channel(Progress::default());
        let rates = measure(watched);
        progress.send_modify(|progress| {
            progress.pipelines.entry(id.clone()).or_default().records = 1000
        });
        for (wait_ms, rate) in [(2500, 500.0), (8000, 100.0), (1000, 0.0)] {
            clock::sleep(Duration::from_millis(wait_ms)).await;
            assert_eq!(rates.borrow()[&id][0].rate.round(), rate);
        }
    }
}
