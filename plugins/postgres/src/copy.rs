//! Sends each batch as one COPY, in one round trip, while it converts the records. If gaps in the
//! record numbers cause many small batches, those share a COPY.

use postgres_protocol::message::frontend;
use weir_sdk::error::{Cause, broken, unavailable};
use weir_sdk::schema::Schema;
use weir_sdk::table::Gaps;
use weir_sdk::table::refused::{ID_COLUMN, RecordIds};
use weir_sdk::table::search::{Deadline, Refusal, search};
use weir_sdk::{Batch, Error, Rejection};
use weir_table::Converter;

use crate::config::Config;
use crate::connection::Connection;
use crate::defaults::Defaults;
use crate::error::{DEADLOCK, LOCK_TIMEOUT};
use crate::rows::CopyText;
use crate::sql::{list, name};
use crate::table::Table;
use crate::{labels, stage};

/// More than 64 subtransactions slow down all sessions of the server. So batches share a savepoint
/// up to this size, and are resent if a later one fails.
const SAVEPOINT_BYTES: usize = 4 << 20;
/// The size of the first write of a COPY. It is small, so that the server starts early. Each
/// further write is twice as large, up to [`PIECE_BYTES`].
const FIRST_PIECE_BYTES: usize = 8 << 10;
/// The last write should fill a TCP segment, or Nagle's algorithm may hold it back for 40 ms.
const PIECE_BYTES: usize = 66 << 10;
/// Batches that wait for a shared COPY are sent when they reach this size.
const SHARED_BYTES: usize = 256 << 10;

// Each COPY is preceded by one of these, or by nothing. `START` makes deferred constraints
// immediate, because they would otherwise fail at precommit, where no record can be rejected.
const START: &str = "set constraints all immediate; savepoint weir;";
const KEEP: &str = "release weir; savepoint weir;";
const UNDO: &str = "rollback to weir;";

const LOCKED: &str = "another transaction holds a lock; if two lanes or epochs have the same \
                      unique key, use one lane or `mode: upsert`. If a later epoch blocks a \
                      repair, end that epoch's transaction with ROLLBACK PREPARED";

/// A record's index in its batch, and the start of its row in the loader's text.
type Row = (u32, usize);

/// Writes the rows of one transaction.
pub(crate) struct Loader {
    stream: Stream,
    target: Table,
    /// The target's name in SQL.
    relation: String,
    defaults: Option<Defaults>,
    /// Whether the rows go into a staging table, which needs their records' ids.
    has_ids: bool,
    gaps: Gaps,
    /// The rows since the savepoint. `unsaved` counts those that the server has accepted.
    text: Vec<u8>,
    unsaved: usize,
    /// The rows that wait for a shared COPY: their start in `text`, and their number.
    waiting: Option<(usize, usize)>,
    /// The number of records that were not rejected. Each COPY checks its row count with the
    /// server.
    taken: u64,
}

impl Loader {
    pub(crate) fn new(db: Connection, target: Table, config: &Config, label: &str) -> Self {
        let has_ids = config.stages();
        let (schema, table) = if has_ids {
            ("weir", stage::table(label))
        } else {
            (config.schema(), config.sql.table.clone())
        };
        let defaults = Defaults::new(&target, config);
        let lists_missing = defaults
            .as_ref()
            .is_some_and(Defaults::lists_missing_columns);
        let mark = target.mapping.deletes.is_some().then_some(stage::MARK);
        let own = [
            mark,
            has_ids.then_some(ID_COLUMN),
            lists_missing.then_some(stage::MISSING),
        ];
        let written = target.mapping.columns().map(String::as_str);
        let columns = list(written.chain(own.into_iter().flatten()), ", ", name);
        let statement = format!(
            "copy {}.{} ({columns}) from stdin",
            name(schema),
            name(&table)
        );
        let stream = Stream {
            db,
            statement,
            table,
            prefix: START,
        };
        let relation = config.relation();
        Self {
            stream,
            target,
            relation,
            defaults,
            has_ids,
            gaps: Gaps::default(),
            text: Vec::new(),
            unsaved: 0,
            waiting: None,
            taken: 0,
        }
    }

