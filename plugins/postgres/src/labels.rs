//! The table `weir.labels`. Its primary key orders all writers, commits and aborts of one label.

use weir_sdk::Error;
use weir_sdk::error::{broken, refused, unavailable};
use weir_sdk::table::labels::{HORIZON, MAX_CLEANED_ROWS, Outcome, taken};
use weir_sdk::table::{Gaps, Mode};

use crate::config::Config;
use crate::connection::Connection;
use crate::error::{NO_PRIVILEGE, UNIQUE_VIOLATION};
use crate::sql::{hash, text};
use crate::stage;

/// The first key of the sink's advisory locks: "weir" in ASCII.
pub(crate) const LOCK_CLASS: u32 = 0x7765_6972;
const CREATE_SCHEMA: &str = "CREATE SCHEMA IF NOT EXISTS weir;";
const CREATE_TABLE: &str = "CREATE TABLE weir.labels (label text PRIMARY KEY, state text NOT \
                            NULL, began_at timestamptz NOT NULL, expires_at timestamptz NOT \
                            NULL); CREATE INDEX ON weir.labels (expires_at);";
/// Finds the OID of `weir.labels`. Unlike `to_regclass`, this needs no privilege and uses no cache.
const OID: &str = "(select c.oid from pg_class c join pg_namespace n on n.oid = relnamespace \
                   where nspname = 'weir' and relname = 'labels')";

pub(crate) fn exists(db: &mut Connection) -> Result<bool, Error> {
    db.value(&format!("{OID} is not null"))
}

/// Whether the schema `weir` also holds a PostgreSQL ledger, whose default schema has that name.
pub(crate) fn are_beside_a_ledger(db: &mut Connection) -> Result<bool, Error> {
    db.value("exists (select from pg_tables where schemaname = 'weir' and tablename = 'decision')")
}

/// Fails if the role can neither use nor create the table. The error has the SQL that fixes this.
pub(crate) fn check_rights(db: &mut Connection, config: &Config) -> Result<(), Error> {
    let exists = exists(db)?;
    let stages = config.stages();
    let allowed = db.value(&format!(
        "coalesce((select has_schema_privilege(oid, 'usage') and (has_schema_privilege(oid, \
         'create') or ({exists} and not {stages}))
                   from pg_namespace where nspname = 'weir'), \
         has_database_privilege(current_database(), 'create'))
         and (select bool_and(has_table_privilege({OID}, p)) from unnest(array['select', 'insert', \
         'update', 'delete']) p) is not false"
    ))?;
    if allowed {
        return Ok(());
    }
    let role: String = db.value("quote_ident(current_user)")?;
    let create = if exists {
        String::new()
    } else {
        format!("{CREATE_SCHEMA} {CREATE_TABLE} ")
    };
    let rights = if stages { "USAGE, CREATE" } else { "USAGE" };
    let grant = format!(
        "GRANT {rights} ON SCHEMA weir TO {role}; GRANT SELECT, INSERT, UPDATE, DELETE ON \
         weir.labels TO {role};"
    );
    Err(refused(format!(
        "{role} lacks privileges for weir.labels; have an administrator run: {create}{grant}"
    ))
    .with_code(NO_PRIVILEGE))
}

/// Creates the table and its [`HORIZON`] row. Call it outside a writer's transaction, where it
/// would block the other lanes until the checkpoint completes.
pub(crate) fn create_if_missing(db: &mut Connection, config: &Config) -> Result<(), Error> {
    if !exists(db)? {
        check_rights(db, config)?;
        // Without the lock, two sessions that create the table at once would collide.
        // `create schema if not exists` needs the CREATE privilege, even if the schema exists.
        db.run(&format!(
            "select pg_advisory_xact_lock({LOCK_CLASS}); do $$ begin
               if not exists (select from pg_namespace where nspname = 'weir') then \
             {CREATE_SCHEMA} end if;
               if {OID} is null then {CREATE_TABLE} end if;
             end $$"
        ))?;
    }
    db.run(&format!(
        "insert into weir.labels values ({HORIZON}, '', clock_timestamp(), 'infinity') on \
         conflict do nothing"
    ))
    .map(drop)
}

/// Deletes expired rows, and moves the [`HORIZON`] past them in the same statement.
pub(crate) fn clean(db: &mut Connection) -> Result<(), Error> {
    db.run(&format!(
        "with gone as (
           delete from weir.labels where label = any(array(
             select label from weir.labels where expires_at < now() and state in ('committed', \
         'aborted')
             limit {MAX_CLEANED_ROWS} for update skip locked))
           returning began_at)
         update weir.labels set began_at = greatest(began_at, (select max(began_at) from gone) + \
         interval '1 microsecond')
         where label = {HORIZON} and exists (select from gone)"
    ))
    .map(drop)
}

/// Begins a writer's transaction, and inserts its label's row. Returns the server's time.
pub(crate) fn begin(db: &mut Connection, config: &Config, label: &str) -> Result<String, Error> {
    let writer = writer_name(label);
    // If a prepared or open transaction has the label, the insert would block instead of failing.
    let prepared = format!("select from pg_prepared_xacts where gid = {}", text(label));
    if db.value(&format!(
        "exists ({prepared}) or exists (select from pg_stat_activity where application_name = \
         {writer})"
    ))? {
        return Err(taken(label));
    }
    // The row of a prepared transaction becomes visible only with its commit.
    let state = if config.stages() {
        "prepared"
    } else {
        "committed"
    };
    let insert = insert(config, label, state);
    // Turn off the warnings of triggers, because the sink would discard them anyway.
    match db.run(&format!(
        "begin; set local application_name = {writer}; set local client_min_messages = error; \
         {insert} returning began_at"
    )) {
        Err(error) if error.code == UNIQUE_VIOLATION => Err(taken(label)),
        reply => reply?
            .values
            .pop()
            .ok_or_else(|| broken("the label could not be inserted into weir.labels")),
    }
}

