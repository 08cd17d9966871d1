//! Decides how records are sent to one definition of the table, and with which headers.
//!
//! There are two paths. On the *pass-through path*, a record keeps its format, and the sink reads
//! only its field names. On the *encoding path*, the `encoder` parses each value, and writes JSON.
//! A load has one format, so CSV rows take the same path for a whole load.

use weir_sdk::error::refused;
use weir_sdk::formats::Value;
use weir_sdk::formats::time::Parts;
use weir_sdk::schema::{self, Schema};
use weir_sdk::{Batch, Error};

use crate::client::messages::warn_once;
use crate::config::checked::DorisConfig;
use crate::config::column_list::field_names;
use crate::config::error::DorisConfigError;
use crate::encode::csv::CsvLayout;
use crate::encode::encoder::JsonRowEncoder;
use crate::encode::headers::{BodyFormat, fields, load_headers, named};
use crate::encode::objects::JsonLineChecker;
use crate::encode::rows::{EncodedRows, ends_of, rows};
use crate::encode::zone;
use crate::table::catalogue::TableCatalogue;
use crate::table::definition::{DorisTable, is_hidden};

/// The headers and the encoding of loads, for one definition of the table. The writer makes a new
/// plan when the table changes.
pub(crate) struct LoadPlan {
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) line_checker: JsonLineChecker,
    format: BodyFormat,
    /// The encoder for the encoding path. It is `None` if only Doris knows which field fills which
    /// column.
    encoder: Option<JsonRowEncoder>,
    /// Whether all records go through the encoder. Otherwise only JSON records with a schema do.
    encodes_all: bool,
    /// The CSV header that was last checked against the table.
    header: Option<Vec<String>>,
    fields: CsvLayout,
    /// Whether the load's time zone depends on the version of Doris, because no header sets it.
    has_uncertain_zone: bool,
}

/// Whether the encoder can be used: the sink can tell which column each field fills, and the
/// configuration allows sending the records as JSON.
fn can_encode(format: BodyFormat, config: &DorisConfig) -> bool {
    match &config.columns {
        _ if config.takes_changes() => true,
        columns if format.is_csv() => columns.is_none() && !config.keeps_csv(),
        columns => !config.maps_json() && !columns.as_ref().is_some_and(|list| list.contains('=')),
    }
}

