//! What a sink's schema says about the meaning of its keys, for checks that span a pipeline. So the
//! host knows no sink by name. wit/README.md describes each hint.

use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Catalog;
use super::catalog::PluginFacts;
use super::node::Node;

/// The hints of the sinks that were released before hints existed. This list never grows.
const RELEASED: &str = include_str!("hints/released.json");
const RELEASED_VERSIONS: [&str; 3] = ["0.1.0", "0.2.0", "0.3.0"];

/// A keyword at the top of a config schema. The host ignores one that it cannot read.
pub trait Hint: DeserializeOwned {
    const KEYWORD: &str;

    fn of(plugin: &dyn PluginFacts) -> Option<Self> {
        let released = || {
            let (name, _) = Some(plugin.name_and_version())
                .filter(|(_, version)| RELEASED_VERSIONS.contains(version))?;
            RELEASED
                .parse::<Value>()
                .ok()?
                .get(name)?
                .get(Self::KEYWORD)
                .cloned()
        };
        serde_json::from_value(
            plugin
                .config_schema()
                .get(Self::KEYWORD)
                .cloned()
                .or_else(released)?,
        )
        .ok()
    }
}

/// The hint of the plugin that a sink's entry names.
pub(super) fn of_sink<H: Hint>(sink: &Node, catalog: &dyn Catalog) -> Option<H> {
    H::of(catalog.facts(&sink.get("plugin")?.text()?.text)?.ok()?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use weir_engine::{Grants, MissingGrant};
    use weir_records::Guarantee;

    use super::*;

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
