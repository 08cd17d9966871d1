//! Builds the Stream Load headers that describe a load's format and columns.
//!
//! Group commit can replace the label of a chunked load, even under two-phase commit. That happens
//! if a header requests it, and since Doris 4.1 unless the header is `off_mode` (BE
//! `stream_load.cpp`, `_handle_group_commit`; apache/doris#61242). So every load sends `off_mode`.

use weir_sdk::error::refused;
use weir_sdk::{Error, Format};

use crate::config::checked::DorisConfig;
use crate::config::column_list::field_names;
use crate::config::headers::check_value;
use crate::encode::csv;
use crate::table::definition::DELETE_SIGN;

/// The encoding of a record in the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BodyFormat {
    /// One JSON object per line.
    Json,
    /// One CSV row, parsed by the sink.
    Csv,
    /// One unchanged CSV row per line, parsed by Doris as configured.
    CsvAsGiven,
}

/// Headers that control CSV parsing in Doris. If `load_headers` has one, the sink leaves parsing to
/// Doris.
const CSV_HEADERS: [&str; 3] = ["column_separator", "enclose", "escape"];

impl BodyFormat {
    /// Chooses the row format. Fails for input formats without fields.
    pub(crate) fn of(format: Format, config: &DorisConfig) -> Result<Self, Error> {
        match format {
            Format::Json => Ok(Self::Json),
            Format::Csv if CSV_HEADERS.iter().any(|name| config.gives_header(name)) => {
                Ok(Self::CsvAsGiven)
            }
            Format::Csv => Ok(Self::Csv),
            Format::Lines | Format::Opaque => Err(refused(
                "Doris loads rows, and records of the formats `lines` and `opaque` have no \
                 fields: set the source's format to `json` or `csv`",
            )),
        }
    }

    /// Whether a record is a CSV row.
    pub(crate) fn is_csv(self) -> bool {
        match self {
            Self::Json => false,
            Self::Csv | Self::CsvAsGiven => true,
        }
    }
}

/// The headers that all loads of this sink share. The label, the credentials and the time zone are
/// added later. `header` has the column names of CSV input.
pub(crate) fn load_headers(
    config: &DorisConfig,
    format: BodyFormat,
    header: &[String],
) -> Result<Vec<(String, String)>, Error> {
    let mut headers: Vec<(String, String)> = vec![
        // Front ends require this header. A back end runs its checks before it asks for the body.
        ("Expect".into(), "100-continue".into()),
        ("group_commit".into(), "off_mode".into()),
        ("timeout".into(), config.load_timeout_s.to_string()),
        ("strict_mode".into(), config.strict.to_string()),
        (
            "max_filter_ratio".into(),
            config.max_filter_ratio.to_string(),
        ),
    ];
    // A change stream is always sent as JSON, whatever the input's format is.
    let format = if config.takes_changes() {
        BodyFormat::Json
    } else {
        format
    };
    let mut add = |name: &str, value: &str| headers.push((name.to_owned(), value.to_owned()));
    match format {
        BodyFormat::Json => {
            add("format", "json");
            // Always send both headers, because their defaults changed in Doris 4.0.
            add("read_json_by_line", "true");
            add("strip_outer_array", "false");
        }
        BodyFormat::Csv => {
            add("format", "csv");
            add("column_separator", csv::COLUMN_SEPARATOR);
            add("line_delimiter", csv::LINE_DELIMITER);
        }
        BodyFormat::CsvAsGiven => {
            add("format", "csv");
            for (name, value) in [("column_separator", ","), ("enclose", "\"")] {
                if !config.gives_header(name) {
                    add(name, value);
                }
            }
        }
    }
    let mut columns = columns(config, format, header)?;
    refuse_ignored_headers(config, columns.as_deref())?;
    // A flexible partial update finds the delete sign and the version in each row, and Doris
    // refuses the headers that name them (BE `stream_load.cpp`).
    let is_flexible = config.updates_flexible_columns();
    if config.deleted().is_some() && !is_flexible {
        // Doris ignores `hidden_columns` if `columns` names a field.
        match columns
            .as_mut()
            .filter(|list| !field_names(list).is_empty())
        {
            Some(list) if field_names(list).contains(&DELETE_SIGN) => {}
            Some(list) => *list += &format!(",{DELETE_SIGN}"),
            None => add("hidden_columns", DELETE_SIGN),
        }
    }
    if let Some(version) = config
        .options
        .keys
        .version
        .as_ref()
        .filter(|_| !is_flexible)
    {
        // Doris orders rows by the table's own sequence column, whatever this header names. The
        // header only makes Doris refuse a table without one.
        add("function_column.sequence_col", version);
    }
    headers.extend(columns.map(|columns| ("columns".into(), columns)));
    headers.extend(config.load_headers.iter().cloned());
    Ok(headers)
}

