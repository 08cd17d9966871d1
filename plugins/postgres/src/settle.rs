//! Commits and aborts transactions. Any process can do either, and can safely repeat it.

use std::time::{Duration, Instant};

use weir_sdk::table::Mode;
use weir_sdk::{Error, Verdict};

use crate::config::Config;
use crate::connection::{Connection, Reply};
use crate::error::{BUSY, LOCK_TIMEOUT, NO_PRIVILEGE, UNDEFINED_OBJECT};
use crate::handle::Handle;
use crate::labels;
use crate::sql::text;
use crate::stage;

const RETRY_PAUSE: Duration = Duration::from_millis(10);

pub(crate) fn commit(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    patience: Duration,
) -> Result<Verdict, Error> {
    let label = &handle.label;
    let deadline = Instant::now() + patience;
    let committed = match handle.mode {
        Mode::Prepared => retry(deadline, || end_prepared(db, "commit", label))?,
        Mode::Staged | Mode::Upsert => commit_staged(db, config, handle, deadline)?,
    };
    if committed.as_ref().is_some_and(|reply| !reply.warned) {
        return Ok(Verdict::Committed);
    }
    // If `weir.labels` is missing or has forgotten the label, a staging table may be the only copy
    // of the records. Skip `close`, which would drop that copy.
    if !labels::exists(db)? || labels::has_forgotten(db, label, &handle.began_at)? {
        return Ok(Verdict::Unknown);
    }
    let outcome = retry(deadline, || labels::close(db, config, label))?;
    outcome.verdict(committed.is_some(), || {
        labels::is_complete_since(db, &handle.began_at)
    })
}

/// Aborts a transaction of any mode, because the label may come from an earlier config.
pub(crate) fn abort(
    db: &mut Connection,
    config: &Config,
    label: &str,
    patience: Duration,
) -> Result<(), Error> {
    labels::create_if_missing(db, config)?;
    // A writer may prepare just after the rollback. It then still locks the label's row, so `close`
    // fails and the rollback is retried.
    let outcome = retry(Instant::now() + patience, || {
        end_prepared(db, "rollback", label)?;
        let outcome = labels::close(db, config, label);
        if outcome
            .as_ref()
            .is_err_and(|error| error.code == LOCK_TIMEOUT)
        {
            end_writer(db, label)?;
        }
        outcome
    })?;
    outcome.confirm_abort(label)
}

/// Commits or rolls back a prepared transaction. Returns `None` if the server does not have it.
fn end_prepared(db: &mut Connection, verb: &str, label: &str) -> Result<Option<Reply>, Error> {
    match db.run(&format!("{verb} prepared {}", text(label))) {
        Err(error) if error.code == UNDEFINED_OBJECT => Ok(None),
        Err(error) if error.code == NO_PRIVILEGE => {
            Err(error.with_advice("set `role` to the owner that pg_prepared_xacts shows"))
        }
        reply => reply.map(Some),
    }
}

/// Moves the staged rows into the target, and commits. Returns `None` if the label is not waiting
/// for its commit, or if the staging table is missing or incomplete.
fn commit_staged(
    db: &mut Connection,
    config: &Config,
    handle: &Handle,
    deadline: Instant,
) -> Result<Option<Reply>, Error> {
    if !labels::exists(db)? {
        return Ok(None);
    }
    if labels::begin_commit(db, config, &handle.label)? && stage::is_whole(db, handle)? {
        return stage::move_and_commit(db, config, handle, deadline).map(Some);
    }
    db.run("rollback").map(|_| None)
}

/// Terminates the session that writes the label, because no time-out ends a COPY that waits for a
/// frozen client. A session belongs to the user who connected, so this does not act as `role`.
fn end_writer(db: &mut Connection, label: &str) -> Result<(), Error> {
    let writer = labels::writer_name(label);
    db.run(&format!(
        "set local role none; select pg_terminate_backend(pid) from pg_stat_activity where \
         application_name = {writer}"
    ))
    .map(drop)
    .map_err(|error| {
        error.with_advice(&format!(
            "end the session whose application_name is {writer}"
        ))
    })
}

/// Retries until `deadline` while another session is working on the label.
fn retry<T>(deadline: Instant, mut attempt: impl FnMut() -> Result<T, Error>) -> Result<T, Error> {
    loop {
        match attempt() {
            Err(error)
                if [BUSY, LOCK_TIMEOUT].contains(&&*error.code) && Instant::now() < deadline =>
            {
                std::thread::sleep(RETRY_PAUSE)
            }
            result => return result,
        }
    }
}
