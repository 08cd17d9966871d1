//! Change streams for tests: recorded events, a stand-in for a schema registry, and a job with a
//! real Debezium.

pub mod damage;
pub mod growth;
pub mod job;
pub mod replica;
pub mod round_trip;
pub mod types;
pub mod whole_database;
pub mod workload;

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use data_encoding::BASE64;
use serde_json::Value;
use tempfile::TempDir;

use crate::database::Database;
use crate::kafka::{Kafka, Record};
use crate::{mysql, paths};

/// The events of one table in a file of `tests/data/changes`, for partition 0.
pub fn recorded(file: &str, table: &str) -> Vec<Record<Vec<u8>>> {
    let lines =
        std::fs::read_to_string(paths::root().join("tests/data/changes").join(file)).unwrap();
    let events = lines
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap());
    let record = |event: Value| {
        let [key, value] = ["key", "value"].map(|part| {
            let base64 = event[format!("{part}_base64")]
                .as_str()
                .map(|text| BASE64.decode(text.as_bytes()).unwrap());
            base64.or_else(|| event[part].as_str().map(Vec::from))
        });
        Record {
            key,
            value,
            timestamp: 1_700_000_000_000,
            ..Record::default()
        }
    };
    events
        .filter(|event| event["topic"] == format!("demo.public.{table}"))
        .map(record)
        .collect()
}

/// Runs `scripts/debezium.sh`. It takes more arguments.
pub fn script() -> Command {
    Command::new(paths::root().join("scripts/debezium.sh"))
}

/// Debezium's settings for a database.
fn reading_postgres(source: &Database) -> String {
    let (login, server) = source
        .url
        .trim_start_matches("postgres://")
        .split_once('@')
        .unwrap();
    let ((user, password), port) = (
        login.split_once(':').unwrap(),
        server.split([':', '/']).nth(1).unwrap(),
    );
    format!(
        "database.port={port} database.user={user} database.password={password} database.dbname={}",
        source.name
    )
}

/// Debezium's settings for its login to MySQL. It also grants what Debezium needs.
fn mysql_login(source: &mysql::Database) -> String {
    let mysql::Database { name, password, .. } = source;
    let grant = format!("grant reload, replication slave, replication client on *.* to {name}");
    let port = source.admin(&format!("{grant}; select @@port")).concat();
    format!("database.port={port} database.user={name} database.password={password}")
}

/// `tests/debezium/registry.py`.
#[derive(Debug)]
pub struct Registry {
    /// Its base URL.
    pub url: String,
    /// Has a file for each schema, named after its id.
    pub schemas: TempDir,
    _program: Program,
}

impl Registry {
    /// Without schemas. `secure` has a folder of certificates, and a login as `USER:PASSWORD`.
    pub fn start(secure: Option<(&Path, &str)>) -> Self {
        let (schemas, mut python) = (TempDir::new().unwrap(), Command::new("python3"));
        python
            .arg(paths::root().join("tests/debezium/registry.py"))
            .arg(schemas.path());
        if let Some((certificates, login)) = secure {
            python.arg(certificates).arg(login);
        }
        let mut program = Program::start(&mut python);
        let server = if secure.is_some() {
            "https://localhost"
        } else {
            "http://127.0.0.1"
        };
        Self {
            url: format!("{server}:{}", program.line()),
            schemas,
            _program: program,
        }
    }

    /// Adds the schemas of the recorded events.
    pub fn with_recorded(self) -> Self {
        let file = std::fs::read(paths::root().join("tests/data/changes/schemas.json")).unwrap();
        for schema in serde_json::from_slice::<Value>(&file).unwrap()["schemas"]
            .as_array()
            .unwrap()
        {
            std::fs::write(
                self.schemas.path().join(schema["id"].to_string()),
                schema["schema"].as_str().unwrap(),
            )
            .unwrap();
        }
        self
    }

    /// The same orders in Avro and in Protobuf, from Confluent's serializers. pyarrow writes them
    /// to `parquet`, too.
    pub fn serialize_orders(&self, count: usize, parquet: &Path) -> [Vec<Record<Vec<u8>>>; 2] {
        let done = crate::script::script("confluent.sh")
            .arg(count.to_string())
            .args([self.schemas.path(), parquet])
            .output()
            .unwrap();
        assert!(
            done.status.success(),
            "{}",
            String::from_utf8_lossy(&done.stderr)
        );
        let lines = String::from_utf8(done.stdout).unwrap();
        let record = |text: &str| Record {
            value: Some(BASE64.decode(text.as_bytes()).unwrap()),
            timestamp: 1_700_000_000_000,
            ..Record::default()
        };
        [0, 1].map(|format| {
            lines
                .split_whitespace()
                .skip(format)
                .step_by(2)
                .map(record)
                .collect()
        })
    }

    /// The keys of a source that reads with it.
    pub fn keys(&self) -> String {
        format!("format: registry, registry: {{ url: '{}' }}", self.url)
    }
}

/// A program that prints lines, and ends when its input closes.
#[derive(Debug)]
struct Program(Child, BufReader<ChildStdout>);

impl Program {
    fn start(command: &mut Command) -> Self {
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(child.stdout.take().unwrap());
        Self(child, lines)
    }

    /// Returns once the snapshot has sent the row of `marks`. Spaces separate the settings.
    fn debezium(prefix: &str, registry: &Registry, settings: &str) -> Self {
        let mut command = script();
        command
            .args(["run", "Capture", &Kafka::shared().brokers.join(",")])
            .arg(registry.schemas.path());
        let mut debezium = Self::start(
            command
                .args([
                    &format!("topic.prefix={prefix}"),
                    "database.hostname=127.0.0.1",
                ])
                .args(settings.split_whitespace()),
        );
        debezium.line();
        debezium
    }

    fn line(&mut self) -> String {
        (&mut self.1)
            .lines()
            .next()
            .expect("the program has ended; what it says above tells why")
            .unwrap()
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // Waiting closes its input.
        drop(self.0.wait());
    }
}
