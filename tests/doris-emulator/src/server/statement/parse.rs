//! A small part of Doris's grammar: the recorded statements, and those that the sink runs or
//! prints.

use super::Outcome;
use crate::table::{Column, ColumnType, KeyType, TableSpec};

const DEFAULT_BUCKETS: usize = 10;

pub(super) enum Statement {
    Variable(String),
    ShowZone,
    CreateDatabase(String),
    Create(Box<TableSpec>),
    /// With the name of a table that must exist.
    On(String, Action),
}

pub(super) enum Action {
    ShowCreate,
    AnyRow,
    ShowColumns,
    ShowJobs,
    Select(Vec<Selected>, Page),
    /// These columns of that table.
    Insert(Vec<String>, String),
    Drop,
    Truncate,
    Alter(Change),
}

/// A column that a SELECT wants.
pub(super) struct Selected {
    pub(super) name: String,
    /// Whether it is cast to STRING. Without a cast, a string in a JSON column keeps its quotes.
    pub(super) is_cast: bool,
}

/// The rows that a SELECT wants: at most `limit`, in the order of `key`, and after the key `after`.
#[derive(Default)]
pub(super) struct Page {
    pub(super) key: Vec<String>,
    pub(super) after: Vec<String>,
    pub(super) limit: Option<usize>,
}

pub(super) enum Change {
    Add(Vec<Column>),
    Modify(Box<Column>),
    Rename(String),
    /// The old and the new name of a column.
    RenameColumn(String, String),
}

struct Parser<'a> {
    db: &'a str,
    rest: &'a str,
}

pub(super) fn statement(db: &str, sql: &str) -> Outcome<Statement> {
    let rest = sql
        .trim_start()
        .strip_prefix("/*")
        .and_then(|comment| comment.split_once("*/"))
        .map_or(sql, |(_, rest)| rest);
    let mut parser = Parser { db, rest };
    let statement = parser.statement()?;
    if parser.rest.trim().is_empty() {
        Ok(statement)
    } else {
        Err(parser.mismatch())
    }
}

