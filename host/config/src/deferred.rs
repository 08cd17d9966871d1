//! Reads the keys that only deferred sinks need: a pipeline's `spool`, and a Flink job's
//! `set-aside`.

use std::path::PathBuf;

use weir_records::Guarantee;

use crate::catalog::Catalog;
use crate::draft::{Draft, under};
use crate::node::PathSegment;
use crate::{LedgerConfig, SetAsideConfig, SinkConfig, codes, raw};

/// The subfolder of a Flink job's dead letters that gets those of refused parts.
const REFUSED_PARTS: &str = "refused-parts";

impl Draft {
    /// Returns the folder that holds a pipeline's spools. With a SQLite ledger there always is one,
    /// so that a start also removes the spools of a sink that is no longer configured.
    pub(crate) fn read_spool(
        &mut self,
        at_pipeline: &[PathSegment],
        ledger: &LedgerConfig,
        catalog: &dyn Catalog,
    ) -> Option<PathBuf> {
        let at_spool = under(at_pipeline, "spool");
        match (self.read_existing_folder(&at_spool)?, ledger) {
            (Some(folder), _) => Some(folder),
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

    /// Reads the key `folder` of the mapping at `at`. Returns `Some(None)` if the key is absent, and
    /// `None` after an error.
    pub(crate) fn read_existing_folder(&mut self, at: &[PathSegment]) -> Option<Option<PathBuf>> {
        let written: Option<String> = self.value_or(at, "folder", None)?;
        match written.map(|path| self.absolute(&path)) {
            Some(folder) if !folder.is_dir() => {
                self.refuse_missing_folder(&under(at, "folder"), &folder)
            }
            folder => Some(folder),
        }
    }

    /// The name of the pipeline's first deferred sink, which may be the dead-letter sink.
    fn first_deferred_sink(
        &self,
        at_pipeline: &[PathSegment],
        catalog: &dyn Catalog,
    ) -> Option<String> {
        self.all_sinks(at_pipeline)
            .into_iter()
            .find(|(at_sink, _)| {
                self.plugin_facts(at_sink, catalog)
                    .is_some_and(|facts| facts.guarantee() == Guarantee::Deferred)
            })
            .map(|(_, name)| name)
    }

    /// Finds the folder for the parts that the target of a Flink job refuses: that of `set-aside`,
    /// or else that of the job's dead letters.
    pub(crate) fn read_set_aside(
        &mut self,
        dead_letter: Option<&SinkConfig>,
        has_spools: bool,
    ) -> Option<SetAsideConfig> {
        let at = under(&[], "set_aside");
        let Some(raw::SetAside { folder, at_most }) = self.value_at(&at) else {
            return Some(SetAsideConfig {
                folder: dead_letter?.output_folder()?.join(REFUSED_PARTS),
                at_most: raw::default_set_aside_at_most().0,
            });
        };
        if !has_spools {
            return self.refuse(
                &at,
                codes::CONFIG_NOT_ON_FLINK,
                "`set-aside` needs a deferred sink and exactly-once delivery",
                "remove it",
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
