//! A table in a folder. Weir checks the values, and decides which columns the table needs.
//!
//! The file `.columns` has a line for each column, and each transaction is a file of JSON rows.

#[cfg(test)]
mod tests;

use std::collections::HashMap;
use std::fs::{self, File};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, BufRead, BufReader, Write};
use std::path::PathBuf;

use serde_json::value::RawValue;
use weir_sdk::rows::{
    Action, Change, Column, DataType, Definition, Fill, Kind, Rows, TableSink, TextRow,
};
use weir_sdk::{
    About, Error, Guarantee, Prepared, Profile, Rejection, Setup, Transaction, Verdict, error,
};

weir_sdk::export!(Folder, table);

/// The name, the kind, the size and the scale of each column type. The first holds any value.
const TYPES: [(&str, Kind, u32, u32); 10] = [
    ("text", Kind::Text, 0, 0),
    ("boolean", Kind::Boolean, 0, 0),
    ("bigint", Kind::Signed, 64, 0),
    ("numeric", Kind::Decimal, 0, 0),
    ("real", Kind::Float, 0, 0),
    ("double", Kind::Double, 0, 0),
    ("date", Kind::Date, 0, 0),
    ("time", Kind::Time, 0, 6),
    ("timestamp", Kind::LocalTimestamp, 0, 6),
    ("timestamptz", Kind::Timestamp, 0, 6),
];

/// The fields are the keys of `config` in `weir.yaml`. Their comments describe them to the
/// operator.
#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
struct Config {
    /// The folder for the files, by its name in `grant.folders`.
    directory: String,
}

struct Folder {
    path: PathBuf,
    /// The lines that `read_rows` has not returned yet.
    unread: Box<dyn Iterator<Item = io::Result<String>>>,
}

struct OpenTransaction {
    name: String,
    file: File,
}

impl TableSink for Folder {
    const ABOUT: About = About {
        name: "my-sink",
        summary: "Appends rows to a table in a folder, exactly once.",
        documentation: "Each transaction becomes the file `LABEL.jsonl` in `directory`.",
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &["file-name/1"],
        needs: &[(
            "wasi:filesystem/preopens",
            "The files are in the folder that `directory` names.",
        )],
    };
    type Config = Config;
    type Open = OpenTransaction;

    fn open(Config { directory }: Config, _: &Setup) -> Result<(Self, Profile), Error> {
        let path = PathBuf::from(&directory);
        if !path.is_dir() {
            return Err(error::refused(format!(
                "there is no folder {directory}; add `grant: {{ folders: {{ {directory}: ./out }} \
                 }}`"
            )));
        }
        let unread = Box::new(std::iter::empty());
        Ok((
            Self { path, unread },
            Profile::new(format!("folder:{directory}")),
        ))
    }

    fn read_table(&mut self) -> Result<Definition, Error> {
        let mut columns = Vec::new();
        for line in self.column_lines()?.split_terminator('\n') {
            let (sql_type, name) = line.split_once(' ').unwrap_or_default();
            let (sql_type, data_type) = find_type(|name, _| name == sql_type);
            columns.push(Column {
                name: name.into(),
                sql_type,
                data_type,
                not_null: false,
                fill: Fill::Null,
            });
        }
        Ok(Definition {
            name: self.path.display().to_string(),
            columns,
            key: Vec::new(),
            time_zone: "UTC".into(),
            max_name_bytes: 255,
            upserts: false,
            // Without this, `write` reads each value with `Values::get`.
            takes_json: true,
        })
    }

    fn choose_type(&self, wanted: DataType, _: bool) -> Result<(String, DataType), Error> {
        Ok(find_type(|_, kind| kind == wanted.kind))
    }

    /// A SQL database can often run `change.standard_sql`. Here, a statement lists columns.
    fn statement(&self, change: Change) -> Result<Option<String>, Error> {
        let adds = matches!(change.action, Action::Create | Action::AddColumn);
        let line = |column: &Column| [&column.sql_type, " ", &column.name, "\n"].concat();
        Ok((adds && change.default.is_none()).then(|| change.columns.iter().map(line).collect()))
    }

    fn execute(&mut self, statement: &str) -> Result<(), Error> {
        let new = self
            .path
            .join(format!(".{:x}.tmp", RandomState::new().hash_one(statement)));
        fs::write(&new, self.column_lines()? + statement)?;
        File::open(&new)?.sync_all()?;
        fs::rename(new, self.path.join(".columns"))?;
        Ok(self.sync()?)
    }

