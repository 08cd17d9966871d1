//! Lets a sink apply the deletes of a change stream, and refuses a pipeline that would silently lose
//! them.

use serde::Deserialize;
use serde_json::{Value, json};
use weir_engine::VersionField;
use weir_sources::kafka::KafkaSourceConfig;
use weir_sources::{DELETED, SourceConfig, SourceKind};

use crate::catalog::{Catalog, PluginFacts};
use crate::draft::{Draft, under};
use crate::hints::Hint;
use crate::node::PathSegment;
use crate::{SinkConfig, codes};

/// How a sink with the key `deleted` handles change streams.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ChangeSupport {
    /// Whether the sink stores each change as a row if its config lacks `deleted`.
    optional: bool,
    /// Whether each change replaces the whole row, so that a missing field loses its value.
    whole_rows: bool,
}

impl Hint for ChangeSupport {
    const KEYWORD: &str = "x-weir-changes";
}

/// Adds the options with which a sink behind a change stream applies deletes, unless its config
/// has `deleted`, or the sink stores each change as a row by default.
pub(crate) fn apply_deletes(sink: &mut SinkConfig, catalog: &dyn Catalog) {
    let (Some(facts), Value::Object(mut config)) = (catalog.usable(&sink.plugin), sink.config())
    else {
        return;
    };
    let is_optional = ChangeSupport::of(facts).is_some_and(|support| support.optional);
    if !has_key(facts, "deleted") || is_optional || config.contains_key("deleted") {
        return;
    }
    config.insert("deleted".to_owned(), json!(DELETED));
    if has_upsert_mode(facts) {
        config.entry("mode").or_insert(json!("upsert"));
    }
    sink.config_json = Value::Object(config).to_string();
}

/// Lets a change stream give each change a version if a sink may want one. A step that is no filter
/// could drop the field, or copy it into another, so the version then needs its options.
pub(crate) fn add_version<'a>(
    draft: &Draft,
    at_pipeline: &[PathSegment],
    source: &mut KafkaSourceConfig,
    mut sinks: impl Iterator<Item = &'a SinkConfig>,
    catalog: &dyn Catalog,
) {
    let steps = draft.item_paths(&under(at_pipeline, "steps"));
    let has_only_filters = steps.iter().all(|it| draft.has(it, "filter"));
    let may_want_version = |sink: &SinkConfig| {
        let config = sink.config();
        let facts = catalog.usable(&sink.plugin);
        facts.is_some_and(PluginFacts::may_take_version)
            && config.get("version").is_none()
            && config.get("deleted") != Some(&json!(false))
    };
    if has_only_filters && sinks.any(may_want_version) {
        source.add_automatic_version();
    }
}

impl SinkConfig {
    /// The version field of `source` that the sink may take, unless its config names a version.
    pub fn version_offer(&self, source: &dyn SourceKind) -> Option<VersionField> {
        let config: Value = self.config_json.parse().ok()?;
        let name = source.version_field().filter(|_| source.gives_changes())?;
        let written = config.get("version");
        written
            .is_none_or(|written| written != name)
            .then(|| VersionField {
                name: name.to_owned(),
                is_automatic: source.has_automatic_version(),
                is_available: written.is_none(),
                is_offered: written.is_none(),
            })
    }
}

/// Whether a sink's config names the field that marks a delete.
pub(crate) fn has_delete_marker(sink: &SinkConfig) -> bool {
    let config = sink.config();
    let field = config.get("deleted").and_then(Value::as_str);
    field.is_some_and(|field| field != "false")
}

/// The columns in a sink's option `key`.
pub(crate) fn key(sink: &SinkConfig) -> Vec<String> {
    let config = sink.config();
    let key = config.get("key").and_then(|key| Vec::deserialize(key).ok());
    key.unwrap_or_default()
}

fn has_upsert_mode(facts: &dyn PluginFacts) -> bool {
    has_key(facts, "mode") && facts.config_schema().to_string().contains("\"upsert\"")
}

/// Whether a sink keeps the last record of each key, and has no version to tell which that is.
pub(crate) fn needs_order(sink: &SinkConfig, catalog: &dyn Catalog) -> bool {
    let config = sink.config();
    let is_keyed = config.get("mode").is_some_and(|mode| mode == "upsert")
        || config.get("deleted").is_some_and(Value::is_string)
        || config.pointer("/key/0").is_some();
    let facts = catalog.usable(&sink.plugin);
    is_keyed && config.get("version").is_none() && facts.is_some_and(|it| has_key(it, "version"))
}

