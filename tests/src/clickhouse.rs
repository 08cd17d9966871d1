//! The ClickHouse that `scripts/clickhouse.sh` runs behind a proxy, or a server that you provide.

use crate::script::{Served, script};

/// The password of the users in `tests/clickhouse/users.xml`.
pub const PASSWORD: &str = "a-password-of-clickhouse";

/// The server ends when this is dropped.
#[derive(Debug)]
pub struct ClickHouse {
    /// `None` for a server that you provide.
    _served: Option<Served>,
    /// `host:port`.
    pub address: String,
}

impl ClickHouse {
    /// The server whose `host:port` the variable `WEIR_TEST_CLICKHOUSE` has, or else an empty
    /// one. tests/real-clickhouse/README.md describes the server.
    pub fn anywhere() -> Self {
        std::env::var("WEIR_TEST_CLICKHOUSE").map_or_else(
            |_| Self::start(),
            |address| Self {
                _served: None,
                address,
            },
        )
    }

    /// Starts an empty one.
    pub fn start() -> Self {
        let served = Served::start(script("clickhouse.sh").args(["serve", PASSWORD]));
        Self {
            address: served.address.clone(),
            _served: Some(served),
        }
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

    /// From now on, every so many inserts lose their connection in the middle of the body.
    pub fn cut_bodies(&self, every: u32) {
        self.post(&format!("/cut-bodies?every={every}"), "");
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