    fn begin(&mut self, Transaction { label, .. }: &Transaction) -> Result<Self::Open, Error> {
        let name = pending_name(label);
        if self.path.join(&name).try_exists()? || self.visible(label).try_exists()? {
            return Err(error::conflict(format!(
                "the label {label} is already in use"
            )));
        }
        let file = File::create_new(self.path.join(&name))?;
        Ok(OpenTransaction { name, file })
    }

    /// Return a rejection for each row that your target refuses, as for a constraint.
    fn write(&mut self, open: &mut Self::Open, rows: &Rows) -> Result<Vec<Rejection>, Error> {
        open.file.write_all(&rows.json)?;
        Ok(Vec::new())
    }

    /// After this call, a commit must be able to succeed, even after a crash.
    fn precommit(&mut self, open: Self::Open) -> Result<Prepared, Error> {
        open.file.sync_all()?;
        self.sync()?;
        Ok(Prepared {
            handle: open.name.into_bytes(),
            records: None,
        })
    }

    /// Weir may repeat this call, in any process, and in two processes at once.
    fn commit(
        &mut self,
        Transaction { label, .. }: &Transaction,
        handle: &[u8],
    ) -> Result<Verdict, Error> {
        let name = pending_name(label);
        if handle != name.as_bytes() {
            return Err(error::broken(format!(
                "the handle does not belong to the transaction {label}"
            )));
        }
        let verdict = if found_file(fs::rename(self.path.join(name), self.visible(label)))? {
            Verdict::Committed
        } else if self.visible(label).try_exists()? {
            Verdict::AlreadyCommitted
        } else {
            // Only the visible file proves a commit. Someone may have removed the pending file.
            Verdict::Unknown
        };
        self.sync()?;
        Ok(verdict)
    }

    /// Weir may repeat this call, and may make it for a transaction that never began.
    fn abort(&mut self, Transaction { label, .. }: &Transaction) -> Result<(), Error> {
        found_file(fs::remove_file(self.path.join(pending_name(label))))?;
        if self.visible(label).try_exists()? {
            return Err(error::conflict(format!(
                "the transaction {label} is committed"
            )));
        }
        Ok(self.sync()?)
    }

    fn read_rows(&mut self, columns: &[String], page: u32) -> Result<Vec<TextRow>, Error> {
        if page == 0 {
            let mut paths = Vec::new();
            for entry in fs::read_dir(&self.path)? {
                paths.push(entry?.path());
            }
            paths.retain(|path| path.extension().is_some_and(|it| it == "jsonl"));
            self.unread = Box::new(paths.into_iter().flat_map(lines_of));
        }
        let (mut rows, mut bytes) = (Vec::new(), 0);
        while bytes < 1 << 20
            && let Some(line) = self.unread.next().transpose()?
        {
            bytes += line.len() + 64 * columns.len();
            rows.push(texts(&line, columns).map_err(io::Error::from)?);
        }
        Ok(rows)
    }
}

impl Folder {
    fn column_lines(&self) -> io::Result<String> {
        match fs::read_to_string(self.path.join(".columns")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            other => other,
        }
    }

    fn visible(&self, label: &str) -> PathBuf {
        self.path.join(format!("{label}.jsonl"))
    }

    /// Makes the names of the files survive a power loss.
    fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }
}

/// Returns the first column type whose name and kind pass the test, or else `text`.
fn find_type(test: impl Fn(&str, Kind) -> bool) -> (String, DataType) {
    let found = TYPES.into_iter().find(|&(name, kind, ..)| test(name, kind));
    let (name, kind, size, scale) = found.unwrap_or(TYPES[0]);
    (name.into(), DataType { kind, size, scale })
}

fn lines_of(path: PathBuf) -> Box<dyn Iterator<Item = io::Result<String>>> {
    match File::open(path) {
        Ok(file) => Box::new(BufReader::new(file).lines()),
        Err(error) => Box::new(std::iter::once(Err(error))),
    }
}

/// Returns the text of each of these columns in a JSON row. A number keeps every digit.
fn texts(line: &str, columns: &[String]) -> serde_json::Result<TextRow> {
    let row: HashMap<String, &RawValue> = serde_json::from_str(line)?;
    let text = |name| match row.get(name).map_or("null", |value| value.get()) {
        "null" => Ok(None),
        json if json.starts_with('"') => serde_json::from_str(json),
        json => Ok(Some(json.to_owned())),
    };
    columns.iter().map(text).collect()
}

fn pending_name(label: &str) -> String {
    format!(".{label}.pending")
}

/// Returns false if an operation has failed because its file is missing.
fn found_file(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        other => other.map(|()| true),
    }
}
