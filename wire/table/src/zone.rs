//! The option `time_zone`, which all table sinks share.
//!
//! A time needs a zone in two cases: it has no offset and its column holds instants, or it has an
//! offset and its column holds wall-clock times. A sink never guesses that zone.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer};
use weir_formats::time::TimeZone;

use crate::Misfit;
use weir_contract::schema::has_first_rules;
use weir_contract::schema::{Clock, Type};

const UNSET: Misfit = Misfit::without_zone(
    "the time cannot be stored without a time zone, and the server does not use UTC",
    "set `time_zone: server` to use the server's zone, or write the zone that the table's rows \
     use, such as `time_zone: UTC`",
);
const UNKNOWN: Misfit = Misfit::without_zone(
    "the time cannot be stored without a time zone, and the server does not report the name of \
     its own",
    "write the zone that the table's rows use, such as `time_zone: Europe/Berlin` or `time_zone: \
     UTC`",
);
const NO_SERVER: Misfit = Misfit::without_zone(
    "the time cannot be stored without a time zone, because it has no offset",
    "write its zone, such as `time_zone: UTC`, or keep such times as they are written with the \
     type `local_timestamp`",
);
/// The names that servers have for UTC.
const UTC_NAMES: [&str; 9] = [
    "UTC",
    "UCT",
    "GMT",
    "GMT0",
    "Universal",
    "Zulu",
    "Z",
    "+00:00",
    "-00:00",
];

/// The option `time_zone`, as the user has written it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ZoneOption {
    /// The configuration does not have the option.
    #[default]
    Unset,
    /// `server`, or Doris's word for it, `cluster`.
    Server,
    /// A name or an offset.
    Named(TimeZone),
}

/// The zone in which a sink reads and writes the times that need one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableZone {
    /// The error is the reason for stopping at a time that needs the zone.
    zone: Result<TimeZone, Misfit>,
    is_utc: bool,
}

impl ZoneOption {
    /// Returns the zone for a table on a server whose own zone has the name `server`.
    pub fn at_server(&self, server: Option<&str>) -> TableZone {
        let server = server.and_then(|name| {
            let own = is_utc(name).then(TimeZone::default);
            own.or_else(|| name.parse().ok())
        });
        TableZone::new(match (self, server) {
            (Self::Named(zone), _) => Ok(zone.clone()),
            (_, None) => Err(UNKNOWN),
            (Self::Unset, Some(zone)) if zone != TimeZone::default() => Err(UNSET),
            (Self::Unset | Self::Server, Some(zone)) => Ok(zone),
        })
    }
}

impl TableZone {
    fn new(zone: Result<TimeZone, Misfit>) -> Self {
        let is_utc = zone.as_ref().is_ok_and(|zone| is_utc(&zone.to_string()));
        Self { zone, is_utc }
    }

    /// Returns the zone for files, which have no server. `written` is the configured zone.
    pub fn of_files(written: Option<TimeZone>) -> Self {
        Self::new(written.ok_or(NO_SERVER))
    }

    /// Whether the zone is known to be UTC.
    #[inline]
    pub fn is_utc(&self) -> bool {
        self.is_utc
    }

    /// Returns the zone, if it is known.
    #[inline]
    pub fn known(&self) -> Option<&TimeZone> {
        self.zone.as_ref().ok()
    }

    /// Returns the zone for a time that needs one. An error is a reason for rejecting the record,
    /// which [`conclude`](super::faults::conclude) turns into a stop. The [first
    /// rules](has_first_rules) assume UTC.
    pub fn require(&self) -> Result<Cow<'_, TimeZone>, Misfit> {
        match &self.zone {
            Ok(zone) => Ok(Cow::Borrowed(zone)),
            Err(_) if has_first_rules() => Ok(Cow::Owned(TimeZone::default())),
            Err(why) => Err(*why),
        }
    }
}

impl Default for TableZone {
    /// UTC.
    fn default() -> Self {
        Self::new(Ok(TimeZone::default()))
    }
}

/// Whether a zone's name, such as `Etc/UTC`, stands for UTC.
pub fn is_utc(name: &str) -> bool {
    let name = name.strip_prefix("Etc/").unwrap_or(name);
    UTC_NAMES.iter().any(|utc| utc.eq_ignore_ascii_case(name))
}

/// Whether the timestamps in a field of this type are wall-clock times, which no zone may shift.
pub fn is_local(kind: &Type) -> bool {
    let has = |clock| kind.contains(&|kind| matches!(kind, Type::Time(own, _) if *own == clock));
    has(Clock::Local) && !has(Clock::Utc)
}

impl<'de> Deserialize<'de> for ZoneOption {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match String::deserialize(from)?.as_str() {
            "server" | "cluster" => Ok(Self::Server),
            name => name
                .parse()
                .map(Self::Named)
                .map_err(|why| serde::de::Error::custom(format!("option `time_zone`: {why}"))),
        }
    }
}

impl JsonSchema for ZoneOption {
    fn schema_name() -> Cow<'static, str> {
        "ZoneOption".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "description": "The time zone of times without an offset, and of columns without a \
                            zone: `server`, `UTC`, an offset, or a name such as Europe/Berlin. \
                            Without this option, a time that needs a zone stops the pipeline, \
                            unless the server uses UTC.",
            "examples": ["server", "Asia/Shanghai"],
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_option_or_a_server_in_utc_gives_a_zone() -> Result<(), serde_json::Error> {
        for (written, server, expected) in [
            (None, Some("Etc/UTC"), Ok("+00:00")),
            (None, Some("+08:00"), Err(UNSET)),
            (None, None, Err(UNKNOWN)),
            (Some("server"), Some("+08:00"), Ok("+08:00")),
            (Some("cluster"), Some("localtime"), Err(UNKNOWN)),
            (Some("-03:00"), Some("+08:00"), Ok("-03:00")),
        ] {
            let option = written.map_or(Ok(ZoneOption::Unset), |text| {
                serde_json::from_value(text.into())
            })?;
            let zone = option.at_server(server);
            let found = zone.require().map(|zone| zone.to_string());
            assert_eq!(found, expected.map(String::from), "{written:?} {server:?}");
        }
        Ok(())
    }

    #[test]
    fn a_repair_needs_no_zone() {
        let zone = TableZone::of_files(None);
        assert!(zone.require().is_err());
        weir_contract::context::set(|context| context.repair = true);
        assert!(zone.require().is_ok());
    }
}
