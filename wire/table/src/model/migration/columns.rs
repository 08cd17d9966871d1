//! Plans the statements that rename columns, and that give new columns their value in the stored
//! rows. No statement removes data: a column whose name is needed gets a suffix.

use super::names::is_continued;
use super::{FieldMatch, Lineage, MigrationPlanner};
use crate::Unknown;
use crate::model::{Column, Constant, with_suffix};
use weir_contract::schema::Type;

impl<'a> MigrationPlanner<'a> {
    /// Plans the renames, and then the new columns. Fails if the sink may not run the statements.
    pub(super) fn plan_columns(
        &mut self,
        old: &[FieldMatch<'a>],
        fields: &[Lineage<'a>],
    ) -> Result<(), String> {
        let mut freed = Vec::new();
        for Lineage { old, new } in fields {
            if let Some(old) = old.filter(|old| old.name != new.name) {
                freed.extend(self.rename(&old, new, fields)?);
            }
        }
        for new in fields.iter().filter(|it| it.old.is_none()).map(|it| it.new) {
            let name = &new.field.name;
            let is_dropped_now =
                |it: &FieldMatch<'a>| it.name == new.name && !is_continued(it, fields);
            let has_old_values =
                self.request.removed_earlier.contains(name) || old.iter().any(is_dropped_now);
            let is_free = freed.contains(&new.name) || (has_old_values && self.set_aside(&new)?);
            if has_old_values {
                self.plan.applied.replaced.push(name.clone());
            }
            self.fill(&new, new.column.filter(|_| !is_free));
        }
        if self.options.ddl.add_columns || self.plan.statements.is_empty() {
            return Ok(());
        }
        Err(format!(
            "{} must follow a migration of the source; set `add_columns: true`, or run: {}",
            self.relation(),
            self.plan.statements.join("; ")
        ))
    }

    /// Plans a rename, unless an earlier attempt or the user has made it. Returns the column name
    /// that the rename frees.
    fn rename(
        &mut self,
        old: &FieldMatch<'a>,
        new: &FieldMatch<'a>,
        fields: &[Lineage<'a>],
    ) -> Result<Option<&'a str>, String> {
        let applied = &mut self.plan.applied;
        applied
            .renamed
            .push((old.field.name.clone(), new.field.name.clone()));
        applied.replaced.push(new.field.name.clone());
        let is_name_reused = fields
            .iter()
            .any(|it| it.old.is_none() && it.new.name == old.name);
        let was_taken = self
            .request
            .columns_at_stop
            .iter()
            .any(|(name, _)| name == new.name);
        let has_new_column =
            new.column.is_some() && (!was_taken || self.table.column(&self.aside(new)).is_some());
        if old.column.is_none() && new.column.is_none() {
            let reason = format!(
                "the table lacks the column {:?} with its older values",
                old.name
            );
            self.doubt(&new.field.name, reason);
        }
        if old.column.is_none() || (is_name_reused && has_new_column) {
            return Ok(None);
        }
        self.set_aside(new)?;
        self.plan_rename(old.name, new.name)?;
        Ok(Some(old.name))
    }

    /// Plans to free the name of a field's column, which holds the values of another column.
    /// Returns false if the name is free, or if an earlier attempt has freed it.
    fn set_aside(&mut self, field: &FieldMatch<'a>) -> Result<bool, String> {
        let aside = self.aside(field);
        if field.column.is_none() || self.table.column(&aside).is_some() {
            return Ok(false);
        }
        if self.table.key.iter().any(|name| name == field.name) {
            return Err(format!(
                "the source has replaced the key column {:?}, and sends no events for the older \
                 rows. {}",
                field.name,
                self.options.resync_advice()
            ));
        }
        self.plan_rename(field.name, &aside).map(|()| true)
    }

    /// The name under which a replaced column keeps its values.
    fn aside(&self, field: &FieldMatch<'a>) -> String {
        let suffix = format!("_replaced_{}", self.request.number);
        with_suffix(field.name, &suffix, self.target.max_name_bytes())
    }

    fn plan_rename(&mut self, old: &str, new: &str) -> Result<(), String> {
        let statement = self
            .target
            .rename_column(self.table, old, new)
            .ok_or_else(|| {
                format!(
                    "the target cannot rename the column {old:?} of {}. {}",
                    self.relation(),
                    self.options.resync_advice()
                )
            })?;
        self.plan.statements.push(statement);
        Ok(())
    }

    /// Plans a new column with its default if the older rows certainly have that, or else
    /// reports that the older rows may lack their value.
    /// `existing` is the field's column if the user or an earlier attempt has added it. A column
    /// without a default is added later, as for any new field.
    fn fill(&mut self, new: &FieldMatch<'a>, existing: Option<&Column>) {
        let FieldMatch { field, name, .. } = *new;
        let Some(kind) = &field.kind else { return };
        let is_ignored =
            !self.options.ddl.add_columns && self.options.rules.unknown_fields == Unknown::Ignore;
        if (is_ignored && new.column.is_none()) || self.request.answers.kept.contains(&field.name) {
            return;
        }
        let column = self.target.column(name, kind, &[]);
        let mut defaults = self.request.defaults.iter();
        let written = defaults.find_map(|(own, written)| (*own == field.name).then_some(written));
        // A nullable column may have got its default later. Debezium reports that of a serial key as 0.
        let constant = written
            .filter(|_| field.required && !field.key)
            .filter(|_| (1..=self.target.max_name_bytes()).contains(&name.len()))
            .and_then(|written| Constant::of(written, kind, &column));
        let statement = constant
            .as_ref()
            .and_then(|it| self.target.add_with_default(&column, it));
        let is_filled = existing.map_or(statement.is_some(), |column| {
            column.has_default && (constant.is_some() || (field.key && column.not_null))
        });
        if existing.is_none() {
            self.plan.statements.extend(statement);
        }
        let reason = match kind {
            _ if is_filled => return,
            _ if field.has_default || field.required => {
                "the older rows lack their value for this new column, because Weir cannot derive it \
                 from the events"
            }
            // A null in the first event proves nothing, because the application may have written
            // it.
            Type::List(_) | Type::AnyDecimal => {
                "Debezium does not report the default of an array or of a numeric without a scale. \
                 If this new column has a default, the older rows lack it"
            }
            _ => return,
        };
        self.doubt(&field.name, reason.to_owned());
    }
}
