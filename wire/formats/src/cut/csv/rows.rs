//! Finds row ends and counts fields with csv-core.

use csv_core::{ReadRecordResult, Reader, ReaderBuilder, Terminator};

use super::super::Dialect;

/// Scratch space for field contents, which are ignored.
const FIELD_BYTES: usize = 16 * 1024;
/// Space for the ends of fields. A row with more of them is read in several steps.
const FIELD_ENDS: usize = 256;

pub(super) enum Row {
    /// A complete row. `length` includes the line end.
    Whole { length: usize, fields: usize },
    /// The row does not end in the given bytes.
    Open { quoted: bool },
}

/// csv-core with the space it writes fields to.
#[derive(Debug)]
pub(super) struct Rows {
    reader: Reader,
    pub(super) dialect: Dialect,
    fields: Vec<u8>,
    ends: Vec<usize>,
}

impl Rows {
    pub(super) fn new(dialect: &Dialect) -> Self {
        Self {
            reader: ReaderBuilder::new()
                .delimiter(dialect.separator)
                .terminator(Terminator::Any(dialect.line_end()))
                .build(),
            dialect: dialect.clone(),
            fields: vec![0; FIELD_BYTES],
            ends: vec![0; FIELD_ENDS],
        }
    }

    /// Parses the first row. At the end of a file, a row needs no line end.
    pub(super) fn next(&mut self, bytes: &[u8], last: bool) -> Row {
        if !self.dialect.has_quotes() {
            return super::unquoted::row(bytes, last, &self.dialect);
        }
        self.reader.reset();
        let mut length = 0;
        let mut fields = 0;
        loop {
            let rest = bytes.get(length..).unwrap_or_default();
            if rest.is_empty() {
                break;
            }
            let (result, read, _, ended) =
                self.reader
                    .read_record(rest, &mut self.fields, &mut self.ends);
            length += read;
            fields += ended;
            match result {
                ReadRecordResult::Record => return Row::Whole { length, fields },
                ReadRecordResult::InputEmpty
                | ReadRecordResult::OutputFull
                | ReadRecordResult::OutputEndsFull => {}
                ReadRecordResult::End => break,
            }
        }
        // A line end ends the row, unless it is inside quotes.
        let (result, _, _, ended) =
            self.reader
                .read_record(&[self.dialect.line_end()], &mut self.fields, &mut self.ends);
        let quoted = result != ReadRecordResult::Record;
        if last && !quoted {
            Row::Whole {
                length,
                fields: fields + ended,
            }
        } else {
            Row::Open { quoted }
        }
    }

    /// Splits one complete row into its fields, and removes their quotes.
    pub(super) fn fields(&mut self, row: &[u8]) -> Vec<String> {
        self.reader.reset();
        let mut space = vec![0; row.len() + 1];
        let mut ends = vec![0; row.len() + 2];
        let (_, _, written, some) = self.reader.read_record(row, &mut space, &mut ends);
        // An empty input tells csv-core that the row has ended, so that it returns the last field.
        let (_, _, _, rest) = self.reader.read_record(
            &[],
            space.get_mut(written..).unwrap_or_default(),
            ends.get_mut(some..).unwrap_or_default(),
        );
        let mut columns = Vec::new();
        let mut start = 0;
        for end in ends.iter().take(some + rest) {
            let field = space.get(start..*end).unwrap_or_default();
            columns.push(String::from_utf8_lossy(field).into_owned());
            start = *end;
        }
        columns
    }
}
