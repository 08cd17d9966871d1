//! The keys that shape the tables and columns that the sink creates.

use std::collections::BTreeMap;

use crate::config::keys::Partitions;

/// The configuration keys that shape a table or a column that the sink creates.
#[derive(Clone)]
pub(crate) struct TableLayout {
    pub(crate) partition_by: Option<Partitions>,
    pub(crate) distribute_by: Vec<String>,
    pub(crate) buckets: Option<u32>,
    pub(crate) sort_by: Vec<String>,
    pub(crate) nested_columns: bool,
    pub(crate) variant_columns: bool,
    pub(crate) properties: BTreeMap<String, String>,
}
