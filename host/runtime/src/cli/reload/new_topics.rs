//! Adds a pipeline when a topic appears that a pattern of `each` matches, and shows what keeps a
//! topic from getting one.

use std::time::Duration;

use weir_config::Config;
use weir_config::topic_pattern::Problems;
use weir_pipeline::stop::{Stop, Then};
use weir_service::clock;
use weir_service::supervisor::Outcome;

use super::{Reloader, reason_of};
use crate::cli::Failure;
use crate::cli::load::is_selected;
use crate::cli::topics::{Discovery, find_copies};
use crate::error::code;

/// The shortest time between two searches. A standby searches this often, so that it knows the
/// pipelines of the active host when it takes over.
const SHORTEST_INTERVAL: Duration = Duration::from_secs(1);

impl Reloader {
    /// Whether it is time to ask Kafka for new topics that match a pattern of `each`.
    pub(super) fn are_topics_due(&self) -> bool {
        let patterns = self.current.config.patterns.values();
        let following = patterns.filter(|pattern| pattern.sample.source.kind().follows());
        let Some(interval) = following.map(|it| it.source.discovery_interval()).min() else {
            return false;
        };
        let waited = clock::now() - self.topics_listed;
        let is_standby = self.progress.borrow().standing_by.is_some();
        waited >= SHORTEST_INTERVAL && (is_standby || waited >= interval)
    }

    /// Starts the pipelines of new topics. Their sinks are not tried first, so a mistake stops only
    /// the new pipeline, where the status shows it.
    pub(super) async fn add_new_topics(&mut self) {
        if let Err(failure) = self.try_new_topics().await {
            let code = match &failure {
                Failure::Coded { code, .. } => *code,
                Failure::Config(_) => code::CONFIG_BAD_VALUE,
            };
            let message = format!("cannot add new topics: {}", reason_of(failure).trim_end());
            for (id, pattern) in &mut self.current.config.patterns {
                let stop = Stop::new(code, Then::Restart, message.clone());
                pattern.problems.insert(id.clone(), stop);
            }
        }
        self.show_problems(self.problems_of(&self.current.config));
        self.topics_listed = clock::now();
    }

    async fn try_new_topics(&mut self) -> Result<(), Failure> {
        let found = find_copies(&self.current, Discovery::Running).await?;
        if found.has_new_copies_for(&self.current.config) {
            let mut next = self.current.clone();
            found.add_to(&mut next).await?;
            self.secrets = None;
            self.apply(next);
            return Ok(());
        }
        found.add_to(&mut self.current).await
    }

    /// The problems of the selected patterns.
    pub(super) fn problems_of(&self, config: &Config) -> Problems {
        let patterns = config.patterns.iter();
        let selected = patterns.filter(|(id, _)| is_selected(&self.only, id, None));
        selected.flat_map(|(_, it)| it.problems.clone()).collect()
    }

    /// Shows each problem as a pipeline in the status and in the health, and logs the new ones. Call
    /// this before the host gets a pipeline whose name a problem has had.
    pub(super) fn show_problems(&mut self, problems: Problems) {
        let before = std::mem::replace(&mut self.problems, problems);
        self.progress.send_modify(|progress| {
            for id in before.keys().filter(|id| !self.problems.contains_key(id)) {
                progress.pipelines.remove(id);
            }
            for (id, stop) in &self.problems {
                let shown = progress.pipelines.entry(id.clone()).or_default();
                shown.show_pattern_problem(stop);
            }
        });
        for (id, stop) in &self.problems {
            if before.get(id) != Some(stop) {
                tracing::warn!(pipeline = %id, code = stop.code.text, "{}", stop.message);
            }
        }
    }

    /// Adds to the outcome of a run the topics that have got no pipeline.
    pub(in crate::cli) fn with_refused_topics(&self, outcome: Outcome) -> Outcome {
        let mut refused = Vec::from_iter(self.problems.clone());
        refused.retain(|(_, stop)| stop.then == Then::EndPipeline);
        match outcome {
            Outcome::Stopped { pipelines } => refused.extend(pipelines),
            Outcome::Done | Outcome::Outstanding { .. } if !refused.is_empty() => {}
            outcome => return outcome,
        }
        Outcome::Stopped { pipelines: refused }
    }
}