/// Whether the configuration sends all records through the encoder, whatever the table's columns
/// are.
pub(crate) fn always_encodes(format: BodyFormat, config: &DorisConfig) -> bool {
    let has_typed_cells =
        format.is_csv() && !config.lets_doris_filter() && !schema::table::declared().is_empty();
    can_encode(format, config)
        && (config.takes_changes() || config.has_rules_for_values() || has_typed_cells)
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
        let TableCatalogue {
            table,
            zone: cluster,
            ..
        } = catalogue;
        let zone = zone::for_loads(config, table, cluster.as_deref())?;
        let has_hidden = !config.takes_changes() && header.iter().any(|name| is_hidden(name));
        let has_encoder = can_encode(format, config) && !table.columns.is_empty() && !has_hidden;
        let encoder = has_encoder
            .then(|| JsonRowEncoder::new(table, config, zone, cluster.as_deref()))
            .transpose()?;
        let names = table.respell(header, config);
        let has_nested = table.columns.iter().any(|column| column.kind.is_nested())
            && !(format.is_csv() && config.lets_doris_filter());
        let encodes_all = has_encoder
            && (always_encodes(format, config)
                || has_nested
                || names.iter().any(|name| name.contains('.')));
        let mut headers = load_headers(
            config,
            if encodes_all {
                BodyFormat::Json
            } else {
                format
            },
            &names,
        )?;
        refuse_dots(&headers, table)?;
        if let Some(zone) = zone
            && !config.gives_header("timezone")
        {
            headers.push(("timezone".to_owned(), zone.to_owned()));
        }
        let mut plan = Self {
            headers,
            line_checker: JsonLineChecker::new(
                table.known_names(format, config),
                config.unknown_fields,
            ),
            format,
            encoder,
            encodes_all,
            header: None,
            fields: fields(&names, config, table),
            has_uncertain_zone: zone.is_none() && zone::is_uncertain(cluster.as_deref()),
        };
        if !encodes_all {
            plan.set_header(header, table, config)?;
        }
        Ok(plan)
    }

    /// Checks the header of the following CSV rows against the table, and passes it to the encoder.
    pub(crate) fn set_header(
        &mut self,
        header: &[String],
        table: &DorisTable,
        config: &DorisConfig,
    ) -> Result<(), Error> {
        if !self.format.is_csv() || self.header.as_deref() == Some(header) {
            return Ok(());
        }
        if self.header.is_some() && !self.encodes_all {
            return Err(refused(
                "a CSV file has a different header from the first file, so Doris would load its \
                 values into the wrong columns; use the same header in all files",
            ));
        }
        let listed = field_names(config.columns.as_deref().unwrap_or_default());
        let names = match header {
            _ if !listed.is_empty() => listed.into_iter().map(str::to_owned).collect(),
            [] if !config.takes_changes() => table
                .columns
                .iter()
                .map(|column| column.name.clone())
                .collect(),
            _ => table.respell(header, config),
        };
        table.check_names(self.format, named(&names), config)?;
        if let Some(encoder) = &mut self.encoder {
            encoder.set_header(&names)?;
        }
        self.header = Some(header.to_vec());
        Ok(())
    }

    /// Encodes a batch for the load's body, and rejects the records that do not fit.
    pub(crate) fn rows<'a>(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'a>,
    ) -> Result<EncodedRows<'a>, Error> {
        let is_json = !self.format.is_csv();
        let mut rows = match &mut self.encoder {
            Some(encoder) if self.encodes_all || (is_json && schema.is_some()) => encoder.rows(
                schema,
                Batch {
                    ends: &ends_of(batch),
                    ..batch
                },
            )?,
            _ => rows(self.format, &self.fields, batch)?,
        };
        if is_json {
            rows.reject_lines(self.line_checker.check(&rows.bytes))?;
        }
        Ok(rows)
    }

    /// Warns about values in the batch's first record that Doris would silently change.
    pub(crate) fn sample(&self, schema: Option<&Schema>, batch: Batch<'_>) {
        let Some(encoder) = &self.encoder else { return };
        let end = batch
            .ends
            .first()
            .map(|end| *end as usize)
            .or_else(|| batch.bytes.iter().position(|byte| *byte == b'\n'));
        let is_fast = !self.encodes_all && schema.is_none();
        let first_record = batch
            .bytes
            .get(..end.unwrap_or_default())
            .unwrap_or_default();
        for (column, value) in encoder.sample(first_record, is_fast) {
            let name = &column.name;
            match value {
                Value::Boolean(_) if is_fast && !column.is_non_text() && !name.is_empty() => {
                    warn_once(format!(
                        "Doris stores true and false as 1 and 0 in the text column {name}; set \
                         `exact: true` to store the words instead"
                    ));
                }
                Value::Text(text)
                    if self.has_uncertain_zone && column.kind.is_datetime() && has_zone(&text) =>
                {
                    warn_once(format!(
                        "the times for the column {name} have a time zone, and Doris converts \
                         them to Asia/Shanghai or to the cluster's zone, depending on its \
                         version. Choose the time zone, for example with `time_zone: cluster`"
                    ))
                }
                _ => {}
            }
        }
    }
}

fn has_zone(text: &str) -> bool {
    Parts::parse(text.as_bytes()).is_some_and(|time| time.zone.is_some())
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
        "remove `columns`, and the `load_headers` that select or parse fields"
    };
    Err(refused(format!(
        "Doris would store NULL in the column {name}, because its name has a dot; rename the \
         column, or {remedy}"
    )))
}
