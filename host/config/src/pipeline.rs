//! Reads each pipeline of a configuration into a [`PipelineConfig`]. This module reads the source
//! and the pipeline's own settings, and calls the checks for steps, sinks and state.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_pipeline::Settings;
use weir_pipeline::settings::{CheckpointConfig, RestartConfig};
use weir_protocol::{Delivery, Hash, PipelineId, SinkId};
use weir_sources::{Contradiction, SourceConfig};
use weir_steps::rows::RowsOfEvents;

use crate::catalog::Catalog;
use crate::draft::{Draft, pipeline_path, under};
use crate::node::{PathSegment, YamlNode, descend};
use crate::steps::StepsReader;
use crate::{
    LedgerConfig, PipelineConfig, SinkConfig, changes, codes, own_output, passwords, raw, sinks,
    variables,
};

/// The keys in which two Kafka sources must agree to share their connections.
const CONNECTION_KEYS: [&str; 8] = [
    "brokers",
    "client_id",
    "tls",
    "ca_file",
    "cert_file",
    "key_file",
    "sasl",
    "timeout",
];

impl Draft {
    /// Reads all pipelines, and returns the valid ones. `ledger` is `None` if that key has an
    /// error.
    pub(crate) async fn read_pipelines(
        &mut self,
        ledger: Option<&LedgerConfig>,
        catalog: &dyn Catalog,
    ) -> BTreeMap<PipelineId, PipelineConfig> {
        let mut pipelines = BTreeMap::new();
        for name in self.pipeline_names() {
            let pipeline = self.read_pipeline(&name, ledger, catalog).await;
            // The schema check has already reported an invalid name.
            if let (Some(pipeline), Ok(id)) = (pipeline, PipelineId::try_from(name)) {
                pipelines.insert(id, pipeline);
            }
        }
        pipelines
    }

    /// Reads one pipeline. All keys are read before any `?`, so that every error is reported.
    async fn read_pipeline(
        &mut self,
        name: &str,
        ledger: Option<&LedgerConfig>,
        catalog: &dyn Catalog,
    ) -> Option<PipelineConfig> {
        let at = &pipeline_path(name);
        let mut source = self.read_source(&under(at, "source"));
        own_output::check(self, at, source.as_mut(), catalog);
        let lanes = self.value_or(at, "lanes", 1);
        let route = self.read_route(at, source.as_mut(), lanes.unwrap_or(1));
        let checkpoint = self.read_checkpoint(&under(at, "checkpoint"));
        let restart = self.read_restart(&under(at, "restart"));
        let delivery = self
            .value_or(at, "delivery", raw::DeliveryName::default())
            .map(Delivery::from);
        let input = source.as_ref().map(|source| source.kind().input());
        // The steps are read before the sinks, because a sink's advice on `delivery` would be wrong
        // for a pipeline with a window.
        let (mut steps, step_plugins) = StepsReader {
            draft: self,
            catalog,
            pipeline: name,
            at,
            input,
        }
        .read()
        .await;
        if matches!(&source, Some(SourceConfig::Kafka(kafka)) if kafka.has_rows_in_lines()) {
            steps.before.insert(0, Arc::new(RowsOfEvents));
        }
        let state = match ledger {
            Some(ledger) if steps.window.is_some() => self.read_state_location(at, ledger),
            _ => None,
        };
        let spool = ledger.and_then(|ledger| self.read_spool(at, ledger, catalog));
        let tests = self.value_or(at, "tests", Vec::new());
        let mut sinks = self.read_sinks(&under(at, "sinks"), delivery, catalog);
        if let Some(source) = &mut source {
            self.fit_to_keyed_sinks(at, source, (&mut sinks, steps.window.is_some()), catalog);
        }
        if let Some(file) = source.as_mut().and_then(SourceConfig::files_mut)
            && steps.before.is_empty()
            && steps.window.is_none()
            && sinks.values().all(|sink| needs_fields(sink, catalog))
        {
            file.detect_by_default();
        }
        if let Some(Some(route)) = &route {
            let input = source.as_ref().map(|source| source.kind().input());
            self.check_route(at, route, (&mut steps, input), &sinks, catalog)
                .await;
        }
        let dead_letter = sinks::read_dead_letter(self, at, delivery, catalog);
        let record_ids = self.value_or(at, "record_ids", raw::RecordIdsName::default());
        let on_migration = self.value_or(at, "on_migration", raw::OnMigration::default());
        let same_target: Option<Vec<raw::SameTarget>> =
            self.value_or(at, "same_target", Vec::new());
        sinks::refuse_duplicates(self, at);
        changes::check(self, at, source.as_ref(), catalog);
        let (dead_letter, dead_letters) = dead_letter?.unzip();
        let (written, _) = descend(&self.unexpanded, at)?;
        let sink_plugins = sinks.values().chain(&dead_letter).filter_map(|sink| {
            let plugin = catalog.usable(&sink.plugin)?;
            // A built-in sink changes with Weir's version, which may differ during an upgrade.
            (!plugin.is_built_in()).then(|| plugin.digest())
        });
        let plugin_files: Vec<Hash> = sink_plugins.chain(step_plugins.iter().copied()).collect();
        let (route, omitted_field) = route?.unzip();
        Some(PipelineConfig {
            templates: route.iter().flat_map(|_| sinks.clone()).collect(),
            source: source?,
            is_trial: false,
            settings: Settings {
                lanes: lanes?,
                steps,
                route,
                omitted_field: omitted_field.flatten(),
                template: None,
                checkpoint: checkpoint?,
                delivery: delivery?,
                restart: restart?,
                dead_letters,
                same_target: same_target?
                    .into_iter()
                    .map(|same| (same.was, same.now))
                    .collect(),
                file: self.identity(),
                definition: digest(passwords::without_literals("", written), &plugin_files)?,
                record_ids: record_ids?.into(),
                stops_at_migrations: on_migration? == raw::OnMigration::Stop,
                settles_only: false,
            },
            sinks,
            dead_letter,
            state,
            spool,
            tests: tests?,
            has_credential_files: !variables::secret_files(written).is_empty()
                || has_certificate_files(written),
            digest: digest(self.node(at)?.to_json(), &step_plugins)?,
            source_digest: digest(self.child(at, "source")?.to_json(), &[])?,
        })
    }