/// Refuses headers that Doris would ignore silently, and so store wrong rows (FE
/// `NereidsStreamLoadPlanner.java`, `NereidsLoadScanProvider.java`).
fn refuse_ignored_headers(config: &DorisConfig, columns: Option<&str>) -> Result<(), Error> {
    if config.updates_fixed_columns() && columns.is_none() {
        return Err(refused(
            "a partial update needs the option `columns`; without it, Doris erases every column \
             that a record lacks. List the key columns and the columns to update. If JSON records \
             differ in their fields, use `unique_key_update_mode: UPDATE_FLEXIBLE_COLUMNS` instead",
        ));
    }
    let lower = columns.unwrap_or_default().to_ascii_lowercase();
    let hidden = field_names(config.header("hidden_columns").unwrap_or_default());
    match hidden
        .iter()
        .find(|name| !field_names(&lower).is_empty() && !lower.contains(&name.to_ascii_lowercase()))
    {
        Some(name) => Err(refused(format!(
            "Doris ignores `hidden_columns` when `columns` or a CSV header lists the fields. Add \
             {name} to those names"
        ))),
        None => Ok(()),
    }
}

/// A CSV header without its trailing unnamed columns, which spreadsheets often leave.
pub(crate) fn named(columns: &[String]) -> &[String] {
    let end = columns
        .iter()
        .rposition(|name| !name.is_empty())
        .map_or(0, |last| last + 1);
    columns.get(..end).unwrap_or(columns)
}

