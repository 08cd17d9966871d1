//! What a schema says that neither its types nor its JSON keep.

use serde_json::Value as Json;

/// Debezium gives `bit varying` without a limit this length.
const ANY_LENGTH: &str = "2147483647";

/// About one field, or about the whole record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Remark {
    /// Debezium's bits, with the lowest byte first.
    Bits,
    /// The same, without the length of each value.
    VaryingBits,
    /// A struct with the well-known binary form.
    Geometry,
    /// It becomes text.
    Interval,
    /// A time of day that Debezium has moved to UTC.
    ZonedTime,
    /// MySQL's `BIGINT UNSIGNED` in a signed number.
    Unsigned,
    /// PostgreSQL's `name`.
    Name,
    /// A union of several records, which does not say its branch.
    Branches,
    /// Protobuf's extensions, which are left out.
    Extensions,
}

impl Remark {
    /// By a type's name and parameters in Kafka Connect.
    pub(super) fn of_connect(name: &str, parameters: Option<&Json>) -> Option<Self> {
        let parameter = |key: &str| {
            parameters
                .and_then(|all| all.get(key)?.as_str())
                .unwrap_or_default()
        };
        Some(match (name, parameter("__debezium.source.column.type")) {
            ("io.debezium.data.Bits", source)
                if source == "VARBIT" || parameter("length") == ANY_LENGTH =>
            {
                Self::VaryingBits
            }
            ("io.debezium.data.Bits", _) => Self::Bits,
            ("io.debezium.time.MicroDuration" | "io.debezium.time.Interval", _) => Self::Interval,
            ("io.debezium.time.ZonedTime", _) => Self::ZonedTime,
            _ if name.starts_with("io.debezium.data.geometry.") => Self::Geometry,
            ("", "NAME") => Self::Name,
            ("", source) if source.starts_with("BIGINT UNSIGNED") => Self::Unsigned,
            _ => return None,
        })
    }
}
