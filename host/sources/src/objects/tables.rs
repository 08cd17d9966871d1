//! Recognises the folder of a Delta, Iceberg or Hudi table by a file of its transaction log.

use weir_records::source::SourceError;

use crate::codes;
use crate::common::errors::stop;

/// For each table format: its name, the subfolder that holds its log, and the suffix of a file in
/// that log.
pub(super) const LOGS: [(&str, &str, &str); 3] = [
    ("Delta", "_delta_log", ".json"),
    ("Iceberg", "metadata", ".metadata.json"),
    ("Hudi", ".hoodie", ".properties"),
];

/// If `path` is a file of a table's log, returns the table's folder with its trailing slash, and
/// the format's name.
pub(super) fn of_log_file(path: &str) -> Option<(&str, &'static str)> {
    let (folder, _) = path.rsplit_once('/')?;
    let path = path.strip_suffix(".gz").unwrap_or(path);
    LOGS.iter().find_map(|(format, log, ending)| {
        let table = folder
            .strip_suffix(log)
            .filter(|table| table.is_empty() || table.ends_with('/'))?;
        path.ends_with(ending).then_some((table, *format))
    })
}

pub(super) fn refusal(file: &str, table: &str, format: &str) -> SourceError {
    stop(
        codes::TABLE_FOLDER,
        format!(
            "{file} belongs to the {format} table {table}, whose files also hold deleted and \
             outdated rows"
        ),
    )
}
