//! The options that the host adds to the config of every table sink. The doc comments of their
//! fields appear in the sink's JSON Schema, where users read them.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Deserialize;
use serde_json::{Map, Value};
use weir_contract::Error;
use weir_contract::error::refused;
use weir_table::bytes::Spelling;

/// The hints with which the checks of a pipeline treat a table sink like a shipped one.
const HINTS: [&str; 2] = ["x-weir-needs-fields", "x-weir-checks-replay"];

/// The options for tables in a sink's config.
#[derive(Clone, Deserialize, JsonSchema)]
pub struct TableOptions {
    /// How the sink writes rows. append: add a row for each record. upsert: insert, update or
    /// delete by `key`.
    #[serde(default)]
    mode: Mode,
    #[serde(flatten)]
    pub(crate) shared: weir_table::TableOptions,
    /// How the values for binary columns are encoded. The default is base64. text: the column gets
    /// the bytes of the text.
    pub(crate) binary: Option<Spelling>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, serde::Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Mode {
    #[default]
    Append,
    Upsert,
}

impl TableOptions {
    /// Reads and checks the options in a sink's config. Also returns the config without them.
    pub fn take_from(config: &str) -> Result<(Self, String), Error> {
        let mut options: Self = serde_json::from_str(config).map_err(refused)?;
        options.shared.complete(options.mode == Mode::Upsert)?;
        let mut rest: Map<String, Value> = serde_json::from_str(config).map_err(refused)?;
        let own = properties();
        rest.retain(|name, _| !own.contains_key(name));
        Ok((options, Value::Object(rest).to_string()))
    }

    /// Describes a table sink's table for reading its rows back.
    pub fn stored(&self, table: &crate::TableDefinition) -> weir_contract::stored::StoredTable {
        let zone = self.shared.time_zone.at_server(table.time_zone.as_deref());
        table.model().stored(table.name.clone(), zone.known())
    }

    /// Whether the table has one row for each key.
    pub fn is_keyed(&self) -> bool {
        self.shared.keys.is_keyed
    }

    /// Whether the table has one row for each key, and follows deletes.
    pub fn keeps_copy(&self) -> bool {
        self.shared.keys.deleted.field().is_some()
    }

    /// Whether the host may create or alter the table.
    pub fn follows(&self) -> bool {
        self.shared.ddl.are_set() || self.shared.model.widen
    }

    /// Whether the schemas must have the records' key, because no option names it.
    pub fn wants_keys(&self) -> bool {
        self.shared.keys.is_keyed && self.shared.keys.key.is_empty()
    }
}

/// Adds the options for tables to a sink's config schema. Fails if the sink has one of their names.
pub fn add_options_to_schema(schema: &mut Map<String, Value>) -> Result<(), String> {
    for hint in HINTS {
        schema.insert(hint.to_owned(), true.into());
    }
    let all = schema.entry("properties").or_insert(Map::new().into());
    let all = all
        .as_object_mut()
        .ok_or("its config-schema has invalid `properties`")?;
    for (name, option) in properties() {
        if all.insert(name.clone(), option).is_some() {
            return Err(format!(
                "its config has the option `{name}`, which the host adds to every table sink; \
                 remove or rename the sink's own"
            ));
        }
    }
    Ok(())
}

/// The JSON Schema of each option, by its name.
fn properties() -> Map<String, Value> {
    let settings = SchemaSettings::draft2020_12().with(|it| it.inline_subschemas = true);
    let mut schema = settings
        .into_generator()
        .into_root_schema_for::<TableOptions>();
    match schema.remove("properties") {
        Some(Value::Object(all)) => all,
        _ => Map::new(),
    }
}
