//! Decides how records are sent to one definition of the table, and with which headers.
//!
//! On the *encoding path*, the `encoder` checks each value, and writes JSON. Only the loads that the
//! option `unchecked` accepts take the *pass-through path*, on which a record keeps its format.

use weir_sdk::error::refused;
use weir_sdk::formats::names::Matcher;
use weir_sdk::schema::{self, Schema};
use weir_sdk::{Batch, Error, Format, Input};
use weir_table::Mapping;
use weir_table::model::Scalar;

use crate::config::checked::DorisConfig;
use crate::config::column_list::field_names;
use crate::config::error::DorisConfigError;
use crate::encode::encoder::JsonRowEncoder;
use crate::encode::headers::{BodyFormat, columns, load_headers, named};
use crate::encode::mapping::{LoadColumn, mapping};
use crate::encode::rows::{EncodedRows, rows};
use crate::encode::zone::LoadZone;
use crate::table::catalogue::TableCatalogue;
use crate::table::definition::{DorisColumn, DorisTable, is_hidden};
use crate::table::kind::TypeShape;

/// The headers and the encoding of loads, for one definition of the table. The writer makes a new
/// plan when the table changes.
pub(crate) struct LoadPlan {
    pub(crate) headers: Vec<(String, String)>,
    /// Says which field fills which column. It is `None` if only Doris knows that.
    pub(crate) mapping: Option<Mapping<LoadColumn>>,
    /// The configuration, with the names of the CSV header in `columns` if the load lists them.
    config: DorisConfig,
    /// See [`schema::table::has_first_rules`].
    pub(crate) has_first_rules: bool,
    format: BodyFormat,
    /// The encoder for the encoding path. It is `None` if only Doris can parse the records.
    encoder: Option<JsonRowEncoder>,
    /// The CSV header of the mapping, which is empty for JSON.
    header: Option<Vec<String>>,
    /// The number of trailing CSV fields without a name.
    unnamed: usize,
}

/// Whether the configuration lets the sink tell which column each field fills.
pub(crate) fn can_encode(format: BodyFormat, config: &DorisConfig) -> bool {
    format != BodyFormat::CsvAsGiven && !config.maps_json()
}

/// Whether the header `columns` must list the names of a CSV header, although the rows are sent as
/// JSON. All files must then have that header.
pub(crate) fn lists_csv_names(header: &[String], config: &DorisConfig) -> bool {
    !config.takes_changes() && (config.uses_csv_names() || header.iter().any(|it| is_hidden(it)))
}

/// Fails if the sink cannot check all fields and values, unless the user has accepted that.
pub(crate) fn refuse_unchecked(
    format: BodyFormat,
    catalogue: &TableCatalogue,
    config: &DorisConfig,
) -> Result<(), Error> {
    let TableCatalogue { table, .. } = catalogue;
    // `_schema` reports neither the precision of a time nor the types inside a nested column.
    let lacks_details = |column: &DorisColumn| match column.kind.shape {
        TypeShape::Single(scalar) => matches!(scalar, Scalar::Time(_, 1..)),
        _ => true,
    };
    let is_unknown = table.columns.is_empty()
        || (table.storage.is_none()
            && table.columns.iter().any(lacks_details)
            && schema::table::declared().is_empty());
    let cause = if config.unchecked || schema::table::has_first_rules() {
        return Ok(());
    } else if !can_encode(format, config) {
        "Doris parses the records itself if `load_headers` has `jsonpaths`, `json_root`, \
         `column_separator`, `enclose` or `escape`. Use a `map` step or the source's CSV options \
         instead"
            .to_owned()
    } else if is_unknown && let Some(error) = &catalogue.statement_error {
        format!(
            "`SHOW CREATE TABLE {}` fails: {:.400}. Let the user run that statement, or declare \
             the table's columns in the pipeline's `types`",
            config.table, error.message
        )
    } else {
        return Ok(());
    };
    Err(refused(format!(
        "the sink cannot check the fields and values, because {cause}. To accept that Doris may \
         change or drop values without an error, set `unchecked: true`"
    )))
}

/// Checks the configuration against the input's format and CSV header, without the table's schema.
pub(crate) fn check_config(
    format: BodyFormat,
    header: &[String],
    config: &DorisConfig,
) -> Result<(), Error> {
    if config.has_rules_for_values() && !can_encode(format, config) {
        return Err(refused(DorisConfigError::ValuesWithMapping));
    }
    load_headers(config, format, header).map(drop)
}

