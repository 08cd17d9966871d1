//! Chooses the time zone of a load. Doris converts each time with a zone to it, and evaluates
//! `CURRENT_TIMESTAMP` in it.

use weir_table::zone::{TableZone, ZoneOption};

use crate::config::checked::DorisConfig;

/// The time zone of the loads into one table.
pub(crate) struct LoadZone {
    /// The zone for the times that need one.
    pub(crate) of_table: TableZone,
    /// The value of the header `timezone`. Without it, Doris before apache/doris#56365 uses
    /// Asia/Shanghai, and not the cluster's zone.
    pub(crate) header: Option<String>,
}

impl LoadZone {
    /// `cluster` is the cluster's zone, if the user may query it.
    pub(crate) fn new(config: &DorisConfig, cluster: Option<&str>, has_first_rules: bool) -> Self {
        let of_table = config.options.time_zone.at_server(cluster);
        // The first attempt may have stored a part of these records in UTC.
        let assumes_utc = has_first_rules
            && config.options.time_zone == ZoneOption::Unset
            && config.needs_definition();
        let header = match of_table.known() {
            _ if of_table.is_utc() || assumes_utc => Some("UTC".to_owned()),
            Some(zone) => Some(zone.to_string()),
            None => cluster.map(str::to_owned),
        };
        Self { of_table, header }
    }
}
