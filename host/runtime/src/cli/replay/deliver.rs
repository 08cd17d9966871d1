//! Waits until the records in a pipeline's replay queues have reached their sinks. A running host
//! delivers them. If the pipeline is paused, or no host holds the ledger's lease, this process
//! delivers them itself.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;
use weir_config::Config;
use weir_ledger::Holder;
use weir_ledger::letters::Book;
use weir_ledger::queues::{Queue, Queues};
use weir_pipeline::checkpoint::Checkpoints;
use weir_pipeline::codes::LEASE_HELD;
use weir_pipeline::lease::Wait;
use weir_pipeline::progress::{PipelineState, Progress};
use weir_pipeline::queue;
use weir_pipeline::shutdown::{self, Shutdown};
use weir_protocol::PipelineId;
use weir_service::clock;
use weir_service::endpoints::{Plugins, pipelines};
use weir_service::supervisor::{Outcome, RunOptions};

use super::{Failure, incomplete, queues_of};
use crate::cli::access::PipelineAccess;
use crate::cli::ledger::{host_status, open_read_only};
use crate::cli::one_shot::stop_on_signal;

/// The pause between two checks of the queues, while a host holds the lease.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of polls between two checks of the host status. By then, a running host has seen the
/// queues and has updated its status.
const POLLS_PER_HOST_CHECK: u32 = 10;
/// The number of lease periods without a heartbeat after which the command gives up on the holder
/// of the lease. By then, a standby host would have replaced the holder.
const SILENT_PERIODS: u32 = 2;
/// The last sentence of the errors that interrupt a delivery.
pub(in crate::cli) const RECORDS_KEPT: &str =
    "The records stay in the ledger, and the next `weir replay` or `weir run` delivers them";

/// Returns when all replay queues of `pipeline` are empty. Fails on a signal, or if the delivery
/// cannot finish; the records then stay in the ledger.
pub(in crate::cli) async fn drain_queues(
    access: &PipelineAccess,
    config: &Config,
    plugins: &Plugins,
    store: &dyn Queues,
    pipeline: &PipelineId,
) -> Result<(), Failure> {
    let (stopper, shutdown) = shutdown::channel();
    let waiting = async || {
        let mut queues = queues_of(store, pipeline).await?;
        queues.retain(|queue| !queue.waiting.is_empty());
        Ok::<_, Failure>(queues)
    };
    let work = async {
        // Any append, even an empty one, makes a running host retry a queue whose delivery has
        // failed.
        for queue in waiting().await? {
            store.append(&queue, &[]).await?;
        }
        let mut polls = 0;
        let mut heartbeat = ObservedHeartbeat {
            lease: None,
            since: clock::now(),
        };
        while let queues @ [_, ..] = &waiting().await?[..] {
            if shutdown.asked() {
                return Err(incomplete(format!(
                    "a signal stopped the command. {RECORDS_KEPT}"
                )));
            } else if !deliver_in_process(access, config, plugins, queues, shutdown.clone()).await?
            {
                heartbeat.check(config).await?;
                polls += 1;
                if polls % POLLS_PER_HOST_CHECK == 0 {
                    check_host(config, queues).await?;
                }
                clock::sleep(POLL_INTERVAL).await;
            } else if waiting().await? == queues {
                return Err(incomplete(format!(
                    "some records have not been delivered. {RECORDS_KEPT}"
                )));
            }
        }
        Ok(())
    };
    tokio::select! {
        biased;
        failure = stop_on_signal(&stopper) => Err(failure),
        done = work => done,
    }
}

/// Takes the lease, and runs the pipelines that deliver `queues` in this process. Returns false,
/// without delivering, if a host holds the lease.
async fn deliver_in_process(
    access: &PipelineAccess,
    config: &Config,
    plugins: &Plugins,
    queues: &[Queue],
    shutdown: Shutdown,
) -> Result<bool, Failure> {
    let (_reloads, pipelines) = watch::channel(pipelines(config, plugins, &mut Default::default()));
    let (progress, _) = watch::channel(Progress::default());
    let only = queues.iter().map(|queue| queue.id.clone()).collect();
    let options = RunOptions {
        pipelines,
        checkpoints: Checkpoints::default(),
        only,
        progress,
        wait: Wait::No,
        newer_configuration: Default::default(),
    };
    match access.run(config, options, shutdown).await {
        Err(error) if error.code == LEASE_HELD => Ok(false),
        Err(error) => Err(error.into()),
        Ok(Outcome::Stopped { pipelines }) => {
            let reasons: String = pipelines
                .iter()
                .map(|(_, stop)| format!("{}. ", stop.message))
                .collect();
            Err(incomplete(reasons + RECORDS_KEPT))
        }
        Ok(_) => Ok(true),
    }
}

/// The last heartbeat of the lease's holder, and when this process first saw it.
struct ObservedHeartbeat {
    lease: Option<(Holder, i64)>,
    since: Instant,
}

impl ObservedHeartbeat {
    /// Fails if the holder of the lease has written no heartbeat for [`SILENT_PERIODS`] lease
    /// periods. This command does not take over the lease, because it would not sweep the holder's
    /// pipelines.
    async fn check(&mut self, config: &Config) -> Result<(), Failure> {
        let lease = open_read_only(&config.ledger).await?.lease().await?;
        if lease != self.lease {
            *self = Self {
                lease,
                since: clock::now(),
            };
        }
        let Some((holder, _)) = &self.lease else {
            return Ok(());
        };
        let period = config
            .lease
            .period
            .max(Duration::from_millis(holder.lease_ms));
        if clock::now().duration_since(self.since) > period * SILENT_PERIODS {
            return Err(incomplete(format!(
                "{holder} holds the ledger's lease, but has stopped renewing it. Start `weir \
                 run`, which takes over the lease and delivers the records"
            )));
        }
        Ok(())
    }
}

/// Fails if the host status shows that the holder of the lease does not run one of `queues`, or has
/// stopped delivering it. Otherwise logs what the command is waiting for.
async fn check_host(config: &Config, queues: &[Queue]) -> Result<(), Failure> {
    let reader = open_read_only(&config.ledger).await?;
    let pauses = reader.pauses().await?;
    if queues
        .iter()
        .any(|queue| pauses.contains_key(&queue.pipeline))
    {
        return Err(incomplete(format!(
            "the pipeline has just been paused. {RECORDS_KEPT}"
        )));
    }
    let statuses = host_status(&*reader).await?;
    for Queue { id, sink, .. } in queues {
        let status = statuses.get(id).ok_or_else(|| {
            incomplete(format!(
                "the host that holds the ledger's lease does not run this pipeline with sink \
                 {sink}. {RECORDS_KEPT}"
            ))
        })?;
        let note = status
            .note
            .clone()
            .unwrap_or_else(|| status.state.to_string());
        if status.state == PipelineState::Stopped {
            return Err(incomplete(format!("{note}. {RECORDS_KEPT}")));
        }
        tracing::info!(%sink, "waiting for the host: {note}");
    }
    Ok(())
}

/// Counts the records of a queue that have become dead letters again. `before` is the queue before
/// this replay; records that were already delivered then do not count.
pub(super) fn refused_again(book: &Book, before: &Queue) -> u64 {
    let split = format!("{} ", queue::split_name(&before.id));
    let numbers = book.listed.keys().filter_map(|(name, _)| {
        let number: u64 = name.strip_prefix(&split)?.parse().ok()?;
        Some(number).filter(|number| *number >= before.waiting.start)
    });
    numbers.count() as u64
}
