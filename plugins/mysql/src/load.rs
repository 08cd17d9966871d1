//! Sends each batch as INSERTs of many rows, and finds the rows that the server rejects. If gaps in
//! the record numbers cut the input into many small batches, these share a statement.
//!
//! `LOAD DATA LOCAL` is no option: MySQL disables it by default, and it turns errors into warnings.

use std::ops::Range;
use std::rc::Rc;

use weir_sdk::error::{Cause, refused, unavailable};
use weir_sdk::schema::Schema;
use weir_sdk::table::Gaps;
use weir_sdk::table::search::{Deadline, Refusal, search};
use weir_sdk::{Batch, Error, Rejection};

use crate::config::Config;
use crate::error::{self, COUNTER_ENDED, DEADLOCK, LOCK_TIMEOUT};
use crate::labels;
use crate::rows::{Row, Rows};
use crate::session::Session;
use crate::stage::{self, Insert, Names};
use crate::table::Table;

/// The size limit of a statement, so that its parse tree fits into the server's CPU cache.
const STATEMENT_BYTES: usize = 128 << 10;
const SAVEPOINT: &str = "savepoint weir";
const NO_NUMBERS: &str =
    "the AUTO_INCREMENT column has exceeded its maximum value; make it a BIGINT";
const LOCKED: &str = "another transaction holds a lock; if two lanes or epochs have the same \
                      unique key, use one lane or `mode: upsert`. A rejected duplicate also locks \
                      the neighbouring keys until the epoch ends. If a later epoch blocks a \
                      repair, end that epoch's transaction with XA ROLLBACK";

/// Writes the rows of one transaction.
pub(crate) struct Loader {
    pub(crate) target: Rc<Table>,
    /// The staging tables, or `None` in `mode: prepared`.
    pub(crate) stage: Option<Names>,
    /// The number of records that were not rejected.
    pub(crate) taken: u64,
    /// Whether the server has rejected a statement that several batches shared.
    pub(crate) needs_care: bool,
    statements: Statements,
    rows: Rows,
    gaps: Gaps,
}

impl Loader {
    pub(crate) fn new(
        db: Session,
        target: Rc<Table>,
        config: &Config,
        stage: Option<Names>,
    ) -> Self {
        let (insert, delete) = match target.layout.as_ref().zip(stage.as_ref()) {
            Some((layout, stage)) => layout.inserts(stage, db.server.is_mariadb()),
            None => (
                Insert::plain(&config.relation(), target.mapping.columns()),
                None,
            ),
        };
        let overhead: usize = delete
            .iter()
            .chain([&insert])
            .map(|one| one.head.len() + one.tail.len())
            .sum();
        let max_bytes = db
            .server
            .max_packet()
            .saturating_sub(overhead + SAVEPOINT.len() + 8);
        let statements = Statements {
            db,
            insert,
            delete,
            max_bytes,
            unknown: None,
        };
        Self {
            target,
            stage,
            taken: 0,
            needs_care: false,
            statements,
            rows: Rows::default(),
            gaps: Gaps::default(),
        }
    }

    pub(crate) fn into_session(self) -> Session {
        self.statements.db
    }

    pub(crate) fn write(
        &mut self,
        config: &Config,
        batch: Batch<'_>,
        schema: Option<&Schema>,
        deadline: Deadline,
    ) -> Result<Vec<Rejection>, Error> {
        let waits = self.gaps.may_wait(batch, || {
            labels::is_careful(&mut self.statements.db, config).map(|careful| !careful)
        })?;
        if !waits || self.rows.text.len() >= STATEMENT_BYTES {
            self.flush()?;
        }
        let mut rejections =
            self.rows
                .add(&self.target, batch, schema, self.statements.max_bytes)?;
        if !waits {
            for rows in self.statements.cut(&self.rows.all) {
                let Some(refusal) = self.statements.attempt(&self.rows.text, rows)? else {
                    continue;
                };
                let bad = self
                    .statements
                    .search(&self.rows.text, rows, refusal, deadline)?;
                rejections.extend(bad.into_iter().filter_map(|(row, reason)| {
                    Some(Rejection {
                        index: rows.get(row)?.index,
                        reason,
                    })
                }));
                self.gaps.stop_sharing();
            }
            self.rows.clear();
        }
        if let Some(stage) = &self.stage {
            stage::rename(
                &mut self.statements.db,
                config,
                &self.target,
                stage,
                &mut rejections,
            )?;
        }
        self.taken += u64::from(batch.count) - rejections.len() as u64;
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }

