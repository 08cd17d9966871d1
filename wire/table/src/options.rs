//! The options that every table sink has.

use schemars::JsonSchema;
use serde::Deserialize;
use weir_contract::{Error, Setup};

use crate::bytes::Spelling;
use crate::zone::ZoneOption;
use crate::{Keys, Missing, ddl, model};

/// Flatten it into a sink's config.
#[derive(Clone, Default, Deserialize, JsonSchema)]
#[expect(
    missing_docs,
    reason = "a doc comment would appear in the sink's schema"
)]
pub struct TableOptions {
    #[serde(flatten)]
    pub keys: Keys,
    #[serde(flatten)]
    pub ddl: ddl::Keys,
    #[serde(flatten)]
    pub model: model::Keys,
    #[serde(default)]
    pub time_zone: ZoneOption,
}

impl TableOptions {
    /// Checks that the options fit together. Call this exactly once, after parsing them. `is_keyed`
    /// says whether the table has one row for each key.
    pub fn complete(&mut self, is_keyed: bool) -> Result<(), Error> {
        self.keys.check(is_keyed)?;
        self.ddl.adapt(&mut self.keys);
        Ok(())
    }

    /// Whether `key`, `version` or `deleted` is set.
    pub fn takes_changes(&self) -> bool {
        let keys = &self.keys;
        !keys.key.is_empty() || keys.version.is_some() || keys.deleted.field().is_some()
    }

    /// The option `missing_fields`, as the user has written it.
    pub fn missing_fields(&self) -> Missing {
        self.ddl.missing.unwrap_or(self.keys.missing_fields)
    }

    /// Returns the options for a [`Keeper`](model::Keeper). `relation` names the table in messages.
    /// `binary` is the encoding of binary values, if the target has columns for them.
    pub fn for_keeper(
        &self,
        relation: String,
        binary: Option<Spelling>,
        setup: &Setup,
    ) -> model::Options {
        let keys = &self.keys;
        let rules = ddl::Rules {
            relation,
            is_keyed: keys.is_keyed,
            key: keys.key.clone(),
            deleted: keys.deleted.field().map(String::from),
            version: keys.version.clone(),
            columns: keys.columns.clone(),
            omit: keys.omit.clone(),
            round: keys.round.clone(),
            unknown_fields: keys.unknown_fields,
            bytes: binary,
        };
        let mut options = model::Options::new(self.ddl, self.model.clone(), rules, setup);
        options.spelling = keys.spelling();
        options
    }
}
