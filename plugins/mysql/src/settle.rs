//! Commits and aborts, from any process and any number of times.
//!
//! The server answers "unknown XID" for a transaction that is committed, rolled back, or still
//! attached to its session. So only the label's row in `weir_labels` shows the outcome.

use std::time::{Duration, Instant};

use weir_sdk::{Error, Verdict};

use crate::config::Config;
use crate::error::{self, DEADLOCK, LOCK_TIMEOUT, UNKNOWN_XID, XA_ROLLED_BACK};
use crate::handle::Handle;
use crate::session::Session;
use crate::sql::text;
use crate::{labels, stage};

/// How long a commit and an abort wait for the label's lock before they kill its holder.
const COMMIT_WAIT: Duration = Duration::from_secs(5);
const ABORT_WAIT: Duration = Duration::from_secs(1);

pub(crate) fn commit(
    db: &mut Session,
    config: &Config,
    Handle {
        label,
        began_at,
        staged,
    }: &Handle,
) -> Result<Verdict, Error> {
    let mut has_committed = false;
    let verdict = exclusively(db, label, COMMIT_WAIT, |db| {
        has_committed |= match staged {
            None => db
                .run_unless(&[UNKNOWN_XID], &format!("xa commit {}", text(label)))?
                .is_some(),
            Some(staged) => stage::commit(db, config, label, staged)?,
        };
        // A staging table may now be the only copy of the records, so it stays for the operator.
        if labels::has_forgotten(db, label, began_at)? {
            return Ok(Verdict::Unknown);
        }
        let verdict = labels::close(db, config, label)?
            .verdict(has_committed, || labels::is_complete_since(db, began_at))?;
        if staged.is_some() {
            stage::remove(db, label)?;
        }
        Ok(verdict)
    })?;
    if let (Some(staged), Verdict::Committed | Verdict::AlreadyCommitted) = (staged, verdict) {
        stage::refused::report(db, label, staged)?;
    }
    Ok(verdict)
}

/// Aborts both an XA and a staged transaction, because the label may date from another `mode`.
pub(crate) fn abort(db: &mut Session, config: &Config, label: &str) -> Result<(), Error> {
    labels::create_if_missing(db)?;
    exclusively(db, label, ABORT_WAIT, |db| {
        db.run_unless(
            &[UNKNOWN_XID, XA_ROLLED_BACK],
            &format!("xa rollback {}", text(label)),
        )?;
        let outcome = labels::close(db, config, label)?;
        stage::remove(db, label).map(|()| outcome)
    })?
    .confirm_abort(label)
}

/// Runs `work` under the label's lock, and retries after a lock timeout or a deadlock. These occur
/// because a killed writer may release the label's lock before its prepared transaction.
fn exclusively<T>(
    db: &mut Session,
    label: &str,
    wait: Duration,
    mut work: impl FnMut(&mut Session) -> Result<T, Error>,
) -> Result<T, Error> {
    let deadline = Instant::now() + db.patience;
    let wait = wait.min(db.patience / 2).max(ABORT_WAIT);
    labels::seize(db, label, wait, deadline)?;
    loop {
        match work(db) {
            Err(error)
                if error::is(&error, &[LOCK_TIMEOUT, DEADLOCK]) && Instant::now() < deadline =>
            {
                drop(db.run("rollback")?)
            }
            done => return done.and_then(|done| db.run(&labels::release(label)).map(|_| done)),
        }
    }
}
