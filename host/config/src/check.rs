//! Turns a [`Draft`] into a checked [`Config`], or reports all its errors. This module reads the
//! file's top-level keys, and leaves each pipeline to [`crate::pipeline`].

use std::net::SocketAddr;
use std::path::PathBuf;

use weir_ledger::PostgresUrl;
use weir_pipeline::lease::SHORTEST_LEASE_PERIOD;

use crate::catalog::Catalog;
use crate::draft::{Draft, key_path, under};
use crate::node::PathSegment;
use crate::report::Report;
use crate::{Config, LeaseConfig, LedgerConfig, codes, raw, variables};

impl Draft {
    /// Checks the whole file against the plugins in `catalog`. Of the plugins, only the steps are
    /// opened, and these have no grants.
    pub async fn check(mut self, catalog: &dyn Catalog) -> Result<Config, Report> {
        let ledger = self.read_ledger();
        let lease = self.read_lease();
        let plugins = self.read_plugins_folder();
        let admin = self.read_admin();
        let admin_hides_values = match self.value_at(&key_path(&["admin"])) {
            Some(raw::Admin::Full(access)) => access.remote && !access.show_values,
            Some(raw::Admin::Address(_)) | None => false,
        };
        let mut pipelines = self.read_pipelines(ledger.as_ref(), catalog).await;
        let patterns = self.take_patterns(&mut pipelines);
        match (ledger, lease, plugins) {
            (Some(ledger), Some(lease), Some(plugins)) if self.errors.is_empty() => {
                let has_default_ledger = self.root.get("ledger").is_none();
                Ok(Config {
                    file: self.file,
                    folder: self.folder,
                    ledger,
                    has_default_ledger,
                    lease,
                    plugins,
                    admin,
                    admin_hides_values,
                    pipelines,
                    patterns,
                })
            }
            _ => Err(self.report()),
        }
    }

    /// Reads only the key `ledger`, for commands that need nothing else.
    pub fn ledger(mut self) -> Result<LedgerConfig, Report> {
        let ledger = self.read_ledger();
        if self.root.get("ledger").is_some() {
            self.errors
                .retain(|error| error.path == "ledger" || error.path.is_empty());
        }
        ledger.ok_or_else(|| self.report())
    }

    /// Reads only the address of the admin server. Returns `Ok(None)` if the server is off.
    pub fn admin(mut self) -> Result<Option<SocketAddr>, Report> {
        let admin = self.read_admin();
        self.errors
            .retain(|error| error.path.starts_with("admin") || error.path.is_empty());
        if self.errors.is_empty() {
            Ok(admin)
        } else {
            Err(self.report())
        }
    }

    fn read_ledger(&mut self) -> Option<LedgerConfig> {
        let at = key_path(&["ledger"]);
        // The default does not apply if the top level has an error, because an unknown key there
        // may be a misspelt `ledger`.
        let has_default =
            self.node(&at).is_none() && self.errors.iter().all(|error| error.path.contains('.'));
        let url = if has_default {
            raw::default_ledger()
        } else {
            self.value_at(&at)?
        };
        let shown = self.shown(&at);
        if url.starts_with("postgres://") || url.starts_with("postgresql://") {
            return match PostgresUrl::parse(&url) {
                Ok(url) => {
                    let text = self.node(&at)?.text()?.clone();
                    let folder = self.folder.clone();
                    url.renew_with(move || variables::with_current_files(&text, &folder));
                    Some(LedgerConfig::Postgres { url })
                }
                Err(message) => {
                    let help = "write `postgres://USER@HOST/DATABASE`, with a password as \
                                `${VARIABLE}` after the user, or in `~/.pgpass`";
                    self.refuse_value(&at, format!("the ledger's URL is invalid: {message}"), help)
                }
            };
        }
        self.read_sqlite_ledger(&at, &url, &shown)
    }

    /// Reads a ledger URL that does not name PostgreSQL. `shown` is the URL as messages quote it.
    fn read_sqlite_ledger(
        &mut self,
        at: &[PathSegment],
        url: &str,
        shown: &str,
    ) -> Option<LedgerConfig> {
        let Some(path) = url
            .strip_prefix("sqlite://")
            .filter(|path| !path.is_empty() && *path != ":memory:" && !path.contains('?'))
        else {
            // A mistyped database URL may hold a password.
            let shown = if url.contains('@') || url.contains("password") {
                "this URL"
            } else {
                shown
            };
            return self.refuse_value(
                at,
                format!("{shown} is not a ledger URL"),
                "write `sqlite://` and the path of a file, without options, such as \
                 `sqlite://weir.db`, or `postgres://USER@HOST/DATABASE`",
            );
        };
        let path = self.absolute(path);
        if path.is_dir() {
            return self.refuse_value(
                at,
                format!("{shown} is a folder"),
                "write the path of a file, such as `sqlite://weir.db`",
            );
        }
        let folder = path.parent().unwrap_or(&path);
        if !folder.is_dir() {
            let message = format!(
                "the folder of the ledger, {}, does not exist",
                self.shown_path(at, folder)
            );
            return self.refuse(
                at,
                codes::CONFIG_PATH_MISSING,
                message,
                "create the folder; the first run creates the file",
            );
        }
        Some(LedgerConfig::Sqlite { path })
    }

    fn read_lease(&mut self) -> Option<LeaseConfig> {
        let at = key_path(&["lease"]);
        let period = self
            .value_or(&at, "period", raw::Lease::default().period)?
            .0;
        if period < SHORTEST_LEASE_PERIOD {
            let message = "`period` is too short: a standby would take over from a host that is \
                           only busy";
            return self.refuse_value(&under(&at, "period"), message, "write at least `1s`");
        }
        Some(LeaseConfig { period })
    }

    fn read_plugins_folder(&mut self) -> Option<PathBuf> {
        let folder = self.plugins_folder()?;
        if self.names_plugins_folder() && !folder.is_dir() {
            let at = key_path(&["plugins"]);
            let message = format!(
                "the folder of plugins, {}, does not exist",
                self.shown_path(&at, &folder)
            );
            let help = "create the folder or correct its path; remove the option `plugins` if you \
                        use only built-in sinks";
            return self.refuse(&at, codes::CONFIG_PATH_MISSING, message, help);
        }
        Some(folder)
    }

    fn read_admin(&mut self) -> Option<SocketAddr> {
        let at = key_path(&["admin"]);
        let (at, listen, is_remote) = match self.value_at(&at)? {
            raw::Admin::Address(listen) => (at, listen, false),
            raw::Admin::Full(access) => (under(&at, "listen"), access.listen, access.remote),
        };
        let shown = self.shown(&at);
        let Ok(address) = listen.parse::<SocketAddr>() else {
            let message = format!("{shown} is not an IP address with a port");
            return self.refuse_value(&at, message, "write both, such as `127.0.0.1:8077`");
        };
        if !address.ip().is_loopback() && !is_remote {
            let message = format!(
                "other machines can reach {shown}, and the admin server has no authentication"
            );
            let help = "write `127.0.0.1` and a port. To let any client read the status and \
                        request checkpoints, write `{ listen: \"ADDRESS:PORT\", remote: true }`";
            return self.refuse_value(&at, message, help);
        }
        Some(address)
    }
}
