//! Knows the server's product and settings, and refuses those that would break the guarantee.

use std::collections::BTreeMap;

use weir_sdk::error::refused;
use weir_sdk::{Error, warn};

use crate::config::Config;

/// The variables that the checks read. Some servers lack some of them.
pub(crate) const VARIABLES: &str = "version log_bin binlog_format sync_binlog innodb_flush_log_at_trx_commit wsrep_on \
     aurora_version max_allowed_packet sql_require_primary_key xa_detach_on_prepare \
     max_error_count sql_generate_invisible_primary_key group_replication_group_name \
     group_replication_single_primary_mode";
const USE_STAGING: &str = "set `mode: upsert` for a table with a key, or else `mode: staged`";

pub(crate) struct Server {
    pub(crate) variables: BTreeMap<String, String>,
    /// Whether the session's id differs from the id in the greeting, which reveals a proxy.
    pub(crate) is_behind_proxy: bool,
}

/// Why XA transactions are unsafe on a server.
pub(crate) struct XaHazard {
    pub(crate) cause: String,
    /// The change to the server that removes the cause, if any. The advice to stage follows it.
    remedy: &'static str,
}

impl Server {
    pub(crate) fn get(&self, name: &str) -> &str {
        self.variables.get(name).map_or("", String::as_str)
    }

    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.get(name) == "ON"
    }

    pub(crate) fn is_mariadb(&self) -> bool {
        self.get("version").contains("MariaDB")
    }

    /// The size limit of a query, in bytes.
    pub(crate) fn max_packet(&self) -> usize {
        self.get("max_allowed_packet").parse().unwrap_or(usize::MAX)
    }

    fn is_before(&self, oldest: [u32; 3]) -> bool {
        self.get("version")
            .split(['.', '-'])
            .map(|number| number.parse().unwrap_or(0))
            .lt(oldest)
    }

    /// Why `mode: prepared` is unsafe here, if it is.
    pub(crate) fn against_xa(&self) -> Option<XaHazard> {
        let (cause, remedy) = match self.is_mariadb() {
            true if self.is_on("log_bin") => (
                "after a crash, MariaDB's binary log can repeat or lose XA transactions".into(),
                "",
            ),
            false if self.is_before([8, 0, 30]) => (
                format!("XA is not crash-safe in MySQL {}", self.get("version")),
                "upgrade to 8.0.30, or ",
            ),
            _ if self.get("xa_detach_on_prepare") == "OFF" => (
                "the server's xa_detach_on_prepare is OFF, so only the writer could commit".into(),
                "turn it on, or ",
            ),
            _ => return None,
        };
        Some(XaHazard { cause, remedy })
    }

    /// Warns about risks that the sink cannot rule out.
    pub(crate) fn warn(&self, config: &Config) {
        if !config.stages() && self.variables.contains_key("aurora_version") {
            warn!(
                "AWS advises against XA transactions on Aurora; consider `mode: staged` or `mode: \
                 upsert`"
            );
        }
        if !config.stages() && self.is_on("log_bin") {
            warn!(
                "XA transactions stop a replica whose filter excludes this database. If the \
                 server has such a replica, {USE_STAGING}"
            );
        }
        if !self.get("group_replication_group_name").is_empty()
            && self.get("group_replication_single_primary_mode") == "OFF"
        {
            warn!(
                "the server is one of several primaries, and its locks do not apply on the \
                 others; make sure that `host` always points to this server"
            );
        }
    }

    /// Fails if the server would break the guarantee. A committer skips this check, because it must
    /// still commit and abort after a setting has changed.
    pub(crate) fn check(&self, config: &Config) -> Result<(), Error> {
        let version = self.get("version");
        let has_log = self.is_on("log_bin");
        let mut found = Vec::new();
        let oldest = if self.is_mariadb() {
            [10, 5, 2]
        } else {
            [8, 0, 19]
        };
        if self.is_before(oldest) || version.contains("TiDB") || version.contains("Vitess") {
            found.push(format!(
                "the server is {version}; the sink needs MySQL 8.0.19 or later, or MariaDB 10.5.2 \
                 or later"
            ));
        }
        if self.is_behind_proxy {
            found.push(
                "the server is a proxy that shares sessions, which breaks locks and KILL; connect \
                 to the primary directly"
                    .into(),
            );
        }
        if self.is_on("wsrep_on") {
            found.push(
                "the server is a Galera node, whose locks do not apply on the other nodes; use a \
                 server with a single primary"
                    .into(),
            );
        }
        if has_log && self.get("binlog_format") == "STATEMENT" {
            found.push("the server's binlog_format is STATEMENT; set it to ROW".into());
        }
        if !config.stages()
            && let Some(XaHazard { cause, remedy }) = self.against_xa()
        {
            found.push(format!("{cause}; {remedy}{USE_STAGING}"));
        }
        for setting in ["innodb_flush_log_at_trx_commit", "sync_binlog"] {
            let value = self.get(setting);
            let is_durable = match setting {
                "sync_binlog" => value == "1" || !has_log,
                // MariaDB's `innodb_flush_log_at_trx_commit = 3` is at least as durable as 1.
                _ => value == "1" || value == "3",
            };
            if !is_durable && !config.trust_durability {
                found.push(format!(
                    "the server's {setting} is {value}, so a crash can lose commits; set it to 1, \
                     or set `trust_durability: true`"
                ));
            }
        }
        if found.is_empty() {
            Ok(())
        } else {
            Err(refused(found.join(". Also, ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::tests::config;

    #[test]
    fn servers_that_the_tests_cannot_start_are_judged_by_their_variables() -> Result<(), Error> {
        for (settings, mode, expected) in [
            ("version=8.0.30", "prepared", ""),
            ("version=8.0.29-log", "prepared", "XA is not crash-safe"),
            ("version=8.0.29-log", "staged", ""),
            ("version=5.7.44", "staged", "8.0.19"),
            ("version=8.0.30-Vitess", "staged", "8.0.19"),
            ("version=10.4.34-MariaDB", "staged", "10.5.2"),
            (
                "version=11.4.2-MariaDB innodb_flush_log_at_trx_commit=3",
                "prepared",
                "",
            ),
            ("version=11.4.2-MariaDB wsrep_on=ON", "staged", "Galera"),
        ] {
            let pairs = ["innodb_flush_log_at_trx_commit=1"]
                .into_iter()
                .chain(settings.split(' '))
                .filter_map(|pair| pair.split_once('='));
            let server = Server {
                variables: pairs
                    .map(|(name, value)| (name.into(), value.into()))
                    .collect(),
                is_behind_proxy: false,
            };
            let said = server
                .check(&config(&format!(
                    r#""url":"mysql://u@h/d","mode":"{mode}""#
                ))?)
                .err()
                .map(|error| error.message);
            assert!(
                said.as_ref()
                    .map_or(expected.is_empty(), |said| !expected.is_empty()
                        && said.contains(expected)),
                "{settings}: {said:?}"
            );
        }
        Ok(())
    }
}
