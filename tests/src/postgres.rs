//! A PostgreSQL server for tests: the one that `WEIR_TEST_POSTGRES_URL` names, or a private one
//! that `scripts/postgres.sh` runs until this process ends. Each test has a separate schema, so
//! tests can run in parallel.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};

/// A private server.
#[derive(Debug)]
pub struct Server {
    script: Child,
    orders: Option<ChildStdin>,
    answers: BufReader<ChildStdout>,
    url: String,
}

impl Server {
    /// Starts one, and installs PostgreSQL before where that is possible.
    pub fn start() -> Self {
        Self::start_with(&[])
    }

    /// The same with options of `scripts/postgres.sh serve`.
    pub fn start_with(options: &[&str]) -> Self {
        let mut script = script().arg("serve").args(options).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (orders, answers) = (script.stdin.take(), BufReader::new(script.stdout.take().unwrap()));
        let mut server = Self { script, orders, answers, url: String::new() };
        server.url = server.answer();
        server
    }

    /// The URL of an empty database, with a password.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Ends the server as a crash would, and returns when it is gone.
    pub fn crash(&mut self) {
        assert_eq!(self.order("stop"), "stopped");
    }

    /// Starts it again after [`Server::crash`], at the same port, and returns when it answers.
    pub fn recover(&mut self) {
        assert_eq!(self.order("start"), "started");
    }

    /// Starts a PgBouncer with this `pool_mode` in front of it, and returns the pooler's port.
    pub fn pool(&mut self, mode: &str) -> u16 {
        self.order(&format!("pool {mode}")).parse().unwrap()
    }

    fn order(&mut self, order: &str) -> String {
        writeln!(self.orders.as_mut().unwrap(), "{order}").unwrap();
        self.answer()
    }

    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).unwrap();
        assert!(!line.is_empty(), "scripts/postgres.sh has failed; what it says above tells why");
        line.trim_end().to_owned()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // The script stops the server at the end of its input.
        drop(self.orders.take());
        let _ = self.script.wait();
    }
}

/// Another program's session.
#[derive(Debug)]
pub struct Session {
    psql: Child,
    orders: ChildStdin,
    answers: BufReader<ChildStdout>,
}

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
        let mut psql = psql(url).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let (orders, answers) = (psql.stdin.take().unwrap(), BufReader::new(psql.stdout.take().unwrap()));
        Self { psql, orders, answers }
    }

    /// Runs a statement, and returns the rows of its answer.
    pub fn run(&mut self, sql: &str) -> Vec<String> {
        const END: &str = "that was all";
        writeln!(self.orders, "{sql};\n\\echo '{END}'").unwrap();
        let mut rows = Vec::new();
        loop {
            let mut line = String::new();
            self.answers.read_line(&mut line).unwrap();
            assert!(!line.is_empty(), "psql has ended at {sql:?}; what it says above tells why");
            match line.trim_end() {
                END => return rows,
                row => rows.push(row.to_owned()),
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.psql.kill();
        let _ = self.psql.wait();
    }
}

/// The command `psql` for a database. It takes more arguments.
pub fn psql(url: &str) -> Command {
    let mut command = script();
    command.args(["sql", url]);
    command
}

fn script() -> Command {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    let path = here.ancestors().map(|folder| folder.join("scripts/postgres.sh")).find(|path| path.is_file()).unwrap();
    Command::new(path)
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
    format!("{url}{separator}schema=weir_test_{}_{}", std::process::id(), NUMBER.fetch_add(1, Ordering::Relaxed))
}
