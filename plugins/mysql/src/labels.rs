//! The table `weir_labels`, and the named lock of each label. The table's primary key serializes
//! all writers, commits and aborts of one label. The lock shows which session works on the label.

use std::time::{Duration, Instant};

use weir_sdk::Error;
use weir_sdk::error::unavailable;
use weir_sdk::table::labels::{HORIZON, MAX_CLEANED_ROWS, Outcome, hash, taken};
use weir_sdk::table::{Gaps, Mode};

use crate::config::Config;
use crate::connection::Connection;
use crate::error::{DUPLICATE_KEY, DUPLICATE_XID, NO_SUCH_SESSION, NO_SUCH_TABLE};
use crate::session::Session;
use crate::sql::{list, text};
use crate::table::catalogue;

pub(crate) const TABLE: &str = "weir_labels";
pub(crate) const CREATE: &str = "CREATE TABLE IF NOT EXISTS weir_labels (label VARCHAR(64) \
                                 CHARACTER SET ascii COLLATE ascii_bin PRIMARY KEY, state \
                                 VARCHAR(16) NOT NULL, began_at DATETIME(6) NOT NULL, expires_at \
                                 DATETIME(6) NOT NULL, KEY (expires_at)) ENGINE = InnoDB";
/// How long `close` waits for a row that another transaction holds.
const ROW_WAIT: Duration = Duration::from_secs(1);
const ROWS_PER_DELETE: u32 = 500;

/// Whether `weir_labels` exists, and the user has a privilege on it.
pub(crate) fn is_visible(db: &mut Connection) -> Result<bool, Error> {
    catalogue::exists(db, TABLE)
}

/// Call this outside the writer's transaction, because DDL commits implicitly.
pub(crate) fn create_if_missing(db: &mut Connection) -> Result<(), Error> {
    match db.run_unless(
        &[NO_SUCH_TABLE],
        &format!("select 1 from weir_labels where label = {HORIZON}"),
    )? {
        Some(found) if !found.rows.is_empty() => return Ok(()),
        Some(_) => {}
        None => drop(db.run(CREATE)?),
    }
    db.run_unless(
        &[DUPLICATE_KEY],
        &format!("insert into weir_labels values ({HORIZON}, '', utc_timestamp(6), '9999-01-01')"),
    )
    .map(drop)
}

/// Moves the [`HORIZON`] past the expired labels, and then deletes them. Each gets its own DELETE,
/// because a range or a list would wait for the row locks of open writers.
pub(crate) fn clean(db: &mut Connection) -> Result<(), Error> {
    for _ in 0..MAX_CLEANED_ROWS / ROWS_PER_DELETE {
        let mut expired = db.rows(&format!(
            "select label, began_at from weir_labels where expires_at < utc_timestamp(6) and \
             state in ('committed', 'aborted')
             limit {ROWS_PER_DELETE}"
        ))?;
        // Two lanes may clean at once, and the same lock order avoids a deadlock.
        expired.sort();
        let Some(latest) = expired.iter().map(|[_, began_at]| began_at).max() else {
            break;
        };
        let horizon = format!("{} + interval 1 microsecond", text(latest));
        let deletes = list(&expired, "", |[label, _]| {
            format!("delete from weir_labels where label = {};", text(label))
        });
        db.run(&format!(
            "update weir_labels set began_at = {horizon} where label = {HORIZON} and began_at < \
             {horizon}; begin; {deletes} commit"
        ))?;
    }
    Ok(())
}

/// Takes the label's lock, and writes its row. In `mode: prepared`, it first begins the XA
/// transaction, so the row becomes visible only with the commit. Returns the server's time.
pub(crate) fn begin(db: &mut Connection, config: &Config, label: &str) -> Result<String, Error> {
    if !try_lock(db, label, Duration::ZERO)? {
        return Err(taken(label));
    }
    let quoted = text(label);
    let start = if config.stages() {
        insert(config, label, "open")
    } else {
        format!("xa start {quoted}; {}", insert(config, label, "committed"))
    };
    let reply = db.run_unless(
        &[DUPLICATE_XID, DUPLICATE_KEY],
        &format!("{start}; select began_at from weir_labels where label = {quoted}"),
    )?;
    reply
        .and_then(|reply| reply.rows.concat().pop())
        .ok_or_else(|| taken(label))
}

/// Changes a staged label's state in the open transaction. Returns false if it was not `from`.
pub(crate) fn advance(
    db: &mut Connection,
    label: &str,
    from: &str,
    to: &str,
) -> Result<bool, Error> {
    let update = format!(
        "update weir_labels set state = '{to}' where label = {} and state = '{from}'",
        text(label)
    );
    Ok(db
        .run_unless(&[NO_SUCH_TABLE], &update)?
        .is_some_and(|reply| reply.records == 1))
}

