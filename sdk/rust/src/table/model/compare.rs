//! Compares a schema with a table. It does no I/O, and logs nothing.
//!
//! `new` defines new tables and columns, `key` compares the keys, and `types` each field with its
//! column.

mod key;
mod new;
mod types;

use weir_formats::names::{Matcher, bare};

use super::screen::Watch;
use super::{Change, Column, Options, Table, Target};
use crate::schema::{self, Schema, Type};
use crate::table::Unknown;
use crate::table::bytes::Spelling;

/// What must happen before records of a schema are written.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Answer {
    /// Nothing.
    #[default]
    Fits,
    /// The table is made.
    Create(Table),
    /// The table changes.
    Change {
        /// New columns.
        add: Vec<Change>,
        /// Wider ones.
        widen: Vec<Change>,
    },
    /// The pipeline stops with this message, which has the remedy.
    Stop(String),
}

/// The result of [`compare`].
#[derive(Default)]
pub struct Comparison {
    /// What must happen first.
    pub answer: Answer,
    /// A warning for each difference that remains.
    pub differences: Vec<String>,
    /// The fields whose values need a look.
    pub(super) watches: Vec<Watch>,
}

/// A field, and its column if the table has one.
#[derive(Clone, Copy)]
struct Pair<'a> {
    field: &'a schema::Column,
    /// That of its present or its future column.
    name: &'a str,
    column: Option<&'a Column>,
}

struct Comparer<'a> {
    schema: &'a Schema,
    table: &'a Table,
    options: &'a Options,
    target: &'a dyn Target,
    pairs: Vec<Pair<'a>>,
    add: Vec<Change>,
    widen: Vec<Change>,
    differences: Vec<String>,
}

/// Compares names, types, the key and its order, and required fields. A table without columns does
/// not exist.
pub fn compare(
    schema: &Schema,
    table: &Table,
    options: &Options,
    target: &dyn Target,
) -> Comparison {
    let pairs = pair(schema, table, options);
    let mut comparer = Comparer {
        schema,
        table,
        options,
        target,
        pairs,
        add: Vec::new(),
        widen: Vec::new(),
        differences: Vec::new(),
    };
    let watches = comparer
        .pairs
        .clone()
        .into_iter()
        .filter_map(|pair| comparer.watch(pair))
        .collect();
    let answer = if options.follows() {
        comparer.answer().unwrap_or_else(Answer::Stop)
    } else {
        Answer::Fits
    };
    Comparison {
        answer,
        differences: comparer.differences,
        watches,
    }
}

fn pair<'a>(schema: &'a Schema, table: &'a Table, options: &'a Options) -> Vec<Pair<'a>> {
    let (names, fields): (Vec<_>, Vec<_>) = options.fields(schema).into_iter().unzip();
    let renamed = &options.keys.renamed;
    let columns: Vec<_> = table
        .columns
        .iter()
        .filter(|column| !options.rules.omit.contains(&column.name))
        .collect();
    let matcher = Matcher::new(columns.iter().map(|column| &*column.name))
        .with_renamed(&table.renamed)
        .with_renamed(renamed);
    let pair = |((place, name), field): ((Option<usize>, &&'a str), _)| {
        let column = place.and_then(|place| columns.get(place).copied());
        let new_name = renamed
            .get(*name)
            .filter(|new| !names.contains(&new.as_str()));
        Pair {
            field,
            name: column
                .map(|column| &column.name)
                .or(new_name)
                .map_or(*name, String::as_str),
            column,
        }
    };
    matcher
        .pair(&names)
        .into_iter()
        .zip(&names)
        .zip(fields)
        .map(pair)
        .collect()
}

impl Comparer<'_> {
    fn answer(&mut self) -> Result<Answer, String> {
        if self.table.columns.is_empty() {
            return if self.options.ddl.create {
                self.new_table().map(Answer::Create)
            } else {
                Ok(Answer::Fits)
            };
        }
        self.check_names()?;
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

    fn check_names(&self) -> Result<(), String> {
        let Options {
            needs_exact_names,
            header,
            rules,
            ddl,
            ..
        } = self.options;
        let matters = *needs_exact_names
            && header.is_none()
            && (ddl.add_columns || rules.unknown_fields == Unknown::Reject);
        match self.pairs.iter().find(|pair| {
            matters && pair.name != pair.field.name && !rules.columns.contains_key(pair.name)
        }) {
            Some(Pair { field, name, .. }) => Err(format!(
                "the field {:?} differs from the column {name:?} of {} only in case or spacing; \
                 rename one of them",
                field.name, rules.relation
            )),
            None => Ok(()),
        }
    }

    /// Hexadecimal digits are often valid base64, too.
    fn check_bytes(&self) -> Result<(), String> {
        let Some((key, given)) = self
            .options
            .rules
            .bytes
            .filter(|_| self.options.ddl.are_set())
        else {
            return Ok(());
        };
        for (kind, due, word) in [
            (Type::Bytes, Spelling::Base64, "base64"),
            (Type::HexBytes, Spelling::Hex, "hex"),
        ] {
            let is_binary =
                |own: &Type| *own == kind || matches!(own, Type::List(item) if **item == kind);
            if let Some(Pair { name, .. }) = self
                .pairs
                .iter()
                .find(|pair| given != due && pair.field.kind.as_ref().is_some_and(is_binary))
            {
                return Err(format!(
                    "the bytes of {name:?} come in {word}; set `{key}: {word}`, or declare the \
                     field as a string"
                ));
            }
        }
        Ok(())
    }

    /// Looks at the columns without a field.
    fn compare_unfilled(&mut self) -> Result<(), String> {
        let Options {
            rules,
            ddl,
            keys,
            header,
            ..
        } = self.options;
        // Declared types need not name each field.
        let is_own = |field: &schema::Column| {
            !field.key
                && !field.metadata
                && field.kind.is_some()
                && !self.options.is_declared(&field.name)
        };
        if !ddl.add_columns || header.is_none() && !self.schema.columns().iter().any(is_own) {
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
                "{lacks}, so their new rows in {} have NULL or the default there. If the source \
                 has dropped that column, drop it too, or its old values show if it returns. If \
                 the source has renamed it, see `renamed` in docs/types.md",
                rules.relation
            ));
        }
        Ok(())
    }
}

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
