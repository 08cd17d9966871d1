//! Lets an idle source wait for new records without requests of its own. One of a cluster's idle
//! sources asks for the end offsets of all, and wakes those whose partitions have changed.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use weir_kafka::{Moment, Offsets, Partition};

use super::Shared;
use super::refresh::{LEADER_PATIENCE, REFRESH_EVERY};
use crate::kafka::brokers::Brokers;
use crate::kafka::brokers::idle::IdleSource;

/// A request for more sources costs more, so the pause between two requests grows with their number.
const PAUSE_PER_SOURCE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Returns when the source must ask for its end offsets itself.
pub(super) async fn until_needed(shared: &Arc<Shared>) {
    if shared.state().ends_if_idle().is_none() {
        return tokio::time::sleep(REFRESH_EVERY).await;
    }
    let has_changed = shared.ends_changed.notified();
    let _entry = shared.brokers.idle_sources.add(shared.clone());
    tokio::select! {
        biased;
        () = has_changed => {}
        never = ask_for_all(&shared.brokers) => match never {},
    }
}

async fn ask_for_all(brokers: &Arc<Brokers>) -> Infallible {
    let _asker = brokers.idle_sources.asker.lock().await;
    let mut pause = REFRESH_EVERY;
    loop {
        tokio::time::sleep(pause).await;
        let sources = brokers.idle_sources.all();
        pause = (PAUSE_PER_SOURCE * sources.len() as u32).clamp(REFRESH_EVERY, LONGEST_PAUSE);
        let mut partitions = Vec::from_iter(sources.iter().flat_map(|it| it.partitions()));
        // A broker refuses a request that names a partition twice.
        partitions.sort();
        partitions.dedup();
        let ends = brokers.ask(move |cluster| {
            Ok(cluster.offsets_of_each(&partitions, Moment::End, LEADER_PATIENCE))
        });
        // After an error, each source asks again by itself, and reports what it finds.
        let ends = ends.await.unwrap_or_default();
        sources.iter().for_each(|source| source.take_ends(&ends));
    }
}

impl IdleSource for Shared {
    fn partitions(&self) -> Vec<Partition> {
        let ends = self.state().ends_if_idle().into_iter().flatten();
        ends.map(|(partition, _)| partition).collect()
    }

    fn take_ends(&self, ends: &Offsets) {
        let mut state = self.state();
        let is_same = |(partition, known): &(Partition, i64)| matches!(ends.get(partition), Some(Ok(Some(end))) if end == known);
        if state
            .ends_if_idle()
            .is_some_and(|all| all.iter().all(is_same))
        {
            state.confirm_ends();
        } else {
            self.ends_changed.notify_waiters();
        }
    }
}
