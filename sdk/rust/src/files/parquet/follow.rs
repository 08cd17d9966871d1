//! Takes a file's columns from the schemas of its records.
//!
//! A file keeps the columns of the one before it. So partitions with old and new schemas, and
//! tombstones, share a file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError};

use super::table::{NO_COLUMNS, is_too_wide};
use super::{Encoder, Missing, Table};
use crate::error::refused;
use crate::files::Settings;
use crate::schema::{self, Column, Respelled, Schema};
use crate::{Batch, Error, Input, Rejection};
use weir_table::model::{BatchValidator, Options};
use weir_table::{Unknown, faults};

pub(in crate::files) struct Follower {
    pub(in crate::files) settings: Settings,
    pub(in crate::files) table: Arc<Table>,
    input: Input,
    /// The id of the open files' schema, and those that it covers.
    current: u64,
    covered: BTreeSet<u64>,
    options: Options,
    validators: BTreeMap<u64, BatchValidator>,
}

impl Follower {
    /// `None` for another format.
    pub(in crate::files) fn new(settings: &Settings, input: &Input) -> Option<Self> {
        Some(Self {
            table: settings.table.clone()?,
            settings: settings.clone(),
            input: input.clone(),
            current: 0,
            covered: BTreeSet::new(),
            options: settings.table.as_ref()?.options(input),
            validators: BTreeMap::new(),
        })
    }

    /// The input, if the batch in hand has another CSV header than the one before.
    pub(in crate::files) fn next_input(&mut self) -> Option<&Input> {
        let header = self
            .options
            .header
            .as_ref()
            .and_then(|_| schema::table::header());
        self.input.columns = header.filter(|header| *header != self.input.columns)?;
        Some(&self.input)
    }

    /// Lets `write` have the checked batch, and the result of [`Follower::next`]. `columns` wins
    /// over any schema.
    pub(in crate::files) fn pass(
        &mut self,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>, Option<Encoder>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let round = self.options.rules.round.clone();
        faults::conclude(&round, || self.validate(batch, write))
    }

    fn validate(
        &mut self,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>, Option<Encoder>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        if self.table.types.id() != 0 {
            return write(
                Respelled::default().of(batch, Some(&self.table.types), &self.input),
                None,
            );
        }
        let schema = schema::of_batch().ok_or_else(|| refused(NO_COLUMNS))?;
        let encoder = self.next(Some(&schema))?;
        let validator = || {
            BatchValidator::without_table(&schema, &self.options, |kind| {
                !kind.contains(&is_too_wide)
            })
        };
        self.validators
            .entry(schema.id())
            .or_insert_with(validator)
            .pass(&self.options, batch, |batch| write(batch, encoder))
    }

    /// The encoder for new files, if records of this schema need some.
    pub(in crate::files) fn next(
        &mut self,
        schema: Option<&Schema>,
    ) -> Result<Option<Encoder>, Error> {
        let schema = schema.ok_or_else(|| refused(NO_COLUMNS))?;
        let Settings {
            prefix, time_field, ..
        } = &self.settings;
        if !self.covered.insert(schema.id()) {
            return Ok(None);
        }
        // Query engines take such a column from its folder.
        let is_folder = |name: &str| {
            prefix.fields().any(|field| field == name)
                && prefix.folder_keys().iter().any(|key| *key == name)
        };
        let is_written = |column: &&Column| {
            !is_folder(&column.name)
                && (column.kind.is_some() || self.table.unknown == Unknown::Reject)
        };
        let own: Schema = schema
            .columns()
            .iter()
            .filter(is_written)
            .map(|column| Column::new(&column.name, column.kind.clone()))
            .collect();
        let own = own.with_only_nulls(schema.details().only_nulls.clone());
        let mut latest = self
            .table
            .latest
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let all = if self.table.missing == Missing::Reject {
            own.clone()
        } else {
            latest.merged(&own)
        };
        if all.id() == self.current && self.current != 0 {
            return Ok(None);
        }
        // All of them together may be too many.
        let table = Arc::new(
            self.table
                .with_types(all)
                .or_else(|_| self.table.with_types(own))?,
        );
        (*latest, self.current, self.covered) =
            (table.types.clone(), table.types.id(), [schema.id()].into());
        Encoder::new(&table, prefix, time_field.as_deref(), &self.input).map(Some)
    }
}
