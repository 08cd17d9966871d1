//! Runs the main job against an external Doris. See tests/real-doris/README.md.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on must say so and end")]

use std::process::{Command, ExitCode};
use std::time::Duration;

use weir_tests::host::{Host, eventually};
use weir_tests::paths;
use weir_tests::project::Project;

/// How many orders are sent.
const ORDERS: u64 = 100_000;
/// How often the host is killed.
const KILLS: u32 = 5;

/// Where Doris is.
struct Doris {
    fe: String,
    be: String,
    query: String,
    user: String,
    password: String,
    database: String,
}

#[tokio::main]
async fn main() -> ExitCode {
    let doris = Doris::from_environment();
    let before = doris.ids();
    assert!(before.is_empty(), "{}.orders has {} rows; empty it first", doris.database, before.len());
    let project = Project::default();
    let config = project.config(
        &paths::plugins(),
        &doris.pipeline(&format!("source: {{ generate: {{ records: {ORDERS}, rate: 10_000 }} }}"), "table: orders"),
    );
    for _ in 0..KILLS {
        let mut host = Host::start(&config, &[]);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(host.kill().await, "the source ended before the last kill");
    }
    let end = Host::start(&config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);

    // Doris shows a commit a moment after it has answered.
    let mut ids = doris.ids();
    for _ in 0..60 {
        if ids.len() as u64 >= ORDERS {
            break;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
        ids = doris.ids();
    }
    let visible = ids.len() as u64;
    ids.sort_unstable();
    ids.dedup();
    let different = ids.len() as u64;
    println!("doris: {ORDERS} sent, {visible} visible, {} missing, {} duplicated", ORDERS - different.min(ORDERS), visible - different);
    doris.creates_and_grows().await;
    if visible == ORDERS && different == ORDERS { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

impl Doris {
    fn from_environment() -> Self {
        let get = |name: &str, default: Option<&str>| {
            let value = std::env::var(format!("WEIR_DORIS_{name}")).ok().or_else(|| default.map(str::to_owned));
            value.unwrap_or_else(|| panic!("WEIR_DORIS_{name} is not set; tests/real-doris/README.md lists the variables"))
        };
        let fe = get("FE", None);
        let host = fe.trim_start_matches("http://").trim_start_matches("https://").rsplit_once(':').map_or("127.0.0.1", |(host, _)| host);
        Self {
            query: get("QUERY", Some(&format!("{host}:9030"))),
            be: get("BE", None),
            user: get("USER", Some("root")),
            password: get("PASSWORD", Some("")),
            database: get("DATABASE", Some("weir_test")),
            fe,
        }
    }

    /// Each kind of table is created, and then gets columns of further types.
    async fn creates_and_grows(&self) {
        let types = "f: float, p: 'decimal(12,2)', s: string, u: uuid, d: date(days), t: timestamp, l: list<int>, b: boolean";
        let values = r#""f":0.5,"p":"1.50","s":"ü","u":null,"d":1,"t":"2024-01-01T01:00:00.5+01:00","l":[1],"b":true"#;
        for (table, id, keys) in [("grown_unique", "string key", "version: v,"), ("grown_duplicate", "string", "")] {
            self.query(&format!("DROP TABLE IF EXISTS {table}"));
            let (project, ddl) = (Project::default(), "create: true, add_columns: true, table_properties: { replication_num: '1' }");
            for (round, types, values) in [(1, "", String::new()), (2, types, format!(",{values}"))] {
                project.write(&format!("{round}.json"), format!("{{\"id\":\"{round}\",\"v\":1{values}}}\n"));
                let head = format!("source: {{ file: {{ path: '*.json', format: json }} }}\n  types: {{ id: {id}, v: long, {types} }}");
                project.config(&paths::plugins(), &self.pipeline(&head, &format!("table: {table}, {keys} {ddl}")));
                project.run(0).await;
            }
            let expected = ["1", "2 0.5 1.50 ü 1970-01-02 2024-01-01 00:00:00.500000 [1] 1"];
            let query = format!("SELECT concat_ws(' ', id, f, p, s, u, d, t, cast(l as string), cast(b as int)) FROM {table} ORDER BY id");
            eventually("the new table has both rows", async || self.query(&query) == expected).await;
        }
    }

    fn pipeline(&self, head: &str, keys: &str) -> String {
        let fe_address = self.fe.trim_start_matches("http://").trim_start_matches("https://");
        let grants: Vec<String> = std::iter::once(fe_address).chain(self.be.split(',')).map(|address| format!("\"{address}\"")).collect();
        format!(
            r#"orders:
  {head}
  checkpoint: {{ interval: 500ms }}
  sinks:
    doris:
      plugin: doris
      config: {{ fe: ["{}"], database: {}, {keys}, user: "{}", password: "{}", settle: 5 }}
      grant: {{ http: [{}] }}
"#,
            self.fe,
            self.database,
            self.user,
            self.password,
            grants.join(", ")
        )
    }

    fn ids(&self) -> Vec<u64> {
        self.query("SELECT id FROM orders").iter().map(|id| id.parse().unwrap()).collect()
    }

    /// Asks with the `mysql` command line.
    fn query(&self, sql: &str) -> Vec<String> {
        let (host, port) = self.query.rsplit_once(':').expect("WEIR_DORIS_QUERY is host:port");
        let output = Command::new("mysql")
            .args(["--host", host, "--port", port, "--user", &self.user, "--batch", "--skip-column-names"])
            .args(["--default-character-set=utf8mb4", "--database", &self.database, "--execute", sql])
            .env("MYSQL_PWD", &self.password)
            .output()
            .expect("the mysql command line is installed");
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().lines().map(String::from).collect()
    }
}
