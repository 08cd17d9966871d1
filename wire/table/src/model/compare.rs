//! Compares a schema with a table. This module does no I/O, and logs nothing.
//!
//! The submodule `new` defines new tables and columns, `key` compares the records' key with the
//! table's key, and `types` compares each field's type with its column.

mod key;
mod new;
mod types;

use weir_formats::names::{Matcher, bare};

use super::field_rule::FieldRule;
use super::{Change, Column, Options, Table, Target};
use crate::bytes::Spelling;
use weir_contract::schema::{self, Schema, Type};

/// What must happen to a table before records of a schema can be written to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Answer {
    /// The table can take the records as it is.
    #[default]
    Fits,
    /// The table does not exist, and must be created with this definition.
    Create(Table),
    /// The table must be altered.
    Change {
        /// The columns to add.
        add: Vec<Change>,
        /// The columns that get a wider type, or become nullable.
        widen: Vec<Change>,
    },
    /// The pipeline must stop with this message, which tells the user how to fix the mismatch.
    Stop(String),
}

/// The result of comparing a schema with a table. [`compare()`] returns it.
#[derive(Default)]
pub struct Comparison {
    /// What must happen to the table before the records are written.
    pub answer: Answer,
    /// A warning for each difference between the schema and the table that will remain.
    pub differences: Vec<String>,
    /// A rule for each field whose values must be checked or rewritten.
    pub(super) field_rules: Vec<FieldRule>,
}

/// A field of the schema, and the column that it fills if the table has one.
#[derive(Clone, Copy)]
pub(super) struct FieldMatch<'a> {
    pub(super) field: &'a schema::Column,
    /// The name of the field's column, or the name that the column will get when it is added.
    pub(super) name: &'a str,
    pub(super) column: Option<&'a Column>,
}

/// The inputs of one comparison, and the changes and warnings that it has collected so far.
struct SchemaComparer<'a> {
    schema: &'a Schema,
    table: &'a Table,
    options: &'a Options,
    target: &'a dyn Target,
    pairs: Vec<FieldMatch<'a>>,
    add: Vec<Change>,
    widen: Vec<Change>,
    differences: Vec<String>,
}

/// Compares a schema with a table: the names, the types, the key and its order, and the required
/// fields. A table without columns stands for a table that does not exist.
pub fn compare(
    schema: &Schema,
    table: &Table,
    options: &Options,
    target: &dyn Target,
) -> Comparison {
    let mut comparer = SchemaComparer::new(schema, table, options, target);
    comparer.warn_of_unused_renames();
    let field_rules = comparer
        .pairs
        .clone()
        .into_iter()
        .filter_map(|pair| comparer.field_rule(pair))
        .collect();
    let answer = if options.follows() {
        comparer.answer().unwrap_or_else(Answer::Stop)
    } else {
        Answer::Fits
    };
    comparer.warn_of_null_columns(&answer);
    Comparison {
        answer,
        differences: comparer.differences,
        field_rules,
    }
}

/// Returns the advice with the statement that gives the table the key of `schema`, if there is one.
pub(super) fn rekey_advice(
    schema: &Schema,
    table: &Table,
    options: &Options,
    target: &dyn Target,
) -> Option<String> {
    SchemaComparer::new(schema, table, options, target).rekey()
}

