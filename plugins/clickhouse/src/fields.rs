//! Finds the records that ClickHouse would change in silence. It drops unknown fields, stores zeros
//! for missing ones, lets integers wrap around, and cuts decimals.

use std::borrow::Cow;
use std::cell::Cell;

use weir_sdk::error::bad_data;
use weir_sdk::formats::names::Matcher;
use weir_sdk::formats::{Value, csv, json};
use weir_sdk::schema::table::has_first_rules;
use weir_sdk::schema::{Schema, Type};
use weir_sdk::table::faults::RecordFaults;
use weir_sdk::table::model::{Checker, Column, Domain, Fault, Scalar};
use weir_sdk::table::{Unknown, warn_of_dropped, zone};
use weir_sdk::{Batch, Error, Format, Framing, Input, Rejection, warn};

use crate::changes::ChangeRows;
use crate::config::{Config, Missing};
use crate::kind;
use crate::ranges::TimeRanges;
use crate::respell::{self, Respelling};
use crate::row_binary::BinaryInsert;
use crate::times::Times;

const NULL_COLLECTION: &str = "ClickHouse's arrays and maps cannot be null; to store an empty one, \
                               set `missing_fields: default`, or to keep the null, declare the \
                               field as `json` in `types` before the column is created";

/// What the sink knows about the field of one column, in one batch.
#[derive(Clone, Copy)]
struct FieldFacts {
    has_type: bool,
    /// Whether its times without an offset must get one.
    needs_offsets: bool,
}

/// A field's name and its value. The value is `None` if it is not Unicode. A CSV field also has its
/// text with the quotes.
type Field<'a, N> = (N, Option<Value<'a>>, Option<&'a [u8]>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum RowKind {
    Csv,
    Object,
    /// A JSON object that marks a delete, and so needs only its key and its version.
    Delete,
}

pub(crate) struct Fields {
    pub(crate) columns: Vec<Column>,
    matcher: Matcher,
    /// Present if the sink applies deletes.
    changes: Option<ChangeRows>,
    times: Times,
    ranges: TimeRanges,
    /// Whether the batch that was checked last has a value that needs a [`Respelling`].
    needs_respelling: Cell<bool>,
}

impl Fields {
    pub(crate) fn new(
        columns: Vec<Column>,
        changes: Option<ChangeRows>,
        times: Times,
        ranges: TimeRanges,
        config: &Config,
    ) -> Self {
        let matcher =
            Matcher::new(columns.iter().map(|column| &*column.name)).with_renamed(&config.renamed);
        Self {
            columns,
            matcher,
            changes,
            times,
            ranges,
            needs_respelling: Cell::default(),
        }
    }

    /// Gives a CSV header the spelling of the columns.
    pub(crate) fn respelled(&self, input: &Input) -> Input {
        let columns = self
            .matcher
            .pair_header(&input.columns)
            .into_iter()
            .map(|place| {
                self.columns
                    .get(place?)
                    .filter(|_| input.format == Format::Csv)
            });
        let names = columns
            .zip(&input.columns)
            .map(|(column, field)| column.map_or(field, |column| &column.name).clone());
        Input {
            format: input.format,
            columns: names.collect(),
        }
    }

    /// `names` are the fields of the first records.
    pub(crate) fn warn_of_misfit(&self, config: &Config, names: &[String]) {
        if let Err(why) = self.check_row(
            config,
            &self.facts(None),
            RowKind::Object,
            names.iter().map(|name| (name, None, None)),
        ) && !names.is_empty()
        {
            warn!("some of the first records would be rejected: {why}");
        }
    }

    /// Returns the facts for each column.
    fn facts(&self, schema: Option<&Schema>) -> Vec<FieldFacts> {
        let fields = schema.map(Schema::columns).unwrap_or_default();
        let typed = Vec::from_iter(fields.iter().filter(|field| field.kind.is_some()));
        let mut kinds: Vec<Option<&Type>> = vec![None; self.columns.len()];
        let places = self
            .matcher
            .pair(&Vec::from_iter(typed.iter().map(|it| &it.name)));
        for (field, place) in typed.iter().zip(places) {
            if let Some(kind) = place.and_then(|place| kinds.get_mut(place)) {
                *kind = field.kind.as_ref();
            }
        }
        let facts = |(column, kind): (&Column, Option<&Type>)| FieldFacts {
            has_type: kind.is_some(),
            needs_offsets: self.times.are_needed_for(column) && !kind.is_some_and(zone::is_local),
        };
        self.columns.iter().zip(kinds).map(facts).collect()
    }

