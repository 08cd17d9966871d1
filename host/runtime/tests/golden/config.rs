//! Configuration reports: `tests/golden/config/<case>/{weir.yaml,variables,expected.txt}`.
//!
//! `tests/golden/config/catalog.json` describes the plugins, so no case needs a compiled one. Each
//! case runs in a new folder that contains `plugins` and `out`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use futures_util::FutureExt as _;
use serde::Deserialize;
use serde_json::Value;
use weir_config::catalog::{PluginFacts, UnusablePlugin};
use weir_config::{Catalog, Config, Draft, Report, Variables};
use weir_engine::{Grants, MissingGrant, Remedy, StepPlugin};
use weir_protocol::Code;
use weir_records::Guarantee;

/// Plugins that are only described.
struct Described(BTreeMap<String, Entry>);

#[derive(Deserialize)]
#[serde(untagged)]
enum Entry {
    Usable(Facts),
    Unusable { unusable: String },
}

#[derive(Deserialize)]
struct Facts {
    guarantee: String,
    needs: BTreeMap<String, String>,
    config_schema: Value,
}

impl Catalog for Described {
    fn names(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }

    fn step_names(&self) -> Vec<String> {
        Vec::new()
    }

    /// The transcripts in `tests/golden/steps` have the cases that need a step plugin.
    fn step(&self, _plugin: &str) -> Option<Result<&StepPlugin, UnusablePlugin>> {
        None
    }

    fn facts(&self, plugin: &str) -> Option<Result<&dyn PluginFacts, UnusablePlugin>> {
        Some(match self.0.get(plugin)? {
            Entry::Usable(facts) => Ok(facts),
            Entry::Unusable { unusable } => Err(UnusablePlugin {
                code: Code(
                    &const {
                        weir_protocol::CodeDefinition {
                            text: "plugin-version",
                            ..*weir_records::codes::CONTRACT_VERSION.0
                        }
                    },
                ),
                message: unusable.clone(),
                remedy: "use a version of the plugin for this host".to_owned(),
            }),
        })
    }
}

impl PluginFacts for Facts {
    fn digest(&self) -> weir_protocol::Hash {
        weir_protocol::Hash::GENESIS
    }

    fn config_schema(&self) -> &Value {
        &self.config_schema
    }

    fn guarantee(&self) -> Guarantee {
        match self.guarantee.as_str() {
            "exactly-once" => Guarantee::ExactlyOnce,
            "idempotent" => Guarantee::Idempotent,
            "deferred" => Guarantee::Deferred,
            _ => Guarantee::AtLeastOnce,
        }
    }

    fn missing_grants(&self, grants: &Grants) -> Vec<MissingGrant> {
        let remedy = |interface: &str| match interface.split_once('/').map(|(package, _)| package) {
            Some("wasi:http") => grants
                .http
                .is_empty()
                .then(|| Remedy::Add("grant: { http: [\"HOST:PORT\"] }".to_owned())),
            Some("wasi:filesystem") => grants.folders.is_empty().then(|| {
                Remedy::Add("grant: { folders: { /GUEST/PATH: ./HOST/PATH } }".to_owned())
            }),
            _ => Some(Remedy::NotSupported),
        };
        let needs = self.needs.iter();
        needs
            .filter_map(|(interface, why)| {
                Some(MissingGrant {
                    interface: interface.clone(),
                    why: Some(why.clone()),
                    declared: true,
                    remedy: remedy(interface)?,
                })
            })
            .collect()
    }
}

struct CaseVariables(BTreeMap<String, String>);

impl Variables for CaseVariables {
    fn get(&self, name: &str) -> Option<String> {
        self.0.get(name).cloned()
    }

    fn names(&self) -> Vec<String> {
        self.0.keys().cloned().collect()
    }
}

fn described_plugins() -> Described {
    let file = super::root().join("tests/golden/config/catalog.json");
    Described(serde_json::from_str(&fs::read_to_string(file).unwrap()).unwrap())
}

#[test]
fn everything_that_is_wrong_with_a_configuration_is_said_at_once_with_its_place() {
    let cases = super::root().join("tests/golden/config");
    let catalog = described_plugins();
    let mut folders: Vec<_> = fs::read_dir(&cases)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_dir())
        .collect();
    folders.sort();
    assert!(folders.len() >= 25, "{} cases", folders.len());
    for case in folders {
        super::compare(&case.join("expected.txt"), &run(&case, &catalog));
    }
}

