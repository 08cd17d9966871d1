//! Avoids deadlocks between the sink's lanes and a migration of the table.
//!
//! `ALTER TABLE` waits for a lane that has begun the epoch. Another lane then queues after it, and
//! the epoch waits for that lane. The server cannot see this deadlock, and all readers of the table
//! wait, too. So the second lane gives up soon, which ends the epoch.

use std::time::Duration;

use weir_sdk::Error;
use weir_sdk::error::unavailable;

use crate::config::Config;
use crate::connection::Connection;
use crate::error::LOCK_TIMEOUT;
use crate::sql::text;

/// The wait before the check for that deadlock. It is long enough for the previous epoch's commit
/// and a quick migration.
const SHORT_WAIT: Duration = Duration::from_secs(2);

/// Runs work that locks the table. Call it in a transaction block. It waits up to `patience`, but
/// only for [`SHORT_WAIT`] if another writer holds a lock, because that may be the deadlock.
pub(crate) fn behind_migration<T>(
    db: &mut Connection,
    config: &Config,
    patience: Duration,
    work: impl Fn(&mut Connection) -> Result<T, Error>,
) -> Result<T, Error> {
    let limit = |wait: Duration| format!("set local lock_timeout = {}", wait.as_millis().max(1));
    db.run(&format!(
        "savepoint wait; {}",
        limit(SHORT_WAIT.min(patience))
    ))?;
    let done = match work(db) {
        Err(error) if error.code == LOCK_TIMEOUT => {
            db.run(&format!(
                "rollback to wait; {}",
                limit(patience.saturating_sub(SHORT_WAIT))
            ))?;
            // A prepared transaction has no process.
            let writer = "(pid is null or pid in (select pid from pg_stat_activity where \
                          application_name like 'weir %'))";
            if has_lock(db, config, &format!("granted and {writer}"))? {
                let why = "another session, such as a migration, waits to lock the table; the \
                           sink releases its lock and writes the epoch again";
                return Err(unavailable(why).with_code(LOCK_TIMEOUT));
            }
            work(db)
        }
        done => done,
    }?;
    db.run(&format!("release wait; {}", limit(patience)))
        .map(|_| done)
}

/// Locks the table, so that its columns cannot change until the transaction ends. Partitions are
/// locked only when they get a row.
pub(crate) fn hold(db: &mut Connection, config: &Config, patience: Duration) -> Result<(), Error> {
    let lock = format!("lock only {} in row exclusive mode", config.relation());
    behind_migration(db, config, patience, |db| db.run(&lock).map(drop))
        .map_err(|error| error.while_doing("lock the table"))
}

/// Whether another session waits to lock the table.
pub(crate) fn is_awaited(db: &mut Connection, config: &Config) -> Result<bool, Error> {
    has_lock(db, config, "not granted")
}

fn has_lock(db: &mut Connection, config: &Config, condition: &str) -> Result<bool, Error> {
    db.value(&format!(
        "exists (select from pg_locks where database = (select oid from pg_database where datname \
         = current_database())
         and relation = to_regclass({}) and {condition})",
        text(&config.relation())
    ))
}
