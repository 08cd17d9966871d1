//! Provides sessions with fixed settings, and only on a server that accepts writes.

use std::ops::{Deref, DerefMut};
use std::time::Duration;

use weir_sdk::Error;
use weir_sdk::error::unavailable;
use weir_sdk::table::sessions::{Connector, Sessions};

use crate::config::{Config, Zone};
use crate::connection::Connection;
use crate::error::{NO_SUCH_ZONE, READ_ONLY, RESTRICTED};
use crate::login::log_in;
use crate::server::{Server, VARIABLES};
use crate::sql::{list, text};

const MAX_LOCK_WAIT: Duration = Duration::from_secs(20);

/// These override server defaults that could change values, hide a warning, skip a check, or end a
/// long epoch. The sink sets only the variables that the server has.
const SETTINGS: [(&str, &str); 19] = [
    (
        "sql_mode",
        "'STRICT_ALL_TABLES,ERROR_FOR_DIVISION_BY_ZERO,NO_AUTO_VALUE_ON_ZERO,\
         NO_ENGINE_SUBSTITUTION'",
    ),
    ("sql_notes", "1"),
    ("lc_messages", "'en_US'"),
    ("note_verbosity", "'basic'"),
    ("time_zone", "'+00:00'"),
    ("autocommit", "1"),
    ("completion_type", "0"),
    ("foreign_key_checks", "1"),
    ("unique_checks", "1"),
    ("check_constraint_checks", "1"),
    ("sql_safe_updates", "0"),
    ("sql_big_selects", "1"),
    ("sql_select_limit", "18446744073709551615"),
    ("sql_quote_show_create", "1"),
    ("system_versioning_alter_history", "'keep'"),
    // 24 days, which is the maximum on Windows.
    ("wait_timeout", "2147483"),
    ("idle_transaction_timeout", "0"),
    ("idle_write_transaction_timeout", "0"),
    ("max_statement_time", "0"),
];

/// The query for the user's connection limit. It does not subtract the connections of other users,
/// which this user may be unable to see.
const FREE: &str = "select if(@@max_user_connections > 0, least(@@max_user_connections, \
                    @@max_connections), @@max_connections)";

/// A connection and its server's settings. Each connection may reach a different server.
pub(crate) struct Session {
    db: Connection,
    pub(crate) server: Server,
    /// How long a call may wait for other sessions.
    pub(crate) patience: Duration,
    /// The minutes by which the session's time zone is ahead of UTC.
    pub(crate) offset: i32,
}

impl Session {
    fn start(config: &Config, call_limit: Duration) -> Result<Self, Error> {
        let (mut db, announced) = log_in(config, call_limit)?;
        let wanted = list(
            VARIABLES.split(' ').chain(SETTINGS.map(|(name, _)| name)),
            ",",
            text,
        );
        let variables = db.rows(&format!(
            "set sql_select_limit = 1000; show variables where variable_name in ({wanted})"
        ))?;
        let is_behind_proxy = db.value::<u64>("select connection_id()")? as u32 != announced;
        let server = Server {
            variables: variables
                .into_iter()
                .map(|[name, value]| (name, value))
                .collect(),
            is_behind_proxy,
        };
        let known = SETTINGS
            .iter()
            .filter(|(name, _)| server.variables.contains_key(*name));
        let settings = list(known, ", ", |(name, value)| format!("{name} = {value}"));
        let patience = MAX_LOCK_WAIT.min(call_limit / 2);
        let no_time_limit = if server.is_mariadb() {
            ""
        } else {
            ", max_execution_time = 0"
        };
        db.run(&format!(
            "set names utf8mb4; set {settings}{no_time_limit}; {}; set session transaction \
             isolation level read committed",
            lock_waits(patience)
        ))?;
        if config.ignore_foreign_keys {
            db.run("set foreign_key_checks = 0")?;
        }
        if server.get("max_error_count") == "0" {
            db.run_unless(&[RESTRICTED], "set max_error_count = 64")?;
        }
        Ok(Self {
            db,
            server,
            patience,
            offset: 0,
        })
    }

