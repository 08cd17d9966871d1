//! The errors for a configuration that is not valid.

use crate::config::endpoint;
use crate::config::keys::LONGEST_PREPARED_LIFETIME;

/// Configuration errors that the schema does not catch. Each names the key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DorisConfigError {
    #[error("{0}")]
    TableOptions(String),
    #[error("the configuration cannot be read: {0}")]
    Json(#[from] serde_json::Error),
    #[error("option `{key}`: {source}")]
    Address {
        key: &'static str,
        source: endpoint::EndpointError,
    },
    #[error("option `fe`: list at least one frontend, for example http://fe1:8030")]
    NoFrontEnd,
    #[error("option `{0}` is empty")]
    Empty(&'static str),
    #[error("option `user`: a user name cannot contain a colon")]
    Colon,
    #[error(
        "option `database`: the name `{0}` needs URL encoding, and Doris does not decode it when \
         it commits: rows would be loaded and never appear. Use a database whose name has ASCII \
         letters, digits, `-` and `_` only"
    )]
    EncodedDatabase(String),
    #[error(
        "option `prepared_lifetime`: {0} s is more than the maximum of \
         {LONGEST_PREPARED_LIFETIME} s. Doris counts the milliseconds in 32 bits, and a larger \
         value makes it abort every prepared transaction at once. Lower this option, and also \
         `stream_load_default_precommit_timeout_second` on every frontend"
    )]
    PreparedLifetime(u32),
    #[error("option `load_headers`: you cannot set `{name}`: {instead}")]
    OwnedHeader { name: String, instead: &'static str },
    #[error("option `load_headers`: `{0}` is not a valid header name")]
    HeaderName(String),
    #[error("the value of header `{0}` contains characters that HTTP headers do not allow")]
    HeaderValue(String),
    #[error("option `max_filter_ratio`: {0} is not between 0 and 1")]
    Ratio(f64),
    #[error(
        "`create` and `add_columns` do not work with `columns`, `jsonpaths` or `json_root`; \
         rename fields in a `map` step"
    )]
    DdlWithMapping,
    #[error(
        "`renamed`, `time_unit`, `date_order` and `decimal_mark` work only if the sink \
         parses each value, but with your `load_headers`, Doris parses the values; \
         remove these options, or transform the records in a `map` step"
    )]
    ValuesWithMapping,
    #[error("option `load_headers`: {0}")]
    Zone(String),
    #[error("option `load_headers`: remove `timezone`, because the option `time_zone` replaces it")]
    TwoZones,
    #[error(
        "option `sort_by`: Doris sorts a CDC table by its unique key; list the key columns in \
         `key`, in the order that you want"
    )]
    SortedChanges,
    #[error(
        "option `load_headers`: remove `{name}`, which does not work with `key`, `deleted` or \
         `version`: {instead}"
    )]
    NotForChanges {
        name: &'static str,
        instead: &'static str,
    },
}
