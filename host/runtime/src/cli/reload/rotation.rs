//! Brings a rotated secret to its pipelines, whether its file or its server changes first.
//!
//! If the file is first, the server rejects the reload, so the reload is repeated. If the server is
//! first, it rejects a running pipeline, which then gets its secrets again without a reload.

use std::time::Duration;

use tokio::time::Instant;
use weir_config::{Config, PipelineConfig, ProcessVariables};
use weir_ledger::ROTATION_PATIENCE;
use weir_pipeline::progress::{PipelineProgress, PipelineState};
use weir_pipeline::queue;
use weir_protocol::PipelineId;
use weir_service::clock;
use weir_service::rotation::is_rejection;

use super::Reloader;
use crate::cli::load::LoadedConfig;
use crate::cli::watch::{FileStamps, stamps};

/// The first and the longest pause before a rejected reload is repeated. The pause doubles, because
/// some servers lock an account after many failed attempts.
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

/// A valid configuration whose credentials a server has rejected.
pub(super) struct RejectedReload {
    next: LoadedConfig,
    since: Instant,
    pause: Duration,
    /// When to try it again. `None` after [`ROTATION_PATIENCE`].
    due: Option<Instant>,
}

impl RejectedReload {
    pub(super) fn new(next: LoadedConfig) -> Self {
        let since = clock::now();
        Self {
            next,
            since,
            pause: FIRST_PAUSE,
            due: Some(since + FIRST_PAUSE),
        }
    }
}

/// The configuration in force, with the contents that its secret files had at these stamps.
pub(super) struct CurrentSecrets {
    stamps: FileStamps,
    /// `None` if those contents are invalid.
    config: Option<Config>,
}

impl Reloader {
    /// Whether it is time to repeat the reload whose credentials a server has rejected.
    pub(super) fn is_retry_due(&self) -> bool {
        let due = self.rejected.as_ref().and_then(|rejected| rejected.due);
        due.is_some_and(|due| due <= clock::now())
    }

    /// Tries the rejected configuration again, as it was read then.
    pub(super) async fn retry_rejected(&mut self) {
        let Some(mut rejected) = self.rejected.take() else {
            return;
        };
        let Err((id, stop)) = self.try_changed(&rejected.next).await else {
            return self.conclude(Ok(rejected.next));
        };
        let now = clock::now();
        rejected.pause = LONGEST_PAUSE.min(rejected.pause * 2);
        rejected.due = (now - rejected.since < ROTATION_PATIENCE).then(|| now + rejected.pause);
        if rejected.due.is_some() {
            tracing::debug!(pipeline = %id, "the reload is still refused: {stop}");
        } else {
            tracing::warn!(pipeline = %id, "Weir no longer repeats the refused reload: {stop}");
        }
        self.rejected = Some(rejected);
    }

    /// Whether the secret files should be read again. That is so if a server rejects a pipeline's
    /// credentials or this host is a standby, and the files may hold newer secrets.
    pub(super) async fn are_secrets_needed(&self) -> bool {
        let needing = self.needing_secrets();
        if needing.is_empty() {
            return false;
        }
        let stamps = self.secret_stamps().await;
        let is_read = self
            .secrets
            .as_ref()
            .is_some_and(|read| read.stamps == stamps);
        !is_read || !self.with_newer_secrets(needing).is_empty()
    }

    /// Restarts the pipelines that need their secrets again with the present ones. The text and the
    /// plugins stay those in force, so no other change of the files takes effect.
    pub(super) async fn renew_secrets(&mut self) {
        let stamps = self.secret_stamps().await;
        let config = self.read_secrets().await;
        self.secrets = Some(CurrentSecrets {
            stamps,
            config: config.clone(),
        });
        let needing = self.needing_secrets();
        let renewed = self.with_newer_secrets(needing);
        let Some(mut config) = config.filter(|_| !renewed.is_empty()) else {
            return;
        };
        let mut next = self.current.clone();
        for id in renewed {
            tracing::info!(pipeline = %id, "using the new contents of the pipeline's secret files");
            next.config
                .pipelines
                .extend(config.pipelines.remove_entry(&id));
            if let Some((old, new)) = next
                .config
                .patterns
                .get_mut(&id)
                .zip(config.patterns.remove(&id))
            {
                (old.sample, old.source) = (new.sample, new.source);
            }
        }
        self.apply(next);
        // The server has changed, so it may accept a rejected reload now.
        if let Some(rejected) = &mut self.rejected {
            rejected.due = Some(clock::now());
        }
    }

    /// The pipelines and patterns whose credentials a server rejects. On a standby, these are all,
    /// because it should take over with the secrets that a restart would read.
    fn needing_secrets(&self) -> Vec<PipelineId> {
        let progress = self.progress.borrow();
        let rejected = progress
            .pipelines
            .iter()
            .filter(|(_, pipeline)| is_rejected(pipeline));
        let rejected: Vec<&PipelineId> = rejected.map(|(id, _)| id).collect();
        let is_needing = |id: &PipelineId| {
            progress.standing_by.is_some()
                || rejected
                    .iter()
                    .any(|other| *other == id || queue::is_of(other.as_str(), id.as_str()))
        };
        let config = &self.current.config;
        let samples = config.patterns.iter().map(|(id, it)| (id, &it.sample));
        samples
            .chain(&config.pipelines)
            .filter(|(id, pipeline)| pipeline.has_credential_files && is_needing(id))
            .map(|(id, _)| id.clone())
            .collect()
    }

    /// Those of `pipelines` whose secrets were different when they were last read.
    fn with_newer_secrets(&self, mut pipelines: Vec<PipelineId>) -> Vec<PipelineId> {
        let read = self.secrets.as_ref().and_then(|read| read.config.as_ref());
        pipelines.retain(|id| {
            let old = pipeline_or_sample(&self.current.config, id);
            let new = read.and_then(|config| pipeline_or_sample(config, id));
            old.zip(new)
                .is_some_and(|(old, new)| old.digest != new.digest)
        });
        pipelines
    }

    async fn read_secrets(&self) -> Option<Config> {
        let (draft, catalog) = &self.current.origin;
        let read = async {
            draft
                .with_current_secrets(&ProcessVariables)?
                .check(&**catalog)
                .await
        };
        read.await
            .inspect_err(|report| {
                tracing::warn!(
                    "cannot read the secrets again: {}",
                    report.plain().trim_end()
                );
            })
            .ok()
    }

    /// Runs on another thread, because a network mount may hang.
    async fn secret_stamps(&self) -> FileStamps {
        let (draft, _) = &self.current.origin;
        let files = draft.secret_files().to_vec();
        tokio::task::spawn_blocking(move || stamps(files))
            .await
            .unwrap_or_default()
    }
}

fn pipeline_or_sample<'a>(config: &'a Config, id: &PipelineId) -> Option<&'a PipelineConfig> {
    let sample = config.patterns.get(id).map(|pattern| &pattern.sample);
    sample.or(config.pipelines.get(id))
}

/// Whether the pipeline's last error may be a rejection of its credentials, and it has not
/// recovered.
fn is_rejected(pipeline: &PipelineProgress) -> bool {
    use PipelineState::{Done, Idle, Running};
    !matches!(pipeline.state, Running | Idle | Done)
        && pipeline
            .last_error
            .is_some_and(|(code, _)| is_rejection(code))
}
