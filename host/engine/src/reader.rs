//! An instance that reads a sink's table back, and writes nothing.

use weir_contract::stored::StoredTable;
use weir_records::{PluginError, SinkInstance as _};

use crate::instance::Instance;

/// A committer of a sink that can read its rows back.
pub struct TableReader {
    pub(crate) instance: Instance,
    /// The table's definition when the reader was opened.
    pub table: StoredTable,
    /// Whether the sink keeps one row for each key, and applies deletes.
    pub keeps_copy: bool,
}

impl TableReader {
    /// Reads a page of rows. Page 0 starts anew, and an empty page is the end.
    pub async fn read_page(
        &mut self,
        columns: &[String],
        page: u32,
    ) -> Result<Vec<u8>, PluginError> {
        self.instance.read_page((columns.to_vec(), page)).await
    }

    /// Closes the instance.
    pub async fn close(self) -> Result<(), PluginError> {
        Box::new(self.instance).close().await
    }
}
