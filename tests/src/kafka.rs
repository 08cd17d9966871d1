//! A real Apache Kafka for tests: the one that `WEIR_TEST_KAFKA` names, or a private one from
//! `scripts/kafka.sh`. Tests do not share topics.

mod admin;
mod gaps;
pub mod job;
mod pipe;
mod records;
pub mod restarts;

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, OnceLock};

use weir_kafka::{Cluster, Error};
use weir_sources::kafka::Sockets;

use crate::host::PATIENCE;
pub use pipe::Pipe;
pub use records::Record;

/// A cluster. A private one ends when this is dropped, or with the process.
#[derive(Debug, Default)]
pub struct Kafka {
    /// Plain listeners, `host:port`.
    pub brokers: Vec<String>,
    /// With `--secure`: the listener for client certificates, and the one for SASL.
    pub secure: Vec<String>,
    /// Where a private cluster keeps its logs and certificates.
    pub folder: PathBuf,
    script: Mutex<Option<Child>>,
}

impl Kafka {
    /// The cluster for tests that neither stop nor configure a broker.
    pub fn shared() -> &'static Self {
        static SHARED: OnceLock<Kafka> = OnceLock::new();
        SHARED.get_or_init(|| {
            std::env::var("WEIR_TEST_KAFKA")
                .map_or_else(|_| Self::start(&[]), |brokers| Self::at(&brokers))
        })
    }

    /// A cluster that runs already, by its brokers with commas between them.
    pub fn at(brokers: &str) -> Self {
        Self {
            brokers: brokers.split(',').map(str::to_owned).collect(),
            secure: Vec::new(),
            folder: PathBuf::new(),
            script: Mutex::default(),
        }
    }

    /// Starts a private one, with options of `scripts/kafka.sh serve`.
    pub fn start(options: &[&str]) -> Self {
        let mut child = script()
            .arg("serve")
            .args(options)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let line = answer(&mut child);
        let words: Vec<&str> = line.split_whitespace().collect();
        let mut kafka = Self::at(words[1]);
        kafka.folder = words[0].into();
        kafka.secure = words[2..].iter().map(ToString::to_string).collect();
        kafka.script = Mutex::new(Some(child));
        // The first use of a coordinator makes its topic.
        for kind in [
            weir_kafka::Coordinator::Transaction,
            weir_kafka::Coordinator::Group,
        ] {
            kafka.ask(|client| client.coordinator(kind, "first"));
        }
        kafka
    }

    /// SIGKILL for a broker, counted from 1.
    pub fn kill(&self, node: usize) {
        self.order(&format!("kill {node}"));
    }

    /// Starts it again, and returns when it serves.
    pub fn restart(&self, node: usize) {
        self.order(&format!("start {node}"));
    }

    /// SIGSTOP for a broker. Its connections stay open, and it responds to nothing.
    pub fn freeze(&self, node: usize) {
        self.order(&format!("freeze {node}"));
    }

    /// SIGCONT for a frozen broker.
    pub fn wake(&self, node: usize) {
        self.order(&format!("wake {node}"));
    }

    fn order(&self, order: &str) {
        let mut script = self.script.lock().unwrap();
        let script = script
            .as_mut()
            .expect("only a private cluster takes orders");
        writeln!(script.stdin.as_mut().unwrap(), "{order}").unwrap();
        answer(script);
    }

    /// Retries some requests until they succeed.
    pub fn ask<T>(&self, work: impl FnMut(&mut Cluster<Sockets>) -> Result<T, Error>) -> T {
        let mut client = Cluster::new(
            Sockets::default(),
            self.brokers
                .iter()
                .map(|broker| broker.parse().unwrap())
                .collect(),
            None,
        );
        client.allow(PATIENCE);
        client.retry(work).unwrap()
    }

    /// Runs one of Kafka's own tools, such as `TransactionsCommand list`, and returns what it
    /// prints.
    pub fn tool(&self, command: &str, input: &str) -> String {
        let mut words = command.split_whitespace();
        let mut tool = script();
        tool.arg("tool")
            .args(words.next())
            .args(["--bootstrap-server", &self.brokers.join(",")])
            .args(words);
        let mut child = tool
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        child
            .stdin
            .take()
            .unwrap()
            .write_all(input.as_bytes())
            .unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(
            output.status.success(),
            "{command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    /// A source, as the contents of a YAML flow mapping.
    pub fn source(&self, keys: &str) -> String {
        format!("kafka: {{ brokers: {:?}, {keys} }}", self.brokers)
    }

    /// A sink, likewise.
    pub fn sink(&self, keys: &str) -> String {
        format!(
            "plugin: kafka, config: {{ brokers: {0:?}, {keys} }}, grant: {{ tcp: {0:?} }}",
            self.brokers
        )
    }
}

impl Drop for Kafka {
    fn drop(&mut self) {
        // Waiting closes the script's input, at whose end it stops the brokers.
        if let Ok(Some(script)) = self.script.get_mut() {
            drop(script.wait());
        }
    }
}

/// The class path of Kafka's jars.
pub fn class_path() -> String {
    String::from_utf8(script().arg("install").output().unwrap().stdout)
        .unwrap()
        .trim()
        .to_owned()
}

/// A name that no other test has.
pub fn unique_name() -> String {
    format!("weir-test-{:016x}", fastrand::u64(..))
}

fn script() -> Command {
    Command::new(crate::paths::root().join("scripts/kafka.sh"))
}

fn answer(script: &mut Child) -> String {
    let line = BufReader::new(script.stdout.as_mut().unwrap())
        .lines()
        .next();
    line.expect("scripts/kafka.sh has failed; what it says above tells why")
        .unwrap()
}
