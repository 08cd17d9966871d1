//! The rules for change streams (CDC), which all keyed sinks share. A change is a flat row, and
//! three configuration keys say how to apply it:
//!
//! * `key` names the columns that find its row.
//! * `deleted` names the field that marks a delete. Every record must have it. If a column takes
//!   that field, a delete is *soft*: the row stays, marked. Otherwise it is *hard*.
//! * `version` names a column. A change applies unless the stored version is greater. On a tie, the
//!   later record wins.
//!
//! Only the key and the version of a delete are used, because a source may invent its other values.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Deserializer, Serialize};

/// The configuration key `deleted`: the name of the field that marks a delete, or `false` for a
/// sink that writes each change as a plain row.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Deleted(pub Option<String>);

impl Deleted {
    /// Returns the name of the field that marks a delete, or `None` if every record is a row.
    pub fn field(&self) -> Option<&str> {
        self.0.as_deref()
    }
}

impl<'de> Deserialize<'de> for Deleted {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        match serde_json::Value::deserialize(from)? {
            serde_json::Value::Bool(false) => Ok(Self(None)),
            // Flink passes every option as a string, so the string "false" also means false.
            serde_json::Value::String(word) if word == "false" => Ok(Self(None)),
            serde_json::Value::String(field) if !field.is_empty() => Ok(Self(Some(field))),
            _ => Err(serde::de::Error::custom(
                "`deleted` takes the name of a field, such as `__deleted`, or `false`",
            )),
        }
    }
}

impl JsonSchema for Deleted {
    fn schema_name() -> Cow<'static, str> {
        "Deleted".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": ["string", "boolean"] })
    }
}

/// What a delete does to its row. Sinks store this value in their transaction handles.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Deletes {
    /// A delete removes the row.
    Hard,
    /// A delete keeps the row, and sets the column with this name to 1.
    Soft(String),
}

/// The role of a column in a change: key, version, delete marker or plain value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The column is part of the key that identifies the row.
    Key,
    /// The column holds the row's `version`.
    Version,
    /// The column holds the marker of a soft delete.
    Mark,
    /// The column holds a plain value, which a delete does not provide.
    Value,
}

impl Part {
    /// Fails if every change needs a value in a column with this role. Call this when `field` is
    /// missing or null. The error is the reason for rejecting the record.
    pub fn allow_none(self, field: &str) -> Result<(), String> {
        match self {
            Self::Key => Err(format!(
                "the field {field:?} is missing or null, but it is part of the key that \
                 identifies the row"
            )),
            Self::Version => Err(format!(
                "the field {field:?} is missing or null, but `version` needs it in every record"
            )),
            Self::Mark | Self::Value => Ok(()),
        }
    }
}

/// Reads the delete marker from `field`, the field that `deleted` names. `written` is the field's
/// raw JSON or CSV text, or `None` if the record lacks it. An error is the reason for rejecting the
/// record.
pub fn is_delete(field: &str, written: Option<&[u8]>) -> Result<bool, String> {
    let written = written.ok_or_else(|| no_mark(field))?;
    let word = if let [b'"', inside @ .., b'"'] = written {
        inside
    } else {
        written
    };
    super::model::boolean(word).ok_or_else(|| {
        format!(
            "the field {field:?} must be true or false, or 1 or 0, because `deleted` is set to \
             this field"
        )
    })
}

/// Rejects a delete whose version is the zero value of its type. Debezium invents such values, and
/// the delete would then lose against the stored row. `written` is the version's raw JSON or CSV
/// text.
pub fn check_version_of_delete(column: &str, written: &[u8]) -> Result<(), String> {
    if !weir_formats::changes::looks_invented(written) || weir_contract::schema::has_first_rules() {
        return Ok(());
    }
    Err(format!(
        "the delete has a zero in its `version` {column:?}, which is Debezium's placeholder for an \
         unknown old value, so it would not delete its row. In PostgreSQL, run `ALTER TABLE … \
         REPLICA IDENTITY FULL` at the source, or take the version from the source's `metadata`"
    ))
}

/// Refuses to replay dead letters into a table where a late change could undo a newer one. Call
/// this in each writer and probe that applies deletes.
pub fn check_replay(has_version: bool, has_soft_deletes: bool) -> Result<(), weir_contract::Error> {
    if (has_version && has_soft_deletes) || !weir_contract::context::is_replay() {
        return Ok(());
    }
    Err(weir_contract::error::refused(
        "without `version` and soft deletes, a replayed change could undo a newer one; update \
         those rows at the source instead",
    ))
}

/// Warns that the marker of soft deletes is written as 0 and 1. Call this once if the marker's
/// column holds text.
pub fn warn_of_text_mark(column: &str) {
    weir_contract::warn!(
        "the text column {column:?} gets 0 and 1, where Debezium's transform writes false and \
         true; make your queries handle both forms, or make the column a boolean"
    );
}

/// Returns the reason for rejecting a record that lacks `field`, the delete marker.
pub fn no_mark(field: &str) -> String {
    format!(
        "the field {field:?} is missing, so the record may be a delete; keep the field in each \
         `map` step, or correct `deleted`"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn false_names_no_field_also_as_a_string() {
        for (json, field) in [
            ("false", None),
            (r#""false""#, None),
            (r#""gone""#, Some("gone")),
        ] {
            assert_eq!(
                serde_json::from_str::<Deleted>(json).ok(),
                Some(Deleted(field.map(str::to_owned)))
            );
        }
    }

    #[test]
    fn only_a_plain_yes_or_no_is_a_mark() {
        for (marks, expected) in [
            (r#"true "true" 1 "1" t TRUE"#, Some(true)),
            (r#"false "False" 0 f"#, Some(false)),
            (r#"null "" 2 "d""#, None),
        ] {
            for mark in marks.split(' ') {
                assert_eq!(
                    is_delete("d", Some(mark.as_bytes())).ok(),
                    expected,
                    "{mark}"
                );
            }
        }
        assert_eq!(is_delete("d", None), Err(no_mark("d")));
    }
}