    /// The records that do not fit. The input is respelled.
    pub(crate) fn check(
        &self,
        config: &Config,
        input: &Input,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        self.needs_respelling.set(self.changes.is_some());
        let facts = self.facts(schema);
        let check = |record| match record {
            None => Err("the value is null".to_owned()),
            Some(row) if input.format == Format::Csv => {
                let cells = input
                    .columns
                    .iter()
                    .zip(csv::split(row).map_while(Result::ok));
                let fields = cells.map(|(name, cell)| (name, csv::value(cell), Some(cell)));
                self.check_row(config, &facts, RowKind::Csv, fields)
            }
            Some(object) => {
                let (object, kind) = self.as_row(object)?;
                let fields = json::members(&object)?;
                let fields = fields.map(|(name, written)| (name, json::value(written), None));
                self.check_row(config, &facts, kind, fields)
            }
        };
        Ok(Vec::from_iter(batch.values()?.filter_map(
            |(index, record)| {
                Some(Rejection {
                    index,
                    reason: check(record).err()?,
                })
            },
        )))
    }

    /// Rewrites the values of a batch that [`Fields::check`] has just accepted. Returns `None` if
    /// ClickHouse reads them correctly as they are.
    pub(crate) fn respelled_values(
        &self,
        input: &Input,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<Option<weir_sdk::Column>, Error> {
        if !self.needs_respelling.get() {
            return Ok(None);
        }
        let facts = self.facts(schema);
        let places = Vec::from_iter(input.columns.iter().map(|name| self.matcher.exact(name)));
        let mut bytes = Vec::new();
        let mut ends = Vec::new();
        for (_, record) in batch.values()? {
            let record = record.unwrap_or_default();
            if input.format == Format::Csv {
                respell::csv_row(
                    record,
                    |index, value, cell| {
                        self.respelling(&facts, (*places.get(index)?)?, value, Some(cell))
                            .ok()?
                    },
                    &mut bytes,
                );
            } else {
                let (record, _) = self.as_row(record).map_err(bad_data)?;
                respell::object(
                    &record,
                    |name, value| {
                        self.respelling(&facts, self.matcher.exact(name)?, value, None)
                            .ok()?
                    },
                    &mut bytes,
                );
            }
            bytes.extend((batch.framing == Framing::LineFeed).then_some(b'\n'));
            ends.push(bytes.len() as u32);
        }
        Ok(Some(weir_sdk::Column {
            bytes,
            ends,
            absent: Vec::new(),
        }))
    }

    /// Appends a batch of JSON records to `insert`. Returns `None` if it cannot take one.
    pub(crate) fn encode(&self, batch: Batch<'_>, insert: &mut BinaryInsert<'_>) -> Option<()> {
        for (_, record) in batch.values().ok()? {
            let (row, _) = self.as_row(record?).ok()?;
            insert.add(&row)?;
        }
        Some(())
    }

    /// Returns a JSON record as the row that the table gets.
    fn as_row<'a>(&self, record: &'a [u8]) -> Result<(Cow<'a, [u8]>, RowKind), String> {
        let Some(changes) = &self.changes else {
            return Ok((record.into(), RowKind::Object));
        };
        let mut row = Vec::with_capacity(record.len());
        let is_delete = changes.write(record, &mut row)?;
        Ok((
            row.into(),
            if is_delete {
                RowKind::Delete
            } else {
                RowKind::Object
            },
        ))
    }