/// The value of the header `columns`: the key `columns` if it is set, or else the quoted names of
/// the CSV header `given`.
pub(crate) fn columns(
    config: &DorisConfig,
    format: BodyFormat,
    given: &[String],
) -> Result<Option<String>, Error> {
    if config.columns.is_some() {
        return Ok(config.columns.clone());
    }
    if !format.is_csv() || given.is_empty() {
        return Ok(None);
    }
    let header = named(given);
    let mut names = Vec::with_capacity(header.len());
    if header.is_empty() {
        return Err(refused(
            "the CSV header has no column names: list them in `columns` at the source",
        ));
    }
    for (at, name) in header.iter().enumerate() {
        if name.is_empty() {
            let shown = given.join(",");
            let at = at + 1;
            return Err(refused(format!(
                "column {at} has no name in the CSV header `{shown}`: name the columns with \
                 `columns` at the source"
            )));
        }
        if name.contains('`') {
            return Err(refused(format!(
                "the CSV column `{name}` is not a valid column name in Doris: name the columns \
                 with `columns` at the source"
            )));
        }
        // Quote each name, because it may be an SQL keyword.
        names.push(format!("`{name}`"));
    }
    let columns = names.join(",");
    check_value("columns", &columns).map_err(|error| refused(error.to_string()))?;
    Ok(Some(columns))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]
    use super::*;
    use weir_sdk::ErrorKind;

    fn config(more: &str) -> DorisConfig {
        DorisConfig::parse(&format!(
            r#"{{"fe":["http://fe:8030"],"database":"d","table":"t","user":"root"{more}}}"#
        ))
        .unwrap()
    }

    fn header(columns: &[&str]) -> Vec<String> {
        columns.iter().map(|name| (*name).to_owned()).collect()
    }

    fn composed(more: &str, format: Format, columns: &[&str]) -> Vec<String> {
        let config = config(more);
        let headers = load_headers(
            &config,
            BodyFormat::of(format, &config).unwrap(),
            &header(columns),
        )
        .unwrap();
        headers
            .into_iter()
            .map(|(name, value)| format!("{name}: {value}"))
            .collect()
    }

    #[test]
    fn json_lines() {
        assert_eq!(
            composed("", Format::Json, &["ignored"]),
            [
                "Expect: 100-continue",
                "group_commit: off_mode",
                "timeout: 3600",
                "strict_mode: true",
                "max_filter_ratio: 0",
                "format: json",
                "read_json_by_line: true",
                "strip_outer_array: false",
            ]
        );
    }

    #[test]
    fn csv_with_a_header() {
        let more = r#","strict":false,"max_filter_ratio":0.25,"load_timeout":30"#;
        assert_eq!(
            composed(more, Format::Csv, &["id", "order", "größe"]),
            [
                "Expect: 100-continue",
                "group_commit: off_mode",
                "timeout: 30",
                "strict_mode: false",
                "max_filter_ratio: 0.25",
                "format: csv",
                "column_separator: \\x1f",
                "line_delimiter: \\x1e",
                "columns: `id`,`order`,`größe`",
            ]
        );
    }

    #[test]
    fn given_columns_and_separators_win() {
        let more =
            r#","columns":"a,b,c=a+b","load_headers":{"Column_Separator":"|","where":"a > 1"}"#;
        let headers = composed(more, Format::Csv, &["x", "y"]);
        assert!(headers.contains(&"columns: a,b,c=a+b".to_owned()));
        assert!(headers.contains(&"Column_Separator: |".to_owned()));
        assert!(
            !headers
                .iter()
                .any(|header| header.starts_with("column_separator"))
        );
        assert!(headers.contains(&"where: a > 1".to_owned()));
    }

    #[test]
    fn who_says_how_rows_are_taken_apart_has_doris_do_it() {
        for (given, more) in [
            ("column_separator: ;", ["enclose: \""].as_slice()),
            ("Enclose: '", &["column_separator: ,"]),
            ("escape: \\", &["column_separator: ,", "enclose: \""]),
        ] {
            let (name, value) = given.split_once(": ").unwrap();
            let headers = composed(
                &format!(
                    r#","load_headers":{{"{name}":{}}}"#,
                    serde_json::json!(value)
                ),
                Format::Csv,
                &[],
            );
            for header in more.iter().chain([&given, &"format: csv"]) {
                assert!(
                    headers.iter().any(|found| found == header),
                    "{header} is missing in {headers:?}"
                );
            }
            assert!(
                !headers
                    .iter()
                    .any(|header| header.starts_with("line_delimiter")),
                "{headers:?}"
            );
        }
        assert_eq!(
            BodyFormat::of(Format::Csv, &config(r#","load_headers":{"where":"a > 1"}"#)).unwrap(),
            BodyFormat::Csv
        );
    }

    #[test]
    fn columns_that_cannot_be_quoted_are_refused() {
        for names in [["ok", "a`b"], ["", "ok"], ["", ""]] {
            let error = load_headers(&config(""), BodyFormat::Csv, &header(&names)).unwrap_err();
            assert_eq!(error.kind, ErrorKind::Refused);
        }
    }

    #[test]
    fn formats_without_fields_are_refused() {
        assert_eq!(
            BodyFormat::of(Format::Json, &config("")).unwrap(),
            BodyFormat::Json
        );
        assert_eq!(
            BodyFormat::of(Format::Csv, &config("")).unwrap(),
            BodyFormat::Csv
        );
        for format in [Format::Lines, Format::Opaque] {
            assert!(
                BodyFormat::of(format, &config(""))
                    .unwrap_err()
                    .message
                    .contains("format")
            );
        }
    }
}