    /// Sends the buffered rows of earlier batches. It is too late to reject one of them, so a bad
    /// row fails the transaction.
    pub(crate) fn flush(&mut self) -> Result<(), Error> {
        for rows in self.statements.cut(&self.rows.all) {
            if let Some(Refusal { reason, .. }) = self.statements.attempt(&self.rows.text, rows)? {
                self.needs_care = true;
                return Err(unavailable(format!(
                    "the server rejected a record of an earlier batch, so the epoch is written \
                     again to find that record: {reason}"
                )));
            }
        }
        self.rows.clear();
        Ok(())
    }
}

struct Statements {
    db: Session,
    insert: Insert,
    delete: Option<Insert>,
    /// The bytes that are left for rows in one query.
    max_bytes: usize,
    /// The last error that could mean either an outage or a bad row.
    unknown: Option<Error>,
}

impl Statements {
    /// Divides the rows into groups that each fit into one query.
    fn cut<'a>(&self, mut rows: &'a [Row]) -> impl Iterator<Item = &'a [Row]> + use<'a> {
        let most = STATEMENT_BYTES.min(self.max_bytes);
        std::iter::from_fn(move || {
            let start = rows.first()?.start;
            rows.split_off(..rows.partition_point(|row| row.end - start <= most).max(1))
        })
    }

    /// Writes the good rows, and returns the bad ones. An unknown error counts against a row only
    /// if the server accepts other rows, and then rejects that one again.
    fn search(
        &mut self,
        text: &[u8],
        rows: &[Row],
        first: Refusal,
        deadline: Deadline,
    ) -> Result<Vec<(usize, String)>, Error> {
        let attempt = |own: &mut Self, part: Range<usize>| {
            deadline
                .check()
                .and_then(|()| own.attempt(text, rows.get(part).unwrap_or_default()))
        };
        let bad = search(rows.len(), first, |part| attempt(self, part))?;
        if let Some(error) = self.unknown.clone() {
            for (row, _) in &bad {
                if bad.len() == rows.len() || attempt(self, *row..row + 1)?.is_none() {
                    return Err(error);
                }
            }
        }
        self.unknown = None;
        Ok(bad)
    }

    /// Writes all rows or none. A warning or a note counts as a rejection, because it means that
    /// the server has changed a value.
    fn attempt(&mut self, text: &[u8], rows: &[Row]) -> Result<Option<Refusal>, Error> {
        let mut pieces = vec![SAVEPOINT.as_bytes()];
        add_statement(&mut pieces, &self.insert, text, rows, false);
        if let Some(delete) = &self.delete {
            add_statement(&mut pieces, delete, text, rows, true);
        }
        let reason = match self.db.attempt(&pieces)? {
            Ok(reply) if reply.warnings == 0 && reply.records == rows.len() as u64 => {
                return Ok(None);
            }
            Ok(_) => match self
                .db
                .rows("show warnings limit 1; rollback to weir")?
                .first()
            {
                Some([_, number, words]) => error::reason(words, number),
                None => "the server skipped the row, or raised a warning without a message".into(),
            },
            Err(error) if error.blames_a_row() => {
                // The server has undone the failed statement, but not one before it.
                if self.delete.is_some() && rows.len() > 1 {
                    self.db.run("rollback to weir")?;
                }
                error.reason()
            }
            Err(error) if [LOCK_TIMEOUT, DEADLOCK].contains(&error.number) => {
                return Err(Error::from(error)
                    .with_cause(Cause::LockConflict)
                    .with_advice(LOCKED));
            }
            Err(error) if error.number == COUNTER_ENDED => {
                return Err(refused(NO_NUMBERS).with_code(COUNTER_ENDED));
            }
            // The savepoint is gone if the error has ended the transaction.
            Err(error) if error.is_unknown() && self.db.run("rollback to weir").is_ok() => {
                let reason = error.reason();
                self.unknown = Some(error.into());
                reason
            }
            Err(error) => return Err(error.into()),
        };
        Ok(Some(Refusal { line: None, reason }))
    }
}

/// Adds one statement with all hard deletes, or with all other rows.
fn add_statement<'a>(
    pieces: &mut Vec<&'a [u8]>,
    insert: &'a Insert,
    text: &'a [u8],
    rows: &[Row],
    takes_deletes: bool,
) {
    let runs = rows.chunk_by(|one, next| one.is_hard_delete == next.is_hard_delete);
    let own = runs
        .filter_map(|run| run.first().zip(run.last()))
        .filter(|(first, _)| first.is_hard_delete == takes_deletes);
    let mut before = insert.head.as_bytes();
    for (first, last) in own {
        pieces.extend([
            before,
            text.get(first.start..last.end - 1).unwrap_or_default(),
        ]);
        before = b",";
    }
    pieces.extend((before == b",").then_some(insert.tail.as_bytes()));
}
