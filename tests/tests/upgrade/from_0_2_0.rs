//! `tests/data/upgrade-0.2.0/write.sh` created the data. Each host crashed just after a decision,
//! with half-read splits. `expected/` holds what version 0.2.0 itself made of the rest.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use weir_tests::host::{Host, weir};
use weir_tests::kafka::Kafka;
use weir_tests::postgres::{Server, Session, psql};
use weir_tests::project::Project;
use weir_tests::{compare, paths};

fn data(name: &str) -> PathBuf {
    paths::root().join("tests/data/upgrade-0.2.0").join(name)
}

/// An unpacked archive, with its configuration.
struct Left {
    project: Project,
    config: PathBuf,
}

impl Left {
    fn unpack(name: &str, values: &[(&str, &str)]) -> Self {
        let project = Project::default();
        let archive = data(&format!("{name}.tar.gz"));
        assert!(
            Command::new("tar").arg("-xzf").arg(archive).arg("--no-same-owner").current_dir(project.path()).status().unwrap().success()
        );
        let config = fs::read_to_string(data(&format!("{name}.yaml"))).unwrap().replace("PLUGINS", paths::steps().to_str().unwrap());
        let config = project.write("weir.yaml", values.iter().fold(config, |config, (name, value)| config.replace(name, value)));
        Self { project, config }
    }

    async fn owed(&self) -> Value {
        weir(&self.config, &["transactions", "p", "--json"]).await.json()
    }

    /// Deletes the prepared files, so that the host must write the decided records again.
    async fn lose_transactions(&self) {
        for folder in ["out", "late"].map(|folder| self.project.join(folder)) {
            compare::temporary_files(&folder).iter().for_each(|name| fs::remove_file(folder.join(name)).unwrap());
        }
        let owed = self.owed().await;
        for transaction in owed["transactions"].as_array().unwrap() {
            let label = transaction["label"].as_str().unwrap();
            if ["out", "late"]
                .iter()
                .all(|folder| files(&self.project.join(folder)).iter().all(|file| !file.to_str().unwrap().contains(label)))
            {
                let end = weir(&self.config, &["resolve", "p", label, "--as", "lost", "--yes"]).await;
                assert_eq!(end.code, Some(0), "{}", end.stderr);
            }
        }
    }

    /// Runs a host until it has read everything and owes nothing. Returns its log.
    async fn run(&self, mut has_read_all: impl AsyncFnMut() -> bool) -> String {
        assert_ne!(self.owed().await["transactions"], Value::Array(Vec::new()));
        let mut host = Host::start(&self.config, &[]);
        host.runs_until("all records are read", &mut has_read_all).await;
        host.runs_until("nothing is owed", async || {
            let owed = self.owed().await;
            ["transactions", "sweeps"].iter().all(|list| owed[list].as_array().unwrap().is_empty())
        })
        .await;
        host.terminate();
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        end.log
    }

    fn expected(&self, name: &str) -> Vec<String> {
        sorted_lines([self.project.join("expected").join(name)])
    }

    fn visible(&self, folder: &str) -> Vec<String> {
        sorted_lines(files(&self.project.join(folder)))
    }

    fn assert_same_files(&self, log: &str) {
        assert!(!self.expected("out").is_empty());
        for folder in ["out", "late"] {
            assert_eq!(self.visible(folder), self.expected(folder), "{folder}\n{log}");
            assert_eq!(compare::temporary_files(&self.project.join(folder)), Vec::<String>::new(), "{folder}");
        }
    }

    async fn gives_the_same_files(&self) -> String {
        let log = self.run(async || ["out", "late"].iter().all(|folder| self.visible(folder).len() >= self.expected(folder).len())).await;
        self.assert_same_files(&log);
        log
    }

    async fn repairs_with_the_same_bytes(&self) {
        self.lose_transactions().await;
        self.gives_the_same_files().await;
        assert!(files(&self.project.join("out")).iter().any(|file| file.to_str().unwrap().contains("-a2")), "no second attempt");
    }
}

/// The visible files of a folder and its subfolders.
fn files(folder: &Path) -> Vec<PathBuf> {
    let visible = fs::read_dir(folder).unwrap().map(Result::unwrap).filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    visible.map(|entry| entry.path()).flat_map(|path| if path.is_dir() { files(&path) } else { vec![path] }).collect()
}

