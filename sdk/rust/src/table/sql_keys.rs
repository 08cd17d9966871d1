//! The options that say how a SQL sink loads and commits its rows. The doc comments of these types
//! appear in each sink's JSON Schema, where users read them.

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize};

use crate::config::Duration;
use crate::{Error, Profile, Setup};
use weir_table::Keys;
use weir_table::model::Table;

/// Flatten it into a sink's config.
#[derive(Deserialize, JsonSchema)]
pub struct SqlKeys {
    /// The exact name of the table, without its schema and without quotes.
    pub table: String,
    /// How the sink writes rows. prepared: insert in prepared transactions. staged: insert through
    /// a staging table. upsert: insert, update or delete by `key`, through a staging table. If you
    /// omit this option and the server does not support prepared transactions, the sink uses
    /// staged.
    #[serde(default)]
    pub mode: Mode,
    /// For staged and upsert: accept a table with triggers. A trigger that fails or skips a row
    /// then blocks the commit until you change the trigger.
    #[serde(default)]
    pub trust_triggers: bool,
    /// How long the database keeps the label of a transaction. It must be longer than the longest
    /// outage.
    #[serde(
        rename = "labels_kept",
        default = "default_kept_s",
        deserialize_with = "kept_s"
    )]
    #[schemars(with = "String", extend("default" = "30d"))]
    pub labels_kept_s: u32,
}

impl SqlKeys {
    /// The field with the version of each change: the option `version`, or else the field that the
    /// host offers. The sink takes that offer if its table has the column, or if it creates the table.
    pub fn choose_version(
        keys: &Keys,
        creates_table: bool,
        read_table: impl FnOnce() -> Result<Table, Error>,
    ) -> Result<Option<String>, Error> {
        if keys.deleted.field().is_none() || keys.version.is_some() {
            return Ok(keys.version.clone());
        }
        crate::schema::table::take_version(|field| {
            read_table().map(|table| table.wants_version(field, creates_table))
        })
    }

    /// Switches to `mode: staged`, unless the configuration sets a `mode`. `why` names the
    /// permanent server setting that rules out prepared transactions. Each transaction's handle
    /// stores its own mode, so the choice may change between runs.
    pub fn stage_by_default(&mut self, setup: &Setup, why: &str) {
        #[derive(Deserialize)]
        struct ModeKey {
            mode: Option<Mode>,
        }
        if let Ok(ModeKey { mode: None }) = serde_json::from_str(&setup.config) {
            self.mode = Mode::Staged;
            if setup.lane == 0 {
                crate::warn!(
                    "the sink uses `mode: staged`, because {why}. That mode is also exactly once; \
                     set it in the config to turn off this warning"
                );
            }
        }
    }

    /// Returns the profile of a sink that keeps a table of [labels](super::labels).
    ///
    /// `settle_ms` stays 0, because an abort leaves a row that stops every late request. A batch of
    /// only bad records must fit into one call, so `ms_per_bad_record` limits the records in a
    /// batch.
    pub fn profile(
        &self,
        target: String,
        max_batch_bytes: u32,
        ms_per_bad_record: u32,
        setup: &Setup,
    ) -> Profile {
        Profile {
            ends: true,
            max_batch_bytes,
            max_batch_records: setup.call_limit_ms.div_ceil(ms_per_bad_record.max(1)),
            labels_kept_s: Some(self.labels_kept_s),
            ..Profile::new(target)
        }
    }
}

fn default_kept_s() -> u32 {
    30 * 24 * 3600
}

fn kept_s<'de, D: Deserializer<'de>>(from: D) -> Result<u32, D::Error> {
    let seconds = Duration::deserialize(from)?.seconds(1..);
    seconds.ok_or_else(|| {
        serde::de::Error::custom("`labels_kept` must be a time from `1s` to `136y`, such as `30d`")
    })
}

/// How a transaction holds its rows until the commit.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[expect(
    missing_docs,
    reason = "the key that has this type describes its words"
)]
pub enum Mode {
    #[default]
    Prepared,
    Staged,
    Upsert,
}
