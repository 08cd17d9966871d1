//! Decides which pipelines a pattern of `each` makes, and what their names are.
//!
//! A name depends only on the topic and on the ledger, so all hosts give a topic the same pipeline.
//! docs/internals/design/routing.md has the reasons.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::{Hash, PipelineId};
use weir_sources::SourceConfig;
use weir_sources::kafka::KafkaSourceConfig;
use weir_steps::route::joined_name;

use crate::draft::{Draft, under};
use crate::each::{MAX_NAMES, SAMPLE_NAME, WrittenPattern};
use crate::node::PathSegment;
use crate::{Config, PipelineConfig, codes};

/// For each configured pipeline with a pattern, its copies with their values of `${each}`.
pub type Copies = BTreeMap<String, BTreeMap<PipelineId, String>>;

/// The topics that each pipeline has read, according to the ledger.
pub type ReadTopics = BTreeMap<PipelineId, BTreeSet<String>>;

/// A configured pipeline whose `each` is a pattern of topics.
#[derive(Clone, Debug)]
pub struct TopicPattern {
    /// A copy for an imaginary topic. It never runs.
    pub sample: PipelineConfig,
    /// The source of that copy, which can list the cluster's topics.
    pub source: KafkaSourceConfig,
    /// The copies that the configuration has, with their values of `${each}`.
    pub copies: BTreeMap<PipelineId, String>,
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
            let at = ["pipelines", name.as_str(), "source", "kafka"];
            let at = at.map(|key| PathSegment::Key(key.to_owned()));
            let message = "with a pattern in `each`, a new topic must be read from its beginning";
            let help = "remove `start`, or move it to `each.overrides` for single topics";
            return self.refuse(
                &under(&at, "start"),
                codes::CONFIG_BAD_VALUE,
                message.to_owned(),
                help,
            );
        }
        let (before, after) = source.topics().first()?.rsplit_once(SAMPLE_NAME)?;
        Some(TopicPattern {
            around: (before.to_owned(), after.to_owned()),
            copies: self.copies.get(name.as_str()).cloned().unwrap_or_default(),
            source: *source,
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

    /// The copies that the pattern needs: those that it has, those that the ledger knows, and one
    /// for each other topic in `listed`. `outputs` has the topics that the sample copy writes to.
    /// The error says why some topic cannot get a copy.
    pub fn needed_copies(
        &self,
        config: &Config,
        ledger: &ReadTopics,
        (listed, outputs): (&[String], &[String]),
    ) -> Result<BTreeMap<PipelineId, String>, String> {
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
        let matching = BTreeSet::from_iter(listed.iter().filter_map(|it| self.name_in(it, config)));
        let all_names = matching
            .iter()
            .copied()
            .chain(copies.values().map(String::as_str));
        let written = BTreeSet::from_iter(all_names.flat_map(|name| {
            let own = outputs.iter();
            own.map(move |topic| topic.replace(SAMPLE_NAME, name).to_ascii_lowercase())
        }));
        let (before, after) = &self.around;
        for name in matching {
            let is_output =
                written.contains(&format!("{before}{name}{after}").to_ascii_lowercase());
            if is_output || copies.values().any(|known| known == name) {
                continue;
            }
            self.refuse_namesake(name, &copies)?;
            let id =
                |is_taken| joined_name(self.name.as_str(), name, is_taken).parse::<PipelineId>();
            let is_free = |id: &PipelineId| {
                !copies.contains_key(id)
                    && !config.pipelines.contains_key(id)
                    && ledger.get(id).is_none_or(BTreeSet::is_empty)
            };
            let id = [false, true].into_iter().flat_map(id).find(is_free);
            let id = id.ok_or_else(|| self.refusal(name, "its pipeline's name is taken"))?;
            if copies.len() == MAX_NAMES {
                return Err(self.refusal(name, "the pattern already has 1,000 topics"));
            }
            copies.insert(id, name.to_owned());
        }
        Ok(copies)
    }

    /// What the wildcard matches in a topic that should have a copy. A topic has none if a pipeline
    /// that is written out under the name of a copy reads it.
    fn name_in<'a>(&self, topic: &'a str, config: &Config) -> Option<&'a str> {
        let (before, after) = &self.around;
        let name = topic.strip_prefix(before)?.strip_suffix(after)?;
        let is_replaced = config.pipelines.iter().any(|(id, other)| {
            other.settings.template.is_none()
                && self.may_have(id)
                && matches!(&other.source, SourceConfig::Kafka(it) if it.topics().iter().any(|read| read == topic))
        });
        (!name.is_empty() && !self.written.except.contains(name) && !is_replaced).then_some(name)
    }

    /// Many targets ignore the case of names, so two such topics could fill one table.
    fn refuse_namesake(
        &self,
        name: &str,
        copies: &BTreeMap<PipelineId, String>,
    ) -> Result<(), String> {
        let is_usual = |name: &str| !self.written.overridden.contains(name);
        let mut others = copies.values();
        match others.find(|other| other.eq_ignore_ascii_case(name) && is_usual(other)) {
            Some(other) if is_usual(name) => Err(format!(
                "{}, or give it another table under `each.overrides`",
                self.refusal(name, &format!("it differs from {other} only in case"))
            )),
            Some(_) | None => Ok(()),
        }
    }

    fn refusal(&self, name: &str, why: &str) -> String {
        let (before, after) = &self.around;
        format!(
            "pipeline {} cannot read the topic {before}{name}{after}, because {why}. Add \
             \"{name}\" to `each.except`",
            self.name
        )
    }
}

/// Whether `pipeline` begins like the copies of `template`. A long name is cut before its hash.
pub(crate) fn may_be_copy(pipeline: &str, template: &str) -> bool {
    let hashed = joined_name(template, "", true);
    let (stem, _) = hashed.rsplit_once('-').unwrap_or_default();
    pipeline.starts_with(stem)
}
