//! The sink's validated configuration, which is built once, when the sink opens.
//!
//! The host has already validated the JSON against the schema. This module checks the rules that a
//! schema cannot express.

use std::collections::BTreeMap;

use weir_sdk::http::Endpoint;
use weir_table::zone::ZoneOption;
use weir_table::{Missing, TableOptions, Unknown};

use crate::config::endpoint;
use crate::config::error::DorisConfigError;
use crate::config::headers::load_headers;
use crate::config::headers::{NOT_FOR_CHANGES, check_value};
use crate::config::keys::{Compression, Keys, LONGEST_LOAD_TIMEOUT, LONGEST_PREPARED_LIFETIME};
use crate::config::layout::TableLayout;

/// The lower bound in seconds for the default of `load_timeout`. It is generous because an epoch
/// stays open beyond its checkpoint interval while the previous epoch cannot be committed.
pub(crate) const SHORTEST_LOAD_TIMEOUT: u32 = 600;
/// The validated configuration of a Doris sink. [`Keys`] documents each key for users.
#[derive(Clone)]
pub(crate) struct DorisConfig {
    /// The front ends of the cluster. There is at least one.
    pub(crate) fe: Vec<Endpoint>,
    /// The back ends to use without asking a front end. The list is usually empty.
    pub(crate) be: Vec<Endpoint>,
    /// Maps the `host:port` under which a server is registered in Doris to the address to use.
    pub(crate) addresses: BTreeMap<String, Endpoint>,
    pub(crate) database: String,
    pub(crate) table: String,
    /// The value of the `Authorization` header. It is sent to front ends and their redirect
    /// targets, and never shown in messages.
    pub(crate) authorization: String,
    pub(crate) columns: Option<String>,
    pub(crate) options: TableOptions,
    pub(crate) create_database: bool,
    pub(crate) layout: TableLayout,
    pub(crate) unchecked: bool,
    pub(crate) reads_escaped_quotes: bool,
    pub(crate) compression: Compression,
    pub(crate) load_headers: Vec<(String, String)>,
    pub(crate) strict: bool,
    pub(crate) max_filter_ratio: f64,
    pub(crate) load_timeout_s: u32,
    pub(crate) connect_timeout_ms: u64,
    pub(crate) request_timeout_ms: u64,
    pub(crate) settle_ms: u32,
    pub(crate) prepared_lifetime_s: u32,
    pub(crate) labels_kept_s: u32,
    pub(super) cluster: Option<String>,
}

impl DorisConfig {
    #[cfg(test)]
    pub(crate) fn parse(json: &str) -> Result<Self, DorisConfigError> {
        Self::check(serde_json::from_str(json)?)
    }

    /// Validates the keys as the user wrote them, and fills in the defaults that depend on other
    /// keys.
    pub(crate) fn check(raw: Keys) -> Result<Self, DorisConfigError> {
        check_single_keys(&raw)?;
        let mut options = raw.options;
        let completed = options.complete(options.takes_changes());
        completed.map_err(|error| DorisConfigError::TableOptions(error.message))?;
        let mut config = Self {
            fe: endpoints("fe", &raw.fe)?,
            be: endpoints("be", &raw.be)?,
            addresses: addresses(&raw.addresses)?,
            authorization: basic(&raw.user, &raw.password),
            load_headers: load_headers(raw.load_headers)?,
            database: raw.database,
            table: raw.table,
            columns: raw.columns,
            create_database: options.ddl.create && raw.create_database,
            options,
            layout: TableLayout {
                partition_by: raw.partition_by,
                distribute_by: raw.distribute_by,
                buckets: raw.buckets,
                sort_by: raw.sort_by,
                nested_columns: raw.nested_columns,
                variant_columns: raw.variant_columns,
                properties: raw.table_properties,
            },
            unchecked: raw.unchecked,
            reads_escaped_quotes: raw.reads_escaped_quotes,
            compression: raw.compression,
            strict: raw.strict,
            max_filter_ratio: raw.max_filter_ratio,
            load_timeout_s: raw
                .load_timeout
                .unwrap_or_else(|| default_load_timeout(raw.prepared_lifetime)),
            connect_timeout_ms: u64::from(raw.connect_timeout) * 1_000,
            request_timeout_ms: u64::from(raw.request_timeout) * 1_000,
            settle_ms: raw.settle.saturating_mul(1_000),
            prepared_lifetime_s: raw.prepared_lifetime,
            labels_kept_s: raw.labels_kept,
            cluster: raw.cluster,
        };
        config.take_zone_headers()?;
        config.check_together()?;
        Ok(config)
    }

