//! A Prometheus server that scrapes hosts, and evaluates the shipped alert rules.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::task::block_in_place;
use weir_tests::host::eventually;
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::script::{Served, script};

/// Every duration in the rules is divided by this, so five minutes become 15 seconds.
const SPEED_UP: u64 = 20;
/// The time that stands for ten minutes in the rules.
pub(super) const TEN_MINUTES: Duration = Duration::from_secs(600 / SPEED_UP);

pub(super) struct Prometheus {
    server: Served,
    _files: Project,
}

impl Prometheus {
    /// Returns when it has scraped each of these admin servers.
    pub(super) async fn scraping(admins: &[&str]) -> Self {
        let files = Project::default();
        let rules = std::fs::read_to_string(paths::root().join("docs/alerts.yml")).unwrap();
        let config = json!({
            "global": { "scrape_interval": "1s", "evaluation_interval": "1s" },
            "rule_files": [files.write("alerts.yml", sped_up(&rules))],
            "scrape_configs": [{ "job_name": "weir", "static_configs": [{ "targets": admins }] }],
        });
        let config = files.write("prometheus.yml", config.to_string());
        let server =
            block_in_place(|| Served::start(script("prometheus.sh").arg("serve").arg(config)));
        let prometheus = Self {
            server,
            _files: files,
        };
        eventually("Prometheus has scraped every host", async || {
            prometheus.query("weir_build").await.len() == admins.len()
        })
        .await;
        prometheus
    }

    /// The series that an expression gives now. Panics if Prometheus refuses the expression.
    pub(super) async fn query(&self, expression: &str) -> Vec<Value> {
        // The series change once a second, so a loop of queries need not be faster than this.
        tokio::time::sleep(Duration::from_millis(200)).await;
        let url = format!("http://{}/api/v1/query", self.server.address);
        let mut response = block_in_place(|| ureq::get(url).query("query", expression).call())
            .unwrap_or_else(|error| panic!("{expression}: {error}"));
        let body = response.body_mut().read_to_string().unwrap();
        let body: Value = serde_json::from_str(&body).unwrap();
        body["data"]["result"].as_array().unwrap().clone()
    }

    /// The alerts in the series of an expression, each as its name and perhaps its pipeline.
    pub(super) async fn alerts(&self, expression: &str) -> BTreeSet<String> {
        let name = |series: &Value| {
            let labels = ["alertname", "pipeline"].map(|label| series["metric"][label].as_str());
            Vec::from_iter(labels.into_iter().flatten()).join(" ")
        };
        self.query(expression).await.iter().map(name).collect()
    }

    /// Waits until exactly these critical alerts fire, in the form that [`Self::alerts`] gives.
    pub(super) async fn fires(&self, expected: &[&str]) {
        let mut before = BTreeSet::new();
        eventually(
            &format!("the critical alerts are {expected:?}"),
            async || {
                let firing = self
                    .alerts(r#"ALERTS{alertstate="firing", severity="critical"}"#)
                    .await;
                if firing != before {
                    println!("critical alerts: {firing:?}");
                    before.clone_from(&firing);
                }
                firing.iter().eq(expected)
            },
        )
        .await;
    }
}

/// Divides the durations in alert rules by [`SPEED_UP`]: the thresholds of metrics in seconds, the
/// values of `for`, and the ranges of series.
fn sped_up(rules: &str) -> String {
    let mut text = rules.to_owned();
    for marker in ["_seconds > ", "for: ", "["] {
        let mut parts = text.split(marker);
        let mut scaled = parts.next().unwrap().to_owned();
        for part in parts {
            let digits = part.find(|letter: char| !letter.is_ascii_digit()).unwrap();
            let (number, rest) = part.split_at(digits);
            let number: u64 = number.parse().unwrap();
            scaled += marker;
            scaled += &match rest.split_at(1) {
                ("m", rest) => format!("{}s{rest}", number * 60 / SPEED_UP),
                ("h", rest) => format!("{}s{rest}", number * 3600 / SPEED_UP),
                _ => format!("{}{rest}", number / SPEED_UP),
            };
        }
        text = scaled;
    }
    text
}
