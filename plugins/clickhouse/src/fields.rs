//! Finds the records that ClickHouse would change in silence. It drops unknown fields, and stores zeros for
//! missing ones. `kind` judges the values.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use weir_sdk::deferred::Part;
use weir_sdk::error::bad_data;
use weir_sdk::formats::{csv, json};
use weir_sdk::table::{Unknown, respell};
use weir_sdk::{Error, Format, Input, warn};

use crate::catalogue::Column;
use crate::config::{Config, Missing};
use crate::kind::{Kind, bare};

/// How many dropped fields an instance names.
const MAX_NAMED: usize = 20;

pub(crate) struct Fields {
    rules: Vec<Rule>,
    places: BTreeMap<String, usize>,
    named: RefCell<BTreeSet<String>>,
}

struct Rule {
    name: String,
    is_required: bool,
    kind: Kind,
}

impl Fields {
    pub(crate) fn new(columns: Vec<Column>) -> Self {
        let places = columns.iter().enumerate().map(|(place, column)| (column.name.clone(), place)).collect();
        Self { rules: columns.into_iter().map(Rule::of).collect(), places, named: RefCell::default() }
    }

    /// Gives a CSV header the spelling of the columns.
    pub(crate) fn respelled(&self, input: &Input) -> Input {
        let names: Vec<_> = self.places.keys().filter(|_| input.format == Format::Csv).cloned().collect();
        let by_field: BTreeMap<_, _> = respell(&names, &input.columns).into_iter().zip(names).collect();
        Input { format: input.format, columns: input.columns.iter().map(|field| by_field.get(field).unwrap_or(field).clone()).collect() }
    }

    /// `names` are the fields of the first records.
    pub(crate) fn warn_of_misfit(&self, config: &Config, names: &[String]) {
        if let Err(why) = self.check_row(config, names.iter().map(|name| (name, Some(b"0"))))
            && !names.is_empty()
        {
            warn!("some of the first records would be refused: {why}");
        }
    }

    pub(crate) fn check(&self, config: &Config, part: Part<'_>) -> Result<(), Error> {
        let header = self.respelled(part.input).columns;
        part.records()?.try_for_each(|record| {
            let checked = match record.value() {
                None => Err("it is null".to_owned()),
                Some(row) if part.input.format == Format::Csv => {
                    self.check_row(config, header.iter().zip(csv::fields(row).map_while(Result::ok)))
                }
                Some(object) => {
                    json::members(object).and_then(|members| self.check_row(config, members.map(|(name, written)| (name, bare(written)))))
                }
            };
            checked.map_err(|why| bad_data(format!("the record {} does not fit: {why}", record.id())))
        })
    }

    fn check_row(&self, config: &Config, fields: impl Iterator<Item = (impl AsRef<str>, Option<impl AsRef<[u8]>>)>) -> Result<(), String> {
        let mut is_filled = vec![false; self.rules.len()];
        for (index, (name, value)) in fields.enumerate() {
            // Fields usually come in the order of the columns.
            let name = name.as_ref();
            let place = self.rules.get(index).filter(|rule| rule.name == name).map(|_| index).or_else(|| self.places.get(name).copied());
            let Some((rule, is_filled)) = place.and_then(|place| self.rules.get(place).zip(is_filled.get_mut(place))) else {
                self.allow_unknown(config, name)?;
                continue;
            };
            let value = value.as_ref().map(AsRef::as_ref);
            if rule.kind.is_text() || value != Some(b"") {
                *is_filled = true;
                rule.kind.check(config, &rule.name, value).map_err(|why| format!("column {name}: {why}"))?;
            }
        }
        match self
            .rules
            .iter()
            .zip(is_filled)
            .find(|(rule, is_filled)| rule.is_required && !is_filled && config.missing_fields == Missing::Reject)
        {
            Some((Rule { name, .. }, _)) => {
                Err(format!("the field {name:?} is missing; give its column a DEFAULT, or set `missing_fields: default`"))
            }
            None => Ok(()),
        }
    }

    fn allow_unknown(&self, config: &Config, name: &str) -> Result<(), String> {
        if config.unknown_fields == Unknown::Reject {
            return Err(format!("the field {name:?} has no written column; add one, or set `unknown_fields: ignore` to drop it"));
        }
        let mut named = self.named.borrow_mut();
        if named.len() < MAX_NAMED && !named.contains(name) && named.insert(name.to_owned()) {
            warn!("the field {name:?} is dropped, because it has no written column");
        }
        Ok(())
    }
}

impl Rule {
    fn of(Column { name, kind, default_kind }: Column) -> Self {
        let kind = Kind::of(&kind);
        Self { name, is_required: default_kind.is_empty() && !kind.takes_null, kind }
    }
}
