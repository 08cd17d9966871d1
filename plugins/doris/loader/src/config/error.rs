//! The errors for a configuration that is not valid.

use crate::config::endpoint;
use crate::config::keys::LONGEST_PREPARED_LIFETIME;

/// Configuration errors that the schema does not catch. Each names the key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DorisConfigError {
    #[error("the configuration cannot be read: {0}")]
    Json(#[from] serde_json::Error),
    #[error("key `{key}`: {source}")]
    Address {
        key: &'static str,
        source: endpoint::EndpointError,
    },
    #[error("key `fe`: at least one front end is needed")]
    NoFrontEnd,
    #[error("key `{0}` is empty")]
    Empty(&'static str),
    #[error("key `user`: a user's name cannot contain a colon")]
    Colon,
    #[error(
        "key `database`: the name `{0}` needs URL encoding, and Doris does not decode it when it \
         commits: rows would be loaded and never appear. Use a database whose name has ASCII \
         letters, digits, `-` and `_` only"
    )]
    EncodedDatabase(String),
    #[error(
        "key `prepared_lifetime`: {0} s is more than {LONGEST_PREPARED_LIFETIME} s. Doris counts \
         the milliseconds in 32 bits, and with more it aborts every prepared transaction at once: \
         lower `stream_load_default_precommit_timeout_second` on every front end, too"
    )]
    PreparedLifetime(u32),
    #[error("key `load_headers`: you cannot set `{name}`: {instead}")]
    OwnedHeader { name: String, instead: &'static str },
    #[error("key `load_headers`: `{0}` is not a valid header name")]
    HeaderName(String),
    #[error("the value of header `{0}` contains characters that HTTP headers do not allow")]
    HeaderValue(String),
    #[error("key `max_filter_ratio`: {0} is not between 0 and 1")]
    Ratio(f64),
    #[error(
        "key `unknown_fields`: with `jsonpaths` or `json_root`, the sink cannot tell which keys \
         are unknown; remove `reject`"
    )]
    RejectWithPaths,
    #[error(
        "`create` and `add_columns` do not work with `columns`, `jsonpaths` or `json_root`; \
         rename fields in a `map` step"
    )]
    DdlWithMapping,
    #[error(
        "`exact`, `renamed`, `time_unit`, `date_order` and `decimal_mark` need the sink to read \
         each value, and `columns` or `load_headers` leaves that to Doris; remove these keys, or \
         shape the records in a `map` step"
    )]
    ValuesWithMapping,
    #[error(
        "key `time_zone`: write `cluster`, `UTC`, an offset such as +08:00, or a name such as \
         Europe/Berlin"
    )]
    Zone,
    #[error("key `load_headers`: remove `timezone`, because `time_zone` takes its place")]
    TwoZones,
    #[error(
        "key `sort_by`: Doris sorts a table for changes by its unique key; list those columns in \
         `key`, in your order"
    )]
    SortedChanges,
    #[error(
        "key `load_headers`: remove `{name}`, which does not work with `key`, `deleted` or \
         `version`: {instead}"
    )]
    NotForChanges {
        name: &'static str,
        instead: &'static str,
    },
}
