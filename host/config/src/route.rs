//! Reads a pipeline's `route`, and makes the sinks of a routed table from the configured ones.
//!
//! Before the sinks are checked, a valid name takes the place of `${route}` in their configs. So a
//! template passes the same checks as any sink, and a table's name later replaces that word.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use regex_lite::Regex;
use weir_protocol::SinkId;
use weir_records::source::SourceError;
use weir_records::{Format, Input};
use weir_sources::SourceConfig;
use weir_sources::kafka::codes::OWN_OUTPUT;
use weir_steps::Steps;
use weir_steps::route::{Route, TableReader, sink_of_table};

use crate::catalog::Catalog;
use crate::draft::{Draft, key_path, keys, under};
use crate::hints::Hint as _;
use crate::node::{PathSegment, YamlNode, descend_mut};
use crate::reach::Reach;
use crate::{PipelineConfig, SinkConfig, codes, each, raw};

const KEY: &str = "route";
/// The bytes that the buffers of two or more lanes have together by default.
const DEFAULT_BUFFERS: u64 = 256 << 20;
/// The words that stand for `${route}` and `${route.lower}` in a template.
const EXACT_NAME: &str = "routed_table_name";
const LOWER_NAME: &str = "routed_table_lower";

/// A checked `route`, and the field that the sinks must not get.
pub(crate) type CheckedRoute = (Route, Option<String>);

/// Replaces `${route}` in the sinks' configs of each pipeline that has `route`. Anywhere else, it
/// stays an ordinary variable.
pub(crate) fn mark_templates(root: &mut YamlNode) {
    let mut configs = Vec::new();
    for pipeline in root.entries_of("pipelines") {
        let sinks = pipeline.node.get(KEY).and(pipeline.node.get("sinks"));
        configs.extend(
            keys(sinks)
                .iter()
                .map(|sink| key_path(&["pipelines", &pipeline.key, "sinks", sink, "config"])),
        );
    }
    for at in configs {
        if let Some(config) = descend_mut(root, &at) {
            each::substitute(config, KEY, [EXACT_NAME, LOWER_NAME]);
        }
    }
}

impl Draft {
    /// Reads the key `route`, and prepares the source for it. Returns `Some(None)` if the pipeline
    /// has none, and `None` after an error.
    pub(crate) fn read_route(
        &mut self,
        at_pipeline: &[PathSegment],
        source: Option<&mut SourceConfig>,
        lanes: u32,
    ) -> Option<Option<CheckedRoute>> {
        let at = under(at_pipeline, KEY);
        if self.node(&at).is_none() {
            return Some(None);
        }
        let written: raw::Route = self.value_at(&at)?;
        let whole = Regex::new(&written.pattern)
            .and_then(|_| Regex::new(&format!("^(?:{})$", written.pattern)));
        let pattern = match whole {
            Ok(pattern) => pattern,
            Err(error) => {
                let message = format!("`pattern` is not a valid regular expression: {error}");
                let help = "write one such as `orders_[0-9]+`";
                return self.refuse_quoting(
                    &under(&at, "pattern"),
                    codes::CONFIG_BAD_VALUE,
                    &message,
                    help,
                );
            }
        };
        let skip = BTreeSet::from_iter(written.skip);
        let mut keeps_field = written.keep_field;
        let mut field = written.field;
        let mut is_field_appended = false;
        if let SourceConfig::Kafka(kafka) = source? {
            keeps_field &= field.is_some() || kafka.table_field().is_some();
            kafka.route_by_table(skip.clone(), field.is_some());
            field = field.or(kafka.table_field().map(str::to_owned));
            is_field_appended =
                field.as_deref() == kafka.table_field() && !self.has(at_pipeline, "steps");
        }
        let Some(field) = field else {
            let message = "`route` needs `field`, because these records do not name a source table";
            let help = "write the field that holds the table's name, such as `field: kind`";
            return self.refuse(&at, codes::CONFIG_MISSING_KEY, message, help);
        };
        let route = Route {
            field: field.clone(),
            is_field_appended,
            pattern,
            skip,
            max_tables: written.max_tables,
            buffer_bytes: written
                .buffer
                .map_or(DEFAULT_BUFFERS / u64::from(lanes.max(2)), |size| size.0),
        };
        Some(Some((route, (!keeps_field).then_some(field))))
    }

