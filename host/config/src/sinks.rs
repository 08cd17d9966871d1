//! Checks a sink's config, grants and guarantee against its plugin.

mod grants;

use weir_engine::Limits;
use weir_pipeline::letter_limits;
use weir_protocol::Delivery;
use weir_records::Guarantee;
use weir_sources::values::{Share, Size, Time};

use self::grants::{read_folder, read_grants, refuse_missing_grants};
use crate::catalog::{Catalog, PluginFacts, UnusablePlugin};
use crate::draft::{Draft, under};
use crate::hints::Hint as _;
use crate::node::{PathSegment, YamlNode};
use crate::reach::Reach;
use crate::schema::{CompiledSchema, SchemaOwner};
use crate::spelling::{list, nearest};
use crate::{DEAD_LETTER_SINK, SinkConfig, codes, passwords, pin, raw};

/// The smallest allowed `limits.memory`. With less, not even an empty plugin starts.
const MIN_MEMORY_BYTES: u64 = 1024 * 1024;
/// The longest `limits.call` that fits the contract's `call-limit-ms`.
const MAX_CALL_MS: u128 = u32::MAX as u128;

/// Reads the sink at `at`, and checks it against its plugin. `delivery` is the pipeline's delivery
/// guarantee, or `None` if that key has an error.
pub(crate) fn read(
    draft: &mut Draft,
    at: &[PathSegment],
    delivery: Option<Delivery>,
    catalog: &dyn Catalog,
) -> Option<SinkConfig> {
    let at_plugin = under(at, "plugin");
    let plugin: Option<String> = draft.value_at(&at_plugin);
    let facts = plugin.as_ref().and_then(|plugin| {
        require_plugin(
            draft,
            &at_plugin,
            plugin,
            catalog.facts(plugin),
            &catalog.names(),
        )
    });
    if let (Some(plugin), Some(facts)) = (&plugin, facts) {
        pin::check(draft, at, plugin, facts.digest());
        refuse_guarantee(draft, &at_plugin, plugin, facts, delivery);
    }
    read_entry(draft, at, plugin.as_deref().zip(facts))
}

/// Reads a sink's keys other than `plugin`. The argument `plugin` is the plugin's name and
/// description, or `None` if it is unusable. The grants and the limits are checked even then.
pub(crate) fn read_entry(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: Option<(&str, &dyn PluginFacts)>,
) -> Option<SinkConfig> {
    let limits = read_limits(draft, &under(at, "limits"));
    let grants = read_grants(draft, &under(at, "grant"));
    let (plugin, facts) = plugin?;
    let at_config = under(at, "config");
    let reach = Reach::of(facts).unwrap_or_default();
    let config = draft.node(&at_config).map(YamlNode::to_json);
    let named = reach.named(&config.unwrap_or_default());
    // A built-in sink without `grant` is granted the resources that its config names.
    let is_implied = facts.is_built_in() && !draft.has(at, "grant");
    let mut grants = if is_implied {
        Some(named.implied(&draft.folder))
    } else {
        grants
    };
    if !is_implied && let Some(grants) = &grants {
        refuse_missing_grants(draft, at, plugin, facts, grants, &named);
    }
    let config_json = if is_implied
        && let Some(key) = reach.folder
        && let Some((guest, written)) = named.folder.clone()
    {
        // The plugin's config gets the folder's path inside the plugin. The tree gets the written
        // path back afterwards, because a reload compares it.
        let at_folder = under(&at_config, &key);
        draft.root.set_text(&at_folder, &guest);
        let config_json = read_config(draft, &at_config, plugin, facts.config_schema());
        draft.root.set_text(&at_folder, &written);
        let folder = if draft.is_valid_at(&at_folder) {
            read_folder(draft, &at_folder, guest, raw::FolderGrant::Path(written))
        } else {
            None
        };
        grants.as_mut()?.folders.extend(folder);
        config_json
    } else {
        read_config(draft, &at_config, plugin, facts.config_schema())
    };
    let implied_grant = if is_implied { named.shown() } else { None };
    Some(SinkConfig {
        plugin: plugin.to_owned(),
        config_json: config_json?,
        grants: grants?,
        implied_grant,
        limits: limits?,
        set_aside: None,
    })
}

