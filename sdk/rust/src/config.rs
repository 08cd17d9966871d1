//! Parses a sink's typed configuration, and derives its JSON Schema.

use std::ops::RangeBounds;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::Error;
use crate::error::refused;

/// A time such as `100ms`, `1h 30m` or `2 weeks`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Duration(pub String);

impl Duration {
    /// Returns the duration in whole milliseconds, or `None` if the text is not a duration, or if
    /// the result is outside `range` or does not fit `T`.
    pub fn ms<T: TryFrom<u128> + PartialOrd>(&self, range: impl RangeBounds<T>) -> Option<T> {
        self.count(1, range)
    }

    /// Like [`Duration::ms`], in whole seconds.
    pub fn seconds<T: TryFrom<u128> + PartialOrd>(&self, range: impl RangeBounds<T>) -> Option<T> {
        self.count(1000, range)
    }

    fn count<T: TryFrom<u128> + PartialOrd>(
        &self,
        unit_ms: u128,
        range: impl RangeBounds<T>,
    ) -> Option<T> {
        T::try_from(humantime::parse_duration(&self.0).ok()?.as_millis() / unit_ms)
            .ok()
            .filter(|count| range.contains(count))
    }
}

/// Parses a sink's configuration from JSON, and keeps the order of its keys.
///
/// After a failure, this parses again through a JSON value. Errors then cite no line numbers of
/// JSON that the user never wrote, and the last of two equal keys wins.
pub fn parse<C: DeserializeOwned>(json: &str) -> Result<C, Error> {
    serde_json::from_str(json)
        .or_else(|_| serde_json::from_str(json).and_then(serde_json::from_value))
        .map_err(refused)
}

/// Returns the JSON Schema of the configuration type `C`, in the form from which the host gives the
/// best error messages.
///
/// Keys keep the order of the struct's fields, and doc comments become their descriptions. An
/// `Option` may be left out, but may not be null. `#[schemars(extend("default" = null))]` hides a
/// default.
pub fn schema<C: JsonSchema>() -> String {
    let settings = SchemaSettings::draft2020_12()
        .with(|all| all.inline_subschemas = true)
        .with_transform(RecursiveTransform(simplify));
    let [mut schema, order] = [settings.clone(), settings.for_serialize()]
        .map(|each| each.into_generator().into_root_schema_for::<C>());
    // The type's own name and comment are for programmers.
    schema.remove("description");
    if schema.get("title").and_then(Value::as_str) == Some(&C::schema_name()) {
        schema.remove("title");
    }
    ordered(schema.as_value(), order.as_value(), &[])
}

fn simplify(schema: &mut Schema) {
    let Some(schema) = schema.as_object_mut() else {
        return;
    };
    if let Some([Value::Object(some), none]) = schema
        .get("anyOf")
        .and_then(Value::as_array)
        .map(Vec::as_slice)
        && none["type"] == "null"
    {
        let outer = std::mem::replace(schema, some.clone());
        schema.extend(outer.into_iter().filter(|(keyword, _)| keyword != "anyOf"));
    }
    let variants = schema.get("oneOf").and_then(Value::as_array);
    if let Some(words) =
        variants.and_then(|all| all.iter().map(|one| one.get("const").cloned()).collect())
    {
        schema.remove("oneOf");
        schema.insert("enum".into(), words);
    }
    // Formats such as `uint32` are not part of JSON Schema.
    let is_number = schema
        .get("type")
        .map(|all| all.get(0).unwrap_or(all))
        .is_some_and(|one| one == "integer" || one == "number");
    schema.retain(|keyword, value| {
        match (keyword.as_str(), &mut *value) {
            ("default", Value::Null) => return false,
            ("format", _) => return !is_number,
            ("type", Value::Array(types))
                if types.len() == 2 && types.ends_with(&["null".into()]) =>
            {
                *value = types.remove(0)
            }
            ("enum", Value::Array(words)) => words.retain(|word| !word.is_null()),
            ("description", Value::String(text)) => {
                *text = text.split_whitespace().collect::<Vec<_>>().join(" ")
            }
            _ => {}
        }
        true
    });
}

/// Writes JSON with the keys of `first` first. `order` is the same place in the schema for
/// serialising, whose `required` lists all fields in order. serde_json's `preserve_order` is no
/// option: it would change the JSON of every plugin, and make each import random numbers.
fn ordered(value: &Value, order: &Value, first: &[Value]) -> String {
    let Value::Object(object) = value else {
        return value.to_string();
    };
    let fields = order["required"].as_array().map_or(&[][..], Vec::as_slice);
    let first = || {
        first
            .iter()
            .filter_map(|key| object.get_key_value(key.as_str()?))
    };
    let entries = first()
        .chain(
            object
                .iter()
                .filter(|(key, _)| first().all(|(done, _)| done != *key)),
        )
        .map(|(key, value)| {
            format!(
                "{}:{}",
                Value::from(key.as_str()),
                ordered(
                    value,
                    &order[key],
                    if key == "properties" { fields } else { &[] }
                )
            )
        });
    format!("{{{}}}", entries.collect::<Vec<_>>().join(","))
}

#[cfg(test)]
#[expect(dead_code, reason = "only the schema of these types is used")]
mod tests {
    #[derive(schemars::JsonSchema)]
    struct Config {
        /// Two
        /// lines.
        size: Option<u32>,
        /// How.
        mode: Option<Mode>,
    }

    #[derive(schemars::JsonSchema)]
    enum Mode {
        /// One.
        A,
        /// Another.
        B,
    }

    #[test]
    fn a_duration_must_fit_its_range_and_its_type() {
        let ms = |text: &str| super::Duration(text.into()).ms::<i32>(1000..);
        assert_eq!(
            ["1s", "1h 30m", "999ms", "25d", "10", ""].map(ms),
            [Some(1000), Some(5_400_000), None, None, None, None]
        );
        assert_eq!(
            super::Duration("2 weeks".into()).seconds::<u32>(1..),
            Some(1_209_600)
        );
    }

    #[test]
    fn keys_keep_their_order_and_take_no_null() {
        let keys = r#"{"size":{"description":"Two lines.","minimum":0,"type":"integer"},"mode":{"description":"How.","enum":["A","B"]}}"#;
        let expected = format!(
            r#"{{"$schema":"https://json-schema.org/draft/2020-12/schema","properties":{keys},"type":"object"}}"#
        );
        assert_eq!(super::schema::<Config>(), expected);
    }
}
