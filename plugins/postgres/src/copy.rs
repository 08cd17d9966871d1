//! Sends each batch as one COPY, in one round trip, while it converts the records.

use postgres_protocol::message::frontend;
use weir_sdk::error::{broken, unavailable};
use weir_sdk::table::Converter;
use weir_sdk::table::search::{Refusal, search};
use weir_sdk::{Batch, Error, Rejection};

use crate::connection::Connection;
use crate::error::{DEADLOCK, LOCK_TIMEOUT, advise};
use crate::rows::CopyText;
use crate::sql::{name, names};
use crate::table::Mapping;

/// More than 64 subtransactions slow down all sessions of the server. So batches share a savepoint
/// up to this size, and are resent if a later one fails.
const SAVEPOINT_BYTES: usize = 4 << 20;
/// The first piece is small, so that the server starts early. Each further one is twice as large.
const FIRST_PIECE_BYTES: usize = 8 << 10;
/// The last piece should fill a TCP segment, or Nagle's algorithm may hold it back for 40 ms.
const PIECE_BYTES: usize = 66 << 10;

// Each COPY begins with one of these, or with nothing. Deferred constraints would otherwise fail at
// precommit, where no record can be rejected.
const START: &str = "set constraints all immediate; savepoint weir;";
const KEEP: &str = "release weir; savepoint weir;";
const UNDO: &str = "rollback to weir;";

const LOCKED: &str = "another transaction holds a lock; if two lanes or epochs have the same unique key, use one lane or `mode: upsert`. \
    If a later epoch blocks a repair, end it with ROLLBACK PREPARED";

/// Writes the rows of one transaction.
pub(crate) struct Loader {
    stream: Stream,
    mapping: Mapping,
    /// The rows since the savepoint, and their number.
    text: Vec<u8>,
    unsaved: usize,
    taken: u64,
}

impl Loader {
    pub(crate) fn new(db: Connection, mapping: Mapping, schema: &str, table: &str) -> Self {
        let statement = format!("copy {}.{} ({}) from stdin", name(schema), name(table), names(mapping.columns()));
        Self { stream: Stream { db, statement, table: table.into(), prefix: START }, mapping, text: Vec::new(), unsaved: 0, taken: 0 }
    }

    pub(crate) fn write(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let mut converter = Converter::new(CopyText, &self.mapping);
        // Each row's record, and its start in `text`.
        let (mut rows, mut rejections) = (Vec::with_capacity(batch.count as usize), Vec::new());
        let first = self.text.len();
        let (mut sent, mut piece) = (first, FIRST_PIECE_BYTES);
        self.stream.start()?;
        for (index, record) in batch.values()? {
            let start = self.text.len();
            match converter.append(record, &mut self.text) {
                Ok(()) => rows.push((index, start)),
                Err(reason) => rejections.push(Rejection { index, reason }),
            }
            let to_come = || ((self.text.len() - first) / (index as usize + 1)).saturating_mul((batch.count - index - 1) as usize);
            if self.text.len() - sent >= piece && to_come() >= PIECE_BYTES {
                self.stream.data(self.text.split_at(sent).1)?;
                self.stream.db.flush()?;
                (sent, piece) = (self.text.len(), PIECE_BYTES.min(2 * piece));
            }
        }
        self.stream.data(self.text.split_at(sent).1)?;
        match self.stream.finish(rows.len())? {
            None if self.text.len() < SAVEPOINT_BYTES => self.unsaved += rows.len(),
            refusal => {
                match refusal {
                    Some(refusal) => rejections.extend(self.recover(&rows, refusal)?),
                    None => self.stream.prefix = KEEP,
                }
                self.text.clear();
                self.unsaved = 0;
            }
        }
        self.taken += u64::from(batch.count) - rejections.len() as u64;
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }

    /// Resends the earlier batches of the savepoint, and then the good rows of this one.
    fn recover(&mut self, rows: &[(u32, usize)], refusal: Refusal) -> Result<Vec<Rejection>, Error> {
        let start = |row: usize| rows.get(row).map_or(self.text.len(), |(_, start)| *start);
        let text = |from: usize, to: usize| self.text.split_at(to).0.split_at(from).1;
        if self.unsaved > 0
            && let Some(refusal) = self.stream.attempt(text(0, start(0)), self.unsaved)?
        {
            return Err(unavailable(format!("the table now refuses a row that it took before: {}", refusal.reason)));
        }
        let bad = search(rows.len(), refusal, |rows| self.stream.attempt(text(start(rows.start), start(rows.end)), rows.len()))?;
        Ok(bad.into_iter().filter_map(|(row, reason)| Some(Rejection { index: rows.get(row)?.0, reason })).collect())
    }

    /// Ends the transaction with a command. Returns the number of rows, which the server's count
    /// has confirmed for each COPY.
    pub(crate) fn end(self, command: &str) -> Result<(Connection, u64), Error> {
        let Stream { mut db, prefix, .. } = self.stream;
        // The end of a failed transaction is no error. Only its tag tells.
        if db.run(&format!("{prefix}{command}"))?.tag == "ROLLBACK" {
            return Err(broken("the server rolled the transaction back"));
        }
        Ok((db, self.taken))
    }
}

/// The messages of COPY.
struct Stream {
    db: Connection,
    statement: String,
    table: String,
    /// Runs before the next statement, which saves a round trip.
    prefix: &'static str,
}

impl Stream {
    /// Does not wait for the server, which discards the data of a failed COPY.
    fn start(&mut self) -> Result<(), Error> {
        let sql = format!("{}{}", std::mem::take(&mut self.prefix), self.statement);
        self.db.queue(|out| frontend::query(&sql, out))
    }

    /// Leaves the last piece in the queue. A large record is never copied as a whole.
    fn data(&mut self, text: &[u8]) -> Result<(), Error> {
        for (number, piece) in text.rchunks(SAVEPOINT_BYTES / 4).rev().enumerate() {
            if number > 0 {
                self.db.flush()?;
            }
            self.db.queue(|out| frontend::CopyData::new(piece).map(|data| data.write(out)))?;
        }
        Ok(())
    }

    /// A refusal undoes everything since the savepoint.
    fn finish(&mut self, rows: usize) -> Result<Option<Refusal>, Error> {
        self.db.queue(|out| {
            frontend::copy_done(out);
            Ok(())
        })?;
        let refusal = match self.db.reply()? {
            Ok(reply) if reply.count()? == rows as u64 => return Ok(None),
            Ok(_) => Refusal { line: None, reason: "a trigger of the table skipped the row".into() },
            Err(error) if error.blames_a_row() => Refusal { line: error.line(&self.table), reason: error.reason(&self.table) },
            Err(error) if [LOCK_TIMEOUT, DEADLOCK].contains(&&*error.code) => return Err(advise(error.into(), LOCKED)),
            Err(error) => return Err(error.into()),
        };
        self.prefix = UNDO;
        Ok(Some(refusal))
    }

    /// Writes all rows or none. A later refusal does not undo them.
    fn attempt(&mut self, text: &[u8], rows: usize) -> Result<Option<Refusal>, Error> {
        self.start()?;
        self.data(text)?;
        self.prefix = KEEP;
        self.finish(rows)
    }
}
