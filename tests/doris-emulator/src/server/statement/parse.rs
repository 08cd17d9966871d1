//! A small part of Doris's grammar, with the checks of FE `CreateTableInfo.java` and `ColumnDefinition.java`.

use std::collections::BTreeMap;

use crate::types::{Column, ColumnType, KeyType, TableSpec};

const DEFAULT_REPLICAS: usize = 3;

type Parsed<T> = Result<T, String>;

pub(super) struct Statement {
    /// For `ADD COLUMN`, it has only the new columns.
    pub(super) spec: TableSpec,
    /// Only for `CREATE TABLE`.
    pub(super) replicas: Option<usize>,
}

struct Rest<'a>(&'a str);

pub(super) fn statement(sql: &str) -> Parsed<Statement> {
    let mut rest = Rest(sql);
    let creates = rest.skip("CREATE");
    rest.expect(if creates { "TABLE" } else { "ALTER TABLE" })?;
    let mut spec = TableSpec::any(rest.quoted('`')?, rest.expect(".")?.quoted('`')?);
    spec.columns = rest.expect(if creates { "" } else { "ADD COLUMN" })?.list(Rest::column)?;
    let replicas = creates.then(|| rest.layout(&mut spec)).transpose()?;
    if rest.0.trim().is_empty() { Ok(Statement { spec, replicas }) } else { Err(rest.mismatch()) }
}

fn check_keys(spec: &TableSpec) -> Parsed<()> {
    spec.keys.iter().zip(&spec.columns).try_for_each(|(key, column)| match (column.kind, column.length) {
        _ if *key != column.name => Err("Key columns should be a ordered prefix of the schema.".to_owned()),
        (ColumnType::Double, _) => Err("Float or double can not used as a key, use decimal instead.".to_owned()),
        (ColumnType::String, None) => Err(format!("String Type should not be used in key column[{key}].")),
        (ColumnType::Json, _) => Err(format!("JsonType type should not be used in key column[{key}].")),
        _ => Ok(()),
    })
}

impl Rest<'_> {
    /// Reads what follows the columns, and returns the number of replicas.
    fn layout(&mut self, spec: &mut TableSpec) -> Parsed<usize> {
        let is_unique = self.skip("UNIQUE KEY");
        if is_unique || self.skip("DUPLICATE KEY") {
            (spec.keys, spec.key_type) =
                (self.list(|rest| rest.quoted('`'))?, if is_unique { KeyType::Unique } else { KeyType::Duplicate });
        }
        check_keys(spec)?;
        self.expect("DISTRIBUTED BY")?;
        if is_unique || !self.skip("RANDOM") {
            self.expect("HASH")?.list(|rest| rest.quoted('`'))?;
        }
        let pairs =
            self.expect("BUCKETS AUTO")?.expect("PROPERTIES")?.list(|rest| Ok((rest.quoted('"')?, rest.expect("=")?.quoted('"')?)))?;
        let mut properties = BTreeMap::from_iter(pairs);
        spec.sequence = properties.remove("function_column.sequence_col");
        Ok(properties.get("replication_num").and_then(|count| count.parse().ok()).unwrap_or(DEFAULT_REPLICAS))
    }

    fn column(&mut self) -> Parsed<Column> {
        let (name, base) = (self.quoted('`')?, self.word());
        let sizes = if self.0.starts_with('(') { self.list(|rest| rest.word().parse().map_err(|_| rest.mismatch()))? } else { Vec::new() };
        let (kind, length, digits) = match (base.as_str(), sizes.as_slice()) {
            ("VARCHAR", &[length @ 1..=65_533]) => (ColumnType::String, Some(length), None),
            ("DECIMAL", &[precision @ 1..=38, scale]) if scale <= precision => (ColumnType::Decimal, None, Some((precision, scale))),
            ("FLOAT", []) => (ColumnType::Double, None, None),
            ("DATETIME", [0..=6]) | (_, []) => {
                (serde_json::from_value(base.to_lowercase().into()).map_err(|_| self.mismatch())?, None, None)
            }
            _ => return Err(self.mismatch()),
        };
        let nullable = !self.skip("NOT");
        self.expect("NULL").map(|_| Column { name, kind, nullable, length, digits })
    }

    fn list<T>(&mut self, item: impl Fn(&mut Self) -> Parsed<T>) -> Parsed<Vec<T>> {
        let mut items = vec![item(self.expect("(")?)?];
        while self.skip(",") {
            items.push(item(self)?);
        }
        self.expect(")").map(|_| items)
    }

    /// A doubled mark stands for itself.
    fn quoted(&mut self, mark: char) -> Parsed<String> {
        let mut pieces = Vec::new();
        self.0 = self.0.trim_start();
        while let Some((piece, rest)) = self.0.strip_prefix(mark).and_then(|inside| inside.split_once(mark)) {
            pieces.push(piece);
            self.0 = rest;
        }
        if pieces.is_empty() { Err(self.mismatch()) } else { Ok(pieces.join(&mark.to_string())) }
    }

    fn word(&mut self) -> String {
        let word: String = self.0.trim_start().chars().take_while(char::is_ascii_alphanumeric).collect();
        self.skip(&word);
        word
    }

    fn skip(&mut self, text: &str) -> bool {
        self.0.trim_start().strip_prefix(text).map(|rest| self.0 = rest).is_some()
    }

    fn expect(&mut self, text: &str) -> Parsed<&mut Self> {
        if self.skip(text) { Ok(self) } else { Err(self.mismatch()) }
    }

    fn mismatch(&self) -> String {
        format!("mismatched input '{:.20}'", self.0.trim_start())
    }
}
