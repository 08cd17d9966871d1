//! The sink's settings, from the `config` key.

use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    /// The folder that the counts are written to, by the name that the grant gives it.
    #[schemars(length(min = 1))]
    pub(crate) directory: String,
}
