//! A PostgreSQL server for tests: the one that `WEIR_TEST_POSTGRES_URL` names, or a private one
//! that `scripts/postgres.sh` runs until this process ends. Each test has a separate schema, so
//! tests can run in parallel.

use std::ops::{Deref, DerefMut};
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

use crate::script::{Client, Served, script};

/// A private server.
#[derive(Debug)]
pub struct Server(Served);

impl Server {
    /// Starts one, and installs PostgreSQL before where that is possible.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// The same with options of `scripts/postgres.sh serve`.
    pub fn start_with(options: &[&str]) -> Self {
        Self(Served::start(
            script("postgres.sh").arg("serve").args(options),
        ))
    }

    /// The URL of an empty database, with a password.
    pub fn url(&self) -> &str {
        &self.0.address
    }

    /// Starts a PgBouncer with this `pool_mode` in front of it, and returns the pooler's port.
    pub fn pool(&mut self, mode: &str) -> u16 {
        self.order(&format!("pool {mode}")).parse().unwrap()
    }
}

impl Deref for Server {
    type Target = Served;

    fn deref(&self) -> &Served {
        &self.0
    }
}

impl DerefMut for Server {
    fn deref_mut(&mut self) -> &mut Served {
        &mut self.0
    }
}

/// Another program's session.
#[derive(Debug)]
pub struct Session(pub(crate) Client);

impl Session {
    /// Opens one in the schema of a ledger, for a URL from [`with_schema`].
    pub fn new(url: &str) -> Self {
        // Only Weir understands the `schema` parameter.
        let (server, schema) = url.rsplit_once("schema=").unwrap();
        let mut session = Self::connect(server.trim_end_matches(['?', '&']));
        session.run(&format!("SET search_path TO {schema}"));
        session
    }

    /// Opens one, for a plain URL.
    pub fn connect(url: &str) -> Self {
        Self(Client::start(&mut psql(url), "\\echo '{}'"))
    }

    /// Runs a statement, and returns the rows of its answer.
    pub fn run(&mut self, sql: &str) -> Vec<String> {
        rows(&mut self.0, sql)
    }
}

/// Runs statements in a session of [`psql`].
pub(crate) fn rows(session: &mut Client, sql: &str) -> Vec<String> {
    session
        .run(sql)
        .iter()
        .map(|row| row.trim_end().to_owned())
        .collect()
}

/// The command `psql` for a database. It takes more arguments.
pub fn psql(url: &str) -> Command {
    let mut command = script("postgres.sh");
    command.args(["sql", url]);
    command
}

/// The URL of the server that the tests of this process share.
pub fn url() -> &'static str {
    static URL: OnceLock<(String, Option<Server>)> = OnceLock::new();
    let (url, _) = URL.get_or_init(|| match std::env::var("WEIR_TEST_POSTGRES_URL") {
        Ok(url) => (url, None),
        Err(_) => {
            let server = Server::start();
            (server.url().to_owned(), Some(server))
        }
    });
    url
}

/// A URL of that server whose schema no other test uses. Nothing is in it yet.
pub fn url_of_new_schema() -> String {
    with_schema(url())
}

/// Another URL of the same server, with a schema that no other test uses.
pub fn with_schema(url: &str) -> String {
    static NUMBER: AtomicU32 = AtomicU32::new(0);
    let separator = if url.contains('?') { '&' } else { '?' };
    format!(
        "{url}{separator}schema=weir_test_{}_{}",
        std::process::id(),
        NUMBER.fetch_add(1, Ordering::Relaxed)
    )
}