/// The output of one case, without the folder's name.
fn run(case: &Path, catalog: &Described) -> String {
    let folder = tempfile::tempdir().unwrap();
    let place = folder.path().canonicalize().unwrap();
    fs::create_dir(place.join("plugins")).unwrap();
    fs::create_dir(place.join("out")).unwrap();
    let file = place.join("weir.yaml");
    fs::copy(case.join("weir.yaml"), &file).unwrap();
    let lines = fs::read_to_string(case.join("variables")).unwrap_or_default();
    let variables = lines
        .lines()
        .filter_map(|line| line.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let text = match check(&file, &CaseVariables(variables), catalog) {
        Ok(config) => accepted(&config),
        Err(report) => {
            // All three formats must render, and report the same errors.
            assert_eq!(
                report.json()["errors"].as_array().unwrap().len(),
                report.errors().len()
            );
            let fancy = report.fancy();
            assert!(
                report
                    .errors()
                    .iter()
                    .all(|error| fancy.contains(error.code.text)),
                "{fancy}"
            );
            assert!(
                !fancy.contains("s3cret"),
                "a password in a URL is shown:\n{fancy}"
            );
            report.plain()
        }
    };
    for secret in lines
        .lines()
        .filter_map(|line| line.strip_prefix("SECRET="))
    {
        assert!(!text.contains(secret), "{text}");
    }
    let left = fs::read_dir(&place).unwrap().count();
    assert_eq!(left, 3, "the check made a file");
    text.replace(&format!("{}/weir.yaml", place.display()), "weir.yaml")
        .replace(place.to_str().unwrap(), "[FOLDER]")
}

fn check(file: &Path, variables: &CaseVariables, catalog: &Described) -> Result<Config, Report> {
    Draft::read(file, variables)?
        .check(catalog)
        .now_or_never()
        .unwrap()
}

/// Prints a checked config, including the fields that `Debug` hides. The source's keys are left
/// out.
fn accepted(config: &Config) -> String {
    assert!(
        !format!("{config:?}").contains("not-shown"),
        "a secret is in the debug form"
    );
    let mut text = format!(
        "{}\nledger {}\n{:?}\n",
        config.file.display(),
        config.ledger,
        config.lease
    );
    writeln!(text, "plugins {}", config.plugins.display()).unwrap();
    for (id, pipeline) in &config.pipelines {
        let settings = &pipeline.settings;
        writeln!(
            text,
            "\npipeline {id}: {}, {} lanes, {:?}",
            pipeline.source.name(),
            settings.lanes,
            settings.delivery
        )
        .unwrap();
        writeln!(text, "{:?}\n{:?}", settings.checkpoint, settings.restart).unwrap();
        for (name, sink) in pipeline.all_sinks() {
            writeln!(
                text,
                "sink {name}: plugin {}, {:?}\n  {}\n  {:?}",
                sink.plugin, sink.limits, sink.config_json, sink.grants
            )
            .unwrap();
        }
        if let Some(step) = &settings.steps.window {
            writeln!(
                text,
                "{:?}\nwindow {}\n{:?}",
                settings.steps.before, step.window, step.after
            )
            .unwrap();
            writeln!(
                text,
                "wait {:?}, silence {:?}, late {:?}",
                step.wait, step.silence, step.late
            )
            .unwrap();
            writeln!(
                text,
                "before the end {:?}, at the end {:?}",
                step.before_end, step.at_end
            )
            .unwrap();
            writeln!(text, "state in {:?}, {} bytes", pipeline.state, step.memory).unwrap();
            step.warnings
                .iter()
                .for_each(|warning| writeln!(text, "warning: {warning}").unwrap());
        }
        if let Some(config) = &settings.dead_letters {
            let after = config.stop_after;
            let share = config.stop_at_share;
            let window = config.window;
            let most = config.narrow_at_most;
            writeln!(
                text,
                "dead letters: stop after {after}, at share {share:?}, window {window:?}, narrow \
                 at most {most}"
            )
            .unwrap();
        }
    }
    text
}

#[test]
fn a_route_reads_from_the_end_of_a_record_only_if_the_source_has_appended_its_field() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("weir.yaml");
    for (changes, keys, expected) in [
        ("changes: canal", "route: {}", true),
        ("changes: canal", "route: {}, steps: []", false),
        ("changes: canal", "route: { field: kind }", false),
        ("", "route: { field: __table }", false),
    ] {
        let yaml = format!(
            "pipelines: {{ shop: {{ {keys}, source: {{ kafka: {{ brokers: ['127.0.0.1:9092'], \
             topics: [all], format: json, {changes} }} }}, sinks: {{ out: {{ plugin: doris, \
             config: {{ fe: ['http://127.0.0.1:8030'], database: d, table: '${{route}}', user: u \
             }}, grant: {{ http: ['127.0.0.1:8030'] }} }} }} }} }}"
        );
        fs::write(&file, yaml).unwrap();
        let config = check(&file, &CaseVariables(BTreeMap::new()), &described_plugins())
            .unwrap_or_else(|report| panic!("{}", report.plain()));
        let settings = &config.pipelines.values().next().unwrap().settings;
        let route = settings.route.as_ref().unwrap();
        assert_eq!(route.is_field_appended, expected, "{changes}, {keys}");
    }
}

#[test]
fn a_file_that_is_not_there_is_one_error_without_a_place() {
    let report = Draft::read(
        Path::new("/nonexistent/weir.yaml"),
        &CaseVariables(BTreeMap::new()),
    )
    .unwrap_err();
    assert_eq!(report.errors().len(), 1);
    assert!(
        report.plain().starts_with(
            "/nonexistent/weir.yaml: error[config-unreadable]: the file cannot be read: No such \
             file"
        ),
        "{}",
        report.plain()
    );
}
