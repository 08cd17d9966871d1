//! Decides which pipelines a pattern of `each` makes, and what their names are.
//!
//! A name depends only on the topic and on the ledger, so all hosts give a topic the same pipeline.
//! docs/internals/design/routing.md has the reasons.

use std::collections::{BTreeMap, BTreeSet};

use weir_pipeline::stop::{Stop, Then};
use weir_protocol::{Code, Hash, PipelineId};
use weir_sources::SourceConfig;
use weir_sources::kafka::KafkaSourceConfig;
use weir_steps::route::joined_name;

use crate::draft::{Draft, key_path, pipeline_path};
use crate::each::{MAX_NAMES, SAMPLE_NAME, WrittenPattern};
use crate::{Catalog, Config, PipelineConfig, ProcessVariables, Report, codes};

const OVERRIDE: &str = ", or give it its own options under `each.overrides`";

/// For each configured pipeline with a pattern, its copies with their values of `${each}`.
pub type Copies = BTreeMap<String, BTreeMap<PipelineId, String>>;

/// The topics that each pipeline has read, according to the ledger.
pub type ReadTopics = BTreeMap<PipelineId, BTreeSet<String>>;

/// The problems of a pattern, under the names of the pipelines that show them.
pub type Problems = BTreeMap<PipelineId, Stop>;

/// A configured pipeline whose `each` is a pattern of topics.
#[derive(Clone, Debug)]
pub struct TopicPattern {
    /// A copy for an imaginary topic. It never runs.
    pub sample: PipelineConfig,
    /// The source of that copy, which can list the cluster's topics.
    pub source: KafkaSourceConfig,
    /// The copies that the configuration has, with their values of `${each}`.
    pub copies: BTreeMap<PipelineId, String>,
    /// What keeps topics from their copies. The key is the name of the copy that cannot run, or the
    /// pattern's own name if the problem concerns all new topics.
    pub problems: Problems,
    name: PipelineId,
    /// The parts of a topic's name before and after the wildcard.
    around: (String, String),
    written: WrittenPattern,
}

impl Draft {
    /// Takes the sample copies out of `pipelines`, and marks the other copies of each pattern.
    pub(crate) fn take_patterns(
        &mut self,
        pipelines: &mut BTreeMap<PipelineId, PipelineConfig>,
    ) -> BTreeMap<PipelineId, TopicPattern> {
        let mut patterns = BTreeMap::new();
        for (name, written) in self.patterns.clone() {
            let sample = name
                .parse()
                .ok()
                .and_then(|id: PipelineId| pipelines.remove_entry(&id));
            let Some(pattern) = sample.and_then(|sample| self.read_pattern(sample, written)) else {
                continue;
            };
            let whole = format!(
                "{} {}",
                pattern.sample.settings.definition, pattern.written.json
            );
            for (_, copy) in pipelines
                .iter_mut()
                .filter(|(id, _)| pattern.copies.contains_key(id))
            {
                copy.settings.template = Some(pattern.name.clone());
                copy.settings.definition = Hash::of(whole.as_bytes());
            }
            patterns.insert(pattern.name.clone(), pattern);
        }
        patterns
    }

    fn read_pattern(
        &mut self,
        (name, sample): (PipelineId, PipelineConfig),
        written: WrittenPattern,
    ) -> Option<TopicPattern> {
        let SourceConfig::Kafka(source) = sample.source.clone() else {
            return None;
        };
        if !source.starts_at_beginning() {
            let at = key_path(&["pipelines", name.as_str(), "source", "kafka", "start"]);
            let message = "with a pattern in `each`, a new topic must be read from its beginning";
            let help = "remove `start`, or move it to `each.overrides` for single topics";
            return self.refuse_value(&at, message, help);
        }
        let (before, after) = source.topics().first()?.rsplit_once(SAMPLE_NAME)?;
        Some(TopicPattern {
            around: (before.to_owned(), after.to_owned()),
            copies: self.copies.get(name.as_str()).cloned().unwrap_or_default(),
            source: *source,
            problems: Problems::new(),
            sample,
            name,
            written,
        })
    }
}

impl TopicPattern {
    /// Whether a pipeline's name begins like those of this pattern's copies.
    pub fn may_have(&self, pipeline: &PipelineId) -> bool {
        may_be_copy(pipeline.as_str(), self.name.as_str())
    }

    /// Finds the copies that the pattern needs: those that it has, those that the ledger knows, and
    /// one for each other topic in `listed`. `outputs` has the topics that the sample copy writes
    /// to. Also returns why some topics get none.
    pub async fn needed_copies(
        &self,
        (config, draft, catalog): (&Config, &Draft, &dyn Catalog),
        ledger: &ReadTopics,
        (listed, outputs): (&[String], &[String]),
    ) -> Result<(BTreeMap<PipelineId, String>, Problems), Report> {
        let mut copies = self.known_copies(config, ledger);
        let (mut new, mut problems) = self.new_copies(config, ledger, &copies, (listed, outputs));
        if new.is_empty() {
            return Ok((copies, problems));
        }
        // Anybody can create a topic, so an error that its name causes is no mistake in the file.
        let only_new = Copies::from([(self.name.to_string(), new.clone())]);
        let mut trial = draft.with_copies(only_new, &ProcessVariables)?;
        trial.read_pipelines(Some(&config.ledger), catalog).await;
        new.retain(|id, name| {
            let Some(error) = trial.error_at(&pipeline_path(id.as_str())) else {
                return true;
            };
            let why = format!("{}: {}", error.path, error.message);
            problems.insert(id.clone(), self.refusal(error.code, name, &why, OVERRIDE));
            false
        });
        copies.extend(new);
        Ok((copies, problems))
    }

