//! The history of the configurations that hosts have run on a ledger. A standby uses it to find out
//! that its own configuration has been replaced. This module only decides, and makes no call.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use weir_protocol::{Hash, PipelineId};

use crate::base::settings::Settings;

/// How many replaced configurations the ledger remembers.
const REPLACED_KEPT: usize = 100;

/// Identifies one version of a configuration file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfigurationVersion {
    /// A hash of the names and the [definitions](Settings::definition) of all pipelines.
    pub digest: Hash,
    file: String,
    pipelines: BTreeSet<PipelineId>,
}

impl ConfigurationVersion {
    /// Identifies the configuration that has these pipelines.
    pub fn of<'a>(pipelines: impl IntoIterator<Item = (&'a PipelineId, &'a Settings)>) -> Self {
        // Two hosts with the same file may have found different topics for a pattern.
        let as_configured = |(id, settings): (_, &'a Settings)| {
            (settings.template.as_ref().unwrap_or(id), settings)
        };
        let pipelines = BTreeMap::from_iter(pipelines.into_iter().map(as_configured));
        let definitions: String = pipelines
            .iter()
            .map(|(id, settings)| format!("{id} {}\n", settings.definition))
            .collect();
        let any = pipelines.values().next();
        Self {
            digest: Hash::of(definitions.as_bytes()),
            file: any.map_or_default(|settings| settings.file.clone()),
            pipelines: pipelines.into_keys().cloned().collect(),
        }
    }

    /// Whether both are versions of one configuration. Other configurations can use the same ledger
    /// in turn, and do not replace each other.
    fn is_version_of(&self, other: &Self) -> bool {
        self.file == other.file || !self.pipelines.is_disjoint(&other.pipelines)
    }
}

/// What the ledger stores about configurations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ConfigurationHistory {
    /// Counts the changes of `current`.
    revision: u64,
    /// The newest version of each configuration, after the revision that added it. Oldest first.
    current: Vec<(u64, ConfigurationVersion)>,
    /// The digests of earlier versions, oldest first.
    replaced: VecDeque<Hash>,
    /// The pipelines that the last holder of the lease has selected to run.
    pub(crate) running: BTreeSet<PipelineId>,
}

impl ConfigurationHistory {
    /// Records that the holder of the lease runs `version` from now on.
    pub(crate) fn adopt(&mut self, version: ConfigurationVersion) {
        if self.is_current(&version) {
            return;
        }
        for (_, old) in self
            .current
            .extract_if(.., |(_, old)| old.is_version_of(&version))
        {
            self.replaced.push_back(old.digest);
        }
        self.replaced.retain(|digest| *digest != version.digest);
        self.replaced
            .drain(..self.replaced.len().saturating_sub(REPLACED_KEPT));
        self.revision += 1;
        self.current.push((self.revision, version));
    }

    /// Whether a host has run `version`, and a host has run another version since.
    pub(crate) fn is_replaced(&self, version: &ConfigurationVersion) -> bool {
        self.replaced.contains(&version.digest)
    }

    fn is_current(&self, version: &ConfigurationVersion) -> bool {
        self.current
            .iter()
            .any(|(_, current)| current.digest == version.digest)
    }
}

/// Another version of a standby's configuration, which a host began to run after the standby had
/// loaded its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NewerConfiguration {
    /// The [digest](ConfigurationVersion::digest) of that version.
    pub digest: Hash,
    /// Whether the standby's version has run before, and so is certainly outdated. A version that
    /// has never run may be the next step of a rolling update.
    pub blocks_takeover: bool,
}

/// Compares a standby's configuration with the ledger's history, each time the standby reads it.
///
/// Only changes count that the ledger records after the standby has loaded its version. So a host
/// that an operator starts or reloads with an old version runs it, as in a rollback.
#[derive(Debug)]
pub(crate) struct LoadedVersion {
    pub(crate) version: ConfigurationVersion,
    /// The history's revision when the standby first read it with this version.
    revision: u64,
    /// Whether the version was ever listed as replaced. The history forgets old versions.
    has_run: bool,
}

impl LoadedVersion {
    pub(crate) fn new(version: ConfigurationVersion, history: &ConfigurationHistory) -> Self {
        Self {
            version,
            revision: history.revision,
            has_run: false,
        }
    }

    /// Returns the version that has superseded this one since it was loaded, if there is one.
    pub(crate) fn newer(&mut self, history: &ConfigurationHistory) -> Option<NewerConfiguration> {
        if history.is_current(&self.version) {
            return None;
        }
        self.has_run |= history.is_replaced(&self.version);
        let mut versions = history.current.iter();
        let (revision, newest) = versions.rfind(|(_, other)| other.is_version_of(&self.version))?;
        (*revision > self.revision).then_some(NewerConfiguration {
            digest: newest.digest,
            blocks_takeover: self.has_run,
        })
    }
}

/// The warning for a host that would run the pipelines `own`, while the holder of the lease runs
/// only other ones. The user probably wants both hosts to run at once.
pub fn unrelated_holder(
    own: &BTreeSet<PipelineId>,
    running: &BTreeSet<PipelineId>,
) -> Option<String> {
    let example = running.first()?;
    own.is_disjoint(running).then(|| {
        format!(
            "the host that holds the ledger's lease runs other pipelines, such as {example}. Only \
             one host at a time runs on a ledger, so these pipelines wait until that host ends. \
             To run both at once, give each host its own `ledger`, or put all pipelines into one \
             configuration"
        )
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    /// The version `name`. Names that begin with the same letter are versions of one file.
    fn version(name: &str) -> ConfigurationVersion {
        let file: String = name.chars().take(1).collect();
        ConfigurationVersion {
            digest: Hash::of(name.as_bytes()),
            pipelines: [file.parse().unwrap()].into(),
            file,
        }
    }

    /// Whether a standby may take over if it loads `own` between the runs `before` and `after`.
    fn may_take_over(before: &[&str], own: &str, after: &[&str]) -> bool {
        let mut history = ConfigurationHistory::default();
        before.iter().for_each(|name| history.adopt(version(name)));
        let mut loaded = LoadedVersion::new(version(own), &history);
        let mut newer = loaded.newer(&history);
        for name in after {
            history.adopt(version(name));
            newer = loaded.newer(&history);
        }
        newer.is_none_or(|newer| !newer.blocks_takeover)
    }

    #[test]
    fn a_standby_is_blocked_only_by_a_change_that_came_after_its_own() {
        for (story, before, own, after, expected) in [
            ("nothing changes", &["a1"][..], "a1", &["a1"][..], true),
            ("a reload misses the standby", &["a1"], "a1", &["a2"], false),
            ("the reload is undone", &["a1"], "a1", &["a2", "a1"], true),
            ("a rolling update", &["a1"], "a2", &[], true),
            ("two rolling updates overlap", &["a1"], "a3", &["a2"], true),
            (
                "the update is replaced too",
                &["a1"],
                "a2",
                &["a2", "a3"],
                false,
            ),
            ("a rollback", &["a1", "a2"], "a1", &[], true),
            (
                "a change follows the rollback",
                &["a1", "a2"],
                "a1",
                &["a3"],
                false,
            ),
            ("other files take turns", &["a1"], "a1", &["b1", "b2"], true),
        ] {
            assert_eq!(may_take_over(before, own, after), expected, "{story}");
        }
    }

    #[test]
    fn a_standby_stays_blocked_after_the_ledger_has_forgotten_its_version() {
        let names: Vec<String> = (2..REPLACED_KEPT + 10)
            .map(|number| format!("a{number}"))
            .collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        assert!(!may_take_over(&["a1"], "a1", &names));
    }
}
