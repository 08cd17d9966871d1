//! Moves records into a target whose constraints may reject some, and marks the rejected ones in
//! the staging tables. The records are moved in order, so each finds the target in the same state
//! as if they were written one by one.

use std::ops::Range;
use std::time::Instant;

use weir_sdk::Error;
use weir_sdk::error::unavailable;
use weir_sdk::table::search::{Refusal, search};

use super::layout::{Guard, Layout, ORDER, REASON};
use super::moves::OTHER_ROW;
use super::{Names, refused};
use crate::error;
use crate::session::Session;
use crate::sql::{list, names, text};
use crate::table::hazards;

/// The search pauses when the collected rejection reasons exceed this size.
const MAX_REASON_BYTES: usize = 8 << 20;
const STATEMENTS_PER_QUERY: usize = 50;

/// Finds the staged records that the target rejects, by bisection, and moves the others into it.
pub(super) struct Bisector<'a> {
    db: &'a mut Session,
    layout: &'a Layout,
    stage: &'a Names,
    target: String,
    /// Whether a warning rejects a record. After a migration, it may mean that a value has changed.
    minds_warnings: bool,
    /// The numbers of the deletes that must not overtake earlier records.
    barriers: Vec<usize>,
    deadline: Instant,
}

impl<'a> Bisector<'a> {
    pub(super) fn new(
        db: &'a mut Session,
        layout: &'a Layout,
        stage: &'a Names,
        target: String,
        minds_warnings: bool,
    ) -> Self {
        Self {
            deadline: Instant::now() + db.patience,
            db,
            layout,
            stage,
            target,
            minds_warnings,
            barriers: Vec::new(),
        }
    }

    /// Returns whether any record is marked as rejected. If the time runs out, it rolls back the
    /// move and keeps only the marks. The next attempt skips those records, so the search makes
    /// progress.
    pub(super) fn run(mut self, guard: &Guard) -> Result<bool, Error> {
        if guard.is_tree && self.layout.has_hard_deletes() {
            self.barriers = self.numbers(&format!("select {ORDER} from {}", self.stage.deletes))?;
        }
        let end = self
            .in_each(|table| format!("select max({ORDER}) + 1 from {table}"))?
            .pop()
            .unwrap_or_default();
        let mut found = Vec::new();
        let mut bytes = 0;
        let mut is_paused = false;
        let mut attempt = |numbers: Range<usize>| {
            is_paused =
                !found.is_empty() && (Instant::now() >= self.deadline || bytes > MAX_REASON_BYTES);
            if is_paused {
                return Err(unavailable(
                    "the table rejects many rows of a completed checkpoint; the next attempt \
                     continues to search for them",
                ));
            }
            let Some(reason) = self.attempt("", &numbers)? else {
                return Ok(None);
            };
            if numbers.len() == 1 {
                bytes += reason.len();
                found.push((numbers.start, reason));
            }
            Ok(Some(Refusal {
                line: None,
                reason: String::new(),
            }))
        };
        match attempt(0..end)?.map(|first| search(end, first, attempt)) {
            Some(Err(pause)) if is_paused => {
                self.db.run("rollback; begin")?;
                self.mark(&found)?;
                return self.db.run("commit").and(Err(pause));
            }
            Some(Err(error)) => return Err(error),
            _ => self.mark(&found)?,
        }
        self.retry()?;
        Ok(!self
            .in_each(|table| format!("select 1 from {table} where {REASON} is not null limit 1"))?
            .is_empty())
    }

    /// Tries the rejected records again. One may depend on a later record from another partition.
    fn retry(&mut self) -> Result<(), Error> {
        let Self { layout, stage, .. } = &*self;
        let mut has_moved = true;
        let query = list(layout.tables(stage), ";", |table| {
            format!(
                "select {ORDER} from {}",
                refused::latest(layout, stage, table, false)
            )
        });
        while std::mem::take(&mut has_moved) {
            for number in self.numbers(&query)? {
                if Instant::now() >= self.deadline {
                    return Ok(());
                }
                has_moved |= self
                    .attempt(&self.marking(number, "null"), &(number..number + 1))?
                    .is_none();
            }
        }
        Ok(())
    }

    /// Runs the SQL `first` and moves these records. If the target rejects one, it undoes both and
    /// returns the reason.
    fn attempt(&mut self, first: &str, numbers: &Range<usize>) -> Result<Option<String>, Error> {
        let barriers = self
            .barriers
            .iter()
            .copied()
            .filter(|number| (numbers.start + 1..numbers.end).contains(number));
        let ends: Vec<_> = barriers.chain([numbers.end]).collect();
        let mut start = numbers.start;
        let mut before = format!("savepoint weir; {first}");
        for ends in ends.chunks(if self.minds_warnings {
            1
        } else {
            STATEMENTS_PER_QUERY
        }) {
            let moves = list(ends, ";", |end| {
                self.layout.moves(
                    self.stage,
                    &self.target,
                    Some(&(std::mem::replace(&mut start, *end)..*end)),
                )
            });
            let reason = match self
                .db
                .attempt(&[std::mem::take(&mut before).as_bytes(), moves.as_bytes()])?
            {
                Ok(reply) if reply.warnings == 0 || !self.minds_warnings => continue,
                Ok(_) => list(
                    self.db.rows("show warnings limit 1")?,
                    "",
                    |[_, number, words]| error::reason(&words, &number),
                ),
                Err(error) if error.words.contains(OTHER_ROW) => self.other_row_reason(),
                Err(error) if error.blames_a_row() => error.reason(),
                Err(error) => return Err(error.into()),
            };
            return self.db.run("rollback to weir").map(|_| Some(reason));
        }
        Ok(None)
    }

    /// The reason for rejecting a record that would have changed the row of another key.
    fn other_row_reason(&self) -> String {
        let reason = "a row with another key has the same value in a unique index";
        if self.layout.inexact_key.is_empty() {
            return reason.to_owned();
        }
        format!(
            "{reason}. The collation of {} may treat the two keys as equal, such as `a` and `A`: {}",
            names(&self.layout.inexact_key),
            hazards::collation_advice(self.db.server.is_mariadb())
        )
    }

    fn mark(&mut self, found: &[(usize, String)]) -> Result<(), Error> {
        found.chunks(STATEMENTS_PER_QUERY).try_for_each(|some| {
            let updates = list(some, "", |(number, reason)| {
                self.marking(*number, &text(reason))
            });
            self.db.run(&updates).map(drop)
        })
    }

    /// The SQL that sets a record's [`REASON`]. It assigns the other columns to themselves, so that
    /// `ON UPDATE` changes none.
    fn marking(&self, number: usize, reason: &str) -> String {
        list(self.layout.tables(self.stage), "", |table| {
            let kept = list(
                self.layout
                    .columns
                    .iter()
                    .filter(|_| *table == self.stage.rows),
                "",
                |one| format!(", {0} = {0}", crate::sql::name(one)),
            );
            format!("update {table} set {REASON} = {reason}{kept} where {ORDER} = {number};")
        })
    }

    fn in_each(&mut self, query: impl Fn(&String) -> String) -> Result<Vec<usize>, Error> {
        self.numbers(&list(self.layout.tables(self.stage), ";", query))
    }

    /// Runs the queries, and returns the numbers in their results in ascending order.
    fn numbers(&mut self, queries: &str) -> Result<Vec<usize>, Error> {
        let mut numbers: Vec<usize> = self
            .db
            .run(queries)?
            .rows
            .iter()
            .flatten()
            .filter_map(|number| number.parse().ok())
            .collect();
        numbers.sort_unstable();
        Ok(numbers)
    }
}