/// Finds the column for each field of the schema, taking `columns`, `omit` and renames into
/// account.
pub(super) fn match_fields<'a>(
    schema: &'a Schema,
    table: &'a Table,
    options: &'a Options,
) -> Vec<FieldMatch<'a>> {
    let (names, fields): (Vec<_>, Vec<_>) = options.fields(schema).into_iter().unzip();
    let renamed = &options.keys.renamed;
    // The column for the delete marker `__deleted` must not take a source's own field `deleted`.
    let is_for_marker = |name: &String| {
        options.rules.deleted.as_ref() == Some(name) && !names.contains(&name.as_str())
    };
    let columns: Vec<_> = table
        .columns
        .iter()
        .filter(|column| !options.rules.omit.contains(&column.name) && !is_for_marker(&column.name))
        .collect();
    let matcher = Matcher::new(columns.iter().map(|column| &*column.name))
        .with_renamed(&table.renamed)
        .with_renamed(renamed);
    let indexes = matcher.pair(&names);
    let mut pairs = Vec::with_capacity(names.len());
    for ((index, &name), field) in indexes.into_iter().zip(&names).zip(fields) {
        let column = index.and_then(|index| columns.get(index).copied());
        let name = match (column, renamed.get(name)) {
            (Some(column), _) => column.name.as_str(),
            (None, Some(new_name)) if !names.contains(&new_name.as_str()) => new_name.as_str(),
            (None, _) => name,
        };
        pairs.push(FieldMatch {
            field,
            name,
            column,
        });
    }
    pairs
}

impl<'a> SchemaComparer<'a> {
    fn new(
        schema: &'a Schema,
        table: &'a Table,
        options: &'a Options,
        target: &'a dyn Target,
    ) -> Self {
        Self {
            schema,
            table,
            options,
            target,
            pairs: match_fields(schema, table, options),
            add: Vec::new(),
            widen: Vec::new(),
            differences: Vec::new(),
        }
    }

    /// Decides what must happen to the table.
    ///
    /// On failure, returns the message with which the pipeline stops.
    fn answer(&mut self) -> Result<Answer, String> {
        if self.table.columns.is_empty() {
            return if self.options.ddl.create {
                self.new_table().map(Answer::Create)
            } else {
                Ok(Answer::Fits)
            };
        }
        self.check_bytes()?;
        self.compare_keys()?;
        self.add_columns()?;
        self.compare_unfilled()?;
        let add = std::mem::take(&mut self.add);
        let widen = std::mem::take(&mut self.widen);
        Ok(if add.is_empty() && widen.is_empty() {
            Answer::Fits
        } else {
            Answer::Change { add, widen }
        })
    }

    fn relation(&self) -> &str {
        &self.options.rules.relation
    }

    fn field_of(&self, column: &Column) -> Option<&schema::Column> {
        self.pairs
            .iter()
            .find(|pair| pair.name == column.name)
            .map(|pair| pair.field)
    }

    /// Completes the advice for a change that has no statement. A copy can be loaded again.
    fn without_statement(&self, advice: &str) -> String {
        if self.options.copies(self.schema) {
            format!("{advice}. {}", self.options.resync_advice())
        } else {
            advice.to_owned()
        }
    }

    /// Warns of each entry in `renamed` that has no effect, because the table has both columns.
    fn warn_of_unused_renames(&mut self) {
        for (field, column) in unused_renames(self.schema, self.table, self.options) {
            self.differences.push(format!(
                "`renamed` cannot write the field {field:?} to the column {column:?}, because {} \
                 also has a column {field:?}, which gets the values. Copy the older values from \
                 {column:?} to {field:?}, and remove the entry",
                self.relation()
            ));
        }
    }

    /// Warns of each new column whose type is a guess, because its field has only nulls so far.
    fn warn_of_null_columns(&mut self, answer: &Answer) {
        for FieldMatch { field, name, .. } in self.pairs.clone() {
            let is_new = match answer {
                Answer::Create(table) => table.column(name).is_some(),
                Answer::Change { add, .. } => add.iter().any(|it| it.new.name == name),
                Answer::Fits | Answer::Stop(_) => false,
            };
            if is_new && self.schema.has_only_nulls(&field.name) {
                self.differences.push(format!(
                    "the field {:?} has only nulls so far, so {} gets a text column for it. If \
                     later files have numbers or times there, declare the field in the pipeline's \
                     `types`, and change the type of the column",
                    field.name,
                    self.relation()
                ));
            }
        }
    }

