//! Provides sessions with fixed settings, always at the same primary server.

use std::time::Duration;

use weir_sdk::Error;
use weir_sdk::error::{refused, unavailable};
use weir_sdk::table::zone::is_utc;

use crate::config::Config;
use crate::connection::Connection;
use crate::login::log_in;
use crate::sql::name;

const OLDEST_VERSION: u32 = 12;
const MAX_LOCK_WAIT: Duration = Duration::from_secs(20);
/// A busy pooler may hand out the same sessions by chance, so its test is repeated.
const POOLER_ROUNDS: usize = 4;

/// A role's defaults must not change values, weaken a commit, or end a long epoch. The time zone,
/// the order of dates and the currency stay, because defaults and triggers depend on them.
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
/// For a role named `weir`, `"$user"` is the sink's schema. It must not hide the tables that a
/// trigger uses.
const OWN_SCHEMA_LAST: &str = r#"
    select set_config('search_path', regexp_replace(current_setting('search_path'), '^("[$]user"), *(.+)', E'\\2, \\1'), false)
    where current_user = 'weir'"#;

/// The connections that the login can have beside those of other programs.
const FREE: &str = "greatest(1, least(
    current_setting('max_connections')::int - \
                    current_setting('superuser_reserved_connections')::int
      - coalesce(current_setting('reserved_connections', true)::int, 0)
      - (select count(*) from pg_stat_activity where datid is not null and application_name not \
                    like 'weir%'),
    (select nullif(rolconnlimit, -1) from pg_roles where rolname = session_user),
    (select nullif(datconnlimit, -1) from pg_database where datname = current_database())))";

pub(crate) struct Sessions {
    /// The system identifier, which a primary shares with its physical standbys.
    pub(crate) cluster: String,
    pub(crate) call_limit: Duration,
    keeps_idle: bool,
    idle: Option<Connection>,
}

impl Sessions {
    pub(crate) fn open(config: &Config, call_limit: Duration) -> Result<Self, Error> {
        let (db, cluster) = start(config, call_limit)?;
        Ok(Self {
            cluster,
            call_limit,
            keeps_idle: true,
            idle: Some(db),
        })
    }

    /// Reconnects if the idle session has died.
    pub(crate) fn take(&mut self, config: &Config) -> Result<Connection, Error> {
        if let Some(mut db) = self.idle.take()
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

    /// Only for a session outside a transaction. After an error, drop the session instead.
    pub(crate) fn put_back(&mut self, db: Connection) {
        self.idle = Some(db).filter(|_| self.keeps_idle);
    }

    /// Call it at the end of `open`. If the host has many sinks at this server, no idle session
    /// stays.
    pub(crate) fn share(&mut self) {
        let free = self.idle.as_mut().and_then(|db| db.value(FREE).ok());
        self.keeps_idle = free.is_none_or(weir_sdk::schema::table::limit_connections);
        self.idle.take_if(|_| !self.keeps_idle);
    }

    /// The name of the zone in which the server reads a time without an offset, for this user and
    /// this database. `None` for a bare offset, whose sign PostgreSQL reverses.
    pub(crate) fn zone(&mut self, config: &Config) -> Result<Option<String>, Error> {
        let mut db = self.take(config)?;
        let name: String = db.value("current_setting('TimeZone')")?;
        self.put_back(db);
        Ok((is_utc(&name) || !name.starts_with(['+', '-'])).then_some(name))
    }

    /// How long a call may wait for other sessions.
    pub(crate) fn patience(&self) -> Duration {
        lock_wait(self.call_limit)
    }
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
    // A pooler announces a made-up process id. Test it before any setting can reach other clients.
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

/// In session mode, a client keeps its process, and no other client gets it.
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
