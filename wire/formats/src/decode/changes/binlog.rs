//! Turns the messages of Canal and Maxwell, which both read MySQL's binary log, into flat rows.
//!
//! One message can give several rows: Canal packs the rows of a statement together, and an update
//! of the primary key also deletes the old row.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};

use super::mysql_types::MysqlType;
use super::{DELETE, Envelope, Members, Rules, Shaping, UPDATE};
use crate::decode::{MAX_OUTPUT_BYTES, TOO_LARGE, describe, quoted};
use crate::json::{self, Layout, quick};
use crate::short::append;
use crate::types::{Column, Type};

const CREATE: &[u8] = br#""c""#;
const SNAPSHOT: &[u8] = br#""r""#;
/// The most table definitions that a reader keeps. A full cache is cleared.
const TABLES_KEPT: usize = 4096;
/// The kinds of messages with a statement that lack Canal's flag `isDdl`. All but the first are Maxwell's.
const STATEMENT_KINDS: [&str; 4] = ["XAROLLBACK", "table-alter", "table-drop", "database-drop"];

/// The program that has written the messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Producer {
    /// Canal with `canal.mq.flatMessage`, or a program that writes its format.
    Canal,
    /// Maxwell's daemon.
    Maxwell,
}

/// Reads messages, and keeps the definitions of their tables.
#[derive(Debug)]
pub struct Messages {
    producer: Producer,
    /// By the hash of a message's text for the types and the key.
    tables: HashMap<u64, Table>,
    /// The edition of the rules. It must not change after the first message.
    pub rules: Rules,
}

/// What a message says about its table's columns.
#[derive(Debug, Default)]
pub struct Table {
    /// Equal numbers mean equal columns and keys.
    pub id: u64,
    /// The columns with their types. Maxwell names none.
    pub columns: Vec<Column>,
    /// The names of the primary key's columns. It is empty if the table has no key.
    pub key: Vec<String>,
    /// Whether an `ENUM` or a `SET` comes without its labels, so that its values stay numbers.
    pub lacks_labels: bool,
    types: BTreeMap<String, MysqlType>,
    /// A row with all columns in their order, and no white space.
    layout: Layout<MysqlType>,
}

/// One message.
#[derive(Debug)]
pub struct Message<'a> {
    /// The message's database, table and time, as in the field `source` of Debezium's events.
    pub source: Vec<u8>,
    /// What has happened.
    pub event: Event<'a>,
}

/// What a message reports.
#[derive(Debug)]
pub enum Event<'a> {
    /// Rows were inserted, updated or deleted.
    Rows(RowChanges<'a>),
    /// The table was emptied.
    Truncate,
    /// The source has run another statement, for which it sends no rows.
    Statement(String),
    /// No row has changed. The message is a heartbeat or a mark.
    Other,
}

/// The rows that one message changes.
#[derive(Debug)]
pub struct RowChanges<'a> {
    /// Their table.
    pub table: &'a Table,
    op: &'static [u8],
    /// Each row, and for an update the old values of its changed columns.
    rows: Vec<(&'a str, Option<&'a str>)>,
}

/// The JSON of a message's fields. That of a missing or null field is empty.
#[derive(Default)]
struct Fields<'a> {
    kind: &'a str,
    database: &'a str,
    table: &'a str,
    data: &'a str,
    old: &'a str,
    key_names: &'a str,
    types: &'a str,
    is_ddl: &'a str,
    sql: &'a str,
    event_time: &'a str,
    time: &'a str,
}

impl Messages {
    /// Creates a reader for the messages of one producer.
    pub fn new(producer: Producer) -> Self {
        Self {
            producer,
            tables: HashMap::new(),
            rules: Rules::default(),
        }
    }

