//! Refuses a pipeline that would lose the deletes of its change stream without a word.

use weir_sources::{DELETED, SourceConfig};

use super::catalog::{Catalog, PluginFacts};
use super::check::{Draft, keys, under};
use super::node::{Node, Segment};
use crate::codes;

pub(super) fn check(
    draft: &mut Draft,
    at_pipeline: &[Segment],
    source: Option<&SourceConfig>,
    catalog: &dyn Catalog,
) {
    if !source.is_some_and(|source| source.kind().gives_changes()) {
        return;
    }
    let steps = draft.items(&under(at_pipeline, "steps"));
    if let Some(at) = steps
        .iter()
        .map(|step| under(step, "window"))
        .find(|at| draft.node(at).is_some())
    {
        let message = "a window cannot add up changes: it would count each update and each delete \
                       as another record";
        let help = "copy the table, and add up its rows in the target";
        draft.refuse::<()>(&at, codes::CONFIG_CHANGES, message.to_owned(), help);
    }
    let at_sinks = under(at_pipeline, "sinks");
    for name in keys(draft.node(&at_sinks)) {
        let at = under(&under(&at_sinks, &name), "config");
        let plugin = draft
            .node(&under(&under(&at_sinks, &name), "plugin"))
            .and_then(Node::text);
        if !plugin
            .and_then(|plugin| catalog.facts(&plugin.text)?.ok())
            .is_some_and(|facts| has_key(facts, "deleted"))
        {
            continue;
        }
        let setting = |key: &str| {
            draft
                .node(&under(&at, key))
                .and_then(Node::text)
                .map(|value| value.text.as_str())
        };
        let keeps_missing =
            setting("deleted").is_none() || setting("missing_fields") == Some("default");
        if source.is_some_and(|source| source.kind().omits_unchanged()) && !keeps_missing {
            let help = "write `missing_fields: default` in its config. If it has no such key, \
                        remove `unchanged`, and use `REPLICA IDENTITY FULL`";
            draft.refuse::<()>(
                &at,
                codes::CONFIG_CHANGES,
                format!("sink {name} would not keep the values that `unchanged: omit` leaves out"),
                help,
            );
        }
        let help = format!(
            "write `deleted: {DELETED}` in its config, or `deleted: false` to keep every change \
             as a row"
        );
        match draft.node(&under(&at, "deleted")) {
            None => draft.refuse(
                &at,
                codes::CONFIG_CHANGES,
                format!("sink {name} would ignore the deletes of the change stream"),
                &help,
            ),
            Some(field)
                if steps.is_empty()
                    && !field.unresolved()
                    && field.text().is_some_and(|field| field.text != DELETED) =>
            {
                draft.refuse(
                    &under(&at, "deleted"),
                    codes::CONFIG_CHANGES,
                    "the changes have no such field".to_owned(),
                    &help,
                )
            }
            Some(_) => Some(()),
        };
    }
}

/// Whether a plugin's config can have a key.
pub fn has_key(plugin: &dyn PluginFacts, key: &str) -> bool {
    plugin
        .config_schema()
        .pointer(&format!("/properties/{key}"))
        .is_some()
}