    pub(crate) fn write(
        &mut self,
        batch: Batch<'_>,
        schema: Option<&Schema>,
        deadline: Deadline,
    ) -> Result<Vec<Rejection>, Error> {
        let waits = self.gaps.may_wait(batch, || {
            labels::is_careful(self.stream.idle()?, &self.relation).map(|careful| !careful)
        })?;
        if !waits
            || self
                .waiting
                .is_some_and(|(start, _)| self.text.len() - start >= SHARED_BYTES)
        {
            self.send_waiting()?;
        }
        let may_have_gaps = |defaults: &Defaults| defaults.may_be_needed(schema.is_some());
        let streams = !waits && !self.defaults.as_ref().is_some_and(may_have_gaps);
        let first = self.text.len();
        let (mut rows, mut rejections) = self.convert(batch, schema, streams)?;
        if waits {
            self.waiting.get_or_insert((first, 0)).1 += rows.len();
        } else {
            if !streams {
                self.send_filled(first)?;
                let ends = self
                    .text
                    .iter()
                    .enumerate()
                    .skip(first)
                    .filter(|(_, byte)| **byte == b'\n');
                rows.iter_mut()
                    .skip(1)
                    .zip(ends)
                    .for_each(|((_, start), (end, _))| *start = end + 1);
            }
            if let Some(refusal) = self.finish(rows.len())? {
                rejections.extend(self.recover(&rows, refusal, deadline)?);
                self.gaps.stop_sharing();
                self.text.clear();
                self.unsaved = 0;
            }
        }
        self.taken += u64::from(batch.count) - rejections.len() as u64;
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }

    /// Appends the batch's rows to `text`. With `streams`, it also starts a COPY and sends the rows
    /// while it converts them.
    fn convert(
        &mut self,
        batch: Batch<'_>,
        schema: Option<&Schema>,
        streams: bool,
    ) -> Result<(Vec<Row>, Vec<Rejection>), Error> {
        let mut converter = Converter::new(CopyText, &self.target.mapping)
            .with_schema(schema)
            .with_own_header()?;
        let mut rows = Vec::with_capacity(batch.count as usize);
        let mut rejections = Vec::new();
        let ids = self.has_ids.then(|| RecordIds::of(batch));
        let first = self.text.len();
        let mut sent = first;
        let mut piece = if streams {
            FIRST_PIECE_BYTES
        } else {
            usize::MAX
        };
        if streams {
            self.stream.start()?;
        }
        for (index, record) in batch.values()? {
            let start = self.text.len();
            match converter.append(record, &mut self.text) {
                Ok(()) => {
                    if let Some(ids) = &ids {
                        self.text.pop();
                        self.text.push(b'\t');
                        ids.append(index, &mut self.text);
                        self.text.push(b'\n');
                    }
                    rows.push((index, start));
                }
                Err(reason) => rejections.push(reason.reject(index)),
            }
            let to_come = || {
                ((self.text.len() - first) / (index as usize + 1))
                    .saturating_mul((batch.count - index - 1) as usize)
            };
            if self.text.len() - sent >= piece && to_come() >= PIECE_BYTES {
                self.stream.data(self.text.split_at(sent).1)?;
                self.stream.db.flush()?;
                (sent, piece) = (self.text.len(), PIECE_BYTES.min(2 * piece));
            }
        }
        if streams {
            self.stream.data(self.text.split_at(sent).1)?;
        }
        Ok((rows, rejections))
    }

    /// Starts a COPY of the rows from `start` on, with their defaults.
    fn send_filled(&mut self, start: usize) -> Result<(), Error> {
        if let Some(defaults) = &self.defaults {
            defaults.fill(self.stream.idle()?, &mut self.text, start)?;
        }
        self.stream.start()?;
        self.stream.data(self.text.split_at(start).1)
    }

    fn finish(&mut self, rows: usize) -> Result<Option<Refusal>, Error> {
        let refusal = self.stream.finish(rows)?;
        match refusal {
            Some(_) => {}
            None if self.text.len() < SAVEPOINT_BYTES => self.unsaved += rows,
            None => {
                (self.stream.prefix, self.unsaved) = (KEEP, 0);
                self.text.clear();
            }
        }
        Ok(refusal)
    }

    fn send_waiting(&mut self) -> Result<(), Error> {
        let Some((start, rows)) = self.waiting.take() else {
            return Ok(());
        };
        self.send_filled(start)?;
        let Some(Refusal { reason, .. }) = self.finish(rows)? else {
            return Ok(());
        };
        labels::become_careful(&mut self.stream.db, &self.relation)?;
        Err(unavailable(format!(
            "the server rejected a record of an earlier batch, so the epoch is written again to \
             find that record: {reason}"
        )))
    }