    /// Refuses combinations of keys that exclude each other.
    fn check_together(&self) -> Result<(), DorisConfigError> {
        if self.options.ddl.are_set() && (self.columns.is_some() || self.maps_json()) {
            return Err(DorisConfigError::DdlWithMapping);
        }
        self.check_headers_of_changes()?;
        if self.takes_changes() && !self.layout.sort_by.is_empty() {
            return Err(DorisConfigError::SortedChanges);
        }
        Ok(())
    }

    /// Whether the records are a change stream: upserts and deletes of rows by key.
    pub(crate) fn takes_changes(&self) -> bool {
        self.options.takes_changes()
    }

    /// The name of the field that marks a record as a delete.
    pub(crate) fn deleted(&self) -> Option<&str> {
        self.options.keys.deleted.field()
    }

    /// Whether the configuration needs the table's own definition, for which the records' types
    /// cannot stand in.
    pub(crate) fn needs_definition(&self) -> bool {
        self.takes_changes() || self.options.ddl.are_set()
    }

    /// Whether a key is set that only works if the sink parses each value of a record.
    pub(crate) fn has_rules_for_values(&self) -> bool {
        let options = &self.options;
        !options.model.renamed.is_empty()
            || !options.keys.omit.is_empty()
            || options.missing_fields() == Missing::SetNull
            || self.has_spelling()
    }

    /// What happens to a field without a column. The [first
    /// rules](weir_sdk::schema::table::has_first_rules) let Doris drop it in a plain load.
    pub(crate) fn unknown_fields_by(&self, has_first_rules: bool) -> Unknown {
        if has_first_rules && self.deleted().is_none() && !self.options.ddl.are_set() {
            Unknown::Ignore
        } else {
            self.options.keys.unknown_fields
        }
    }

    /// Whether a key says how the input writes times, dates or decimal numbers.
    pub(crate) fn has_spelling(&self) -> bool {
        let keys = &self.options.keys;
        keys.time_unit.is_some() || keys.date_order.is_some() || keys.decimal_mark.is_some()
    }

    /// The kinds of rows that this configuration allows Doris to drop from a load.
    pub(crate) fn may_drop(&self) -> AllowedDrops {
        AllowedDrops {
            filtered: self.max_filter_ratio > 0.0,
            unselected: self.gives_header("where"),
        }
    }
}

// These methods say what the entries of the key `load_headers` mean for the sink.
impl DorisConfig {
    /// Refuses `load_headers` that would interfere with the upserts and deletes of a change stream.
    fn check_headers_of_changes(&self) -> Result<(), DorisConfigError> {
        if !self.takes_changes() {
            return Ok(());
        }
        for &(names, instead) in NOT_FOR_CHANGES {
            if let Some(name) = names.iter().find(|name| self.gives_header(name)) {
                return Err(DorisConfigError::NotForChanges { name, instead });
            }
        }
        Ok(())
    }

    /// Whether `load_headers` has a header that depends on the names of the CSV columns, so that
    /// the header `columns` must list them.
    pub(crate) fn uses_csv_names(&self) -> bool {
        NOT_FOR_CHANGES
            .iter()
            .flat_map(|(names, _)| *names)
            .chain(&["partial_columns", "unique_key_update_mode"])
            .any(|name| self.gives_header(name))
    }

    /// Whether `load_headers` has a header of this name, ignoring case.
    pub(crate) fn gives_header(&self, name: &str) -> bool {
        self.header(name).is_some()
    }