    /// How the value for the column at `place` must be sent. An error is the reason for rejecting
    /// the record.
    fn respelling<'a>(
        &self,
        facts: &[FieldFacts],
        place: usize,
        value: &'a Value<'_>,
        cell: Option<&[u8]>,
    ) -> Result<Option<Respelling<'a>>, &'static str> {
        let Some((column, facts)) = self.columns.get(place).zip(facts.get(place)) else {
            return Ok(None);
        };
        if facts.needs_offsets
            && let Some(new) = self.times.with_offsets(column, value)?
        {
            return Ok(Some(Respelling::Times(new)));
        }
        Ok(Respelling::of(column, value, cell))
    }

    /// The server judges a value that is no Unicode.
    fn check_row<'a>(
        &self,
        config: &Config,
        facts: &[FieldFacts],
        kind: RowKind,
        fields: impl Iterator<Item = Field<'a, impl AsRef<str>>>,
    ) -> Result<(), String> {
        // `None` until the column's field appears. An empty value does not fill every column.
        let mut is_filled = vec![None; self.columns.len()];
        let mut faults = RecordFaults::default();
        for (index, (name, value, cell)) in fields.enumerate() {
            // Fields usually come in the order of the columns.
            let name = name.as_ref();
            let place = self
                .columns
                .get(index)
                .filter(|column| column.name == name)
                .map(|_| index)
                .or_else(|| self.matcher.exact(name));
            let Some((place, column)) = place.and_then(|it| Some((it, self.columns.get(it)?)))
            else {
                allow_unknown(config, name)?;
                continue;
            };
            let fills = column.domain.scalar() == Some(Scalar::Text(None))
                || !matches!(&value, Some(Value::Text(text)) if text.is_empty());
            let earlier = is_filled.get_mut(place).and_then(|it| it.replace(fills));
            if earlier.is_some() && !has_first_rules() {
                return Err(format!("the field {name:?} appears twice"));
            }
            let Some(value) = value else { continue };
            let mut is_valid = false;
            if fills {
                let has_type = facts.get(place).is_some_and(|it| it.has_type);
                let checked = check_value(config, column, &value, has_type);
                is_valid = checked.is_ok();
                faults.note(name, checked.map_err(|fault| fault.to_string()));
            }
            let respelling = self.respelling(facts, place, &value, cell);
            if matches!(respelling, Ok(Some(_))) {
                self.needs_respelling.set(true);
            }
            let as_sent = respelling.and_then(|respelling| match respelling {
                _ if !is_valid => Ok(()),
                Some(Respelling::Times(new)) => {
                    json::value(&new).map_or(Ok(()), |new| self.ranges.check(column, &new))
                }
                _ => self.ranges.check(column, &value),
            });
            if let Err(why) = as_sent {
                faults.note(name, Err(format!("column {name}: {why}")));
            }
        }
        faults.finish()?;
        let is_required = |column: &Column| {
            let finds_row = self
                .changes
                .as_ref()
                .is_some_and(|it| it.is_required(&column.name));
            let needs_value = kind != RowKind::Delete && config.missing_fields == Missing::Reject;
            column.not_null && !column.has_default && (finds_row || needs_value)
        };
        match self
            .columns
            .iter()
            .zip(is_filled)
            .find(|(column, is_filled)| *is_filled != Some(true) && is_required(column))
        {
            Some((Column { name, .. }, _)) => Err(format!(
                "the field {name:?} is missing; give its column a DEFAULT, or set \
                 `missing_fields: default`"
            )),
            None => Ok(()),
        }
    }
}

fn check_value(
    config: &Config,
    column: &Column,
    value: &Value<'_>,
    has_type: bool,
) -> Result<(), Fault> {
    let checker = Checker {
        round: &config.round,
        checks_nulls: config.missing_fields == Missing::Reject,
        checks_fields: config.unknown_fields == Unknown::Reject,
        special: Some(kind::exact),
        ..Checker::default()
    };
    let Err(fault) = checker.check(column, value) else {
        return Ok(());
    };
    let is_collection = matches!(column.domain, Domain::List(_) | Domain::Map(_));
    let is_null_collection = is_collection && *value == Value::Null;
    match (has_first_rules(), has_type) {
        (true, true) if is_null_collection && config.ddl.are_set() => Ok(()),
        (true, false) => Checker {
            special: Some(kind::lenient),
            ..checker
        }
        .check(column, value),
        _ if is_null_collection => Err(Fault {
            why: NULL_COLLECTION,
            ..fault
        }),
        _ => Err(fault),
    }
}

pub(crate) fn refusal(batch: Batch<'_>, Rejection { index, reason }: &Rejection) -> Error {
    bad_data(format!(
        "the record {} cannot be inserted: {reason}",
        batch.id(*index)
    ))
}

pub(crate) fn allow_unknown(config: &Config, name: &str) -> Result<(), String> {
    if config.unknown_fields == Unknown::Reject {
        return Err(format!(
            "the field {name:?} has no column that the sink writes; add a column, or set \
             `unknown_fields: ignore` to drop it"
        ));
    }
    warn_of_dropped(name, || "to write it, add a column".into());
    Ok(())
}
