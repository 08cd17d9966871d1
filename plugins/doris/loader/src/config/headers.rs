//! Validates the key `load_headers`, whose entries the sink passes on to Stream Load.

use std::collections::BTreeMap;

use http::{HeaderName, HeaderValue};

use crate::config::error::DorisConfigError;

/// Load headers that the user may not set, in lower case, each with the reason or the alternative.
pub(super) const OWNED_HEADERS: &[(&str, &str)] = &[
    ("label", "the host names transactions"),
    ("two_phase_commit", "it is always true"),
    ("txn_id", "it belongs to another request"),
    ("txn_operation", "it belongs to another request"),
    (
        "group_commit",
        "it is always off_mode, or Doris would replace the label and so lose the transaction",
    ),
    ("format", "it follows the pipeline's input format"),
    (
        "read_json_by_line",
        "it follows the pipeline's input format",
    ),
    ("strip_outer_array", "one record must stay one row"),
    ("line_delimiter", "the sink decides where rows end"),
    ("skip_lines", "it would drop records"),
    ("compress_type", "use the key `compression`"),
    ("columns", "use the key `columns`"),
    ("timeout", "use the key `load_timeout`"),
    ("strict_mode", "use the key `strict`"),
    ("max_filter_ratio", "use the key `max_filter_ratio`"),
    ("authorization", "use the keys `user` and `password`"),
    ("token", "use the keys `user` and `password`"),
    ("auth-token", "use the keys `user` and `password`"),
    ("expect", "the sink sends it"),
    ("accept-encoding", "the sink sends it"),
    (
        "content-length",
        "the body's length is not known before its end",
    ),
    ("transfer-encoding", "the host sends it"),
    ("connection", "the host sends it"),
    ("host", "the host sends it"),
];

/// Load headers that would undo `key`, `deleted` or `version`, each with the alternative.
pub(super) const NOT_FOR_CHANGES: &[(&[&str], &str)] = &[
    (&["jsonpaths", "json_root"], "rename fields in a `map` step"),
    (
        &["column_separator", "enclose", "escape"],
        "describe the CSV at the source",
    ),
    (
        &["merge_type", "delete", "hidden_columns"],
        "`deleted` marks deletes",
    ),
    (
        &["function_column.sequence_col"],
        "`version` names the sequence column",
    ),
    (
        &["partial_columns", "unique_key_update_mode"],
        "a change is a whole row",
    ),
    (
        &["where"],
        "it could drop a delete; mark unwanted rows as deleted in a `map` step",
    ),
];

/// Checks that HTTP allows `value` as a header value. `name` is only used in the error.
pub(crate) fn check_value(name: &str, value: &str) -> Result<(), DorisConfigError> {
    HeaderValue::from_bytes(value.as_bytes())
        .map(drop)
        .map_err(|_| DorisConfigError::HeaderValue(name.to_owned()))
}

/// Validates the key `load_headers`, and returns its entries as a list of headers.
pub(super) fn load_headers(
    raw: BTreeMap<String, String>,
) -> Result<Vec<(String, String)>, DorisConfigError> {
    for (name, value) in &raw {
        let lower = name.to_ascii_lowercase();
        if let Some((_, instead)) = OWNED_HEADERS.iter().find(|(owned, _)| *owned == lower) {
            return Err(DorisConfigError::OwnedHeader {
                name: name.clone(),
                instead,
            });
        }
        HeaderName::from_bytes(name.as_bytes())
            .map_err(|_| DorisConfigError::HeaderName(name.clone()))?;
        check_value(name, value)?;
    }
    Ok(raw.into_iter().collect())
}