/// Reads a pipeline's dead-letter sink and its limits. Returns `Some(None)` if the pipeline has
/// none, and `None` after an error.
pub(crate) fn read_dead_letter(
    draft: &mut Draft,
    at_pipeline: &[PathSegment],
    delivery: Option<Delivery>,
    catalog: &dyn Catalog,
) -> Option<Option<(SinkConfig, letter_limits::Limits)>> {
    let at_taken = under(&under(at_pipeline, "sinks"), DEAD_LETTER_SINK);
    if draft.node(&at_taken).is_some() {
        let message =
            format!("`{DEAD_LETTER_SINK}` is reserved for the sink of the pipeline's dead letters");
        let help = "rename this sink, or, if it is for dead letters, move `dead_letter:` up \
                    beside `sinks:`";
        draft.add_error(&at_taken, codes::CONFIG_BAD_NAME, message, help);
    }
    let at = under(at_pipeline, "dead_letter");
    if draft.node(&at).is_none() {
        return Some(None);
    }
    let stop_after = draft.value_or(&at, "stop_after", raw::default_stop_after());
    let share: Option<Option<Share>> = draft.value_or(&at, "stop_at_share", None);
    let window = draft.value_or(&at, "window", raw::default_window());
    let narrow_at_most = draft.value_or(&at, "narrow_at_most", raw::default_narrow_at_most());
    if window.is_some_and(|window| window.0.is_zero()) {
        let help = "write the period over which dead letters are counted, such as `1h`";
        draft.add_error(
            &under(&at, "window"),
            codes::CONFIG_BAD_VALUE,
            "`window` must be more than zero",
            help,
        );
    }
    let sink = read(draft, &at, delivery, catalog);
    let limits = letter_limits::Limits {
        stop_after: stop_after?.0,
        stop_at_share: share?.map(|share| share.0),
        window: window?.0,
        narrow_at_most: narrow_at_most?.0,
        recent: letter_limits::Recent::default(),
    };
    Some(Some((sink?, limits)))
}

/// Returns the plugin from the catalog's answer `found`, or reports that it is missing or could not
/// be loaded. The error for a missing plugin suggests the available `names`.
pub(crate) fn require_plugin<P>(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: &str,
    found: Option<Result<P, UnusablePlugin>>,
    names: &[String],
) -> Option<P> {
    match found {
        Some(Ok(facts)) => Some(facts),
        Some(Err(unusable)) => draft.refuse(
            at,
            unusable.code,
            format!("plugin {plugin} cannot be used: {}", unusable.message),
            &unusable.remedy,
        ),
        None => {
            let shown = draft.shown(at);
            let help = match nearest(plugin, names.iter().map(String::as_str)) {
                Some(near) => format!("write `{near}`"),
                None if names.is_empty() => {
                    "put its `.wasm` file into the plugin folder".to_owned()
                }
                None => format!(
                    "put its `.wasm` file into the plugin folder, or use {}",
                    list(names.iter().map(String::as_str))
                ),
            };
            draft.refuse(
                at,
                codes::CONFIG_PLUGIN_MISSING,
                format!("there is no plugin {shown}, built in or in the plugin folder"),
                &help,
            )
        }
    }
}

/// Validates the `config` at `at` against its plugin's schema, and returns it as JSON text.
pub(crate) fn read_config(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: &str,
    schema: &serde_json::Value,
) -> Option<String> {
    if !draft.node(at).is_none_or(YamlNode::is_map) {
        // The check against the file's own schema has reported the wrong type.
        return None;
    }
    // A plugin marks a secret key with `writeOnly`. Keys with a secret name are registered already.
    for entry in draft.node(at).map_or_default(YamlNode::entries) {
        let is_secret = schema
            .pointer(&format!("/properties/{}/writeOnly", entry.key))
            .is_some_and(|mark| *mark == true);
        if is_secret
            && !weir_records::secrets::is_secret_name(&entry.key)
            && let Some(text) = entry.node.text()
        {
            passwords::add(&text.text);
        }
    }
    let schema = match CompiledSchema::new(schema) {
        Ok(schema) => schema,
        Err(error) => {
            let message =
                format!("the config schema of plugin {plugin} is not a JSON Schema: {error}");
            let at_plugin = under(
                at.get(..at.len().saturating_sub(1)).unwrap_or_default(),
                "plugin",
            );
            return draft.refuse(
                &at_plugin,
                codes::CONFIG_PLUGIN_BROKEN,
                message,
                "report it to the plugin's author",
            );
        }
    };
    if draft.node(at).is_none() {
        let reasons: Vec<_> = schema
            .check_empty()
            .into_iter()
            .map(|explained| explained.message)
            .collect();
        if reasons.is_empty() {
            return Some("{}".to_owned());
        }
        let message = format!("plugin {plugin} needs a `config`: {}", reasons.join(", "));
        return draft.refuse(
            at,
            codes::CONFIG_PLUGIN_REFUSES,
            message,
            "add `config`; `weir plugins inspect` prints the schema",
        );
    }
    let found = schema.check(
        SchemaOwner::Plugin(plugin),
        &draft.text,
        &mut draft.root,
        at,
    );
    draft.errors.extend(found);
    if !draft.is_valid_at(at) {
        return None;
    }
    Some(draft.node(at)?.to_json().to_string())
}

