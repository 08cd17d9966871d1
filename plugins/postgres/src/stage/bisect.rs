//! Completes a commit whose target refuses rows that the staging table accepted. It finds those
//! rows by bisection, and moves the other rows into the target.

use std::ops::Range;
use std::time::Instant;

use weir_sdk::Error;
use weir_sdk::error::unavailable;
use weir_sdk::table::Mode;
use weir_sdk::table::refused::ID_COLUMN;
use weir_sdk::table::search::{Refusal, search};

use super::fit::Fit;
use super::rows::Mover;
use super::{MARK, MISSING, ORDER, REASON, relation};
use crate::config::Config;
use crate::connection::Connection;
use crate::error::{GENERATED_ALWAYS, NO_SUCH_KEY};
use crate::handle::Handle;
use crate::sql::{list, name, names, text};
use crate::{labels, table};

/// The most bytes of error messages that one call of `commit` collects.
const MAX_REASON_BYTES: usize = 8 << 20;
const MARKS_PER_STATEMENT: usize = 1000;

/// Moves the rows that the target accepts. Returns whether it has searched for refused rows, which
/// then have a [`REASON`].
pub(super) fn move_fitting(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    fit: &Fit,
    deadline: Instant,
) -> Result<bool, Error> {
    // If the handle's key has no unique index, its rows count as refused only once the config names
    // another key. Until then no later epoch can be written either, so the rows wait.
    let names_other_key = match config.sql.mode {
        Mode::Upsert if config.options.keys.key.is_empty() => ![&[][..], &handle.key]
            .contains(&&*config.options.keys.key_in(&table::columns(db, config)?)),
        _ => config.options.keys.key != handle.key,
    };
    let is_lasting = |error: &Error| {
        error.code == GENERATED_ALWAYS || (error.code == NO_SUCH_KEY && names_other_key)
    };
    let stage = relation(&handle.label);
    if !fit.is_numbered {
        db.run("savepoint whole")?;
        match Mover::new(db, config, handle, fit).and_then(|mover| mover.run(db, None)) {
            Ok(Ok(())) => return Ok(false),
            Err(error) if !is_lasting(&error) => return Err(error),
            Ok(Err(_)) | Err(_) => db.run(&format!(
                "rollback to whole; {}",
                numbering(&stage, handle, fit)
            ))?,
        };
    }
    db.run("savepoint sift")?;
    let mut found = Found::default();
    match Mover::new(db, config, handle, fit)
        .and_then(|mover| found.search(db, &mover, handle, deadline))
    {
        Ok(()) => found.mark(db, &stage)?,
        Err(pause) if found.is_paused => {
            db.run("rollback to sift")?;
            found.mark(db, &stage)?;
            labels::postpone_commit(db, &handle.label)?;
            return Err(pause);
        }
        Err(error) if is_lasting(&error) => drop(db.run(&format!(
            "rollback to sift; update {stage} set {REASON} = {}",
            text(&reason(&error))
        ))?),
        Err(error) => return Err(error),
    }
    Ok(true)
}

/// The SQL that replaces the staging table with a copy whose rows are numbered from 0 and have a
/// [`REASON`] column. The copy has no checks, because one that depends on the time could refuse the
/// update of that column.
fn numbering(stage: &str, handle: &Handle, fit: &Fit) -> String {
    let mark = handle.deletes.is_some().then(|| MARK.to_owned());
    let missing = fit.lists_missing.then(|| MISSING.to_owned());
    let id = fit.has_ids.then(|| ID_COLUMN.to_owned());
    let columns = names(
        fit.pairs
            .iter()
            .map(|pair| &pair.from)
            .chain(&fit.dropped)
            .chain(&mark)
            .chain(&missing)
            .chain(&id),
    );
    let order = if handle.key.is_empty() { "ctid" } else { ORDER };
    let note = fit.note.as_deref().map_or("null".into(), text);
    let version = list(&handle.version, "", |column| format!("{}, ", name(column)));
    // In a publication, an update needs a replica identity.
    format!(
        "create table {stage}_copy as
           select {columns}, row_number() over (order by {version}{order}) - 1 as {ORDER}, \
         null::text as {REASON} from {stage};
         drop table {stage}; alter table {stage}_copy rename to {}; comment on table {stage} is \
         {note};
         alter table {stage} replica identity full; create index on {stage} ({ORDER}); analyze \
         {stage}",
        super::table(&handle.label)
    )
}

/// The refused rows that one call has found.
#[derive(Default)]
struct Found {
    reasons: Vec<(usize, String)>,
    bytes: usize,
    /// Whether the call has used up its time or [`MAX_REASON_BYTES`]. The next call skips the rows
    /// found so far, so the search ends eventually.
    is_paused: bool,
}

impl Found {
    /// Moves the rows in their order, so each is accepted or refused as if it were sent separately.
    fn search(
        &mut self,
        db: &mut Connection,
        mover: &Mover<'_>,
        handle: &Handle,
        deadline: Instant,
    ) -> Result<(), Error> {
        db.run("savepoint part")?;
        let mut attempt = |numbers: Range<usize>| {
            if !self.reasons.is_empty()
                && (Instant::now() >= deadline || self.bytes > MAX_REASON_BYTES)
            {
                self.is_paused = true;
                return Err(unavailable(
                    "the table rejects many rows of a completed checkpoint; the next attempt \
                     continues to search for them",
                ));
            }
            let refusal = mover.run(db, Some(numbers.clone()))?.err();
            db.run(if refusal.is_some() {
                "rollback to part"
            } else {
                "release part; savepoint part"
            })?;
            if let Some(reason) = refusal.as_ref().filter(|_| numbers.len() == 1).map(reason) {
                self.bytes += reason.len();
                self.reasons.push((numbers.start, reason));
            }
            Ok(refusal.map(|_| Refusal {
                line: None,
                reason: String::new(),
            }))
        };
        let count = handle.rows as usize;
        attempt(0..count)?.map_or(Ok(()), |first| search(count, first, attempt).map(drop))
    }

    fn mark(&self, db: &mut Connection, stage: &str) -> Result<(), Error> {
        for some in self.reasons.chunks(MARKS_PER_STATEMENT) {
            let marks = list(some, ", ", |(number, reason)| {
                format!("({number}, {})", text(reason))
            });
            let marks = format!("(values {marks}) marks(number, reason)");
            db.run(&format!(
                "update {stage} set {REASON} = marks.reason from {marks} where {ORDER} = \
                     marks.number"
            ))?;
        }
        Ok(())
    }
}

fn reason(Error { message, code, .. }: &Error) -> String {
    if code.is_empty() {
        message.clone()
    } else {
        format!("{message} ({code})")
    }
}
