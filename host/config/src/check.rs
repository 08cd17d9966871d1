//! Turns a [`Draft`] into a checked [`Config`], or reports all its errors. This module reads the
//! file's top-level keys, and leaves each pipeline to [`crate::pipeline`].

use std::net::SocketAddr;
use std::path::PathBuf;

use weir_ledger::PostgresUrl;
use weir_pipeline::lease::SHORTEST_LEASE_PERIOD;

use crate::catalog::Catalog;
use crate::draft::{Draft, under};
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
        let admin_hides_values = match self.value_at(&[PathSegment::Key("admin".to_owned())]) {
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
            _ => Err(Report::new(&self.file, &self.text, self.errors)),
        }
    }

    /// Reads only the key `ledger`, for commands that need nothing else.
    pub fn ledger(mut self) -> Result<LedgerConfig, Report> {
        let ledger = self.read_ledger();
        let is_written = self.root.get("ledger").is_some();
        let Self {
            file, text, errors, ..
        } = self;
        ledger.ok_or_else(|| {
            let errors = errors
                .into_iter()
                .filter(|error| error.path == "ledger" || error.path.is_empty() || !is_written)
                .collect();
            Report::new(&file, &text, errors)
        })
    }

    /// Reads only the address of the admin server. Returns `Ok(None)` if the server is off.
    pub fn admin(mut self) -> Result<Option<SocketAddr>, Report> {
        let admin = self.read_admin();
        let Self {
            file, text, errors, ..
        } = self;
        let errors: Vec<_> = errors
            .into_iter()
            .filter(|error| error.path.starts_with("admin") || error.path.is_empty())
            .collect();
        if errors.is_empty() {
            Ok(admin)
        } else {
            Err(Report::new(&file, &text, errors))
        }
    }

    fn read_ledger(&mut self) -> Option<LedgerConfig> {
        let at = [PathSegment::Key("ledger".to_owned())];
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
                    self.refuse(
                        &at,
                        codes::CONFIG_BAD_VALUE,
                        format!("the ledger's URL is invalid: {message}"),
                        help,
                    )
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
            return self.refuse(
                at,
                codes::CONFIG_BAD_VALUE,
                format!("{shown} is not a ledger URL"),
                "write `sqlite://` and the path of a file, without options, such as \
                 `sqlite://weir.db`, or `postgres://USER@HOST/DATABASE`",
            );
        };
        let path = self.absolute(path);
        if path.is_dir() {
            return self.refuse(
                at,
                codes::CONFIG_BAD_VALUE,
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
        let at = [PathSegment::Key("lease".to_owned())];
        let period = self
            .value_or(&at, "period", raw::Lease::default().period)?
            .0;
        if period < SHORTEST_LEASE_PERIOD {
            let message = "`period` is too short: a standby would take over from a host that is \
                           only busy"
                .to_owned();
            return self.refuse(
                &under(&at, "period"),
                codes::CONFIG_BAD_VALUE,
                message,
                "write at least `1s`",
            );
        }
        Some(LeaseConfig { period })
    }

    fn read_plugins_folder(&mut self) -> Option<PathBuf> {
        let folder = self.plugins_folder()?;
        if self.names_plugins_folder() && !folder.is_dir() {
            let at = [PathSegment::Key("plugins".to_owned())];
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
        let at = [PathSegment::Key("admin".to_owned())];
        let (at, access) = match self.value_at(&at)? {
            raw::Admin::Address(listen) => (
                at.to_vec(),
                raw::AdminAccess {
                    listen,
                    remote: false,
                    show_values: false,
                },
            ),
            raw::Admin::Full(access) => (under(&at, "listen"), access),
        };
        let shown = self.shown(&at);
        let Ok(address) = access.listen.parse::<SocketAddr>() else {
            let message = format!("{shown} is not an IP address with a port");
            return self.refuse(
                &at,
                codes::CONFIG_BAD_VALUE,
                message,
                "write both, such as `127.0.0.1:8077`",
            );
        };
        if !address.ip().is_loopback() && !access.remote {
            let message = format!(
                "other machines can reach {shown}, and the admin server has no authentication"
            );
            let help = "write `127.0.0.1` and a port. To let any client read the status and \
                        request checkpoints, write `{ listen: \"ADDRESS:PORT\", remote: true }`";
            return self.refuse(&at, codes::CONFIG_BAD_VALUE, message, help);
        }
        Some(address)
    }
}