/// Reads the memory and time limits of a sink's or a step's plugin.
pub(crate) fn read_limits(draft: &mut Draft, at: &[PathSegment]) -> Option<Limits> {
    let mut limits = Limits::default();
    let memory: Option<Option<Size>> = draft.value_or(at, "memory", None);
    let call: Option<Option<Time>> = draft.value_or(at, "call", None);
    if let Some(Some(Size(bytes))) = memory {
        match usize::try_from(bytes) {
            Ok(memory_bytes) if bytes >= MIN_MEMORY_BYTES => limits.memory_bytes = memory_bytes,
            _ => {
                let message = "`memory` is too small for a plugin";
                draft.add_error(
                    &under(at, "memory"),
                    codes::CONFIG_BAD_VALUE,
                    message,
                    "write at least `1MiB`",
                );
            }
        }
    }
    if let Some(Some(Time(time))) = call {
        if time.is_zero() || time.as_millis() > MAX_CALL_MS {
            let message = "`call` is out of range";
            draft.add_error(
                &under(at, "call"),
                codes::CONFIG_BAD_VALUE,
                message,
                "write a time from `1ms` to `49d`",
            );
        } else {
            limits.call = time;
        }
    }
    draft.is_valid_at(at).then_some(limits)
}

/// Refuses a delivery that the plugin does not support. A target that shows records before the
/// commit can duplicate them, so it supports only at-least-once.
fn refuse_guarantee(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: &str,
    facts: &dyn PluginFacts,
    delivery: Option<Delivery>,
) {
    let (delivery, promise) = match (delivery, facts.guarantee()) {
        (None | Some(Delivery::AtLeastOnce), _) => return,
        (Some(_), Guarantee::ExactlyOnce | Guarantee::Idempotent)
        | (Some(Delivery::ExactlyOnce), Guarantee::Deferred) => return,
        (Some(Delivery::AtMostOnce), Guarantee::Deferred) => {
            let message = format!(
                "plugin {plugin} is a deferred sink, which does not support at-most-once: an \
                 abort cannot undo a request that was already sent"
            );
            draft.add_error(
                at,
                codes::CONFIG_GUARANTEE,
                message,
                "remove `delivery`, or write `delivery: at-least-once`",
            );
            return;
        }
        (Some(delivery @ Delivery::ExactlyOnce), Guarantee::AtLeastOnce) => {
            (delivery, "so each record must appear once")
        }
        (Some(delivery @ Delivery::AtMostOnce), Guarantee::AtLeastOnce) => {
            (delivery, "so duplicates are not allowed")
        }
    };
    let message = format!(
        "plugin {plugin} makes records visible before they are committed, so it delivers at least \
         once; the pipeline promises {delivery}, {promise}"
    );
    let help = format!("write `delivery: at-least-once`, or use a plugin that supports {delivery}");
    draft.add_error(at, codes::CONFIG_GUARANTEE, message, &help);
}

/// Refuses two identical sinks in one pipeline. Their target would get every record twice, or dead
/// letters mixed with records.
pub(crate) fn refuse_duplicates(draft: &mut Draft, at_pipeline: &[PathSegment]) {
    let nothing = || serde_json::json!({});
    let identity = |sink: &YamlNode| {
        ["plugin", "config", "grant"]
            .map(|key| sink.get(key).map_or_else(nothing, YamlNode::to_json))
    };
    let mut seen: Vec<([serde_json::Value; 3], String)> = Vec::new();
    for (at_sink, name) in draft.all_sinks(at_pipeline) {
        let Some(identity) = draft
            .node(&at_sink)
            .filter(|sink| sink.get("plugin").is_some())
            .map(identity)
        else {
            continue;
        };
        if let Some((_, twin)) = seen.iter().find(|(other, _)| *other == identity) {
            let harm = if name == DEAD_LETTER_SINK {
                "dead letters would be mixed with its records"
            } else {
                "each record would be written twice"
            };
            let message = format!(
                "sink {name} has the same plugin, config and grants as sink {twin}, so {harm}"
            );
            draft.add_error(
                &at_sink,
                codes::CONFIG_SAME_SINK,
                message,
                "remove one of the two, or let them write to different places",
            );
        } else {
            seen.push((identity, name));
        }
    }
}