    /// Fails if the sink is configured to decode another encoding than a binary field has. The
    /// mistake would otherwise go unnoticed, because hexadecimal digits are often valid base64,
    /// too.
    fn check_bytes(&self) -> Result<(), String> {
        let Some(given) = self.options.rules.bytes else {
            return Ok(());
        };
        if !self.options.ddl.are_set() {
            return Ok(());
        }
        for (kind, due, word) in [
            (Type::Bytes, Spelling::Base64, "base64"),
            (Type::HexBytes, Spelling::Hex, "hex"),
        ] {
            let is_binary =
                |own: &Type| *own == kind || matches!(own, Type::List(item) if **item == kind);
            if let Some(FieldMatch { name, .. }) = self
                .pairs
                .iter()
                .find(|pair| given != due && pair.field.kind.as_ref().is_some_and(is_binary))
            {
                return Err(format!(
                    "the bytes of {name:?} are encoded as {word}; set `binary: {word}`, or declare \
                     the field as a string"
                ));
            }
        }
        Ok(())
    }

    /// Handles the columns that no field of the schema fills. Each gets a warning. A `NOT NULL`
    /// column without a default is made nullable if that is allowed, and otherwise stops the
    /// pipeline.
    fn compare_unfilled(&mut self) -> Result<(), String> {
        let Options {
            rules,
            ddl,
            keys,
            header,
            ..
        } = self.options;
        // The user's declared types need not list every field, so only a schema from the source
        // proves that a field is missing.
        let is_typed_by_source = |field: &schema::Column| {
            !field.key
                && !field.metadata
                && field.kind.is_some()
                && !self.options.is_declared(&field.name)
        };
        let lists_all_fields =
            || header.is_some() || self.schema.columns().iter().any(is_typed_by_source);
        if !ddl.add_columns || !lists_all_fields() {
            return Ok(());
        }
        for old in &self.table.columns {
            let is_in_header = || {
                header
                    .iter()
                    .flatten()
                    .any(|field| bare(field) == bare(&old.name))
            };
            if self.field_of(old).is_some()
                || is_in_header()
                || rules.omit.contains(&old.name)
                || rules.deleted.as_ref() == Some(&old.name)
            {
                continue;
            }
            let lacks = format!("the schema of some records lacks {:?}", old.name);
            if old.not_null && !old.has_default {
                if self.table.key.contains(&old.name) {
                    return Err(self.needs_default(&lacks, old));
                }
                let change = nullable(old);
                if !keys.widen || !self.target.widens(&change) {
                    return Err(format!(
                        "{lacks}, which {} requires; run: {}",
                        rules.relation,
                        self.target.alter(self.table, &change)
                    ));
                }
                self.widen.push(change);
            }
            self.differences.push(format!(
                "{lacks}, so their new rows in {} have NULL or the default there. Keep that \
                 column until you know that the source has not renamed it, or put it in the place \
                 of another column; see docs/reference/types.md",
                rules.relation
            ));
        }
        Ok(())
    }
}

/// Returns the change that drops a column's `NOT NULL`.
fn nullable(old: &Column) -> Change {
    Change {
        outer: Vec::new(),
        old: Some(old.clone()),
        new: Column {
            not_null: false,
            ..old.clone()
        },
    }
}

/// Returns the change that gives a column the target's type for `kind`. `key` has the meaning of
/// [`Target::column`].
pub(super) fn retyped(target: &dyn Target, old: &Column, kind: &Type, key: &[&Type]) -> Change {
    let new = target.column(&old.name, kind, key);
    Change {
        outer: Vec::new(),
        old: Some(old.clone()),
        new: Column {
            sql: new.sql,
            domain: new.domain,
            ..old.clone()
        },
    }
}

/// Returns the field and the column of each entry in `renamed` whose field has a column of its own
/// name, while no field fills the entry's column.
pub(super) fn unused_renames<'a>(
    schema: &'a Schema,
    table: &'a Table,
    options: &'a Options,
) -> impl Iterator<Item = (&'a String, &'a String)> {
    options.keys.renamed.iter().filter(|(field, column)| {
        schema.get(field).is_some()
            && schema.get(column).is_none()
            && table.column(field).is_some()
            && table.column(column).is_some()
    })
}
