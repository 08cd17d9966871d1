//! Calls the timers of the sinks that have one, as `wit/timer` describes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use weir_protocol::SinkId;
use weir_records::Committer;

use super::{Committers, commit_backoff};
use crate::base::clock;
use crate::base::observed::Observed;
use crate::base::stop::{Stop, Then};
use crate::status::progress::Publisher;

/// The shortest delay between two timer calls. It keeps a sink that always asks for no delay from
/// using a whole core.
const SHORTEST_DELAY: Duration = Duration::from_millis(10);

/// The timers of one generation. Dropping them cancels their calls, which the contract allows.
pub(crate) struct Timers {
    tasks: JoinSet<Result<(), Stop>>,
    /// The sinks that may need another timer call, including those that failed to open.
    unfinished: Arc<Observed<BTreeSet<SinkId>>>,
    ending: Arc<Observed<bool>>,
    /// The number of sinks whose timers are started, if they have any.
    started: usize,
}

impl Timers {
    pub(crate) fn start(committers: &Committers, progress: &Publisher) -> Self {
        let mut timers = Self {
            tasks: JoinSet::new(),
            unfinished: Arc::default(),
            ending: Arc::default(),
            started: 0,
        };
        timers.start_new(committers, progress);
        let has_timer = |id: &SinkId| timers.unfinished.see(|sinks| sinks.contains(id));
        progress.update(|progress| progress.failing_timers.retain(|id, _| has_timer(id)));
        timers
    }

    /// Starts the timers of the sinks that were added since the last call.
    pub(crate) fn start_new(&mut self, committers: &Committers, progress: &Publisher) {
        for (id, pool) in committers.sinks.iter().skip(self.started) {
            self.started += 1;
            if pool.sink.exports_timer() {
                self.unfinished.change(|sinks| {
                    sinks.insert(id.clone());
                });
            }
            if pool.has_timer {
                self.tasks.spawn(run(
                    committers.clone(),
                    id.clone(),
                    progress.clone(),
                    self.ending.clone(),
                    self.unfinished.clone(),
                ));
            }
        }
    }

    /// Whether every sink has answered that it needs no further call.
    pub(crate) fn are_done(&self) -> bool {
        self.unfinished.see(|sinks| sinks.is_empty())
    }

    /// Makes the last call of each timer. A sink that fails does not cancel the calls of the
    /// others.
    pub(crate) async fn finish(&mut self) -> Result<(), Stop> {
        self.ending.change(|ending| *ending = true);
        let mut result = Ok(());
        while let Some(ended) = self.tasks.join_next().await {
            result = result.and(
                ended
                    .map_err(|error| Stop::internal(format!("a timer failed: {error}")))
                    .flatten(),
            );
        }
        result
    }
}

async fn run(
    committers: Committers,
    sink: SinkId,
    progress: Publisher,
    ending: Arc<Observed<bool>>,
    unfinished: Arc<Observed<BTreeSet<SinkId>>>,
) -> Result<(), Stop> {
    let mut backoff = commit_backoff();
    // The timer keeps its instance, so that the sink can continue long work from call to call.
    let mut instance = None;
    loop {
        let last = ending.see(|ending| *ending);
        let answer = tick(&committers, &sink, &mut instance, last).await;
        match &answer {
            // The sink is in the middle of its work, which may still fail, so an earlier error
            // stays on display.
            Ok(Some(delay)) if delay.is_zero() => {}
            Ok(_) => progress.update(|progress| drop(progress.failing_timers.remove(&sink))),
            Err(stop) => progress.update(|progress| progress.timer_failed(&sink, stop)),
        }
        let delay = match answer {
            Ok(None) => {
                unfinished.change(|sinks| {
                    sinks.remove(&sink);
                });
                return Ok(());
            }
            Ok(Some(delay)) => {
                backoff.reset();
                delay.max(SHORTEST_DELAY)
            }
            Err(stop) if last || stop.then == Then::EndHost => return Err(stop),
            Err(stop) => {
                tracing::warn!(pipeline = %progress.pipeline(), code = stop.code.text, "{}; retrying", stop.message);
                progress.update(|progress| progress.failed(&stop));
                backoff.pause()
            }
        };
        // The order of the branches does not matter, because both lead to the next call.
        tokio::select! {
            biased;
            () = ending.wait_for(|ending| ending.then_some(())), if !last => {}
            () = clock::sleep(delay) => {}
        }
    }
}

async fn tick(
    committers: &Committers,
    sink: &SinkId,
    instance: &mut Option<Committer>,
    last: bool,
) -> Result<Option<Duration>, Stop> {
    let instances = committers.sink(sink)?;
    let _turn = committers.may_call().await?;
    let mut committer = match instance.take() {
        Some(committer) => committer,
        None => instances
            .take()
            .await?
            .map_err(|error| Stop::from_plugin(sink, error))?,
    };
    let answer = committers.effects.tick(&mut committer, last).await;
    match answer {
        Ok(Some(_)) => *instance = Some(committer),
        _ => instances.put_back(committer, answer.is_ok()).await,
    }
    answer.map_err(|error| error.stop(sink))
}
