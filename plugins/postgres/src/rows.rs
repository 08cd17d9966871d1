//! Converts records to rows of COPY's text format. Unlike in its CSV format, a row is always one
//! line, so the server's line number names the record.

mod csv;
mod flat;
mod json;
#[cfg(test)]
mod tests;

use crate::mapping::{Mapping, Written};

const NULL: &[u8] = b"\\N\t";

/// Converts the records of one batch, and reuses its buffers.
pub(crate) struct Converter<'a> {
    mapping: &'a Mapping,
    fields: Vec<Option<&'a str>>,
}

impl<'a> Converter<'a> {
    pub(crate) fn new(mapping: &'a Mapping) -> Self {
        Self { mapping, fields: vec![None; mapping.written.len()] }
    }

    /// Appends one row, or nothing if it returns the reason for a rejection.
    pub(crate) fn append(&mut self, record: Option<&'a [u8]>, out: &mut Vec<u8>) -> Result<(), String> {
        let (record, start) = (record.ok_or("the record is null")?, out.len());
        match &self.mapping.header {
            Some(header) => csv::append(self.mapping, header, record, out),
            None if flat::append(self.mapping, record, out).is_some() => Ok(()),
            None => {
                out.truncate(start);
                json::append(self.mapping, record, &mut self.fields, out)
            }
        }
        .inspect_err(|_| out.truncate(start))?;
        out.pop();
        out.push(b'\n');
        Ok(())
    }
}

/// Appends a value and a tab.
#[inline]
fn put(to: &Written, mut value: &[u8], out: &mut Vec<u8>) -> Result<(), String> {
    to.kind.check(value).map_err(|why| blame(to, why))?;
    loop {
        let (plain, rest) = value.split_at(value.iter().position(|byte| *byte <= b'\r' || *byte == b'\\').unwrap_or(value.len()));
        out.extend_from_slice(plain);
        let Some((special, rest)) = rest.split_first() else { break };
        match special {
            0 => return Err(blame(to, "PostgreSQL cannot store NUL")),
            b'\t' => out.extend_from_slice(b"\\t"),
            b'\n' => out.extend_from_slice(b"\\n"),
            b'\r' => out.extend_from_slice(b"\\r"),
            b'\\' => out.extend_from_slice(b"\\\\"),
            other => out.push(*other),
        }
        value = rest;
    }
    out.push(b'\t');
    Ok(())
}

#[cold]
fn blame(to: &Written, why: &str) -> String {
    format!("column {}: {why}", to.column)
}