    /// Reads a message. `key` is its record's key, in which Maxwell names the primary key.
    pub fn read<'a>(&'a mut self, value: &'a [u8], key: &[u8]) -> Result<Message<'a>, String> {
        let fields = Fields::of(value)?;
        let source = fields.source(self.producer);
        let other = |event| {
            Ok(Message {
                source: source.clone(),
                event,
            })
        };
        let op = match (self.producer, fields.kind.trim_matches('"')) {
            (Producer::Canal, "TRUNCATE") => return other(Event::Truncate),
            (_, kind) if fields.is_statement(kind, self.rules) => {
                let sql = json::unescape(fields.sql.as_bytes()).unwrap_or_default();
                return other(Event::Statement(sql));
            }
            (Producer::Canal, "INSERT") | (Producer::Maxwell, "insert") => CREATE,
            (Producer::Canal, "INIT") | (Producer::Maxwell, "bootstrap-insert") => SNAPSHOT,
            (Producer::Canal, "UPDATE") | (Producer::Maxwell, "update") => UPDATE,
            (Producer::Canal, "DELETE") | (Producer::Maxwell, "delete") => DELETE,
            (_, kind) if !kind.is_empty() && ["", "{}", "[]"].contains(&fields.data) => {
                return other(Event::Other);
            }
            _ => return Err(self.no_message(&fields)),
        };
        let rows = match self.producer {
            Producer::Canal if fields.data.starts_with('[') => {
                let mut old = json::valid_items(fields.old);
                let rows = json::valid_items(fields.data);
                rows.map(|row| (row, old.next())).collect()
            }
            Producer::Maxwell if fields.data.starts_with('{') => {
                vec![(fields.data, Some(fields.old))]
            }
            _ => return Err(self.no_message(&fields)),
        };
        let first_row = rows.first().map_or("", |(row, _)| row);
        let table = self.table(&fields, first_row, key)?;
        Ok(Message {
            source,
            event: Event::Rows(RowChanges { table, op, rows }),
        })
    }

    fn table(
        &mut self,
        fields: &Fields<'_>,
        row: &str,
        record_key: &[u8],
    ) -> Result<&Table, String> {
        let key = match (fields.key_names, self.producer) {
            ("", Producer::Canal) => Vec::new(),
            ("", Producer::Maxwell) => as_in_row(maxwell_key(record_key), fields.data),
            (names, _) => serde_json::from_str(names)
                .map_err(|_| "the names of its primary key are not a list of strings")?,
        };
        let id = describe::id((fields.types, &key));
        if self.tables.len() == TABLES_KEPT && !self.tables.contains_key(&id) {
            self.tables.clear();
        }
        Ok(self
            .tables
            .entry(id)
            .or_insert_with(|| Table::new(fields.types, row, key, self.rules)))
    }

    #[cold]
    fn no_message(&self, fields: &Fields<'_>) -> String {
        let (name, shape) = match self.producer {
            Producer::Canal => ("Canal", "a list of rows"),
            Producer::Maxwell => ("Maxwell", "a row"),
        };
        let why = match fields.kind.trim_matches('"') {
            "" => "it has no `type`".to_owned(),
            kind => format!(
                "its `type` {} is unknown, or its `data` is not {shape}",
                quoted(kind)
            ),
        };
        format!("it is not one of {name}'s messages: {why}; check the source's option `changes`")
    }
}

impl<'a> Fields<'a> {
    fn of(message: &'a [u8]) -> Result<Self, String> {
        let mut fields = Self::default();
        for (name, written) in json::members(message)?.filter(|(_, it)| *it != "null") {
            match &*name {
                "type" => fields.kind = written,
                "database" => fields.database = written,
                "table" => fields.table = written,
                "data" => fields.data = written,
                "old" => fields.old = written,
                "pkNames" | "primary_key_columns" => fields.key_names = written,
                "mysqlType" => fields.types = written,
                "isDdl" => fields.is_ddl = written,
                "sql" => fields.sql = written,
                "es" => fields.event_time = written,
                "ts" => fields.time = written,
                _ => {}
            }
        }
        Ok(fields)
    }

    /// Unless MySQL has `binlog_format=ROW`, Canal also sends a statement in place of changed rows.
    fn is_statement(&self, kind: &str, rules: Rules) -> bool {
        let replaces_rows = matches!(kind, "INSERT" | "UPDATE" | "DELETE")
            && self.data.is_empty()
            && !self.sql.is_empty()
            && rules >= Rules::Third;
        self.is_ddl == "true" || STATEMENT_KINDS.contains(&kind) || replaces_rows
    }

    fn source(&self, producer: Producer) -> Vec<u8> {
        let millis = match producer {
            Producer::Canal => self.event_time.parse::<i64>().ok(),
            Producer::Maxwell => self
                .time
                .parse()
                .ok()
                .and_then(|it: i64| it.checked_mul(1000)),
        };
        let millis = millis.map(|it| it.to_string()).unwrap_or_default();
        let snapshot = match self.kind.trim_matches('"') {
            "bootstrap-start" => r#""first""#,
            "bootstrap-insert" => r#""true""#,
            "bootstrap-complete" => r#""last""#,
            _ => "",
        };
        let mut source = vec![b'{'];
        for (name, written) in [
            ("db", self.database),
            ("table", self.table),
            ("ts_ms", &millis),
            ("snapshot", snapshot),
        ] {
            if !written.is_empty() {
                json::write_name(name, &mut source);
                source.extend_from_slice(written.as_bytes());
            }
        }
        source.push(b'}');
        source
    }
}