    /// The server's time zone, if it is unambiguous. For `SYSTEM`, the server knows only an
    /// abbreviation such as CST, which several zones share. Even GMT is also London's winter time.
    fn server_zone(&mut self) -> Result<Option<String>, Error> {
        let rows = self
            .db
            .rows("select @@global.time_zone, @@system_time_zone")?;
        Ok(rows.into_iter().next().and_then(|[zone, system]| {
            if zone == "SYSTEM" {
                (system == "UTC").then_some(system)
            } else {
                Some(zone)
            }
        }))
    }

    /// Gives the session the server's current UTC offset, for defaults and triggers. In a zone with
    /// daylight saving time, a TIMESTAMP would be ambiguous for an hour each year.
    fn follow_zone(mut self, config: &Config) -> Result<Self, Error> {
        let query = "select timestampdiff(minute, utc_timestamp(), convert_tz(utc_timestamp(), \
                     '+00:00', @@global.time_zone))";
        let offset: i32 = if config.defaults_zone == Zone::Server {
            self.db.value(query)?
        } else {
            0
        };
        let set = format!(
            "set time_zone = '{}{}:{:02}'",
            if offset < 0 { '-' } else { '+' },
            offset.abs() / 60,
            offset.abs() % 60
        );
        if offset != self.offset && self.db.run_unless(&[NO_SUCH_ZONE], &set)?.is_some() {
            self.offset = offset;
        }
        Ok(self)
    }

    /// Runs statements with a lock timeout of `wait`, but at least one second.
    pub(crate) fn run_within(&mut self, wait: Duration, sql: &str) -> Result<(), Error> {
        let usual = lock_waits(self.patience);
        match self.db.attempt(&[format!(
            "{}; {sql}; {usual}",
            lock_waits(wait.min(self.patience))
        )
        .as_bytes()])?
        {
            Ok(_) => Ok(()),
            Err(error) => self.db.run(&usual).and(Err(error.into())),
        }
    }

    /// The sink must check this itself, because MySQL executes `XA COMMIT` on a replica, which
    /// breaks replication. Aurora marks its readers with `innodb_read_only`.
    fn is_read_only(&mut self) -> Result<bool, Error> {
        Ok(self
            .db
            .run("select @@read_only, @@innodb_read_only")?
            .rows
            .concat()
            .iter()
            .any(|value| !["0", "OFF"].contains(&value.as_str())))
    }
}

fn lock_waits(wait: Duration) -> String {
    format!(
        "set lock_wait_timeout = {0}, innodb_lock_wait_timeout = {0}",
        wait.as_secs().max(1)
    )
}

impl Deref for Session {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.db
    }
}

impl DerefMut for Session {
    fn deref_mut(&mut self) -> &mut Connection {
        &mut self.db
    }
}

/// The server that the sink's sessions go to. An idle session is never reset, because MariaDB then
/// acknowledges an `XA COMMIT` without executing it.
pub(crate) struct Primary {
    pub(crate) call_limit: Duration,
    pub(crate) is_mariadb: bool,
    /// The name or the offset of the server's time zone, if the server tells it.
    pub(crate) zone: Option<String>,
}

impl Primary {
    /// Opens the first session.
    pub(crate) fn open(config: &Config, call_limit: Duration) -> Result<Sessions<Self>, Error> {
        let mut db = Session::start(config, call_limit)?;
        let primary = Self {
            call_limit,
            zone: db.server_zone()?,
            is_mariadb: db.server.is_mariadb(),
        };
        Ok(Sessions::new(primary, db))
    }
}

impl Connector for Primary {
    type Config = Config;
    type Session = Session;

    /// Reconnects if the idle session has died, or if its server is no longer the primary.
    fn connect(&self, config: &Config, idle: Option<Session>) -> Result<Session, Error> {
        if let Some(mut db) = idle
            && db.is_read_only() == Ok(false)
        {
            return db.follow_zone(config);
        }
        let mut db = Session::start(config, self.call_limit)?;
        if db.is_read_only()? {
            let why = format!(
                "{} is read-only, so it may be a replica; point `host` at the primary",
                config.server.host
            );
            return Err(unavailable(why).with_code(READ_ONLY));
        }
        db.follow_zone(config)
    }

    fn free_connections(db: &mut Session) -> Option<u32> {
        db.value(FREE).ok()
    }
}
