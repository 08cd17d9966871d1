//! Tests of formats, windows and chains of steps, through the crate's public interface.

#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod bounds;
mod definition;
mod fakes;
mod format;
mod model;
mod route;
mod source;
mod window;

use weir_protocol::SplitId;
use weir_records::{Column, Format, Input};

const JSON: Input = Input {
    format: Format::Json,
    columns: Vec::new(),
};
const LINES: Input = Input {
    format: Format::Lines,
    columns: Vec::new(),
};

fn csv(columns: &[&str]) -> Input {
    Input {
        format: Format::Csv,
        columns: columns.iter().map(|column| column.to_string()).collect(),
    }
}

fn split() -> SplitId {
    SplitId::try_from("a".to_owned()).unwrap()
}

fn text(value: Option<&[u8]>) -> String {
    String::from_utf8(value.unwrap_or(b"NULL").to_vec()).unwrap()
}

fn texts(column: &Column) -> Vec<String> {
    column.values().map(text).collect()
}