/// The `application_name` of the session that writes a label, quoted for SQL.
pub(crate) fn writer_name(label: &str) -> String {
    format!("'weir {}'", hash(label))
}

/// Makes a label final: unless it is committed, it becomes aborted. Fails with a lock time-out
/// while another transaction holds the row.
///
/// It always writes the row, so it waits until synchronous standbys have this outcome, even if the
/// commit itself stopped waiting for them. The server reports a cancelled wait only by a warning.
pub(crate) fn close(db: &mut Connection, config: &Config, label: &str) -> Result<Outcome, Error> {
    let reply = db.run(&format!(
        "set local lock_timeout = '200ms'; {} on conflict (label) do update
         set state = case labels.state when 'prepared' then 'aborted' else labels.state end, \
         expires_at = excluded.expires_at
         returning state; drop table if exists weir.{}",
        insert(config, label, "aborted"),
        stage::table(label),
    ))?;
    if reply.warned {
        return Err(unavailable(
            "the wait for a synchronous standby was cancelled",
        ));
    }
    Outcome::of(
        reply.values.first().map(String::as_str),
        label,
        "weir.labels",
    )
}

/// Whether every label since `time` still has its row. Call it after [`close`], so that it sees
/// each cleanup that `close` saw.
pub(crate) fn is_complete_since(db: &mut Connection, time: &str) -> Result<bool, Error> {
    db.value(&format!(
        "exists (select from weir.labels where label = {HORIZON} and began_at <= {})",
        text(time)
    ))
}

/// Whether the label has no row, and its row may have been deleted.
pub(crate) fn has_forgotten(
    db: &mut Connection,
    label: &str,
    began_at: &str,
) -> Result<bool, Error> {
    Ok(db.value(&format!(
        "not exists (select from weir.labels where label = {})",
        text(label)
    ))? && !is_complete_since(db, began_at)?)
}

/// Begins a transaction that marks a staged label as committed. If the label is not waiting for its
/// commit, the transaction stays empty and the result is false.
pub(crate) fn begin_commit(
    db: &mut Connection,
    config: &Config,
    label: &str,
) -> Result<bool, Error> {
    // The time-out releases the row's lock if this host freezes.
    let reply = db.run(&format!(
        "begin; set local idle_in_transaction_session_timeout = '10s';
         update weir.labels set state = 'committed', expires_at = {} where label = {} and state = \
         'prepared'",
        expiry(config),
        text(label),
    ))?;
    Ok(reply.count()? == 1)
}

/// Ends the transaction of [`begin_commit`], and leaves the label waiting for its commit.
pub(crate) fn postpone_commit(db: &mut Connection, label: &str) -> Result<(), Error> {
    db.run(&format!(
        "update weir.labels set state = 'prepared' where label = {}; commit",
        text(label)
    ))
    .map(drop)
}

/// Finds a committed label that contains `mark`, if the sink appends to a table that has rows.
pub(crate) fn find_earlier_run(
    db: &mut Connection,
    config: &Config,
    mark: &str,
) -> Result<Option<String>, Error> {
    let table = config.relation();
    if config.sql.mode == Mode::Upsert
        || !exists(db)?
        || db.value(&format!("to_regclass({}) is null", text(&table)))?
    {
        return Ok(None);
    }
    let label: Option<String> = db.value(&format!(
        "select max(label) from weir.labels where state = 'committed' and strpos(label, {}) > 0",
        text(mark)
    ))?;
    let Some(label) = label else {
        return Ok(None);
    };
    // A role that may only insert cannot see whether the table was emptied.
    let may_read = db.value(&format!(
        "has_any_column_privilege({}, 'select')",
        text(&table)
    ))?;
    let is_empty = may_read && db.value(&format!("not exists (select from {table})"))?;
    Ok((!is_empty).then(|| format!("weir.labels shows that it has committed {label}")))
}

/// Whether batches for this table must be sent separately, after a recent [`become_careful`].
pub(crate) fn is_careful(db: &mut Connection, table: &str) -> Result<bool, Error> {
    db.value(&format!(
        "exists (select from weir.labels where label = {} and expires_at > clock_timestamp())",
        careful_row(table)
    ))
}

/// Rolls the writer's transaction back, and records that batches must be sent separately for a
/// while, so that a bad record can be found. The row has no state, so [`clean`] ignores it.
pub(crate) fn become_careful(db: &mut Connection, table: &str) -> Result<(), Error> {
    db.run(&format!(
        "rollback; insert into weir.labels values ({}, '', now(), now() + make_interval(mins => \
         {}))
         on conflict (label) do update set expires_at = excluded.expires_at",
        careful_row(table),
        Gaps::CAREFUL_MINUTES,
    ))
    .map(drop)
}

fn careful_row(table: &str) -> String {
    text(&format!("(careful with {table})"))
}

fn insert(config: &Config, label: &str, state: &str) -> String {
    format!(
        "insert into weir.labels values ({}, '{state}', now(), {})",
        text(label),
        expiry(config)
    )
}

fn expiry(config: &Config) -> String {
    format!(
        "now() + make_interval(secs => {})",
        config.sql.labels_kept_s
    )
}
