//! A client for a front end's statements. It works with a real Doris, too.

use std::time::Duration;

use serde_json::{Value, json};

const PATIENCE: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(50);
const TRIES: usize = 600;
/// A front end answers with no more.
const MOST_ROWS: usize = 10_000;

/// One user of one front end.
#[derive(Clone)]
pub struct Sql {
    fe: String,
    authorization: String,
}

impl Sql {
    /// `fe` is a base URL.
    pub fn new(fe: &str, user: &str, password: &str) -> Self {
        Self {
            fe: fe.to_owned(),
            authorization: format!(
                "Basic {}",
                data_encoding::BASE64.encode(format!("{user}:{password}").as_bytes())
            ),
        }
    }

    /// The whole answer to a statement, or to a GET without one.
    pub fn ask(&self, path: &str, statement: Option<&str>) -> Result<Value, String> {
        let agent = ureq::Agent::config_builder()
            .proxy(None)
            .timeout_global(Some(PATIENCE))
            .build()
            .new_agent();
        let url = format!("{}{path}", self.fe);
        let sent = match statement {
            None => agent
                .get(url)
                .header("Authorization", &self.authorization)
                .call(),
            Some(sql) => {
                let request = agent
                    .post(url)
                    .header("Authorization", &self.authorization)
                    .header("X-Doris-Stream", "false");
                request
                    .content_type("application/json")
                    .send(json!({ "stmt": sql, "limit": MOST_ROWS }).to_string())
            }
        };
        let text = sent
            .and_then(|mut response| response.body_mut().read_to_string())
            .map_err(|error| error.to_string())?;
        text.parse().map_err(|_| text)
    }

    /// The rows of a statement. It waits for its turn.
    pub fn run(&self, db: &str, statement: &str) -> Result<Vec<Vec<Option<String>>>, String> {
        for _ in 0..TRIES {
            let answer = self.ask(&format!("/api/query/default_cluster/{db}"), Some(statement))?;
            match (answer["code"].as_u64(), answer["data"].get("data")) {
                (Some(0), None) => return Ok(Vec::new()),
                (Some(0), Some(rows)) => {
                    return serde_json::from_value(rows.clone()).map_err(|error| error.to_string());
                }
                (Some(500), _) => std::thread::sleep(PAUSE),
                _ => return Err(format!("{statement}: {}", answer["data"])),
            }
        }
        Err(format!("{statement}: the front end stays busy"))
    }
}
