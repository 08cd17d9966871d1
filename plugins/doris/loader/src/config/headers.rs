//! Validates the key `load_headers`, whose entries the sink passes on to Stream Load.

use std::collections::BTreeMap;

use http::{HeaderName, HeaderValue};

use crate::config::error::DorisConfigError;

/// Load headers that the user may not set, in lower case, each with the reason or the alternative.
pub(super) const OWNED_HEADERS: &[(&str, &str)] = &[
    ("label", "Weir chooses the label of each transaction"),
    ("two_phase_commit", "it is always true"),
    (
        "txn_id",
        "it is only for commit and abort requests, which the sink sends itself",
    ),
    (
        "txn_operation",
        "it is only for commit and abort requests, which the sink sends itself",
    ),
    (
        "group_commit",
        "it is always off_mode, because group commit replaces the label, which Weir needs to find \
         the transaction",
    ),
    (
        "format",
        "the sink sets it from the pipeline's input format",
    ),
    (
        "read_json_by_line",
        "the sink sets it from the pipeline's input format",
    ),
    ("strip_outer_array", "one record must stay one row"),
    (
        "line_delimiter",
        "the sink chooses the delimiter between rows",
    ),
    ("skip_lines", "it would drop records"),
    ("compress_type", "use the option `compression`"),
    ("columns", "use the option `columns`"),
    ("timeout", "use the option `load_timeout`"),
    ("strict_mode", "use the option `strict`"),
    ("max_filter_ratio", "use the option `max_filter_ratio`"),
    ("authorization", "use the options `user` and `password`"),
    ("token", "use the options `user` and `password`"),
    ("auth-token", "use the options `user` and `password`"),
    ("expect", "the sink sends it"),
    ("accept-encoding", "the sink sends it"),
    (
        "content-length",
        "the sink streams the body, so its length is not known in advance",
    ),
    ("transfer-encoding", "Weir sets this header itself"),
    ("connection", "Weir sets this header itself"),
    ("host", "Weir sets this header itself"),
];

/// Load headers that would undo `key`, `deleted` or `version`, each with the alternative.
pub(super) const NOT_FOR_CHANGES: &[(&[&str], &str)] = &[
    (&["jsonpaths", "json_root"], "rename fields in a `map` step"),
    (
        &["column_separator", "enclose", "escape"],
        "set the CSV options at the source",
    ),
    (
        &["merge_type", "delete", "hidden_columns"],
        "use the option `deleted` to mark deletes",
    ),
    (
        &["function_column.sequence_col"],
        "use the option `version` to specify the sequence column",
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
    // With this hint, Doris expects the fields of each row in the order of the first. The sink
    // reorders those of some rows, so their values would fill the wrong columns.
    let is_safe = |(name, _): &(String, String)| !name.eq_ignore_ascii_case("fuzzy_parse");
    Ok(raw.into_iter().filter(is_safe).collect())
}
