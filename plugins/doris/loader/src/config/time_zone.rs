//! Parses the key `time_zone`.

use weir_sdk::formats::time::TimeZone;

/// The parsed value of the key `time_zone`.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum ZoneChoice {
    Unset,
    Cluster,
    Named(String),
}

impl ZoneChoice {
    /// Parses the key `time_zone`. Returns `None` if it is neither `cluster` nor a known zone.
    pub(crate) fn of(key: Option<String>) -> Option<Self> {
        match key {
            None => Some(Self::Unset),
            Some(word) if word == "cluster" => Some(Self::Cluster),
            Some(name) => name
                .parse::<TimeZone>()
                .is_ok()
                .then_some(Self::Named(name)),
        }
    }
}