    /// Adds what the source and the sinks need if a sink writes by key, unless the configuration
    /// writes it out. A window writes the row of a key only once, so it needs no order.
    fn fit_to_keyed_sinks(
        &self,
        at: &[PathSegment],
        source: &mut SourceConfig,
        (sinks, has_window): (&mut BTreeMap<SinkId, SinkConfig>, bool),
        catalog: &dyn Catalog,
    ) {
        if source.kind().gives_changes() {
            for sink in sinks.values_mut() {
                changes::apply_deletes(sink, catalog);
            }
            if let SourceConfig::Kafka(kafka) = source {
                changes::add_version(self, at, kafka, sinks.values(), catalog);
                kafka.has_only_copies = sinks.values().all(changes::has_delete_marker);
                kafka.copy_key = sinks.values().flat_map(changes::key).collect();
            }
        }
        let at_source = under(&under(at, "source"), source.name());
        let needs_order = sinks
            .values()
            .any(|sink| changes::needs_order(sink, catalog));
        if needs_order && !has_window && !self.has(&at_source, "ordered") {
            source.keep_order();
        }
    }

    /// Reads the mapping of sinks at `at`, and returns the valid ones.
    fn read_sinks(
        &mut self,
        at: &[PathSegment],
        delivery: Option<Delivery>,
        catalog: &dyn Catalog,
    ) -> BTreeMap<SinkId, SinkConfig> {
        let mut sinks = BTreeMap::new();
        for (at, name) in self.entry_paths(at) {
            let sink = sinks::read(self, &at, delivery, catalog);
            if let (Some(sink), Ok(id)) = (sink, SinkId::try_from(name)) {
                sinks.insert(id, sink);
            }
        }
        sinks
    }