    /// The value of a header in `load_headers`.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.load_headers
            .iter()
            .find(|(given, _)| given.eq_ignore_ascii_case(name))
            .map(|(_, value)| value.trim())
    }

    /// Turns the headers from which Doris reads a load's zone into the key `time_zone`.
    fn take_zone_headers(&mut self) -> Result<(), DorisConfigError> {
        let is_zone = |(name, _): &mut (String, String)| {
            name.eq_ignore_ascii_case("timezone") || name.eq_ignore_ascii_case("time_zone")
        };
        for (_, name) in self.load_headers.extract_if(.., is_zone) {
            let zone = ZoneOption::Named(name.trim().parse().map_err(DorisConfigError::Zone)?);
            if self.options.time_zone != ZoneOption::Unset && self.options.time_zone != zone {
                return Err(DorisConfigError::TwoZones);
            }
            self.options.time_zone = zone;
        }
        Ok(())
    }

    /// Whether loads are partial updates of the columns that each row has.
    pub(crate) fn updates_flexible_columns(&self) -> bool {
        self.has_header("unique_key_update_mode", "UPDATE_FLEXIBLE_COLUMNS")
    }

    /// Whether `load_headers` sets the header `name` to `value`, ignoring case.
    pub(crate) fn has_header(&self, name: &str, value: &str) -> bool {
        self.header(name)
            .is_some_and(|given| given.eq_ignore_ascii_case(value))
    }

    /// Whether Doris finds JSON values by paths, instead of by their keys.
    pub(crate) fn maps_json(&self) -> bool {
        self.gives_header("jsonpaths") || self.gives_header("json_root")
    }

    /// Whether loads are partial updates of the columns that the header `columns` names.
    pub(crate) fn updates_fixed_columns(&self) -> bool {
        match self.header("unique_key_update_mode") {
            Some(mode) => mode.eq_ignore_ascii_case("UPDATE_FIXED_COLUMNS"),
            None => self.has_header("partial_columns", "true"),
        }
    }
}

/// The kinds of rows that the configuration allows Doris to drop from a load.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct AllowedDrops {
    /// Whether Doris may drop rows that do not fit the table, because `max_filter_ratio` is above
    /// 0.
    pub(crate) filtered: bool,
    /// Whether Doris may drop valid rows, because `load_headers` has a `where` condition.
    pub(crate) unselected: bool,
}

/// Checks the keys whose validity depends on no other key, and that need no conversion.
fn check_single_keys(raw: &Keys) -> Result<(), DorisConfigError> {
    if raw.fe.is_empty() {
        return Err(DorisConfigError::NoFrontEnd);
    }
    for (key, value) in [
        ("database", &raw.database),
        ("table", &raw.table),
        ("user", &raw.user),
    ] {
        if value.is_empty() {
            return Err(DorisConfigError::Empty(key));
        }
    }
    if raw.user.contains(':') {
        return Err(DorisConfigError::Colon);
    }
    if endpoint::encode_segment(&raw.database) != raw.database {
        return Err(DorisConfigError::EncodedDatabase(raw.database.clone()));
    }
    if raw.prepared_lifetime > LONGEST_PREPARED_LIFETIME {
        return Err(DorisConfigError::PreparedLifetime(raw.prepared_lifetime));
    }
    if !(0.0..=1.0).contains(&raw.max_filter_ratio) {
        return Err(DorisConfigError::Ratio(raw.max_filter_ratio));
    }
    if let Some(columns) = &raw.columns {
        check_value("columns", columns)?;
    }
    if let Some(version) = &raw.options.keys.version {
        check_value("function_column.sequence_col", version)?;
    }
    Ok(())
}

/// The default limit for an open epoch. The host checks the time between two decisions only against
/// `prepared_lifetime`, so a load must not time out earlier.
fn default_load_timeout(prepared_lifetime: u32) -> u32 {
    prepared_lifetime.clamp(SHORTEST_LOAD_TIMEOUT, LONGEST_LOAD_TIMEOUT)
}

fn endpoints(key: &'static str, urls: &[String]) -> Result<Vec<Endpoint>, DorisConfigError> {
    urls.iter()
        .map(|url| endpoint::parse(url).map_err(|source| DorisConfigError::Address { key, source }))
        .collect()
}

fn addresses(
    raw: &BTreeMap<String, String>,
) -> Result<BTreeMap<String, Endpoint>, DorisConfigError> {
    let wrong = |source| DorisConfigError::Address {
        key: "addresses",
        source,
    };
    raw.iter()
        .map(|(from, to)| {
            Ok((
                endpoint::authority(from).map_err(wrong)?,
                endpoint::parse(to).map_err(wrong)?,
            ))
        })
        .collect()
}

fn basic(user: &str, password: &str) -> String {
    format!(
        "Basic {}",
        data_encoding::BASE64.encode(format!("{user}:{password}").as_bytes())
    )
}
