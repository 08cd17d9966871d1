//! Prepares a source of change events for a pipeline that routes them by their table.

use std::collections::BTreeSet;

use super::KafkaSourceConfig;

/// The field in which Debezium's `ByLogicalTableRouter` adds the original topic to each key.
pub(crate) const TABLE_IN_KEY: &str = "__dbz__physicalTableIdentifier";
/// The field that gets the table's name if the user has named none.
const TABLE_FIELD: &str = "__table";

/// What the source must know about the pipeline's `route`.
#[derive(Clone, Debug)]
pub(crate) struct TableRouting {
    /// The tables whose events the pipeline leaves out.
    pub(crate) skipped: BTreeSet<String>,
    /// Whether the source table's name alone decides the route, because the user has chosen no
    /// field. Then tables of the same name in two databases stop the pipeline.
    pub(crate) is_by_table: bool,
}

impl KafkaSourceConfig {
    /// The field that `metadata` fills with the name of each event's table.
    pub fn table_field(&self) -> Option<&str> {
        self.metadata.source_table.as_deref()
    }

    /// Whether the rows leave out the key's field [`TABLE_IN_KEY`].
    pub(crate) fn omits_table_in_key(&self) -> bool {
        self.routing.is_some() && self.whole_key != Some(true)
    }

    /// Makes each change event name its table in [`Self::table_field`], also a tombstone. The
    /// pipeline leaves out the `skipped` tables. `is_chosen` says that `route` names its field
    /// itself. Has no effect if the events do not name their table.
    pub fn route_by_table(&mut self, skipped: BTreeSet<String>, is_chosen: bool) {
        if !self.has_envelopes() || is_chosen && self.table_field().is_none() {
            return;
        }
        self.metadata
            .source_table
            .get_or_insert_with(|| TABLE_FIELD.to_owned());
        self.routing = Some(TableRouting {
            skipped,
            is_by_table: !is_chosen,
        });
    }
}
