//! Checks whether the stored rows stay right after a change of a type or of the key.

use std::collections::BTreeSet;

use super::{FieldMatch, Lineage, MigrationPlanner};
use crate::model::compare::{rekey_advice, retyped};
use crate::model::{Column, Scalar};
use weir_contract::schema::Type;

/// A field whose values the source may have converted.
struct Conversion<'a> {
    field: &'a str,
    column: &'a Column,
    from: &'a Type,
    to: &'a Type,
}

impl<'a> MigrationPlanner<'a> {
    /// Fails if the source may have converted the values of a column, and the operator has neither
    /// changed that column in the copy nor confirmed its values.
    pub(super) fn check_types(&mut self, fields: &[Lineage<'a>]) -> Result<(), String> {
        let mut open = Vec::new();
        for lineage in fields {
            let field = lineage.new.field;
            let from = lineage.old.and_then(|old| old.field.kind.as_ref());
            let (Some(from), Some(to), Some(column)) = (from, &field.kind, lineage.stored_column())
            else {
                continue;
            };
            if keeps_stored_values(from, to) || self.request.answers.kept.contains(&field.name) {
                continue;
            }
            self.plan.applied.converted.push(field.name.clone());
            if !self.is_changed_since_stop(lineage, column) {
                open.push(Conversion {
                    field: &field.name,
                    column,
                    from,
                    to,
                });
            }
        }
        if self.request.may_stop && !open.is_empty() {
            return Err(self.about_conversions(&open));
        }
        for Conversion {
            field, from, to, ..
        } in open
        {
            let reason = format!(
                "the source has changed its type from {from} to {to}, and may have converted the \
                 older rows"
            );
            self.doubt(field, reason);
        }
        Ok(())
    }

    /// Fails if the source has another key now, and the table does not have that key yet.
    pub(super) fn check_key(
        &mut self,
        old: &[FieldMatch<'a>],
        fields: &[Lineage<'a>],
    ) -> Result<(), String> {
        let key = Vec::from_iter(fields.iter().filter(|it| it.new.field.key));
        let old_key = BTreeSet::from_iter(
            old.iter()
                .filter(|it| it.field.key)
                .map(|it| it.field.name.as_str()),
        );
        let is_same = key.len() == old_key.len()
            && key.iter().all(|it| it.old.is_some_and(|old| old.field.key));
        let is_stored = |it: &&Lineage<'a>| {
            let name = it
                .stored_column()
                .map_or(it.new.name, |column| &column.name);
            self.table.key.iter().any(|stored| stored == name)
        };
        let has_key = key.len() == self.table.key.len() && key.iter().all(is_stored);
        // With the option `key`, the table's key does not depend on the source's.
        if key.is_empty()
            || old_key.is_empty()
            || is_same
            || has_key
            || !self.options.rules.key.is_empty()
        {
            return Ok(());
        }
        let new_key = Vec::from_iter(key.iter().map(|it| it.new.field.name.as_str()));
        let change = format!(
            "the source has changed its primary key from {:?} to {new_key:?}",
            Vec::from_iter(old_key)
        );
        if !self.request.may_stop {
            for field in new_key {
                self.doubt(field, format!("{change}, so a change can miss its row"));
            }
            return Ok(());
        }
        let resync = self.options.resync_advice();
        let is_renamed = |it: &Lineage<'a>| it.old.is_some_and(|old| old.name != it.new.name);
        let advice = rekey_advice(self.schema, self.table, self.options, self.target);
        let message = format!("{change}, and sends no events for the older rows. {resync}");
        Err(match advice.filter(|_| !fields.iter().any(is_renamed)) {
            Some(advice) => format!(
                "{message}. If the migration has changed no other value, you can instead give {} \
                 the new key; {advice}",
                self.relation()
            ),
            None => message,
        })
    }

    /// Whether the operator has given a column another type since the migration first stopped.
    fn is_changed_since_stop(&self, lineage: &Lineage<'a>, column: &Column) -> bool {
        let name = lineage.old.map_or(lineage.new.name, |old| old.name);
        let mut columns = self.request.columns_at_stop.iter();
        columns.any(|(known, sql)| known == name && *sql != column.sql)
    }

    fn about_conversions(&self, all: &[Conversion<'_>]) -> String {
        let changes = all
            .iter()
            .map(|it| format!("{:?} from {} to {}", it.field, it.from, it.to));
        let keep = self.command(all.iter().map(|it| ("--keep", it.field.to_owned())));
        let message = format!(
            "the source has changed the type of {}. It sends no events for rows that it converts, \
             so the older rows in {} may differ from the source. {}",
            Vec::from_iter(changes).join(", and of "),
            self.relation(),
            self.options.resync_advice()
        );
        let statements: Option<Vec<_>> = all.iter().map(|it| self.exact_cast(it)).collect();
        match statements {
            Some(statements) => format!(
                "{message}. Or change the column in the copy with the source's own conversion. If \
                 the source has kept each value, and took times without a zone as UTC, run: {}",
                statements.join("; ")
            ),
            None => format!(
                "{message}. If the stored values are still right, or once you have converted them \
                 yourself, run {keep}"
            ),
        }
    }

    /// The statement that gives a column its new type and keeps its values. Returns `None` if there
    /// is no such statement, if the column already has that type, or if it is part of the key.
    fn exact_cast(
        &self,
        Conversion {
            column, from, to, ..
        }: &Conversion<'_>,
    ) -> Option<String> {
        let change = retyped(self.target, column, to, &[]);
        let is_time = |column: &Column| matches!(column.domain.scalar(), Some(Scalar::Time(..)));
        // A number and a text can be the same value, but a time and a text cannot.
        let is_useful = change.new.sql != column.sql
            && change.new.domain != column.domain
            && is_time(column) == is_time(&change.new)
            && !self.table.key.contains(&column.name);
        // Not every text is JSON or a UUID, so the cast must be tried on the stored values.
        let can_be_parsed = || {
            let is_parsed = **from == Type::String && matches!(to, Type::Json | Type::Uuid);
            let trial = self.target.try_cast(&change).filter(|_| is_parsed);
            trial.is_some_and(|query| (self.succeeds)(&query))
        };
        (is_useful && (self.target.keeps_values(&change) || can_be_parsed()))
            .then(|| self.target.alter(self.table, &change))
    }
}

/// Whether a plain change from the type `old` to `new` leaves each value at the source as it is.
fn keeps_stored_values(old: &Type, new: &Type) -> bool {
    match (old, new) {
        // Debezium sends MySQL's BOOLEAN as a number at some times, and as a boolean at others.
        (Type::Boolean, Type::Int) | (Type::Int, Type::Boolean) => true,
        (Type::Int | Type::Long | Type::Decimal(_, 0), Type::Int | Type::Long)
        | (Type::Int | Type::Long, Type::Decimal(_, 0))
        | (Type::Decimal(..), Type::AnyDecimal)
        | (Type::Float, Type::Double) => true,
        (Type::Decimal(_, old), Type::Decimal(_, new)) => old <= new,
        (Type::Time(old, _), Type::Time(new, _)) => old == new,
        (Type::List(old), Type::List(new)) | (Type::Map(old), Type::Map(new)) => {
            keeps_stored_values(old, new)
        }
        (Type::Struct(old), Type::Struct(new)) => old.iter().all(|(name, old)| {
            new.iter()
                .any(|(own, new)| own == name && keeps_stored_values(old, new))
        }),
        _ => old == new,
    }
}
