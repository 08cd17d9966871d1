//! What a sink's config says about its table.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use weir_formats::names::bare;

use super::Spelling;
use crate::schema::{Column, Schema};
use crate::table::ddl::{self, Rules};
use crate::{Format, Setup};

const DEAD_LETTER_SINK: &str = "dead_letter";

/// Flatten it into a sink's config, beside [`ddl::Keys`].
#[derive(Clone, Default, Deserialize, JsonSchema)]
pub struct Keys {
    /// Widen a column for the records' types, if that loses nothing and does not rewrite the table.
    /// See docs/types.md.
    #[serde(default)]
    pub widen: bool,
    /// Lets a field fill a column of another name, such as after a rename at the source.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "customer": "buyer" }]))]
    pub renamed: BTreeMap<String, String>,
    /// Whether a record may lack a field whose type is not `required`.
    #[serde(skip)]
    pub(in crate::table) allows_optional: bool,
    /// Whether it may lack one that its source's schema does not have.
    #[serde(skip)]
    pub(in crate::table) allows_older: bool,
}

impl Keys {
    /// Lets an optional field be missing, unless the config has `missing_fields`.
    pub fn adapt(&mut self, setup: &Setup) {
        let written = serde_json::from_str::<BTreeMap<String, IgnoredAny>>(&setup.config);
        self.allows_optional = written.is_ok_and(|keys| !keys.contains_key("missing_fields"));
        self.allows_older = self.allows_optional && crate::schema::table::declared().is_empty();
    }
}

/// All that [`compare`](super::compare) and a [`Keeper`](super::Keeper) need of a config.
#[derive(Default)]
#[non_exhaustive]
pub struct Options {
    /// `create` and `add_columns`.
    pub ddl: ddl::Keys,
    /// `widen` and `renamed`.
    pub keys: Keys,
    /// The keys about columns.
    pub rules: Rules,
    /// The keys about values.
    pub spelling: Spelling,
    /// The fields whose types no source vouches for.
    pub declared: Vec<String>,
    /// The CSV header of the setup.
    pub header: Option<Vec<String>>,
    /// Whether a new table has a key for sorting, although it keeps each record.
    pub sorts_by_key: bool,
    /// Whether the target parses the records itself, so that each field needs the name of its
    /// column.
    pub sends_records: bool,
    /// Whether records are decided before the sink sees them.
    pub is_deferred: bool,
    /// Whether the records are dead letters. Most lack the rarer keys, so their table may lack
    /// those, too.
    pub(in crate::table) takes_letters: bool,
    /// For a released sink, which matches only CSV headers.
    pub(in crate::table) needs_exact_names: bool,
}

impl Options {
    /// With the pipeline's `types` as the declared ones.
    pub fn new(ddl: ddl::Keys, keys: Keys, rules: Rules, setup: &Setup) -> Self {
        let header = (setup.input.format == Format::Csv).then(|| setup.input.columns.clone());
        let takes_letters = setup.sink == DEAD_LETTER_SINK;
        Self {
            ddl,
            keys,
            rules,
            header,
            declared: crate::schema::table::declared(),
            takes_letters,
            ..Self::default()
        }
    }

    /// Whether the table follows the records. If not, a record that does not fit is rejected, and
    /// stops nothing.
    pub fn follows(&self) -> bool {
        self.ddl.are_set() || self.keys.widen
    }

    pub(super) fn is_declared(&self, field: &str) -> bool {
        self.declared.iter().any(|name| name == field)
            || self.header.is_some() && self.declared.iter().any(|name| bare(name) == bare(field))
    }

    /// The schema's fields that can fill a column, each with the name that the config gives that
    /// column.
    pub(super) fn fields<'a>(&'a self, schema: &'a Schema) -> Vec<(&'a str, &'a Column)> {
        let Rules {
            columns,
            deleted,
            omit,
            ..
        } = &self.rules;
        let named = schema.columns().iter().filter_map(|field| {
            match columns.iter().find(|(_, from)| **from == field.name) {
                // A column for the mark would make deletes soft.
                None if deleted.as_ref() == Some(&field.name) => None,
                mapped => Some((mapped.map_or(&field.name, |(column, _)| column), field)),
            }
        });
        named
            .filter(|(column, _)| !omit.contains(column))
            .map(|(column, field)| (column.as_str(), field))
            .collect()
    }
}
