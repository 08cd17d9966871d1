//! Reads hints: the `x-weir-*` keywords with which a sink's config schema says what its keys mean.
//! Checks that span a pipeline use hints, so the host needs to know no sink by name. wit/README.md
//! describes each hint.

use serde::de::DeserializeOwned;

use crate::Catalog;
use crate::catalog::PluginFacts;
use crate::node::YamlNode;

/// A keyword at the top level of a plugin's config schema, read into a Rust type. The host ignores
/// a hint that it cannot deserialize.
pub trait Hint: DeserializeOwned {
    /// The hint's keyword in the schema, such as `x-weir-reach`.
    const KEYWORD: &str;

    /// Reads this hint from a plugin's config schema.
    fn of(plugin: &dyn PluginFacts) -> Option<Self> {
        Self::deserialize(plugin.config_schema().get(Self::KEYWORD)?).ok()
    }
}

/// Reads a hint of the plugin that a sink's mapping names in its key `plugin`.
pub(crate) fn of_sink<H: Hint>(sink: &YamlNode, catalog: &dyn Catalog) -> Option<H> {
    H::of(catalog.usable(sink.text_of("plugin")?)?)
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};
    use weir_engine::{Grants, MissingGrant};
    use weir_records::Guarantee;

    use super::*;

    /// A fake plugin with a config schema.
    struct Sink(Value);

    impl PluginFacts for Sink {
        fn digest(&self) -> weir_protocol::Hash {
            weir_protocol::Hash::GENESIS
        }

        fn config_schema(&self) -> &Value {
            &self.0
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
    fn a_missing_or_unreadable_hint_is_ignored() {
        let template = |schema| Dated::of(&Sink(schema)).map(|hint| hint.template);
        let hinted = json!({ Dated::KEYWORD: { "template": "path" } });
        assert_eq!(template(hinted).as_deref(), Some("path"));
        assert_eq!(template(json!({})), None);
        assert_eq!(template(json!({ Dated::KEYWORD: true })), None);
    }
}