    /// Resends the earlier batches of the savepoint, and then the good rows of this one.
    fn recover(
        &mut self,
        rows: &[Row],
        refusal: Refusal,
        deadline: Deadline,
    ) -> Result<Vec<Rejection>, Error> {
        let start = |row: usize| rows.get(row).map_or(self.text.len(), |(_, start)| *start);
        let text = |from: usize, to: usize| self.text.split_at(to).0.split_at(from).1;
        if self.unsaved > 0
            && let Some(refusal) = self.stream.attempt(text(0, start(0)), self.unsaved)?
        {
            return Err(unavailable(format!(
                "the table now rejects a row that it accepted before: {}",
                refusal.reason
            )));
        }
        let bad = search(rows.len(), refusal, |rows| {
            deadline.check().and_then(|()| {
                self.stream
                    .attempt(text(start(rows.start), start(rows.end)), rows.len())
            })
        });
        if bad.as_ref().is_err_and(Deadline::has_caused) {
            labels::become_careful(&mut self.stream.db, &self.relation)?;
        }
        Ok(bad?
            .into_iter()
            .filter_map(|(row, reason)| {
                Some(Rejection {
                    index: rows.get(row)?.0,
                    reason,
                })
            })
            .collect())
    }

    /// Sends the waiting rows, and returns the number of rows in the transaction.
    pub(crate) fn flush(&mut self) -> Result<u64, Error> {
        self.send_waiting().map(|()| self.taken)
    }

    /// Lends the connection for other statements in the transaction.
    pub(crate) fn session(&mut self) -> Result<(&mut Connection, &Table), Error> {
        Ok((self.stream.idle()?, &self.target))
    }

    /// Ends the transaction with a command. Call [`Loader::flush`] first.
    pub(crate) fn end(self, command: &str) -> Result<Connection, Error> {
        let Stream { mut db, prefix, .. } = self.stream;
        // Ending a failed transaction raises no error. Only the command tag shows the rollback.
        if db.run(&format!("{prefix}{command}"))?.tag == "ROLLBACK" {
            return Err(broken("the server rolled the transaction back"));
        }
        Ok(db)
    }
}

/// Sends the protocol messages of COPY.
struct Stream {
    db: Connection,
    statement: String,
    table: String,
    /// SQL that is sent together with the next statement, which saves a round trip.
    prefix: &'static str,
}

impl Stream {
    /// Returns the connection between two COPYs, after rolling back a failed one.
    fn idle(&mut self) -> Result<&mut Connection, Error> {
        if self.prefix == UNDO {
            self.db.run(std::mem::take(&mut self.prefix))?;
        }
        Ok(&mut self.db)
    }

    /// Starts a COPY without waiting for the server, which discards the data if the COPY fails.
    fn start(&mut self) -> Result<(), Error> {
        let sql = format!("{}{}", std::mem::take(&mut self.prefix), self.statement);
        self.db.queue_query(&sql)
    }

    /// Sends COPY data in chunks, so that a large record is never copied as a whole. The last chunk
    /// stays in the queue.
    fn data(&mut self, text: &[u8]) -> Result<(), Error> {
        for (number, piece) in text.rchunks(SAVEPOINT_BYTES / 4).rev().enumerate() {
            if number > 0 {
                self.db.flush()?;
            }
            self.db
                .queue(|out| frontend::CopyData::new(piece).map(|data| data.write(out)))?;
        }
        Ok(())
    }

    /// Ends the COPY. A refusal undoes everything since the savepoint.
    fn finish(&mut self, rows: usize) -> Result<Option<Refusal>, Error> {
        self.db.queue(|out| {
            frontend::copy_done(out);
            Ok(())
        })?;
        let refusal = match self.db.reply()? {
            Ok(reply) if reply.count()? == rows as u64 => return Ok(None),
            Ok(_) => Refusal {
                line: None,
                reason: "a trigger of the table skipped the row".into(),
            },
            Err(error) if error.blames_a_row() => Refusal {
                line: error.line(&self.table),
                reason: error.reason(&self.table),
            },
            Err(error) if [LOCK_TIMEOUT, DEADLOCK].contains(&&*error.code) => {
                return Err(Error::from(error)
                    .with_cause(Cause::LockConflict)
                    .with_advice(LOCKED));
            }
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
