//! Measures how many records each pipeline reads in a second.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use tokio::sync::watch;
use weir_pipeline::progress::Progress;
use weir_protocol::PipelineId;

use crate::clock;

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// A rate is the mean over this many samples.
const WINDOW: usize = 10;

/// Records a second.
pub(super) type Rates = BTreeMap<PipelineId, f64>;

/// Samples until the returned receiver is dropped.
pub(super) fn measure(progress: watch::Receiver<Progress>) -> watch::Receiver<Rates> {
    let (rates, receiver) = watch::channel(Rates::new());
    tokio::spawn(async move {
        let mut samples = VecDeque::from([(clock::now(), BTreeMap::new())]);
        while !rates.is_closed() {
            clock::sleep(SAMPLE_EVERY).await;
            let now = clock::now();
            let read: BTreeMap<_, _> = progress.borrow().pipelines.iter().map(|(id, pipeline)| (id.clone(), pipeline.records)).collect();
            if let Some((then, before)) = samples.back() {
                let rate =
                    |id, records: u64| records.saturating_sub(before.get(id).copied().unwrap_or(0)) as f64 / (now - *then).as_secs_f64();
                rates.send_replace(read.iter().map(|(id, records)| (id.clone(), rate(id, *records))).collect());
            }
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
        progress.send_modify(|progress| progress.pipelines.entry(id.clone()).or_default().records = 1000);
        for (wait_ms, rate) in [(2500, 500.0), (8000, 100.0), (1000, 0.0)] {
            clock::sleep(Duration::from_millis(wait_ms)).await;
            assert_eq!(rates.borrow()[&id].round(), rate);
        }
    }
}
