//! Gives each pattern of `each` its pipelines, and each routed pipeline its tables, from what the
//! ledger and the brokers know.

use std::sync::Arc;

use weir_config::topic_pattern::{Copies, ReadTopics, TopicPattern};
use weir_config::{Config, ProcessVariables};
use weir_ledger::LedgerError;
use weir_pipeline::questions;
use weir_pipeline::routed::known_tables;
use weir_protocol::{PipelineId, PipelineState};
use weir_service::ledger::open_reader;
use weir_sources::kafka::topics_in;
use weir_steps::position::all_of_source;

use super::Failure;
use super::ledger::ledger_failure;
use super::load::LoadedConfig;
use super::offsets::source_failure;
use crate::error::{Exit, code};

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
}

/// Returns the configuration with all copies that its patterns need now, or `None` if it has them.
pub(super) async fn with_new_copies(
    loaded: &LoadedConfig,
    discovery: Discovery,
) -> Result<Option<LoadedConfig>, Failure> {
    let config = &loaded.config;
    if config.patterns.is_empty() {
        return Ok(None);
    }
    let mut next = loaded.clone();
    if discovery == Discovery::Sample {
        let samples = config.patterns.iter();
        let samples = samples.map(|(id, pattern)| (id.clone(), pattern.sample.clone()));
        next.config.pipelines.extend(samples);
        return Ok(Some(next));
    }
    let copies = needed_copies(config, discovery).await?;
    let has_all = |(id, pattern): (&PipelineId, &TopicPattern)| {
        copies
            .get(id.as_str())
            .is_none_or(|needed| *needed == pattern.copies)
    };
    if config.patterns.iter().all(has_all) {
        return Ok(None);
    }
    let (draft, catalog) = &loaded.origin;
    let draft = draft.with_copies(copies, &ProcessVariables)?;
    let checked = draft.clone().check(&**catalog).await?;
    next.origin.0 = Arc::new(draft);
    next.config.patterns = checked.patterns;
    // The other pipelines keep their secrets, whose files may have changed since they were read.
    for (id, pipeline) in checked.pipelines {
        next.config.pipelines.entry(id).or_insert(pipeline);
    }
    Ok(Some(next))
}

async fn needed_copies(config: &Config, discovery: Discovery) -> Result<Copies, Failure> {
    let mut patterns = config.patterns.values();
    let is_patient = discovery == Discovery::Patient
        && patterns.all(|pattern| pattern.sample.source.kind().follows());
    let ledger = match read_topics(config).await {
        Err(error @ LedgerError::Unavailable { .. }) if is_patient => {
            tracing::warn!(%error, "cannot look for new topics until the ledger can be reached");
            return Ok(Copies::new());
        }
        read => read.map_err(ledger_failure)?,
    };
    let mut copies = Copies::new();
    for (id, pattern) in &config.patterns {
        let listed = match discovery {
            Discovery::Brokers | Discovery::Patient => {
                pattern.source.list_topics(&config.folder).await
            }
            Discovery::Sample | Discovery::Ledger => Ok(Default::default()),
        };
        let (topics, outputs) = match listed {
            // The pipelines that the ledger knows must start, to finish their pending commits.
            Err(error)
                if is_patient
                    && (error.retry
                        || ledger.keys().any(|it| pattern.may_have(it))
                        || !pattern.copies.is_empty()) =>
            {
                tracing::warn!(pipeline = %id, %error, "cannot look for new topics");
                Default::default()
            }
            listed => listed.map_err(source_failure)?,
        };
        let needed = pattern.needed_copies(config, &ledger, (&topics, &outputs));
        let needed = needed.map_err(|message| Failure::Coded {
            code: code::CONFIG_BAD_VALUE,
            message,
            exit: Exit::ConfigRefused,
        })?;
        if needed.is_empty() && discovery == Discovery::Patient && !is_patient {
            return Err(Failure::Coded {
                code: weir_sources::kafka::codes::NO_TOPIC,
                message: format!(
                    "no topic matches the pattern of pipeline {id}; correct its `each`"
                ),
                exit: Exit::PipelineStopped,
            });
        }
        copies.insert(id.to_string(), needed);
    }
    Ok(copies)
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

/// Gives each routed pipeline the sinks of the tables that the ledger knows.
pub(super) async fn add_routed_sinks(config: &mut Config) -> Result<(), LedgerError> {
    let routed = config.pipelines.iter_mut();
    let routed = Vec::from_iter(routed.filter(|(_, it)| it.settings.route.is_some()));
    if routed.is_empty() {
        return Ok(());
    }
    let reader = open_reader(&config.ledger).await?;
    for (id, pipeline) in routed {
        let (facts, asked) = match &reader {
            Some(reader) => (reader.peek(id).await?, reader.questions().await?),
            None => Default::default(),
        };
        let answers = questions::answers(&asked, id, &pipeline.settings);
        let tables = facts.map(|facts| known_tables(&pipeline.settings, &facts, &answers));
        pipeline.set_tables(&tables.unwrap_or_default());
    }
    Ok(())
}