impl Parser<'_> {
    fn statement(&mut self) -> Outcome<Statement> {
        Ok(match () {
            () if self.skip("SELECT @@") => Statement::Variable(self.name()?),
            () if self.skip("SHOW VARIABLES LIKE 'time_zone'") => Statement::ShowZone,
            () if self.skip("SELECT 1 FROM") => {
                Statement::On(self.before("LIMIT 1", Self::table)?, Action::AnyRow)
            }
            () if self.skip("CREATE DATABASE IF NOT EXISTS") => {
                Statement::CreateDatabase(self.name()?)
            }
            () if self.skip("CREATE TABLE") => Statement::Create(self.definition()?.into()),
            () if self.skip("SHOW CREATE TABLE") => {
                Statement::On(self.table()?, Action::ShowCreate)
            }
            () if self.skip("SHOW FULL COLUMNS FROM") => {
                Statement::On(self.table()?, Action::ShowColumns)
            }
            () if self.skip("SHOW ALTER TABLE COLUMN WHERE TableName =") => {
                Statement::On(self.text()?, Action::ShowJobs)
            }
            () if self.skip("DROP TABLE") => Statement::On(self.table()?, Action::Drop),
            () if self.skip("TRUNCATE TABLE") => Statement::On(self.table()?, Action::Truncate),
            () if self.skip("ALTER TABLE") => {
                Statement::On(self.table()?, Action::Alter(self.change()?))
            }
            () if self.skip("INSERT INTO") => {
                let (table, columns) = (self.table()?, self.list(Self::name)?);
                if self.expect("SELECT")?.several(Self::name)? != columns {
                    return Err(self.mismatch());
                }
                Statement::On(
                    table,
                    Action::Insert(columns, self.expect("FROM")?.table()?),
                )
            }
            () => {
                let columns = self.expect("SELECT")?.several(|own| {
                    let is_cast = own.skip("CAST(");
                    let name = if is_cast {
                        own.before("AS STRING)", Self::name)?
                    } else {
                        own.name()?
                    };
                    Ok(Selected { name, is_cast })
                })?;
                let table = self.expect("FROM")?.table()?;
                Statement::On(table, Action::Select(columns, self.page()?))
            }
        })
    }

    fn page(&mut self) -> Outcome<Page> {
        let mut page = Page::default();
        if self.skip("WHERE") {
            page.after = self.key_after()?;
        }
        if self.skip("ORDER BY") {
            page.key = self.several(Self::name)?;
            page.limit = Some(self.expect("LIMIT")?.number()?);
        }
        Ok(page)
    }

    /// Reads `a > 1 OR a = 1 AND (b > "x")`, and returns its values.
    fn key_after(&mut self) -> Outcome<Vec<String>> {
        self.name()?;
        let mut values = vec![self.expect(">")?.literal()?];
        if !self.rest.trim_start().starts_with("ORDER") && self.skip("OR") {
            self.name()?;
            self.expect("=")?.literal()?;
            values.extend(self.expect("AND (")?.before(")", Self::key_after)?);
        }
        Ok(values)
    }

    fn literal(&mut self) -> Outcome<String> {
        let rest = self.rest.trim_start();
        let end = rest.find(|it: char| !it.is_ascii_digit() && !"-.".contains(it));
        match rest.split_at(end.unwrap_or(rest.len())) {
            ("", _) => self.text(),
            (number, rest) => {
                self.rest = rest;
                Ok(number.to_owned())
            }
        }
    }

    fn change(&mut self) -> Outcome<Change> {
        Ok(match () {
            () if self.skip("RENAME COLUMN") => Change::RenameColumn(self.name()?, self.name()?),
            () if self.skip("RENAME") => Change::Rename(self.name()?),
            () if self.skip("MODIFY COLUMN") => Change::Modify(self.column()?.into()),
            () if self
                .expect("ADD COLUMN")?
                .rest
                .trim_start()
                .starts_with('(') =>
            {
                Change::Add(self.list(Self::column)?)
            }
            () => Change::Add(vec![self.column()?]),
        })
    }

    fn definition(&mut self) -> Outcome<TableSpec> {
        let mut spec = TableSpec::any(self.db, self.table()?);
        spec.columns = self.list(Self::column)?;
        if let Some(model) = [KeyType::Unique, KeyType::Duplicate, KeyType::Aggregate]
            .into_iter()
            .find(|model| self.skip(&format!("{model:?} KEY")))
        {
            (spec.key_type, spec.keys) = (model, self.list(Self::name)?);
        }
        let clauses = &mut spec.clauses;
        clauses.comment = self.after("COMMENT", Self::text)?.unwrap_or_default();
        clauses.partitions = self.after("AUTO PARTITION BY RANGE (date_trunc(", |own| {
            Ok((
                own.before(",", Self::name)?,
                own.before(")) ()", Self::text)?,
            ))
        })?;
        if !self.expect("DISTRIBUTED BY")?.skip("RANDOM") || spec.key_type == KeyType::Unique {
            clauses.hashed = self.expect("HASH")?.list(Self::name)?;
        }
        if !self.skip("BUCKETS AUTO") {
            clauses.buckets = self
                .after("BUCKETS", Self::number)?
                .or(Some(DEFAULT_BUCKETS));
        }
        let pairs = self.after("PROPERTIES", |own| {
            own.list(|own| Ok((own.before("=", Self::text)?, own.text()?)))
        })?;
        clauses.properties = pairs.into_iter().flatten().collect();
        spec.sequence = spec
            .property("function_column.sequence_col")
            .map(str::to_owned);
        spec.has_sequence_type = spec.property("function_column.sequence_type").is_some();
        spec.merge_on_write = spec.property("enable_unique_key_merge_on_write") != Some("false");
        Ok(spec)
    }

    fn column(&mut self) -> Outcome<Column> {
        let name = self.name()?;
        let mut column = Column {
            name,
            ..self.kind()?
        };
        self.skip("KEY");
        column.aggregation = ["SUM", "MIN", "MAX", "REPLACE", "BITMAP_UNION"]
            .into_iter()
            .find(|word| self.skip(word))
            .map(str::to_owned);
        column.generated = self.after("AS (", |own| {
            Ok(format!(
                "`{}` * {}",
                own.before("*", Self::name)?,
                own.before(")", Self::number)?
            ))
        })?;
        let is_bitmap = column.kind == ColumnType::Bitmap;
        column.nullable = self.skip("NULL") || !self.skip("NOT NULL") && !is_bitmap;
        column.auto_increment = self.skip("AUTO_INCREMENT");
        column.default = self
            .after("DEFAULT", |own| own.text().or_else(|_| own.name()))?
            .or(is_bitmap.then(|| "\0".to_owned()));
        column.comment = self.after("COMMENT", Self::text)?.unwrap_or_default();
        Ok(column)
    }

    fn kind(&mut self) -> Outcome<Column> {
        let base = self.name()?.to_lowercase();
        let known = if matches!(base.as_str(), "varchar" | "text") {
            "string"
        } else {
            &base
        };
        let kind = serde_json::from_value(known.into()).map_err(|_| self.mismatch())?;
        let mut column = Column {
            kind,
            nullable: true,
            ..Column::default()
        };
        let sizes = if self.rest.starts_with('(') {
            self.list(Self::number)?
        } else {
            Vec::new()
        };
        match (base.as_str(), sizes.as_slice()) {
            ("varchar" | "char", &[length @ 1..=65_533]) => column.length = Some(length),
            ("decimal", &[precision @ 1..=38, scale]) if scale <= precision => {
                column.digits = Some((precision, scale))
            }
            ("datetime", [] | [0..=6]) => column.decimals = Some(sizes.iter().sum()),
            ("array" | "map", []) => {
                column.parts = self
                    .expect("<")?
                    .before(">", |own| own.several(Self::kind))?
            }
            ("struct", []) => {
                column.parts = self
                    .expect("<")?
                    .before(">", |own| own.several(Self::field))?
            }
            (_, []) => {}
            _ => return Err(self.mismatch()),
        }
        Ok(column)
    }

    fn field(&mut self) -> Outcome<Column> {
        let name = self.before(":", Self::name)?.to_lowercase();
        Ok(Column {
            name,
            ..self.kind()?
        })
    }

    /// It must be in the request's database.
    fn table(&mut self) -> Outcome<String> {
        let first = self.name()?;
        if first == self.db && self.skip(".") {
            self.name()
        } else {
            Ok(first)
        }
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Outcome<T>) -> Outcome<Vec<T>> {
        self.expect("(")?.before(")", |own| own.several(item))
    }

    fn several<T>(&mut self, item: impl Fn(&mut Self) -> Outcome<T>) -> Outcome<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.skip(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// An optional clause.
    fn after<T>(
        &mut self,
        words: &str,
        item: impl FnOnce(&mut Self) -> Outcome<T>,
    ) -> Outcome<Option<T>> {
        self.skip(words).then(|| item(self)).transpose()
    }

    fn before<T>(&mut self, words: &str, item: impl FnOnce(&mut Self) -> Outcome<T>) -> Outcome<T> {
        let item = item(self)?;
        self.expect(words).map(|_| item)
    }

    /// In backquotes, a doubled one stands for itself.
    fn name(&mut self) -> Outcome<String> {
        let mut pieces = Vec::new();
        self.rest = self.rest.trim_start();
        while let Some((piece, rest)) = self
            .rest
            .strip_prefix('`')
            .and_then(|inside| inside.split_once('`'))
        {
            pieces.push(piece);
            self.rest = rest;
        }
        if !pieces.is_empty() {
            return Ok(pieces.join("`"));
        }
        let word: String = self
            .rest
            .chars()
            .take_while(|letter| letter.is_ascii_alphanumeric() || *letter == '_')
            .collect();
        if !word.is_empty() && self.skip(&word) {
            Ok(word)
        } else {
            Err(self.mismatch())
        }
    }

    fn number(&mut self) -> Outcome<usize> {
        self.name()?.parse().map_err(|_| self.mismatch())
    }

    /// A backslash is dropped, and keeps the next letter as it is.
    fn text(&mut self) -> Outcome<String> {
        let mut letters = self.rest.trim_start().chars();
        let quote = letters
            .next()
            .filter(|mark| matches!(mark, '"' | '\''))
            .ok_or_else(|| self.mismatch())?;
        let mut text = String::new();
        while let Some(letter) = letters.next() {
            if letter == quote {
                self.rest = letters.as_str();
                return Ok(text);
            }
            text.extend(if letter == '\\' {
                letters.next()
            } else {
                Some(letter)
            });
        }
        Err(self.mismatch())
    }

    /// Case and spacing do not count.
    fn skip(&mut self, words: &str) -> bool {
        let rest = words.split(' ').try_fold(self.rest, |rest, word| {
            rest.trim_start()
                .split_at_checked(word.len())
                .filter(|(found, _)| found.eq_ignore_ascii_case(word))
                .map(|(_, rest)| rest)
        });
        rest.map(|rest| self.rest = rest).is_some()
    }

    fn expect(&mut self, words: &str) -> Outcome<&mut Self> {
        if self.skip(words) {
            Ok(self)
        } else {
            Err(self.mismatch())
        }
    }

    fn mismatch(&self) -> String {
        format!("mismatched input '{:.20}'", self.rest.trim_start())
    }
}
