//! The keys that deferred sinks add: a pipeline's `spool`, and a sink's `set_aside`.

use std::path::PathBuf;

use weir_records::Guarantee;

use super::catalog::{Catalog, PluginFacts};
use super::check::{Draft, keys, under};
use super::node::{Node, Segment};
use super::{DEAD_LETTER_SINK, LedgerConfig, SetAsideConfig, raw};
use crate::codes;

impl Draft {
    /// The folder below which a pipeline's spools are. Beside a SQLite ledger there always is one,
    /// so that a start also removes the spools of a sink that is gone.
    pub(super) fn read_spool(
        &mut self,
        at_pipeline: &[Segment],
        ledger: &LedgerConfig,
        catalog: &dyn Catalog,
    ) -> Option<PathBuf> {
        let at_spool = under(at_pipeline, "spool");
        let named = self
            .field::<Option<String>>(&at_spool, "folder", None)?
            .map(|path| self.absolute(&path));
        match (named, ledger) {
            (Some(folder), _) if folder.is_dir() => Some(folder),
            (Some(folder), _) => self.refuse_missing_folder(&under(&at_spool, "folder"), &folder),
            (None, LedgerConfig::Sqlite { path }) => Some(path.with_added_extension("spool")),
            (None, LedgerConfig::Postgres { .. }) => {
                let sink = self.first_deferred_sink(at_pipeline, catalog)?;
                let message = format!(
                    "sink {sink} is deferred, so with a PostgreSQL ledger the pipeline needs \
                     `spool.folder`"
                );
                self.refuse(
                    &at_spool,
                    codes::CONFIG_MISSING_KEY,
                    message,
                    "add `spool: { folder: ./spool }`; the folder may be on a local disk",
                )
            }
        }
    }

    fn first_deferred_sink(
        &self,
        at_pipeline: &[Segment],
        catalog: &dyn Catalog,
    ) -> Option<String> {
        let at_sinks = under(at_pipeline, "sinks");
        let sinks = keys(self.node(&at_sinks))
            .into_iter()
            .map(|name| (under(&at_sinks, &name), name));
        let is_deferred = |at: &[Segment]| {
            let plugin = self.node(&under(at, "plugin")).and_then(Node::text);
            plugin
                .and_then(|plugin| catalog.facts(&plugin.text)?.ok())
                .is_some_and(|facts| facts.guarantee() == Guarantee::Deferred)
        };
        sinks
            .chain([(
                under(at_pipeline, DEAD_LETTER_SINK),
                DEAD_LETTER_SINK.to_owned(),
            )])
            .find(|(at, _)| is_deferred(at))
            .map(|(_, name)| name)
    }

    /// `None` if the sink has no `set_aside`, or the key has an error.
    pub(super) fn read_set_aside(
        &mut self,
        at_sink: &[Segment],
        plugin: &str,
        facts: &dyn PluginFacts,
    ) -> Option<SetAsideConfig> {
        let at = under(at_sink, "set_aside");
        let raw::SetAside { folder, at_most } = self.section::<raw::SetAside>(&at)?;
        if facts.guarantee() != Guarantee::Deferred {
            let message =
                format!("plugin {plugin} is not deferred, so it has no parts to set aside");
            return self.refuse(
                &at,
                codes::CONFIG_BAD_VALUE,
                message,
                "remove `set_aside`; the pipeline's `dead_letter` takes this sink's refused \
                 records",
            );
        }
        let folder = self.absolute(&folder);
        if !folder.is_dir() {
            return self.refuse_missing_folder(&under(&at, "folder"), &folder);
        }
        Some(SetAsideConfig {
            folder,
            at_most: at_most.0,
        })
    }
}
