//! Gives an offset to each time that lacks one. ClickHouse would read it in the zone of its column
//! or of the server.

use weir_sdk::formats::{Number, Value, json};
use weir_sdk::schema::Clock;
use weir_sdk::schema::table::has_first_rules;
use weir_table::model::{Column, Domain, Scalar, Spelling};
use weir_table::time::Shape;
use weir_table::zone::{TableZone, ZoneOption, is_utc};

const NO_JSON: &str = "the sink can apply a time zone to the times in a nested value only if that \
                       value is JSON; convert it in a `map` step";

/// A value as JSON, or `None` if it can stay as it is. An error is the reason for rejecting the
/// record.
type Rewritten = Result<Option<String>, weir_table::Misfit>;

pub(crate) struct Times {
    zone: TableZone,
    is_set: bool,
    is_server_utc: bool,
}

impl Times {
    /// `server` is the name of the server's zone.
    pub(crate) fn new(option: &ZoneOption, server: Option<&str>) -> Self {
        Self {
            zone: option.at_server(server),
            is_set: *option != ZoneOption::Unset,
            is_server_utc: server.is_some_and(is_utc),
        }
    }

    /// Whether both the server and the sink use UTC.
    pub(crate) fn are_utc(&self) -> bool {
        self.is_server_utc && self.zone.is_utc()
    }

    /// Whether a column has timestamps that the server would not read in the sink's zone.
    pub(crate) fn are_needed_for(&self, column: &Column) -> bool {
        // The only quoted text in the type of a timestamp is its zone.
        let mut zones = column.sql.split('\'').skip(1).step_by(2);
        let is_read_right = self.are_utc() && (!self.is_set || zones.all(is_utc));
        !is_read_right && column.domain.contains(&is_timestamp)
    }

    /// Returns the value with an offset in each of its timestamps.
    pub(crate) fn with_offsets(&self, column: &Column, value: &Value<'_>) -> Rewritten {
        let text: &str = match value {
            _ if !self.is_set && has_first_rules() => return Ok(None),
            Value::Text(text) if !text.is_empty() => text,
            Value::Nested(text) => text,
            _ => return Ok(None),
        };
        let bytes = text.as_bytes();
        match &column.domain {
            domain if !domain.contains(&is_timestamp) => Ok(None),
            Domain::Single(_) => self.timestamp(bytes),
            Domain::List(item) if let Ok(items) = json::items(bytes) => {
                self.nested(text, items.map(|written| (Some(&**item), written)))
            }
            Domain::Map(item) if let Ok(members) = json::members(bytes) => {
                self.nested(text, members.map(|(_, written)| (Some(&**item), written)))
            }
            Domain::Struct(parts) if let Ok(members) = json::members(bytes) => {
                let part = |name: &str| parts.iter().find(|part| part.name == name);
                self.nested(text, members.map(|(name, written)| (part(&name), written)))
            }
            Domain::Struct(parts) if let Ok(items) = json::items(bytes) => {
                self.nested(text, parts.iter().map(Some).zip(items))
            }
            _ => self.zone.require().and(Err(NO_JSON.into())),
        }
    }

    fn timestamp(&self, text: &[u8]) -> Rewritten {
        let shape = Shape::of(Clock::Utc, 9, true, Spelling::default());
        if Number::parse(text.trim_ascii()).is_some() || shape.has_offset(text) != Some(false) {
            return Ok(None);
        }
        let mut instant = Vec::new();
        shape.write_instant(text, &self.zone, &mut instant)?;
        Ok(Some(format!("\"{}\"", String::from_utf8_lossy(&instant))))
    }

    /// Rewrites the `parts` of the JSON text `whole`. Each has its column, if there is one.
    fn nested<'a>(
        &self,
        whole: &str,
        parts: impl Iterator<Item = (Option<&'a Column>, &'a str)>,
    ) -> Rewritten {
        let mut rewritten = String::new();
        let mut copied = 0;
        for (column, written) in parts {
            if let Some((column, value)) = column.zip(json::value(written))
                && let Some(new) = self.with_offsets(column, &value)?
            {
                let place = json::range_in(whole.as_bytes(), written);
                rewritten += whole.get(copied..place.start).unwrap_or_default();
                rewritten += &new;
                copied = place.end;
            }
        }
        Ok((copied > 0).then(|| rewritten + whole.get(copied..).unwrap_or_default()))
    }
}

fn is_timestamp(scalar: Scalar) -> bool {
    matches!(scalar, Scalar::Time(Clock::Utc, _))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kind::column;

    #[test]
    fn each_time_without_an_offset_gets_one_at_any_depth() -> Result<(), weir_table::Misfit> {
        let east = Times::new(&ZoneOption::Server, Some("+08:00"));
        let unset = Times::new(&ZoneOption::Unset, Some("+08:00"));
        for (sql, written, expected) in [
            (
                "DateTime",
                r#""2026-03-01 12:00:00""#,
                Some(r#""2026-03-01T04:00:00+00:00""#),
            ),
            ("DateTime", r#""2026-03-01T12:00:00Z""#, None),
            ("DateTime", "1772366400", None),
            (
                "Array(Tuple(n Int8, at DateTime))",
                r#"[{"n":1,"at":"2026-03-01"},{"at":null}]"#,
                Some(r#"[{"n":1,"at":"2026-02-28T16:00:00+00:00"},{"at":null}]"#),
            ),
        ] {
            let (column, value) = (column("c", sql), json::value(written).ok_or(written)?);
            assert!(east.are_needed_for(&column));
            assert_eq!(east.with_offsets(&column, &value)?.as_deref(), expected);
            assert_eq!(
                unset.with_offsets(&column, &value).is_err(),
                expected.is_some()
            );
        }
        Ok(())
    }
}
