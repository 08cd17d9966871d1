//! Provides sessions with fixed settings, always at the same primary server.

use std::time::Duration;

use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::table::sessions::{Connector, Sessions};
use weir_table::zone::is_utc;

use crate::config::Config;
use crate::connection::Connection;
use crate::login::log_in;
use crate::sql::name;

const OLDEST_VERSION: u32 = 12;
const MAX_LOCK_WAIT: Duration = Duration::from_secs(20);
/// How often [`check_pooler`] tests, because a busy pooler may reuse the same sessions by chance.
const POOLER_ROUNDS: usize = 4;

/// Overrides the role's defaults that could change values, weaken a commit, or end a long epoch.
/// The time zone, the date order and the currency stay, because defaults and triggers depend on
/// them.
const SETTINGS: &str = "
    set default_transaction_isolation = 'read committed'; set client_min_messages = warning; set \
                        jit = off;
    set DateStyle = ISO; set IntervalStyle = postgres;
    set array_nulls = on; set extra_float_digits = 3; set statement_timeout = 0; set \
                        idle_in_transaction_session_timeout = 0;
    select set_config('transaction_timeout', '0', false) where \
                        current_setting('transaction_timeout', true) is not null;
    select set_config('synchronous_commit', 'on', false) where \
                        current_setting('synchronous_commit') <> 'remote_apply'";
/// Moves `"$user"` to the end of the search path. For a role named `weir`, that is the sink's
/// schema, which must not hide the tables that a trigger uses.
const OWN_SCHEMA_LAST: &str = r#"
    select set_config('search_path', regexp_replace(current_setting('search_path'), '^("[$]user"), *(.+)', E'\\2, \\1'), false)
    where current_user = 'weir'"#;

/// Counts the connections that the sink's user can have, beside those of other programs.
const FREE: &str = "greatest(1, least(
    current_setting('max_connections')::int - \
                    current_setting('superuser_reserved_connections')::int
      - coalesce(current_setting('reserved_connections', true)::int, 0)
      - (select count(*) from pg_stat_activity where datid is not null and application_name not \
                    like 'weir%'),
    (select nullif(rolconnlimit, -1) from pg_roles where rolname = session_user),
    (select nullif(datconnlimit, -1) from pg_database where datname = current_database())))";

/// The server that the sink's sessions go to.
pub(crate) struct Primary {
    /// The system identifier, which a primary shares with its physical standbys.
    pub(crate) cluster: String,
    pub(crate) call_limit: Duration,
}

impl Primary {
    /// Opens the first session.
    pub(crate) fn open(config: &Config, call_limit: Duration) -> Result<Sessions<Self>, Error> {
        let (db, cluster) = start(config, call_limit)?;
        Ok(Sessions::new(
            Self {
                cluster,
                call_limit,
            },
            db,
        ))
    }

    /// How long a call may wait for the locks of other sessions.
    pub(crate) fn patience(&self) -> Duration {
        lock_wait(self.call_limit)
    }
}

impl Connector for Primary {
    type Config = Config;
    type Session = Connection;

    /// Reconnects if the idle session has died.
    fn connect(&self, config: &Config, idle: Option<Connection>) -> Result<Connection, Error> {
        if let Some(mut db) = idle
            && db.run("").is_ok()
        {
            return Ok(db);
        }
        let (db, cluster) = start(config, self.call_limit)?;
        if cluster != self.cluster {
            return Err(refused(format!(
                "{} now points to the PostgreSQL cluster {cluster}; point it at cluster {} again",
                config.server.host, self.cluster
            )));
        }
        Ok(db)
    }

    fn free_connections(db: &mut Connection) -> Option<u32> {
        db.value(FREE).ok()
    }
}

/// The name of the zone in which the server reads a time without an offset, for this user and this
/// database. `None` for a bare offset, whose sign PostgreSQL reverses.
pub(crate) fn server_zone(db: &mut Connection) -> Result<Option<String>, Error> {
    let name: String = db.value("current_setting('TimeZone')")?;
    Ok((is_utc(&name) || !name.starts_with(['+', '-'])).then_some(name))
}

fn lock_wait(call_limit: Duration) -> Duration {
    MAX_LOCK_WAIT.min(call_limit / 2)
}

fn start(config: &Config, call_limit: Duration) -> Result<(Connection, String), Error> {
    let (mut db, announced) = log_in(config, call_limit)?;
    let (pid, version, standby, cluster): (i32, u32, bool, String) = db.value(
        "select json_build_array(pg_backend_pid(), current_setting('server_version_num')::int / \
         10000, pg_is_in_recovery(),
         system_identifier::text) from pg_control_system()",
    )?;
    if version < OLDEST_VERSION {
        return Err(refused(format!(
            "the server is PostgreSQL {version}; the sink needs {OLDEST_VERSION} or later"
        )));
    }
    if standby {
        return Err(unavailable(format!(
            "{} is a standby in recovery; point `host` at the primary",
            config.server.host
        )));
    }
    // A pooler announces a made-up process id. Check its mode before any `set` can leak to its
    // other clients.
    if pid != announced {
        check_pooler(&mut db, pid, &mut log_in(config, call_limit)?.0)?;
    }
    let role = config
        .role
        .as_deref()
        .map(|role| format!("set role {};", name(role)))
        .unwrap_or_default();
    let path = if config.schema() == "weir" {
        ""
    } else {
        OWN_SCHEMA_LAST
    };
    db.run(&format!(
        "{role} set lock_timeout = {}; {SETTINGS}; {path}",
        lock_wait(call_limit).as_millis().max(1)
    ))?;
    Ok((db, cluster))
}

/// Fails for a pooler in transaction mode. In session mode, a client keeps its server process, and
/// no other client gets it.
fn check_pooler(own: &mut Connection, pid: i32, other: &mut Connection) -> Result<(), Error> {
    for _ in 0..POOLER_ROUNDS {
        if other.value::<i32>("pg_backend_pid()")? == pid
            || own.value::<i32>("pg_backend_pid()")? != pid
        {
            return Err(refused(
                "the server is a pooler in transaction mode, which loses the session's role, date \
                 style and time-outs; connect directly, or use session mode (`pool_mode = \
                 session` in PgBouncer)",
            ));
        }
    }
    Ok(())
}