    fn read_source(&mut self, at: &[PathSegment]) -> Option<SourceConfig> {
        let mut source: SourceConfig = self.value_at(at)?;
        let at = &under(at, source.name());
        if let SourceConfig::Kafka(kafka) = &mut source {
            let written = self.node(at)?;
            let keys = CONNECTION_KEYS.map(|key| written.get(key).map(YamlNode::to_json));
            kafka.connection_keys = Some(Hash::of(serde_json::json!(keys).to_string().as_bytes()));
            if written.get("tls").is_none() && kafka.exposes_secret() {
                let message = "this login would send its secret without encryption";
                let help = "add `tls: true`, or write `tls: false` if the network is trusted";
                self.add_error(&under(at, "sasl"), codes::CONFIG_BAD_VALUE, message, help);
            }
        }
        if let Some(files) = source.files_mut() {
            files.doubts_header = !self.has(at, "header");
        }
        let Some(Contradiction {
            key,
            code,
            message,
            help,
            is_about_value,
        }) = source.kind().contradiction(&self.folder)
        else {
            return Some(source);
        };
        let at = under(at, key);
        let shown = match self.node(&at) {
            Some(node) if is_about_value => node.shown(&self.text) + " ",
            _ => String::new(),
        };
        self.refuse(
            &at,
            code.unwrap_or(codes::CONFIG_BAD_VALUE),
            format!("{shown}{message}"),
            &help,
        )
    }

    fn read_checkpoint(&mut self, at: &[PathSegment]) -> Option<CheckpointConfig> {
        let default = raw::Checkpoint::default();
        let interval = self.value_or(at, "interval", default.interval);
        let records = self.value_or(at, "records", default.records);
        let bytes = self.value_or(at, "bytes", default.bytes);
        let interval = interval?.0;
        if interval.is_zero() {
            let help = "write the time between two checkpoints, such as `5s`";
            return self.refuse_value(
                &under(at, "interval"),
                "`interval` must be more than zero",
                help,
            );
        }
        Some(CheckpointConfig {
            interval,
            records: records?.map(|count| count.0),
            bytes: bytes?.map(|size| size.0),
        })
    }

    fn read_restart(&mut self, at: &[PathSegment]) -> Option<RestartConfig> {
        let default = raw::Restart::default();
        let backoff = self.value_or(at, "backoff", default.backoff);
        let max_backoff = self.value_or(at, "max_backoff", default.max_backoff);
        let attempts = self.value_or(at, "attempts", default.attempts);
        let backoff = backoff?.0;
        let max_backoff = max_backoff?.0;
        if backoff.is_zero() {
            let help = "write at least `1ms`";
            return self.refuse_value(
                &under(at, "backoff"),
                "`backoff` must be more than zero",
                help,
            );
        }
        if backoff > max_backoff {
            let key = if self.has(at, "max_backoff") {
                "max_backoff"
            } else {
                "backoff"
            };
            let help = "raise `max_backoff` (default: 1m), or lower `backoff`";
            return self.refuse_value(
                &under(at, key),
                "`backoff` is longer than `max_backoff`",
                help,
            );
        }
        Some(RestartConfig {
            backoff,
            max_backoff,
            attempts: attempts?.0,
        })
    }
}

/// Hashes a mapping, without its key `tests`, together with the digests of `plugins`.
fn digest(mut values: serde_json::Value, plugins: &[Hash]) -> Option<Hash> {
    values.as_object_mut()?.shift_remove("tests");
    Some(Hash::of(
        serde_json::json!([values, plugins]).to_string().as_bytes(),
    ))
}

/// Whether a source, a schema registry or a grant below `node` has a PEM file.
fn has_certificate_files(node: &YamlNode) -> bool {
    node.entries().iter().any(|entry| {
        ["ca_file", "cert_file"].contains(&entry.key.as_str()) || has_certificate_files(&entry.node)
    })
}

/// Whether a sink declares, with the hint `x-weir-needs-fields`, that it cannot use a record
/// without fields. Any other sink may copy such records, so its pipeline must get them unchanged.
fn needs_fields(sink: &SinkConfig, catalog: &dyn Catalog) -> bool {
    let config = sink.config();
    catalog
        .usable(&sink.plugin)
        .and_then(|facts| facts.config_schema().get("x-weir-needs-fields"))
        .is_some_and(|need| match need.as_object() {
            Some(keys) => keys
                .iter()
                .all(|(key, value)| config.get(key) == Some(value)),
            None => need.as_bool() == Some(true),
        })
}
