//! Prints the visible rows of a table of an emulated Doris: the `read` of a verification.
//!
//!     read_rows CONTROL-ADDRESS DATABASE TABLE [COLUMN...]
//!
//! With columns, it prints each JSON row as CSV.

use std::io::{BufRead as _, BufWriter, Write as _};

use anyhow::{Context as _, bail};
use doris_emulator::Client;
use serde_json::Value;

fn main() -> anyhow::Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [control, database, table, columns @ ..] = arguments.as_slice() else {
        bail!("usage: read_rows CONTROL-ADDRESS DATABASE TABLE [COLUMN...]")
    };
    let client = Client::new(
        control
            .parse()
            .with_context(|| format!("{control} is not an address"))?,
    );
    let mut rows = client
        .row_stream(database, table)
        .with_context(|| format!("read {database}.{table}"))?;
    let mut out = BufWriter::new(std::io::stdout().lock());
    if columns.is_empty() {
        std::io::copy(&mut rows, &mut out)?;
    }
    for line in rows.lines() {
        let row: Value = line?.parse()?;
        let cells = columns.iter().map(|column| match &row[column] {
            Value::Null => String::new(),
            Value::String(text) => format!("\"{}\"", text.replace('"', "\"\"")),
            other => other.to_string(),
        });
        writeln!(out, "{}", Vec::from_iter(cells).join(","))?;
    }
    Ok(out.flush()?)
}