impl LoadPlan {
    pub(crate) fn new(
        format: BodyFormat,
        header: &[String],
        catalogue: &TableCatalogue,
        config: &DorisConfig,
    ) -> Result<Self, Error> {
        let table = &catalogue.table;
        let has_first_rules = schema::table::has_first_rules();
        let zone = LoadZone::new(config, catalogue.zone.as_deref(), has_first_rules);
        let names = respell(header, table, config);
        let unnamed = match config.columns {
            Some(_) => 0,
            None => header.len() - named(header).len(),
        };
        let mut config = config.clone();
        let (mut headers, encoder) = if can_encode(format, &config) && !table.columns.is_empty() {
            if lists_csv_names(header, &config) {
                if config.columns.is_none() {
                    // Doris accepts any name in the list, so check the header against the table first.
                    let mut with_hidden = config.clone();
                    let hidden = names.iter().filter(|name| is_hidden(name)).cloned();
                    with_hidden.options.keys.omit.extend(hidden);
                    mapping(table, &with_hidden, &input(format, &names, table))?;
                }
                config.columns = columns(&config, format, &names)?;
            }
            let encoder = JsonRowEncoder::new(table, &config, &zone, has_first_rules);
            (
                load_headers(&config, BodyFormat::Json, &names)?,
                Some(encoder),
            )
        } else {
            (load_headers(&config, format, &names)?, None)
        };
        refuse_dots(&headers, table)?;
        headers.extend(zone.header.map(|zone| ("timezone".to_owned(), zone)));
        let mut plan = Self {
            headers,
            mapping: None,
            has_first_rules,
            format,
            encoder,
            header: None,
            unnamed,
            config,
        };
        plan.set_header(header, table)?;
        Ok(plan)
    }

    /// Matches the following records with the table. `header` has the names of CSV rows.
    pub(crate) fn set_header(
        &mut self,
        header: &[String],
        table: &DorisTable,
    ) -> Result<(), Error> {
        if self.header.as_deref() == Some(header) {
            return Ok(());
        }
        let config = &self.config;
        if let Some(first) = &self.header
            && (self.encoder.is_none()
                || lists_csv_names(first, config)
                || lists_csv_names(header, config))
        {
            return Err(refused(
                "a CSV file has a different header from the first file, so Doris would load its \
                 values into the wrong columns; use the same header in all files",
            ));
        }
        if !table.columns.is_empty() && !config.maps_json() {
            let listed = field_names(config.columns.as_deref().unwrap_or_default());
            let mut names = Vec::from_iter(listed.into_iter().map(str::to_owned));
            if names.is_empty() {
                names = header.to_vec();
            } else {
                names.extend(vec![String::new(); self.unnamed]);
            }
            self.mapping = Some(mapping(table, config, &input(self.format, &names, table))?);
        }
        self.header = Some(header.to_vec());
        Ok(())
    }

    /// The fields without a column that records have had since the plan was made.
    pub(crate) fn unknown_fields(&self) -> Vec<String> {
        let all = self
            .mapping
            .iter()
            .map(|it| it.unknown_fields.borrow().clone());
        all.flatten().collect()
    }

    /// Encodes a batch for the load's body, and rejects the records that do not fit. `batch.ends`
    /// must be filled in.
    pub(crate) fn rows(
        &self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<EncodedRows, Error> {
        match self.encoder.as_ref().zip(self.mapping.as_ref()) {
            Some((encoder, mapping)) => encoder.rows(mapping, schema, batch),
            None => rows(self.format, self.unnamed, batch),
        }
    }
}

/// Describes the records for the table layer. CSV rows without names have the table's columns.
fn input(format: BodyFormat, header: &[String], table: &DorisTable) -> Input {
    let columns = match header {
        [] => table.columns.iter().map(|it| it.name.clone()).collect(),
        names => names.to_vec(),
    };
    let format = if format.is_csv() {
        Format::Csv
    } else {
        Format::Json
    };
    Input { format, columns }
}

/// Replaces each name in a CSV header with the name of the column that it matches, if the two differ
/// in more than case, as they do with the option `renamed`.
fn respell(header: &[String], table: &DorisTable, config: &DorisConfig) -> Vec<String> {
    let matcher = Matcher::new(table.columns.iter().map(|column| &*column.name))
        .with_renamed(&config.options.model.renamed);
    let respell = |(name, index): (&String, Option<usize>)| {
        let is_known = table.column(name).is_some() || config.deleted() == Some(name);
        let column = index.and_then(|index| table.columns.get(index));
        column
            .filter(|_| !is_known)
            .map_or(name, |it| &it.name)
            .clone()
    };
    header
        .iter()
        .zip(matcher.pair(header))
        .map(respell)
        .collect()
}

/// Refuses a column name with a dot in the header `columns`. Since April 2025, Doris matches no
/// column to such a name, and stores NULL.
fn refuse_dots(headers: &[(String, String)], table: &DorisTable) -> Result<(), Error> {
    let mut names = headers
        .iter()
        .filter(|(key, _)| key == "columns")
        .flat_map(|(_, list)| field_names(list));
    let Some(name) = names.find(|name| {
        name.contains('.') && (table.columns.is_empty() || table.column(name).is_some())
    }) else {
        return Ok(());
    };
    if table.is_on_old_doris {
        return Ok(());
    }
    let remedy = if table.columns.is_empty() {
        "grant the user SELECT on the table"
    } else {
        "remove `columns`, and the `load_headers` that use the names of fields"
    };
    Err(refused(format!(
        "Doris would store NULL in the column {name}, because its name has a dot; rename the \
         column, or {remedy}"
    )))
}
