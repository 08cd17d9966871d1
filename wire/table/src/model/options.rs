//! The parts of a sink's configuration that the table model needs.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::IgnoredAny;
use weir_formats::changes::DELETED;
use weir_formats::names::bare;

use super::Spelling;
use crate::ddl::{self, Rules};
use weir_contract::schema::{Column, Schema};
use weir_contract::{Format, Setup};

const DEAD_LETTER_SINK: &str = "dead_letter";

/// Flatten it into a sink's config, beside [`ddl::Keys`].
#[derive(Clone, Default, Deserialize, JsonSchema)]
pub struct Keys {
    /// Widen a column when the records' types need it, if that loses no data and does not rewrite
    /// the table. See docs/reference/types.md.
    #[serde(default)]
    pub widen: bool,
    /// Write a field to a column with a different name, for example after a rename at the source.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "customer": "buyer" }]))]
    pub renamed: BTreeMap<String, String>,
    /// Whether a record may lack a field whose type is not `required`.
    #[serde(skip)]
    pub(crate) allows_optional: bool,
    /// Whether a record may lack a field that its source's schema does not have.
    #[serde(skip)]
    pub(crate) allows_older: bool,
}

impl Keys {
    /// Allows records to lack optional fields, unless the configuration sets `missing_fields`. Call
    /// this in `open`, after parsing the configuration.
    pub fn adapt(&mut self, setup: &Setup) {
        let written = serde_json::from_str::<BTreeMap<String, IgnoredAny>>(&setup.config);
        self.allows_optional = written.is_ok_and(|keys| !keys.contains_key("missing_fields"));
        self.allows_older = self.allows_optional && weir_contract::host::declared().is_empty();
    }
}

/// The settings that [`compare`](super::compare()) and a [`Keeper`](super::Keeper) need from a
/// sink's configuration.
#[derive(Default)]
#[non_exhaustive]
pub struct Options {
    /// The configuration keys `create` and `add_columns`.
    pub ddl: ddl::Keys,
    /// The configuration keys `widen` and `renamed`.
    pub keys: Keys,
    /// The configuration keys that map fields to columns, such as `key`, `columns` and `omit`.
    pub rules: Rules,
    /// The configuration keys that say how records write numbers and times.
    pub spelling: Spelling,
    /// The fields whose types the user declared. No source guarantees that their values match.
    pub declared: Vec<String>,
    /// The column names of CSV input, initially from the [`Setup`]. `None` for other formats.
    pub header: Option<Vec<String>>,
    /// Whether a new table gets a sorting key, even though it keeps every record.
    pub sorts_by_key: bool,
    /// Whether a time that arrives as a number stays a number if its column is numeric.
    pub keeps_numeric_times: bool,
    /// For a sink without the options for tables: the advice for a value that violates its type.
    pub advice_for_values: Option<&'static str>,
    /// Whether the sink is deferred: its records are decided before it sees them.
    pub is_deferred: bool,
    /// Whether only the operator can change the stored rows, so that `weir resync` cannot help.
    pub is_changed_by_hand: bool,
    /// The pipeline's name, for the commands in messages.
    pub(crate) pipeline: String,
    /// Whether the records are dead letters. Most dead letters lack the rarer fields, so their
    /// table may lack those columns, too.
    pub(crate) takes_dead_letters: bool,
}

impl Options {
    /// Creates the options. The fields in the pipeline's `types` count as declared.
    pub fn new(ddl: ddl::Keys, keys: Keys, rules: Rules, setup: &Setup) -> Self {
        let header = (setup.input.format == Format::Csv).then(|| setup.input.columns.clone());
        let takes_dead_letters = setup.sink == DEAD_LETTER_SINK;
        Self {
            ddl,
            keys,
            rules,
            header,
            declared: weir_contract::host::declared(),
            takes_dead_letters,
            ..Self::default()
        }
    }

    /// Whether the table follows the records' schema, because `create`, `add_columns` or `widen` is
    /// set. If not, a record that does not fit is rejected, and the pipeline continues.
    pub fn follows(&self) -> bool {
        self.ddl.are_set() || self.keys.widen
    }

    /// Whether the table has one row for each key, and follows deletes.
    pub fn keeps_copy(&self) -> bool {
        self.rules.is_keyed && self.rules.deleted.is_some()
    }

    /// Whether the table is a copy of the database table whose change events have this schema.
    pub(super) fn copies(&self, schema: &Schema) -> bool {
        self.keeps_copy() && schema.get(DELETED).is_some_and(|field| field.metadata)
    }

    /// The remedy for a copy that no statement can repair, as a sentence without its full stop.
    pub(super) fn resync_advice(&self) -> String {
        if self.is_changed_by_hand {
            return "To load the copy again, write a new snapshot to an empty target, in a pipeline \
                    with a new name".to_owned();
        }
        format!(
            "To load the table again from a new snapshot, run `weir resync {}`",
            self.pipeline
        )
    }

    pub(super) fn is_declared(&self, field: &str) -> bool {
        self.declared.iter().any(|name| name == field)
            || (self.header.is_some() && self.declared.iter().any(|name| bare(name) == bare(field)))
    }

    /// Returns the schema's fields that can fill a column, each with the column name that the
    /// configuration gives it.
    pub(super) fn fields<'a>(&'a self, schema: &'a Schema) -> Vec<(&'a str, &'a Column)> {
        let Rules {
            columns,
            deleted,
            omit,
            ..
        } = &self.rules;
        let named = schema.columns().iter().filter_map(|field| {
            match columns.iter().find(|(_, from)| **from == field.name) {
                // The delete marker gets no column, because that would turn hard deletes into soft
                // deletes.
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
