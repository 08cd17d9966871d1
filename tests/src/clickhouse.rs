//! ClickHouse's real engine behind a small HTTP front, which `scripts/clickhouse.sh` runs, or a
//! real server.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use crate::paths;

/// The password of the user `weir`.
pub const PASSWORD: &str = "a-password-of-clickhouse";

/// The server ends when this is dropped.
#[derive(Debug)]
pub struct ClickHouse {
    /// `None` for a real server.
    script: Option<Child>,
    /// `host:port`.
    pub address: String,
}

impl ClickHouse {
    /// The real server whose `host:port` the variable `WEIR_TEST_CLICKHOUSE` has, or else an empty
    /// one. tests/real-clickhouse/README.md describes the server.
    pub fn anywhere() -> Self {
        std::env::var("WEIR_TEST_CLICKHOUSE").map_or_else(
            |_| Self::start(),
            |address| Self {
                script: None,
                address,
            },
        )
    }

    /// Starts an empty one.
    pub fn start() -> Self {
        let mut command = Command::new(paths::root().join("scripts/clickhouse.sh"));
        let mut script = command
            .args(["serve", PASSWORD])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut address = String::new();
        BufReader::new(script.stdout.take().unwrap())
            .read_line(&mut address)
            .unwrap();
        let server = Self {
            script: Some(script),
            address: address.trim_end().to_owned(),
        };
        assert!(
            !server.address.is_empty(),
            "scripts/clickhouse.sh has failed; its message above says why"
        );
        server
    }

    /// Runs a statement, and returns its rows, with tabs between the columns. Panics at an error.
    pub fn sql(&self, statement: &str) -> Vec<String> {
        self.post("/", statement)
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// From now on, every so many inserts take effect and get no answer. 0 ends that.
    pub fn drop_answers(&self, every: u32) {
        self.post(&format!("/drop-answers?every={every}"), "");
    }

    /// The format of each insert that has succeeded since the last call.
    pub fn take_formats(&self) -> Vec<String> {
        let formats = self.post("/formats", "");
        formats.lines().map(str::to_owned).collect()
    }

    fn post(&self, path: &str, body: &str) -> String {
        let request = ureq::post(format!("http://{}{path}", self.address))
            .config()
            .http_status_as_error(false)
            .build();
        let mut answer = request
            .header("X-ClickHouse-User", "weir")
            .header("X-ClickHouse-Key", PASSWORD)
            .send(body)
            .unwrap();
        let text = answer.body_mut().read_to_string().unwrap();
        assert!(answer.status().is_success(), "{body}: {text}");
        text
    }
}

impl Drop for ClickHouse {
    fn drop(&mut self) {
        // This closes the script's input first, which stops the server.
        let _ = self.script.as_mut().map(Child::wait);
    }
}
