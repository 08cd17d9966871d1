//! Graceful shutdown: signal the pipelines, drain them, and wait.

use std::sync::Arc;

use tokio::time::Instant;

use crate::base::clock;
use crate::base::observed::Observed;

/// How far a shutdown has progressed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum ShutdownStage {
    #[default]
    Running,
    /// Pipelines finish their current epoch, commit it, and end.
    Finishing,
    /// Pipelines end at once. The next start settles what they leave.
    Now,
}

/// The state of a shutdown request: its stage, and the time of the first request.
#[derive(Clone, Copy, Debug, Default)]
struct ShutdownRequest {
    stage: ShutdownStage,
    since: Option<Instant>,
    has_successor: bool,
}

/// Asks a host, or one of its pipelines, to stop.
#[derive(Debug)]
pub struct Stopper {
    asked: Arc<Observed<ShutdownRequest>>,
}

/// Receives stop requests. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Shutdown {
    asked: Arc<Observed<ShutdownRequest>>,
}

/// Creates a stopper and its receiver.
pub fn channel() -> (Stopper, Shutdown) {
    let asked = Arc::<Observed<ShutdownRequest>>::default();
    (
        Stopper {
            asked: asked.clone(),
        },
        Shutdown { asked },
    )
}

impl Stopper {
    /// Asks every pipeline to finish its epoch. A second call asks them to end without waiting.
    pub fn ask(&self) {
        self.reach(|stage| match stage {
            ShutdownStage::Running => ShutdownStage::Finishing,
            ShutdownStage::Finishing | ShutdownStage::Now => ShutdownStage::Now,
        });
    }

    /// Asks every pipeline to finish its epoch. A second call changes nothing.
    pub fn finish(&self) {
        self.reach(|stage| stage.max(ShutdownStage::Finishing));
    }

    /// Announces that a reload will start a changed pipeline, which takes over the unfinished work.
    pub(crate) fn announce_successor(&self) {
        self.asked.change(|asked| asked.has_successor = true);
    }

    /// Asks every pipeline to end without waiting for anything.
    pub fn now(&self) {
        self.reach(|_| ShutdownStage::Now);
    }

    fn reach(&self, next: impl Fn(ShutdownStage) -> ShutdownStage) {
        self.asked.change(|asked| {
            *asked = ShutdownRequest {
                stage: next(asked.stage),
                since: asked.since.or_else(|| Some(clock::now())),
                ..*asked
            }
        });
    }
}

impl Shutdown {
    /// Whether a shutdown has been requested.
    pub fn asked(&self) -> bool {
        self.asked
            .see(|asked| asked.stage >= ShutdownStage::Finishing)
    }

    pub(crate) fn has_successor(&self) -> bool {
        self.asked.see(|asked| asked.has_successor)
    }

    /// The time of the first stop request.
    pub(crate) fn asked_since(&self) -> Option<Instant> {
        self.asked.see(|asked| asked.since)
    }

    /// Returns when a shutdown is requested.
    pub async fn wait(&self) {
        self.reached(ShutdownStage::Finishing).await;
    }

    /// Returns when an immediate stop is requested.
    pub async fn wait_now(&self) {
        self.reached(ShutdownStage::Now).await;
    }

    async fn reached(&self, wanted: ShutdownStage) {
        self.asked
            .wait_for(|asked| (asked.stage >= wanted).then_some(()))
            .await;
    }
}