    /// Checks a route against the pipeline's steps and sinks, and gives each table its types.
    /// `input` is the format of the records after the steps, if it is known.
    pub(crate) async fn check_route(
        &mut self,
        at_pipeline: &[PathSegment],
        (route, omitted): &CheckedRoute,
        (steps, input): (&mut Steps, Option<Input>),
        sinks: &BTreeMap<SinkId, SinkConfig>,
        catalog: &dyn Catalog,
    ) {
        let at = under(at_pipeline, KEY);
        if steps.window.is_some() {
            let message = "`route` cannot be used with a window";
            let help = "write the window's rows to a topic, and route them in a second pipeline";
            self.add_error(&at, codes::CONFIG_BAD_VALUE, message, help);
        }
        if let Some(input) = input
            && let Ok(inputs) = steps.inputs(&input).await
        {
            self.check_route_field(&at, route, omitted.is_some(), &inputs.sinks);
        }
        for (id, sink) in sinks {
            let at_config = under(&under(&under(at_pipeline, "sinks"), id.as_str()), "config");
            self.check_template(&at_config, sink, catalog);
        }
        for (at_table, table) in self.entry_paths(&under(&at, "types")) {
            if let Err(why) = route.check(&table) {
                let message = format!("no record can have these types: {why}");
                self.add_error(
                    &at_table,
                    codes::CONFIG_BAD_NAME,
                    message,
                    "correct the name",
                );
            }
            let own = self.types_at(&at_table);
            let all = steps.types.columns().iter().chain(own.columns());
            for template in sinks.keys() {
                let sink = sink_of_table(template, &table);
                steps
                    .table_types
                    .insert(sink, all.clone().cloned().collect());
            }
        }
    }

    fn check_route_field(
        &mut self,
        at: &[PathSegment],
        route: &Route,
        is_omitted: bool,
        input: &Input,
    ) {
        // The header of a CSV file is not known yet.
        let may_be_column = input.format == Format::Csv && input.columns.is_empty();
        if !may_be_column && let Err(why) = TableReader::new(&route.field, input) {
            let message = format!("the records cannot be routed by this field: {why}");
            let help = "name a field of JSON or CSV records, and set the source's `format`";
            self.refuse_quoting::<()>(&under(at, "field"), codes::CONFIG_BAD_VALUE, &message, help);
        }
        if is_omitted && (input.format != Format::Json || route.field.contains(['.', '/', '['])) {
            let message = "Weir can remove only a top-level field of JSON records";
            let help = "remove `keep_field`, or copy the name to such a field in a `map` step";
            self.add_error(
                &under(at, "keep_field"),
                codes::CONFIG_BAD_VALUE,
                message,
                help,
            );
        }
    }

    /// Refuses a sink that does not use the table's name, or uses it for a server or a folder.
    fn check_template(&mut self, at: &[PathSegment], sink: &SinkConfig, catalog: &dyn Catalog) {
        let [one, other] = ["one", "other"].map(|table| with_table(&sink.config_json, table));
        if one == other {
            let message = "this sink does not use `${route}`, so all tables would go to one place";
            let help = "write `${route}` in its config, as in `table: \"${route}\"`";
            self.add_error(at, codes::CONFIG_BAD_VALUE, message, help);
        }
        let facts = catalog.usable(&sink.plugin);
        let reach = facts.and_then(Reach::of).unwrap_or_default();
        let [one, other] =
            [one, other].map(|it| reach.named(&it.parse().unwrap_or_default()).line());
        if one != other {
            let message = "a record may choose a table, but not a server or a folder";
            let help =
                "use `${route}` only in the name of a table or a topic, or in a file's `prefix`";
            self.add_error(at, codes::CONFIG_BAD_VALUE, message, help);
        }
    }
}

/// Puts a table's name into a template's text. A checked name needs no escapes in JSON.
fn with_table(template: &str, table: &str) -> String {
    let lower = table.to_lowercase();
    let parts = template.split(EXACT_NAME);
    Vec::from_iter(parts.map(|part| part.replace(LOWER_NAME, &lower))).join(table)
}

impl SinkConfig {
    /// The sink that this template becomes for one table.
    fn for_table(&self, table: &str) -> Self {
        Self {
            config_json: with_table(&self.config_json, table),
            ..self.clone()
        }
    }
}

impl PipelineConfig {
    /// The sinks of one routed table.
    pub fn sinks_of_table(&self, table: &str) -> impl Iterator<Item = (SinkId, SinkConfig)> {
        let templates = self.templates.iter();
        templates.map(move |(id, template)| (sink_of_table(id, table), template.for_table(table)))
    }

    /// Fails if the source would read what the sinks of one routed table write.
    pub async fn refuse_routed_loop(&self, folder: &Path, table: &str) -> Result<(), SourceError> {
        let SourceConfig::Kafka(source) = &self.source else {
            return Ok(());
        };
        let found = source.routed_loop(folder, |topic| with_table(topic, table));
        let Some(found) = found.await? else {
            return Ok(());
        };
        let message = format!(
            "for the table {table}, {found}, so each record would be copied for ever. To leave \
             these records out, add `skip: [\"{table}\"]` to `route`"
        );
        Err(SourceError::stop(OWN_OUTPUT, message))
    }

    /// Replaces `sinks` with those of these routed tables, for a command that opens them. Without a
    /// table, only the templates that could create one remain.
    pub fn set_tables(&mut self, tables: &BTreeSet<String>) {
        if tables.is_empty() {
            self.sinks.clone_from(&self.templates);
            return self.sinks.retain(|_, sink| sink.creates_table());
        }
        self.sinks = tables
            .iter()
            .flat_map(|it| self.sinks_of_table(it))
            .collect();
    }
}