impl Table {
    /// TiCDC lists the types in a random order, so a whole `row` gives the order of the columns.
    fn new(mysql_types: &str, row: &str, key: Vec<String>, rules: Rules) -> Self {
        let members = |object| Vec::from_iter(json::members(object).into_iter().flatten());
        let mut declared = members(mysql_types.as_bytes());
        let names = members(row.as_bytes()).into_iter().map(|(name, _)| name);
        let places = BTreeMap::from_iter(names.zip(0_usize..));
        if declared.iter().all(|(name, _)| places.contains_key(name)) {
            declared.sort_by_key(|(name, _)| places.get(name));
        }
        let mut table = Self {
            id: describe::id((&declared, &key)),
            key,
            ..Self::default()
        };
        for (name, written) in declared {
            let declared = json::unescape(written.as_bytes()).unwrap_or_default();
            let kind = MysqlType::parse(&declared, rules);
            table.lacks_labels |= kind.lacks_labels;
            table.columns.push(Column {
                required: table.key.iter().any(|key| *key == name),
                ..Column::new(&name, kind.kind.clone())
            });
            table.types.insert(name.into_owned(), kind);
        }
        let typed = |it: &'_ Column| table.types.get(&it.name).cloned();
        let columns = table.columns.iter();
        let layout = Layout::of_names(columns.filter_map(|it| Some((&*it.name, typed(it)?))), ",");
        table.layout = layout;
        table
    }
}

impl RowChanges<'_> {
    /// The number of rows in the message.
    pub fn count(&self) -> usize {
        self.rows.len()
    }

    /// Whether the rows are updated.
    pub fn is_update(&self) -> bool {
        self.op == UPDATE
    }

    /// Calls `take` with each flat row and its envelope, in the order in which they apply. Returns the
    /// number of columns in the first row, unless the rows are deleted.
    pub fn write<E: From<String>>(
        &self,
        shaping: &Shaping,
        mut take: impl FnMut(&[u8], Envelope<'static>) -> Result<(), E>,
    ) -> Result<Option<usize>, E> {
        let (mut typed, mut flat) = (Vec::with_capacity(1024), Vec::with_capacity(1024));
        let mut bytes = 0;
        let mut give = |typed: &[u8], op| {
            let envelope = flatten(typed, op, shaping, &mut flat)?;
            bytes += flat.len();
            if bytes > MAX_OUTPUT_BYTES {
                return Err(TOO_LARGE.to_owned().into());
            }
            take(&flat, envelope)
        };
        let mut first_columns = None;
        for (row, old) in &self.rows {
            let old = old.filter(|old| self.op == UPDATE && self.may_change_key(row, old));
            if old.is_none() && self.write_in_order(row, shaping, &mut typed) == Some(row.len()) {
                first_columns.get_or_insert(self.table.columns.len());
            } else {
                let new: Members<'_> = json::members(row.as_bytes())?.collect();
                first_columns.get_or_insert(new.len());
                if let Some(old) = old.and_then(|old| self.replaced_row(&new, old)) {
                    self.write_typed(&old, shaping, &mut typed);
                    give(&typed, DELETE)?;
                }
                self.write_typed(&new, shaping, &mut typed);
            }
            give(&typed, self.op)?;
        }
        Ok(first_columns.filter(|_| self.op != DELETE))
    }

    /// False if an update keeps the row's key. It reads both rows only as far as that key.
    fn may_change_key(&self, new: &str, old: &str) -> bool {
        let is_changed = |column: &String| {
            let value_in = |row| Some(json::valid_members(row).find(|(name, _)| name == column)?.1);
            value_in(old).is_some_and(|before| value_in(new) != Some(before))
        };
        self.table.key.is_empty() || self.table.key.iter().any(is_changed)
    }

    /// The row before an update, if the new row does not have the same key. Without a known key,
    /// any column may be part of the target's key.
    fn replaced_row<'a>(&self, new: &Members<'a>, old: &'a str) -> Option<Members<'a>> {
        let mut old = BTreeMap::from_iter(json::valid_members(old));
        let key = &self.table.key;
        let changes_key = |(name, value): &(Cow<'_, str>, &str)| {
            (key.is_empty() || key.iter().any(|it| it == name))
                && old.get(name).is_some_and(|before| before != value)
        };
        if !new.iter().any(changes_key) {
            return None;
        }
        let before = |(name, value): &(Cow<'a, str>, &'a str)| {
            (name.clone(), old.remove(name).unwrap_or(value))
        };
        Some(new.iter().map(before).collect())
    }

    /// Replaces `out` with a row whose values are converted to the types of their columns.
    fn write_typed(&self, members: &Members<'_>, shaping: &Shaping, out: &mut Vec<u8>) {
        out.clear();
        out.push(b'{');
        for (name, written) in members {
            json::write_name(name, out);
            write_value(self.table.types.get(&**name), written, shaping, out);
        }
        out.push(b'}');
    }

    /// Like [`Self::write_typed`], but in one pass over a row that has its table's layout. Returns the
    /// end of that row. After `None`, `out` is of no use.
    fn write_in_order(&self, row: &str, shaping: &Shaping, out: &mut Vec<u8>) -> Option<usize> {
        let bytes = row.as_bytes();
        let mut copied = 0;
        out.clear();
        let end = self.table.layout.walk(bytes, 0, |start, kind| {
            append(out, bytes.get(copied..start)?);
            (copied, _) = quick::value(bytes, start)?;
            write_value(Some(kind), row.get(start..copied)?, shaping, out);
            Some(copied)
        })?;
        append(out, bytes.get(copied..end)?);
        Some(end)
    }
}

