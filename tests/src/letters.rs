//! Reads dead letters from their sink, and creates bad records.

use std::path::Path;

use doris_emulator::{ColumnType, TableSpec};
use serde_json::Value;

use crate::compare::temporary_files;
use crate::emulator::Emulator;

/// A dead letter's line, as docs/reference/dead-letters.md describes it.
#[derive(Clone, Debug, PartialEq)]
pub struct Letter(pub Value);

impl Letter {
    fn parse(line: &str) -> Self {
        Self(serde_json::from_str(line).unwrap_or_else(|error| panic!("{error}: {line}")))
    }

    /// The record's number in its split.
    pub fn record(&self) -> u64 {
        self.0["record"].as_u64().unwrap()
    }

    /// The record.
    pub fn value(&self) -> Vec<u8> {
        match self.0["value"].as_str() {
            Some(text) => text.as_bytes().to_vec(),
            None => data_encoding::BASE64
                .decode(self.0["value_base64"].as_str().unwrap().as_bytes())
                .unwrap(),
        }
    }

    /// Whether the sink lacks this record, because it refused it or the source could not decode it.
    pub fn refused_by(&self, sink: &str) -> bool {
        self.0["refusals"]
            .as_array()
            .unwrap()
            .iter()
            .any(|refusal| refusal["sink"].is_null() || refusal["sink"] == sink)
    }

    /// The words of the first refusal.
    pub fn reason(&self) -> &str {
        self.0["refusals"][0]["reason"].as_str().unwrap()
    }
}

/// Those in the files of a folder, by number. Nothing may be prepared there.
pub fn in_folder(folder: &Path) -> Vec<Letter> {
    assert_eq!(temporary_files(folder), Vec::<String>::new());
    visible_in_folder(folder)
}

/// The key of a pipeline whose dead letters go to the project's folder `refused`.
pub const TO_FOLDER: &str = "dead_letter: { plugin: file, config: { directory: /to, prefix: dead }, grant: { \
     folders: { /to: ./refused } } }";

/// Those that readers of a folder see, whatever else is there.
pub fn visible_in_folder(folder: &Path) -> Vec<Letter> {
    let mut letters = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let entry = entry.unwrap();
        if entry.file_name().as_encoded_bytes().starts_with(b".") {
            continue;
        }
        if entry.path().is_dir() {
            letters.extend(visible_in_folder(&entry.path()));
        } else {
            letters.extend(
                std::fs::read_to_string(entry.path())
                    .unwrap()
                    .lines()
                    .map(Letter::parse),
            );
        }
    }
    sorted(letters)
}

/// Makes a table that takes dead letters.
pub async fn create_table(emulator: &Emulator, database: &str, table: &str) {
    let spec = TableSpec::any(database, table)
        .column("pipeline", ColumnType::String)
        .column("split", ColumnType::String)
        .column("place", ColumnType::String)
        .column("record", ColumnType::Bigint)
        .nullable("value", ColumnType::String)
        .nullable("value_base64", ColumnType::String)
        .nullable("value_is_cut", ColumnType::String)
        .column("refusals", ColumnType::String);
    tokio::task::block_in_place(|| emulator.client.create_table(&spec)).unwrap();
}

/// Those that such a table shows, by number, as they were sent.
pub async fn in_doris(emulator: &Emulator, database: &str, table: &str) -> Vec<Letter> {
    let rows = tokio::task::block_in_place(|| emulator.client.rows(database, table)).unwrap();
    sorted(rows.iter().map(|row| Letter::parse(row)).collect())
}

fn sorted(mut letters: Vec<Letter>) -> Vec<Letter> {
    letters.sort_by_key(|letter| (letter.0["place"].to_string(), letter.record()));
    letters
}

/// An order that passes the sink's checks, and for which a strict table of orders has no partition.
pub fn poisoned(number: u64) -> Vec<u8> {
    format!(
        "{{\"customer\":\"poison {number}\",\"id\":{number},\"product\":\"p\",\"quantity\":1,\
         \"price\":1.0,\"created\":\"9999-01-01 00:00:00\"}}"
    )
    .into_bytes()
}

/// A line that is no JSON value.
pub fn cut_off(number: u64) -> Vec<u8> {
    format!("{{\"cut off\": {number}").into_bytes()
}

/// A line that is not UTF-8.
pub fn garbled(number: u64) -> Vec<u8> {
    [format!("{{\"garbled\": \"{number}").as_bytes(), b"\xff\"}"].concat()
}
