//! The time zone of a load. Doris moves each time with a zone to it, and takes `CURRENT_TIMESTAMP`
//! from it.

use weir_sdk::Error;
use weir_sdk::error::refused;
use weir_sdk::formats::time::TimeZone;

use crate::config::Config;
use crate::error::warn_once;
use crate::table::Table;

/// That of a load without the header `timezone`, before apache/doris#56365. Since then, it is the
/// cluster's.
const OLD_DEFAULT: &str = "Asia/Shanghai";
/// Days in January and July 2026, in milliseconds.
const SEASONS: [i64; 2] = [1_768_435_200_000, 1_784_073_600_000];

/// The key `time_zone`.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Choice {
    Unset,
    Cluster,
    Named(String),
}

impl Choice {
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

/// The header `timezone`. Without `time_zone`, it is the one that 0.4.0 has sent, because the
/// stored rows are in it.
pub(crate) fn of_loads<'a>(
    config: &'a Config,
    table: &Table,
    cluster: Option<&'a str>,
) -> Result<Option<&'a str>, Error> {
    let zone = match &config.time_zone {
        Choice::Named(name) => return Ok(Some(name)),
        Choice::Cluster if cluster.is_some() => return Ok(cluster),
        Choice::Cluster => {
            return Err(refused(
                "this user may not ask for the cluster's time zone; write its name in `time_zone`",
            ));
        }
        Choice::Unset => config
            .header("timezone")
            .or((config.takes_changes() || config.ddl.are_set()).then_some("UTC")),
    };
    let has_times = table.columns.iter().any(|column| column.kind.is_datetime());
    if let Some((own, cluster)) = zone
        .zip(cluster)
        .filter(|(own, cluster)| has_times && !are_alike(own, cluster))
    {
        let instead = if config.gives_header("timezone") {
            ", in place of the header `timezone`"
        } else {
            ""
        };
        warn_once(format!(
            "the sink stores the times of {} in the zone {own}, and the cluster has {cluster}. \
             Choose the zone of the table's earlier rows, with `time_zone: {own}` or `time_zone: \
             cluster`{instead}",
            config.table
        ));
    }
    Ok(zone)
}

/// Whether the zone of a load without the header depends on the version of Doris.
pub(crate) fn is_uncertain(cluster: Option<&str>) -> bool {
    !cluster.is_some_and(|cluster| are_alike(cluster, OLD_DEFAULT))
}

fn are_alike(one: &str, other: &str) -> bool {
    let offsets = |name: &str| {
        name.parse::<TimeZone>()
            .ok()
            .map(|zone| SEASONS.map(|day| zone.offset_ms(day)))
    };
    one == other || offsets(one).is_some_and(|own| offsets(other) == Some(own))
}