    fn known_copies(&self, config: &Config, ledger: &ReadTopics) -> BTreeMap<PipelineId, String> {
        let mut copies = self.copies.clone();
        let is_written_out =
            |id| config.pipelines.contains_key(id) && !self.copies.contains_key(id);
        for (id, topics) in ledger
            .iter()
            .filter(|(id, _)| self.may_have(id) && !is_written_out(id))
        {
            let mut names = topics
                .iter()
                .filter_map(|topic| self.name_in(topic, config));
            if let Some(name) = names.find(|name| copies.values().all(|other| other != name)) {
                copies.entry(id.clone()).or_insert_with(|| name.to_owned());
            }
        }
        copies
    }

    /// Names a copy for each topic in `listed` that has none among `known`.
    fn new_copies(
        &self,
        config: &Config,
        ledger: &ReadTopics,
        known: &BTreeMap<PipelineId, String>,
        (listed, outputs): (&[String], &[String]),
    ) -> (BTreeMap<PipelineId, String>, Problems) {
        let matching = BTreeSet::from_iter(listed.iter().filter_map(|it| self.name_in(it, config)));
        let known_names = BTreeSet::from_iter(known.values().map(String::as_str));
        let all_names = &matching | &known_names;
        let written = BTreeSet::from_iter(all_names.iter().flat_map(|name| {
            let own = outputs.iter();
            own.map(move |topic| topic.replace(SAMPLE_NAME, name).to_ascii_lowercase())
        }));
        let mut copies = BTreeMap::new();
        let mut problems = Problems::new();
        for &name in matching.difference(&known_names) {
            if written.contains(&self.topic(name).to_ascii_lowercase()) {
                continue;
            }
            let id =
                |is_taken| joined_name(self.name.as_str(), name, is_taken).parse::<PipelineId>();
            let is_free = |id: &PipelineId| {
                !known.contains_key(id)
                    && !copies.contains_key(id)
                    && !config.pipelines.contains_key(id)
                    && ledger.get(id).is_none_or(BTreeSet::is_empty)
            };
            let id = [false, true].into_iter().flat_map(id).find(is_free);
            let refusal = |why, more| self.refusal(codes::CONFIG_BAD_VALUE, name, why, more);
            let (id, problem) = match (id, self.namesake(name, &all_names)) {
                (None, _) => (None, refusal("its pipeline's name is taken", "")),
                _ if known.len() + copies.len() >= MAX_NAMES => {
                    (None, refusal("the pattern already has 1,000 topics", ""))
                }
                (id, Some(other)) => {
                    let why = format!("it differs from {other} only in case");
                    (id, refusal(&why, OVERRIDE))
                }
                (Some(id), None) => {
                    copies.insert(id, name.to_owned());
                    continue;
                }
            };
            problems.insert(id.unwrap_or_else(|| self.name.clone()), problem);
        }
        (copies, problems)
    }

    /// What the wildcard matches in a topic that should have a copy. A topic has none if a pipeline
    /// that is written out under the name of a copy reads it.
    fn name_in<'a>(&self, topic: &'a str, config: &Config) -> Option<&'a str> {
        let (before, after) = &self.around;
        let name = topic.strip_circumfix(before, after)?;
        let is_replaced = config.pipelines.iter().any(|(id, other)| {
            other.settings.template.is_none()
                && self.may_have(id)
                && matches!(&other.source, SourceConfig::Kafka(it) if it.topics().iter().any(|read| read == topic))
        });
        (!name.is_empty() && !self.written.except.contains(name) && !is_replaced).then_some(name)
    }

    /// Another name that differs only in case. Many targets ignore case, so both topics could fill
    /// one table. Of two new topics, neither gets a copy, or two hosts could choose differently.
    fn namesake<'a>(&self, name: &str, all: &BTreeSet<&'a str>) -> Option<&'a str> {
        let is_usual = |name: &str| !self.written.overridden.contains(name);
        let mut others = all.iter().copied().filter(|other| *other != name);
        others.find(|other| other.eq_ignore_ascii_case(name) && is_usual(other) && is_usual(name))
    }

    fn topic(&self, name: &str) -> String {
        let (before, after) = &self.around;
        format!("{before}{name}{after}")
    }

    fn refusal(&self, code: Code, name: &str, why: &str, further_advice: &str) -> Stop {
        let message = format!(
            "pipeline {} cannot read the topic {}: {why}. Add \"{name}\" to \
             `each.except`{further_advice}, and run `weir reload`",
            self.name,
            self.topic(name)
        );
        Stop::new(code, Then::EndPipeline, message)
    }
}

/// Whether `pipeline` begins like the copies of `template`. A long name is cut before its hash.
pub(crate) fn may_be_copy(pipeline: &str, template: &str) -> bool {
    let hashed = joined_name(template, "", true);
    let (stem, _) = hashed.rsplit_once('-').unwrap_or_default();
    pipeline.starts_with(stem)
}
