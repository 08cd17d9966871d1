//! Reads hints: the `x-weir-*` keywords with which a sink's config schema says what its keys mean.
//! Checks that span a pipeline use hints, so the host needs to know no sink by name. wit/README.md
//! describes each hint.

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::Catalog;
use crate::catalog::PluginFacts;
use crate::node::YamlNode;

/// The hints of the sinks that were released before hints existed. This list never grows.
const RELEASED: &str = include_str!("hints/released.json");
const RELEASED_VERSIONS: [&str; 3] = ["0.1.0", "0.2.0", "0.3.0"];

/// A keyword at the top level of a plugin's config schema, read into a Rust type. The host ignores
/// a hint that it cannot deserialize.
pub trait Hint: DeserializeOwned {
    /// The hint's keyword in the schema, such as `x-weir-reach`.
    const KEYWORD: &str;

    /// Reads this hint from a plugin's config schema. For a sink that was released before hints
    /// existed, it falls back to a built-in list.
    fn of(plugin: &dyn PluginFacts) -> Option<Self> {
        let value = match plugin.config_schema().get(Self::KEYWORD) {
            Some(value) => value.clone(),
            None => released_hint(plugin, Self::KEYWORD)?,
        };
        serde_json::from_value(value).ok()
    }
}

/// Looks up a hint in [`RELEASED`], if the plugin has one of the [`RELEASED_VERSIONS`].
fn released_hint(plugin: &dyn PluginFacts, keyword: &str) -> Option<Value> {
    let (name, version) = plugin.name_and_version();
    if !RELEASED_VERSIONS.contains(&version) {
        return None;
    }
    let hints: Value = RELEASED.parse().ok()?;
    hints.get(name)?.get(keyword).cloned()
}

/// Reads a hint of the plugin that a sink's mapping names in its key `plugin`.
pub(crate) fn of_sink<H: Hint>(sink: &YamlNode, catalog: &dyn Catalog) -> Option<H> {
    H::of(catalog.facts(&sink.get("plugin")?.text()?.text)?.ok()?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use weir_engine::{Grants, MissingGrant};
    use weir_records::Guarantee;

    use super::*;

    /// A fake plugin with a name, a version and a config schema.
    struct Sink(&'static str, &'static str, Value);

    impl PluginFacts for Sink {
        fn name_and_version(&self) -> (&str, &str) {
            (self.0, self.1)
        }

        fn digest(&self) -> weir_protocol::Hash {
            weir_protocol::Hash::GENESIS
        }

        fn config_schema(&self) -> &Value {
            &self.2
        }

        fn guarantee(&self) -> Guarantee {
            Guarantee::ExactlyOnce
        }

        fn missing_grants(&self, _: &Grants) -> Vec<MissingGrant> {
            Vec::new()
        }
    }

    #[derive(serde::Deserialize)]
    struct Dated {
        template: String,
    }

    impl Hint for Dated {
        const KEYWORD: &str = "x-weir-dated-names";
    }

    #[test]
    fn only_a_released_sink_has_a_hint_without_saying_so() {
        let template = |sink: Sink| Dated::of(&sink).map(|hint| hint.template);
        assert_eq!(
            template(Sink(
                "mine",
                "1",
                json!({ Dated::KEYWORD: { "template": "path" } })
            ))
            .as_deref(),
            Some("path")
        );
        assert_eq!(
            template(Sink("file", "0.2.0", json!({}))).as_deref(),
            Some("prefix")
        );
        assert_eq!(template(Sink("file", "0.4.0", json!({}))), None);
        assert_eq!(
            template(Sink("mine", "0.3.0", json!({ Dated::KEYWORD: true }))),
            None
        );
    }
}
