//! Gives each pattern of `each` its pipelines, and each routed pipeline its tables, from what the
//! ledger and the brokers know.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_config::topic_pattern::{Copies, Problems, ReadTopics};
use weir_config::{Config, ProcessVariables};
use weir_ledger::LedgerError;
use weir_pipeline::questions;
use weir_pipeline::routed::known_tables;
use weir_pipeline::stop::{Stop, Then};
use weir_protocol::{PipelineId, PipelineState};
use weir_service::ledger::open_reader;
use weir_sources::kafka::codes::NO_TOPIC;
use weir_sources::kafka::topics_in;
use weir_steps::position::all_of_source;

use super::Failure;
use super::load::LoadedConfig;
use crate::error::Exit;

/// Where the topics of a pattern come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Discovery {
    /// Nothing is opened, and an imaginary topic stands for all.
    Sample,
    /// The topics are those that the ledger knows.
    Ledger,
    /// The brokers are asked too, and must answer.
    Brokers,
    /// Like `Brokers`, but a host that follows its topics starts even if the ledger or the brokers
    /// are down, because it asks again later.
    Patient,
    /// Like `Patient`, for a host that runs already. No error of the brokers is fatal.
    Running,
}

impl LoadedConfig {
    /// Returns the configuration with all copies that its patterns need now, and with the problems
    /// that keep other topics from getting one.
    pub(super) async fn with_copies(mut self, discovery: Discovery) -> Result<Self, Failure> {
        if discovery == Discovery::Sample {
            let samples = self.config.patterns.iter();
            let samples = samples.map(|(id, pattern)| (id.clone(), pattern.sample.clone()));
            self.config.pipelines.extend(samples);
            return Ok(self);
        }
        let found = find_copies(&self, discovery).await?;
        found.add_to(&mut self).await?;
        Ok(self)
    }
}

/// The result of one search for topics, by the names of the patterns.
#[derive(Default)]
pub(super) struct FoundCopies {
    copies: Copies,
    problems: BTreeMap<PipelineId, Problems>,
}

impl FoundCopies {
    pub(super) fn has_new_copies_for(&self, config: &Config) -> bool {
        config.patterns.iter().any(|(id, pattern)| {
            let needed = self.copies.get(id.as_str());
            needed.is_some_and(|needed| *needed != pattern.copies)
        })
    }

    pub(super) async fn add_to(mut self, loaded: &mut LoadedConfig) -> Result<(), Failure> {
        if self.has_new_copies_for(&loaded.config) {
            let (draft, catalog) = &loaded.origin;
            let draft = draft.with_copies(self.copies, &ProcessVariables)?;
            let checked = draft.clone().check(&**catalog).await?;
            loaded.origin.0 = Arc::new(draft);
            loaded.config.patterns = checked.patterns;
            // The other pipelines keep their secrets, whose files may have changed since they were
            // read.
            for (id, pipeline) in checked.pipelines {
                loaded.config.pipelines.entry(id).or_insert(pipeline);
            }
        }
        for (id, pattern) in &mut loaded.config.patterns {
            if let Some(problems) = self.problems.remove(id) {
                pattern.problems = problems;
            }
        }
        Ok(())
    }
}

/// Asks the ledger and the brokers which copies the patterns need.
pub(super) async fn find_copies(
    loaded: &LoadedConfig,
    discovery: Discovery,
) -> Result<FoundCopies, Failure> {
    let config = &loaded.config;
    let mut found = FoundCopies::default();
    if config.patterns.is_empty() {
        return Ok(found);
    }
    let mut patterns = config.patterns.values();
    let is_patient = discovery == Discovery::Running
        || discovery == Discovery::Patient
            && patterns.all(|pattern| pattern.sample.source.kind().follows());
    let ledger = match read_topics(config).await {
        Err(error @ LedgerError::Unavailable { .. }) if is_patient => {
            tracing::warn!(%error, "cannot look for new topics until the ledger can be reached");
            return Ok(found);
        }
        read => read?,
    };
    for (id, pattern) in &config.patterns {
        let listed = match discovery {
            Discovery::Sample | Discovery::Ledger => Ok(Default::default()),
            _ => pattern.source.list_topics(&config.folder).await,
        };
        // The pipelines that the ledger knows must start, to finish their pending commits.
        let has_run =
            discovery == Discovery::Running || ledger.keys().any(|it| pattern.may_have(it));
        let mut failure = None;
        let (topics, outputs) = match listed {
            Err(error) if is_patient && (error.retry || has_run) => {
                let message = format!("cannot look for new topics: {error}");
                failure = Some((id.clone(), Stop::new(error.code, Then::Restart, message)));
                Default::default()
            }
            listed => listed?,
        };
        let (draft, catalog) = &loaded.origin;
        let needed =
            pattern.needed_copies((config, draft, &**catalog), &ledger, (&topics, &outputs));
        let (needed, mut problems) = Box::pin(needed).await?;
        if needed.is_empty() && discovery == Discovery::Patient && !is_patient {
            let none = format!("no topic matches the pattern of pipeline {id}; correct its `each`");
            let first = problems.into_values().next();
            let (code, message) = first.map_or((NO_TOPIC, none), |it| (it.code, it.message));
            return Err(Failure::Coded {
                code,
                message,
                exit: Exit::PipelineStopped,
            });
        }
        if let Some(failure) = failure {
            problems.clone_from(&pattern.problems);
            problems.extend([failure]);
        }
        found.copies.insert(id.to_string(), needed);
        found.problems.insert(id.clone(), problems);
    }
    Ok(found)
}

/// The topics of the ledger's pipelines that could be copies, but that the configuration lacks.
async fn read_topics(config: &Config) -> Result<ReadTopics, LedgerError> {
    let mut topics = ReadTopics::new();
    let Some(reader) = open_reader(&config.ledger).await? else {
        return Ok(topics);
    };
    for summary in reader.pipelines().await? {
        let id = summary.pipeline;
        let may_be_copy = config
            .patterns
            .values()
            .any(|pattern| pattern.may_have(&id));
        if may_be_copy
            && !config.pipelines.contains_key(&id)
            && let Some(facts) = reader.peek(&id).await?
        {
            let state = PipelineState::from_facts(&facts)?;
            topics.insert(id, topics_in(&all_of_source(state.positions())));
        }
    }
    Ok(topics)
}

/// The tables that the ledger knows for each routed pipeline.
pub(super) async fn routed_tables(
    config: &Config,
) -> Result<BTreeMap<PipelineId, BTreeSet<String>>, LedgerError> {
    let mut all = BTreeMap::new();
    let routed = config.pipelines.iter();
    let routed = Vec::from_iter(routed.filter(|(_, it)| it.settings.route.is_some()));
    if routed.is_empty() {
        return Ok(all);
    }
    let reader = open_reader(&config.ledger).await?;
    for (id, pipeline) in routed {
        let (facts, asked) = match &reader {
            Some(reader) => (reader.peek(id).await?, reader.questions().await?),
            None => Default::default(),
        };
        let answers = questions::answers(&asked, id, &pipeline.settings);
        let tables = facts.map(|facts| known_tables(&pipeline.settings, &facts, &answers));
        all.insert(id.clone(), tables.unwrap_or_default());
    }
    Ok(all)
}