/// Appends a column's value. `kind` is `None` if the message names no type, as Maxwell's never do.
#[inline]
fn write_value(kind: Option<&MysqlType>, written: &str, shaping: &Shaping, out: &mut Vec<u8>) {
    match kind {
        _ if shaping.nulls_zero_dates
            && written.starts_with("\"0000-00-00")
            && kind.is_none_or(|it| matches!(it.kind, Type::Time(..))) =>
        {
            out.extend_from_slice(b"null");
        }
        Some(kind) => kind.write(written, out),
        None => out.extend_from_slice(written.as_bytes()),
    }
}

/// Replaces `out` with the flat row for `typed`, which has `__deleted` and no line break.
fn flatten(
    typed: &[u8],
    op: &'static [u8],
    shaping: &Shaping,
    out: &mut Vec<u8>,
) -> Result<Envelope<'static>, String> {
    let envelope = Envelope {
        op: Some(op),
        is_compact: true,
        ..Envelope::default()
    };
    out.clear();
    if let super::Change::Incomplete(field) = shaping.write_image(typed, envelope, out)? {
        return Err(format!("its field {field} holds Debezium's placeholder"));
    }
    // In JSON, a line break can only be white space.
    if memchr::memchr2(b'\n', b'\r', out).is_some() {
        for byte in out.iter_mut().filter(|byte| matches!(byte, b'\n' | b'\r')) {
            *byte = b' ';
        }
    }
    Ok(envelope)
}

/// Spells the columns as `row` does, because Maxwell writes them in lower case in a record key.
fn as_in_row(mut columns: Vec<String>, row: &str) -> Vec<String> {
    for (name, _) in json::members(row.as_bytes()).into_iter().flatten() {
        let lower = name.to_lowercase();
        if let Some(column) = columns.iter_mut().find(|column| **column == lower) {
            *column = name.into_owned();
        }
    }
    columns
}

/// The columns that a record key of Maxwell names: `{"pk.id":1}`, or `["db","table",[{"id":1}]]`.
fn maxwell_key(key: &[u8]) -> Vec<String> {
    let names = |object| {
        json::members(object)
            .into_iter()
            .flatten()
            .map(|(name, _)| name)
    };
    if let Ok(parts) = json::items(key) {
        let columns = parts
            .last()
            .and_then(|list| json::items(list.as_bytes()).ok());
        let columns = columns
            .into_iter()
            .flatten()
            .flat_map(|it| names(it.as_bytes()));
        return columns
            .map(Cow::into_owned)
            .filter(|name| name != "_uuid")
            .collect();
    }
    names(key)
        .filter_map(|name| Some(name.strip_prefix("pk.")?.to_owned()))
        .collect()
}
