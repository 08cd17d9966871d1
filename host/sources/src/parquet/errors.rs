//! The error for a file that cannot be read as Parquet.

use std::fmt::Display;

use weir_records::source::SourceError;

use crate::codes;
use crate::common::errors::stop;

/// The error for the file `name`, which is damaged or uses a feature that Weir does not support.
pub(super) fn refusal(name: &str, why: impl Display) -> SourceError {
    stop(
        codes::BAD_PARQUET,
        format!("{name} cannot be read as Parquet: {why}"),
    )
}
