//! Recognises the folder of a Delta, Iceberg or Hudi table, or of a Spark streaming job, by a file
//! of its transaction log.

use std::collections::BTreeSet;
use std::path::Path;

use weir_records::source::SourceError;

use crate::codes;
use crate::common::disk;
use crate::common::errors::stop;

/// A table format's name, the subfolder that holds its log, and the suffix of a file in that log.
pub(crate) type TableLog = (&'static str, &'static str, &'static str);

/// The only format whose files may be text.
pub(crate) const SPARK_STREAM: TableLog = ("Spark streaming", "_spark_metadata", "");

pub(super) const LOGS: [TableLog; 4] = [
    SPARK_STREAM,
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
            "{file} belongs to the {format} table {table}, whose files also hold rows that are \
             deleted, outdated or not committed"
        ),
    )
}

/// Fails if the local `file` lies inside a folder with one of the `logs`. `seen` holds the folders
/// that were already checked.
pub(crate) fn refuse_local<'a>(
    file: &'a Path,
    logs: &[TableLog],
    seen: &mut BTreeSet<&'a Path>,
) -> Result<(), SourceError> {
    for folder in file
        .ancestors()
        .skip(1)
        .take_while(|folder| seen.insert(folder))
    {
        let entries = logs
            .iter()
            .filter_map(|(_, log, _)| disk::entries(&folder.join(log)).ok())
            .flatten()
            .flatten();
        for path in entries.map(|entry| entry.path()) {
            if let Some((table, format)) = of_log_file(&path.to_string_lossy()) {
                return Err(refusal(&file.to_string_lossy(), table, format));
            }
        }
    }
    Ok(())
}