/// Makes a label final: unless it is committed, it becomes aborted. Fails with a lock time-out
/// while another transaction holds the row.
///
/// It always writes, so that it waits until semi-synchronous replicas have this outcome.
pub(crate) fn close(db: &mut Session, config: &Config, label: &str) -> Result<Outcome, Error> {
    let keep = "state = if(state in ('open', 'prepared'), 'aborted', state)";
    db.run_within(
        ROW_WAIT,
        &format!(
            "{} on duplicate key update {keep}, expires_at = {}",
            insert(config, label, "aborted"),
            expiry(config)
        ),
    )?;
    let state: String = db.value(&format!(
        "select state from weir_labels where label = {}",
        text(label)
    ))?;
    Outcome::of(Some(&state), label, TABLE)
}

/// Whether every label that began since `time` still has its row. Call it after [`close`], so that
/// it sees each cleanup that `close` saw.
pub(crate) fn is_complete_since(db: &mut Connection, time: &str) -> Result<bool, Error> {
    db.exists(&format!(
        "weir_labels where label = {HORIZON} and began_at <= {}",
        text(time)
    ))
}

/// Whether the label has no row, and its row may have been deleted.
pub(crate) fn has_forgotten(
    db: &mut Connection,
    label: &str,
    began_at: &str,
) -> Result<bool, Error> {
    match db.run_unless(
        &[NO_SUCH_TABLE],
        &format!("select 1 from weir_labels where label = {}", text(label)),
    )? {
        Some(found) => Ok(found.rows.is_empty() && !is_complete_since(db, began_at)?),
        None => Ok(true),
    }
}

/// Takes the label's lock. After each `wait`, it kills the session that holds the lock.
pub(crate) fn seize(
    db: &mut Connection,
    label: &str,
    wait: Duration,
    deadline: Instant,
) -> Result<(), Error> {
    while !try_lock(db, label, wait)? {
        let Ok(holder) = db
            .value::<String>(&format!("select is_used_lock({})", text(label)))?
            .parse::<u64>()
        else {
            continue;
        };
        let advice = format!(
            "the session {holder} is still working on {label}; run KILL {holder}, or let the sink \
             connect as the user of that session"
        );
        db.run_unless(&[NO_SUCH_SESSION], &format!("kill {holder}"))
            .map_err(|error| error.with_advice(&advice))?;
        if Instant::now() >= deadline {
            return Err(unavailable(format!(
                "the session {holder} is still rolling back its work on {label}"
            )));
        }
    }
    Ok(())
}

fn try_lock(db: &mut Connection, label: &str, wait: Duration) -> Result<bool, Error> {
    match db
        .value::<String>(&format!(
            "select get_lock({}, {})",
            text(label),
            wait.as_secs()
        ))?
        .as_str()
    {
        "" => Err(unavailable(format!(
            "the server interrupted the wait for the lock of {label}"
        ))),
        answer => Ok(answer == "1"),
    }
}

/// The statement that releases the label's lock.
pub(crate) fn release(label: &str) -> String {
    format!("do release_lock({})", text(label))
}

/// Finds a committed label that contains `mark`, if the sink appends to a table that has rows.
pub(crate) fn find_earlier_run(
    db: &mut Connection,
    config: &Config,
    mark: &str,
) -> Result<Option<String>, Error> {
    if config.sql.mode == Mode::Upsert
        || !is_visible(db)?
        || !catalogue::exists(db, &config.sql.table)?
    {
        return Ok(None);
    }
    let labels = db.rows(&format!(
        "select label from weir_labels where state = 'committed' and instr(label, {}) > 0 limit 1",
        text(mark)
    ))?;
    let Some([label]) = labels.first() else {
        return Ok(None);
    };
    let has_rows = db.exists(&config.relation())?;
    Ok(has_rows.then(|| format!("weir_labels shows that it has committed {label}")))
}

/// Whether the server has recently rejected a statement that several batches shared, or too many
/// rows of one batch, for this table. Batches then do not share statements.
pub(crate) fn is_careful(db: &mut Connection, config: &Config) -> Result<bool, Error> {
    db.exists(&format!(
        "weir_labels where label = {} and expires_at > utc_timestamp(6)",
        careful_row(config)
    ))
}

/// Makes [`is_careful`] true for a while. The row has no state, so [`clean`] ignores it.
pub(crate) fn become_careful(db: &mut Connection, config: &Config) -> Result<(), Error> {
    db.run(&format!(
        "replace into weir_labels values ({}, '', utc_timestamp(6), utc_timestamp(6) + interval \
         {} minute)",
        careful_row(config),
        Gaps::CAREFUL_MINUTES
    ))
    .map(drop)
}

fn careful_row(config: &Config) -> String {
    format!("'(careful with {})'", hash(&config.sql.table))
}

fn insert(config: &Config, label: &str, state: &str) -> String {
    format!(
        "insert into weir_labels values ({}, '{state}', utc_timestamp(6), {})",
        text(label),
        expiry(config)
    )
}

fn expiry(config: &Config) -> String {
    format!(
        "utc_timestamp(6) + interval {} second",
        config.sql.labels_kept_s
    )
}
