//! Finds the records that ClickHouse would change in silence. It drops unknown fields, stores zeros
//! for missing ones, lets integers wrap around, and cuts decimals.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;

use weir_sdk::error::bad_data;
use weir_sdk::formats::names::Matcher;
use weir_sdk::formats::{Value, csv, json};
use weir_sdk::schema::Schema;
use weir_sdk::table::model::{Checker, Column, Domain, Fault, Scalar};
use weir_sdk::table::{Unknown, warn_of_dropped};
use weir_sdk::{Batch, Error, Format, Framing, Input, Rejection, warn};

use crate::changes::ChangeRows;
use crate::config::{Config, Missing};
use crate::kind;
use crate::respell::{self, Respelling};
use crate::row_binary::BinaryInsert;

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
    /// The columns whose changed values a warning has named.
    named: RefCell<BTreeSet<String>>,
    /// Whether the batch that was checked last has a value that needs a [`Respelling`].
    needs_respelling: Cell<bool>,
}

impl Fields {
    pub(crate) fn new(columns: Vec<Column>, changes: Option<ChangeRows>, config: &Config) -> Self {
        let matcher =
            Matcher::new(columns.iter().map(|column| &*column.name)).with_renamed(&config.renamed);
        Self {
            columns,
            matcher,
            changes,
            named: RefCell::default(),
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
            &[],
            RowKind::Object,
            names.iter().map(|name| (name, None)),
        ) && !names.is_empty()
        {
            warn!("some of the first records would be rejected: {why}");
        }
    }

    /// The first record that does not fit. The input is respelled.
    pub(crate) fn check(
        &self,
        config: &Config,
        input: &Input,
        schema: Option<&Schema>,
        batch: Batch<'_>,
    ) -> Result<Vec<Rejection>, Error> {
        self.needs_respelling.set(self.changes.is_some());
        let typed = schema
            .into_iter()
            .flat_map(Schema::columns)
            .filter(|field| field.kind.is_some())
            .map(|field| &field.name);
        let typed = self.matcher.pair(&Vec::from_iter(typed));
        let check = |record| match record {
            None => Err("the value is null".to_owned()),
            Some(row) if input.format == Format::Csv => self.check_row(
                config,
                &typed,
                RowKind::Csv,
                input
                    .columns
                    .iter()
                    .zip(csv::split(row).map_while(Result::ok).map(csv::value)),
            ),
            Some(object) => {
                let (object, kind) = self.as_row(object)?;
                let fields = json::members(&object)?;
                let fields = fields.map(|(name, written)| (name, json::value(written)));
                self.check_row(config, &typed, kind, fields)
            }
        };
        Ok(Vec::from_iter(batch.values()?.find_map(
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
        batch: Batch<'_>,
    ) -> Result<Option<weir_sdk::Column>, Error> {
        if !self.needs_respelling.get() {
            return Ok(None);
        }
        let column = |name: &str| self.columns.get(self.matcher.exact(name)?);
        let columns = Vec::from_iter(input.columns.iter().map(|name| column(name)));
        let mut bytes = Vec::new();
        let mut ends = Vec::new();
        for (_, record) in batch.values()? {
            let record = record.unwrap_or_default();
            if input.format == Format::Csv {
                respell::csv_row(record, columns.iter().copied(), &mut bytes);
            } else {
                let (record, _) = self.as_row(record).map_err(bad_data)?;
                respell::object(&record, column, &mut bytes);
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

    /// `typed` has the places of the fields with a type. The server judges a value that is no
    /// Unicode.
    fn check_row<'a>(
        &self,
        config: &Config,
        typed: &[Option<usize>],
        kind: RowKind,
        fields: impl Iterator<Item = (impl AsRef<str>, Option<Value<'a>>)>,
    ) -> Result<(), String> {
        let mut is_filled = vec![false; self.columns.len()];
        for (index, (name, value)) in fields.enumerate() {
            // Fields usually come in the order of the columns.
            let name = name.as_ref();
            let place = self
                .columns
                .get(index)
                .filter(|column| column.name == name)
                .map(|_| index)
                .or_else(|| self.matcher.exact(name));
            let Some((column, is_filled)) =
                place.and_then(|place| self.columns.get(place).zip(is_filled.get_mut(place)))
            else {
                allow_unknown(config, name)?;
                continue;
            };
            *is_filled = column.domain.scalar() == Some(Scalar::Text(None))
                || !matches!(&value, Some(Value::Text(text)) if text.is_empty());
            if value
                .as_ref()
                .is_some_and(|value| Respelling::of(column, value, kind == RowKind::Csv).is_some())
            {
                self.needs_respelling.set(true);
            }
            if let Some(value) = value.filter(|_| *is_filled) {
                self.check_value(config, column, &value, || typed.contains(&place))
                    .map_err(|fault| fault.to_string())?;
            }
        }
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
            .find(|(column, is_filled)| !is_filled && is_required(column))
        {
            Some((Column { name, .. }, _)) => Err(format!(
                "the field {name:?} is missing; give its column a DEFAULT, or set \
                 `missing_fields: default`"
            )),
            None => Ok(()),
        }
    }

    fn check_value(
        &self,
        config: &Config,
        column: &Column,
        value: &Value<'_>,
        has_type: impl Fn() -> bool,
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
        // The sink has chosen this column's type itself, and no array or map can be null.
        let is_collection = matches!(column.domain, Domain::List(_) | Domain::Map(_));
        if *value == Value::Null && is_collection && config.ddl.are_set() && has_type() {
            if self.named.borrow_mut().insert(column.name.clone()) {
                warn!(
                    "a null in {:?} is stored as the column's default, which is empty unless you \
                     have changed it, because ClickHouse's arrays and maps cannot be null. To keep \
                     nulls, declare the field as `json` in `types` before the column is created",
                    column.name
                );
            }
            return Ok(());
        }
        if config.exact || has_type() {
            return Err(fault);
        }
        Checker {
            special: Some(kind::lenient),
            ..checker
        }
        .check(column, value)?;
        if self.named.borrow_mut().insert(column.name.clone()) {
            warn!(
                "ClickHouse would change a value in {fault}. To reject such records, set `exact: \
                 true`"
            );
        }
        Ok(())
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