fn sorted_lines(files: impl IntoIterator<Item = PathBuf>) -> Vec<String> {
    let text: String = files.into_iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    let mut lines: Vec<String> = text.split_terminator('\n').map(String::from).collect();
    lines.sort();
    lines
}

#[tokio::test(flavor = "multi_thread")]
async fn open_windows_continue_with_their_unconfirmed_rows_and_late_records() {
    let left = Left::unpack("window", &[]);
    assert!(!left.expected("late").is_empty());
    left.gives_the_same_files().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_rows_and_late_records_are_written_again_from_the_state_folder() {
    Left::unpack("window", &[]).repairs_with_the_same_bytes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_continue_behind_half_read_files() {
    for name in ["steps", "csv"] {
        Left::unpack(name, &[]).gives_the_same_files().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn steps_give_the_same_bytes_in_a_repair() {
    for name in ["steps", "csv"] {
        Left::unpack(name, &[]).repairs_with_the_same_bytes().await;
    }
}

/// That version delivered `"Weird" Al` as `Weird Al`. This one rejects the row.
#[tokio::test(flavor = "multi_thread")]
async fn a_repair_stops_at_a_misplaced_quote_and_writes_no_other_records() {
    let left = Left::unpack("quotes", &[]);
    left.lose_transactions().await;
    let before = left.visible("out");
    let config = fs::read_to_string(&left.config).unwrap();
    // With a sink for dead letters, only the repair can stop the pipeline.
    let letters = "    dead_letter: { plugin: file, config: { directory: /r, prefix: r }, grant: { folders: { /r: ./rejected } } }\n";
    fs::write(&left.config, config + letters).unwrap();
    let end = Host::start(&left.config, &[]).wait().await;
    assert!(end.code == Some(5) && end.log.contains("range-changed"), "{}", end.log);
    assert_eq!(left.visible("out"), before);
    assert_ne!(left.owed().await["transactions"], Value::Array(Vec::new()));
}

/// The last records stay in the queue until the host stops.
#[tokio::test(flavor = "multi_thread")]
async fn the_queue_of_a_file_sink_is_published() {
    let left = Left::unpack("queue", &[]);
    assert_eq!(left.visible("out"), Vec::<String>::new());
    let decided = || left.project.epochs("p").iter().map(|epoch| epoch["records"].as_u64().unwrap()).sum::<u64>();
    let log = left.run(async || decided() >= left.expected("out").len() as u64).await;
    left.assert_same_files(&log);
}

#[tokio::test(flavor = "multi_thread")]
async fn kafka_positions_continue_and_repair() {
    let kafka = Kafka::start(&[]);
    let [resumed, repaired] = [(); 2].map(|()| Left::unpack("kafka", &[("BROKER", &kafka.brokers[0])]));
    kafka.kill(1);
    fs::remove_dir_all(kafka.folder.join("1")).unwrap();
    fs::rename(resumed.project.join("broker"), kafka.folder.join("1")).unwrap();
    kafka.restart(1);
    resumed.gives_the_same_files().await;
    repaired.repairs_with_the_same_bytes().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn prepared_and_staged_transactions_of_postgresql_are_committed() {
    postgresql(&["database.sql", "prepared.sql"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_prepared_transaction_that_postgresql_lost_is_written_again() {
    postgresql(&["database.sql"]).await;
}

async fn postgresql(dumps: &[&str]) {
    let server = Server::start_with(&["max_prepared_transactions=8"]);
    let mut db = Session::connect(server.url());
    let password = server.url().split([':', '@']).nth(2).unwrap();
    let left = Left::unpack("postgres", &[("PORT", &db.run("show port")[0]), ("PASSWORD", password)]);
    for file in dumps.iter().map(|dump| left.project.join(dump)).chain([data("same-server.sql")]) {
        assert!(psql(server.url()).arg("-f").arg(file).output().unwrap().status.success());
    }
    let (tables, expected) = (["prepared", "staged", "upsert"], left.expected("rows"));
    let mut rows = |table: &str| {
        let mut rows = db.run(&format!("select to_json(t) from public.{table} t"));
        rows.sort();
        rows
    };
    let log = left.run(async || tables.iter().all(|table| rows(table).len() >= expected.len())).await;
    for table in tables {
        assert_eq!(rows(table), expected, "{table}\n{log}");
    }
    assert_eq!(db.run("select gid from pg_prepared_xacts union select tablename from pg_tables where tablename like 'stage\\_%'"), [""; 0]);
}
