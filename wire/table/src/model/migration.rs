//! Compares a schema with the previous one, and plans what the stored rows of a copy need. This
//! module changes no table. docs/internals/design/migrations.md gives the reasons for its rules.
//!
//! `names` finds the previous field behind each field of the new schema. `values` then checks the
//! types and the key, and `columns` plans the statements that rename and fill columns. A plan
//! depends on the table's current state, so that it can finish a half-done migration.

mod columns;
mod names;
#[cfg(test)]
mod tests;
mod values;

use super::compare::{FieldMatch, match_fields, unused_renames};
use super::{Options, Table, Target};
use weir_contract::migration::{Applied, Request};
use weir_contract::schema::Schema;

/// What a migration needs if it does not stop.
pub(super) struct MigrationPlan {
    /// The statements to run, in this order.
    pub(super) statements: Vec<String>,
    /// The answer for the host, once the statements have run.
    pub(super) applied: Applied,
}

/// A field of the new schema, with the field of the previous schema whose values it continues.
#[derive(Clone, Copy)]
struct Lineage<'a> {
    /// `None` if the source has added the field.
    old: Option<FieldMatch<'a>>,
    new: FieldMatch<'a>,
}

/// The inputs of one migration, and the plan that it has collected so far. A method that fails
/// returns the message with which the pipeline stops.
struct MigrationPlanner<'a> {
    request: &'a Request,
    schema: &'a Schema,
    table: &'a Table,
    options: &'a Options,
    target: &'a dyn Target,
    succeeds: &'a dyn Fn(&str) -> bool,
    plan: MigrationPlan,
}

/// Plans the migration from the schema `previous` to `schema`, which needs nothing if the table
/// does not exist. Without a previous schema, the table's columns stand in for it. `succeeds` runs a
/// query that changes nothing.
///
/// On failure, returns the message with which the pipeline stops.
pub(super) fn plan(
    request: &Request,
    (previous, schema): (Option<&Schema>, &Schema),
    table: &Table,
    options: &Options,
    target: &dyn Target,
    succeeds: &dyn Fn(&str) -> bool,
) -> Result<MigrationPlan, String> {
    let of_source = |schema| {
        let mut fields = match_fields(schema, table, options);
        fields.retain(|pair| !pair.field.metadata);
        fields
    };
    let mut planner = MigrationPlanner {
        request,
        schema,
        table,
        options,
        target,
        succeeds,
        plan: MigrationPlan {
            statements: Vec::new(),
            applied: Applied {
                has_changed_table: false,
                renamed: Vec::new(),
                replaced: Vec::new(),
                converted: Vec::new(),
                doubts: Vec::new(),
            },
        },
    };
    if table.columns.is_empty() {
        return Ok(planner.plan);
    }
    let new = of_source(schema);
    if let Some(previous) = previous {
        let old = of_source(previous);
        let fields = planner.trace_names(&old, &new)?;
        planner.check_types(&fields)?;
        planner.check_key(&old, &fields)?;
        planner.plan_columns(&old, &fields)?;
    } else {
        let fields = planner.trace_columns(&new);
        planner.plan_columns(&[], &fields)?;
    }
    for (field, column) in unused_renames(schema, table, options) {
        planner.doubt(field, format!("the column {column:?} has its older values"));
    }
    planner.plan.applied.has_changed_table = !planner.plan.statements.is_empty();
    Ok(planner.plan)
}

impl MigrationPlanner<'_> {
    fn relation(&self) -> &str {
        &self.options.rules.relation
    }

    /// Reports that the stored values of a field may differ from the source. The first reason for
    /// a field is kept.
    fn doubt(&mut self, field: &str, reason: String) {
        let doubts = &mut self.plan.applied.doubts;
        if doubts.iter().all(|(known, _)| known != field) {
            doubts.push((field.to_owned(), reason));
        }
    }

    /// The command with which the operator explains the migration, in backticks.
    fn command(&self, flags: impl IntoIterator<Item = (&'static str, String)>) -> String {
        let mut command = format!("weir migration {}", self.options.pipeline);
        for (flag, value) in flags {
            command += &format!(" {flag} {}", shell_word(&value));
        }
        format!("`{command}`")
    }
}

impl Lineage<'_> {
    /// The field's column, under its old name if the table has not been changed yet.
    fn stored_column(&self) -> Option<&super::Column> {
        self.old?.column.or(self.new.column)
    }
}

/// Quotes text for a POSIX shell, unless it is a plain word.
fn shell_word(text: &str) -> String {
    if text
        .chars()
        .all(|it| it.is_alphanumeric() || "_=".contains(it))
    {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}

/// Lists the names of fields for a message.
fn listed<'a>(fields: impl IntoIterator<Item = &'a FieldMatch<'a>>) -> String {
    let names = fields.into_iter().map(|it| format!("{:?}", it.field.name));
    Vec::from_iter(names).join(", ")
}
