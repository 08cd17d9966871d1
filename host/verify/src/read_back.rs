//! Reads a table sink's rows back through the sink itself, so that its author needs no `read`
//! command.

use tokio::sync::Mutex;
use weir_config::SinkConfig;
use weir_engine::{Plugin, Unordered};
use weir_records::{OpenRequest, PluginError, Role};

use crate::answer::SuiteError;
use crate::codes;
use crate::contents::LineCounts;

/// Reads the committed rows in an instance of its own, which no case disturbs.
#[derive(Debug)]
pub(crate) struct RowReader(Mutex<Unordered>);

impl RowReader {
    pub(crate) async fn open(
        plugin: &Plugin,
        request: &OpenRequest,
        sink: &SinkConfig,
    ) -> Result<Self, SuiteError> {
        let opened = plugin.open_unordered(request, Role::Committer, &sink.grants, &sink.limits);
        Ok(Self(Mutex::new(opened.await.map_err(failed)?)))
    }

    /// Returns each row as a line of JSON. A table that does not exist has none.
    pub(crate) async fn lines(&self) -> Result<LineCounts, SuiteError> {
        let mut instance = self.0.lock().await;
        let mut lines = LineCounts::default();
        let table = instance.read_table().await.map_err(failed)?;
        let names: Vec<_> = table.columns.iter().map(|it| it.name.clone()).collect();
        if names.is_empty() {
            return Ok(lines);
        }
        for page in 0.. {
            let rows = instance
                .read_rows(names.clone(), page)
                .await
                .map_err(failed)?;
            if rows.is_empty() {
                break;
            }
            for row in rows {
                lines.add(table.json_of(row).as_bytes());
            }
        }
        Ok(lines)
    }
}

fn failed(error: PluginError) -> SuiteError {
    SuiteError {
        code: codes::VERIFY_READ,
        message: format!(
            "the sink cannot read its table back: {error} [{}]\n  help: fix the sink, or add a \
             `read` command that prints the rows",
            error.code()
        ),
    }
}