/// Checks that the steps and the sinks of a pipeline can handle changes, if its source is a change
/// stream.
pub(crate) fn check(
    draft: &mut Draft,
    at_pipeline: &[PathSegment],
    source: Option<&SourceConfig>,
    catalog: &dyn Catalog,
) {
    let Some(source) = source
        .map(SourceConfig::kind)
        .filter(|it| it.gives_changes())
    else {
        return;
    };
    let steps = draft.item_paths(&under(at_pipeline, "steps"));
    if let Some(step) = steps.iter().find(|step| draft.has(step, "window")) {
        let message = "a window cannot aggregate a change stream: it would count each update and \
                       each delete as another record";
        let help = "copy the table to the target, and aggregate its rows there";
        draft.add_error(&under(step, "window"), codes::CONFIG_CHANGES, message, help);
    }
    let mut has_copy = false;
    for (at_sink, name) in draft.entry_paths(&under(at_pipeline, "sinks")) {
        let facts = draft.plugin_facts(&at_sink, catalog);
        let Some(facts) = facts.filter(|facts| has_key(*facts, "deleted")) else {
            continue;
        };
        let support = ChangeSupport::of(facts).unwrap_or_default();
        let at_config = under(&at_sink, "config");
        if support.optional && !draft.has(&at_config, "deleted") {
            continue;
        }
        if source.omits_unchanged() {
            check_keeps_omitted_values(draft, &at_config, &name, facts);
        }
        has_copy |= applies_deletes(draft, &at_config);
        check_deleted_field(draft, &at_config, facts, !steps.is_empty());
    }
    for step in steps.iter().filter(|_| has_copy) {
        if draft.has(step, "filter") && !draft.has(step, "failing") {
            let message = "a sink keeps a copy of the table, so this filter must say what happens \
                           to a row that fails it";
            let help = "add `failing: delete` to the step, so that such a row leaves the copy. Or \
                        add `failing: drop`, so that only the change is dropped, and the copy keeps \
                        the row as it is";
            draft.add_error(&under(step, "filter"), codes::CONFIG_CHANGES, message, help);
        }
    }
}

/// Whether a sink with the option `deleted` applies deletes, as it does unless that is `false`.
fn applies_deletes(draft: &Draft, at_config: &[PathSegment]) -> bool {
    let deleted = draft.child(at_config, "deleted");
    deleted.is_none_or(|field| field.to_json() != false)
}

/// Whether a sink with this config keeps the stored value of a field that an update lacks. Every
/// other sink replaces the whole row.
pub(crate) fn keeps_missing_fields(
    draft: &Draft,
    at_config: &[PathSegment],
    facts: &dyn PluginFacts,
) -> bool {
    let writes_whole_rows = ChangeSupport::of(facts).is_some_and(|support| support.whole_rows);
    setting(draft, at_config, "missing_fields") == Some("default") && !writes_whole_rows
}

fn setting<'d>(draft: &'d Draft, at_config: &[PathSegment], key: &str) -> Option<&'d str> {
    draft.node(at_config)?.text_of(key)
}

/// Refuses a sink that would overwrite the values which a source with `unchanged: omit` leaves out.
fn check_keeps_omitted_values(
    draft: &mut Draft,
    at_config: &[PathSegment],
    name: &str,
    facts: &dyn PluginFacts,
) {
    if !applies_deletes(draft, at_config) || keeps_missing_fields(draft, at_config, facts) {
        return;
    }
    let help = "write `missing_fields: default` in the sink's config. If the sink cannot keep \
                stored values, remove `unchanged` from the source, and set `REPLICA IDENTITY \
                FULL` on the source table";
    draft.add_error(
        at_config,
        codes::CONFIG_CHANGES,
        format!(
            "sink {name} would overwrite the column values that the source leaves out with \
             `unchanged: omit`"
        ),
        help,
    );
}

/// Refuses a sink that cannot apply deletes in its `mode`, or whose key `deleted` names a field that the changes do not have.
/// Steps can add any field, so the name is checked only in a pipeline without steps.
fn check_deleted_field(
    draft: &mut Draft,
    at_config: &[PathSegment],
    facts: &dyn PluginFacts,
    has_steps: bool,
) {
    let help = format!(
        "write `deleted: {DELETED}` in its config, or `deleted: false` to keep every change as a \
         row"
    );
    let at_deleted = under(at_config, "deleted");
    let Some(field) = draft.node(&at_deleted) else {
        if has_upsert_mode(facts)
            && setting(draft, at_config, "mode").is_some_and(|it| it != "upsert")
        {
            let message = "in this mode, the sink would ignore the deletes of the change stream";
            let help = "remove `mode`, or write `deleted: false` to keep every change as a row";
            draft.add_error(
                &under(at_config, "mode"),
                codes::CONFIG_CHANGES,
                message,
                help,
            );
        }
        return;
    };
    let names_another_field =
        !field.has_missing_variable() && field.text().is_some_and(|field| field.text != DELETED);
    if names_another_field && !has_steps {
        let message = "the records of the change stream have no field with this name";
        draft.add_error(&at_deleted, codes::CONFIG_CHANGES, message, &help);
    }
}

/// Whether a plugin's config schema declares `key` at its top level.
pub fn has_key(plugin: &dyn PluginFacts, key: &str) -> bool {
    plugin
        .config_schema()
        .pointer(&format!("/properties/{key}"))
        .is_some()
}
