//! What a crashed host of a released version left behind.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use serde_json::Value;
use weir_tests::host::{Host, weir};
use weir_tests::kafka::Kafka;
use weir_tests::postgres::{Server, psql};
use weir_tests::project::Project;
use weir_tests::{compare, paths};

/// An unpacked archive, with its configuration.
pub(super) struct Left {
    pub(super) project: Project,
    pub(super) config: PathBuf,
}

impl Left {
    /// `values` replace words in the configuration. `BEFORE` becomes the port that the target had.
    pub(super) fn unpack(version: &str, name: &str, values: &[(&str, &str)]) -> Self {
        let project = Project::unpack(&paths::released(version, &format!("{name}.tar.gz")));
        let config = fs::read_to_string(paths::released(version, &format!("{name}.yaml"))).unwrap();
        // As the changelog says for the HTTP sink.
        let config = config.replace(
            "config: { url: \"http:",
            "config: { accept_duplicates: true, url: \"http:",
        );
        // As it says for `set_aside`.
        let config = config.replace("        set_aside: { folder: ./refused }\n", "");
        let config = if config.contains("split: true") {
            let letters = weir_tests::letters::TO_FOLDER;
            config.replace("    sinks:\n", &format!("    {letters}\n    sinks:\n"))
        } else {
            config
        };
        let before = fs::read_to_string(project.join("port")).unwrap_or_default();
        // By chance, the port can be the same. Weir refuses to rename a target to its own name.
        let before = if values.contains(&("PORT", &before)) {
            "1"
        } else {
            &before
        };
        let config = values
            .iter()
            .fold(config.replace("BEFORE", before), |config, (name, value)| {
                config.replace(name, value)
            });
        Self {
            config: project.write("weir.yaml", config),
            project,
        }
    }

    /// Restores the archive's dump of a PostgreSQL ledger on `server`.
    pub(super) fn load_ledger(&self, server: &Server) {
        let dump = self.project.join("ledger.sql");
        let output = psql(server.url()).arg("-f").arg(dump).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// The folders of the file sinks.
    fn folders(&self) -> Vec<&'static str> {
        ["out", "late"]
            .into_iter()
            .filter(|folder| self.project.join(folder).is_dir())
            .collect()
    }

    /// Runs a pipeline with a bounded source to its end. Returns the log.
    pub(super) async fn finish(&self) -> String {
        assert_ne!(self.owed().await["transactions"], Value::Array(Vec::new()));
        self.project.run(0).await
    }

    pub(super) async fn owed(&self) -> Value {
        weir(&self.config, &["transactions", "p", "--json"])
            .await
            .json()
    }

    /// Deletes the prepared files, so that the host must write the decided records again.
    pub(super) async fn lose_transactions(&self) {
        for folder in self
            .folders()
            .into_iter()
            .map(|folder| self.project.join(folder))
        {
            compare::temporary_files(&folder)
                .iter()
                .for_each(|name| fs::remove_file(folder.join(name)).unwrap());
        }
        let owed = self.owed().await;
        for transaction in owed["transactions"].as_array().unwrap() {
            let label = transaction["label"].as_str().unwrap();
            if self.folders().iter().all(|folder| {
                files(&self.project.join(folder))
                    .iter()
                    .all(|file| !file.to_str().unwrap().contains(label))
            }) {
                let end = weir(
                    &self.config,
                    &["resolve", "p", label, "--as", "lost", "--yes"],
                )
                .await;
                assert_eq!(end.code, Some(0), "{}", end.stderr);
            }
        }
    }

    /// Runs a host until it has read everything and owes nothing. Returns its log.
    pub(super) async fn run(&self, mut has_read_all: impl AsyncFnMut() -> bool) -> String {
        assert_ne!(self.owed().await["transactions"], Value::Array(Vec::new()));
        let mut host = Host::start(&self.config, &[]);
        host.runs_until("all records are read", &mut has_read_all)
            .await;
        host.runs_until("nothing is owed", async || {
            let owed = self.owed().await;
            ["transactions", "sweeps"]
                .iter()
                .all(|list| owed[list].as_array().unwrap().is_empty())
        })
        .await;
        host.terminate();
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        end.log
    }

    pub(super) fn input(&self) -> Vec<String> {
        sorted_lines([self.project.join("in/orders.jsonl")])
    }

    /// The bodies that a webhook has taken, by their keys.
    pub(super) fn requests(&self, file: &str) -> BTreeMap<String, String> {
        sorted_lines([self.project.join(file)])
            .iter()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect()
    }

    /// Replaces the data of a cluster's only broker with that in the archive.
    pub(super) fn restore_broker(&self, kafka: &Kafka) {
        kafka.kill(1);
        fs::remove_dir_all(kafka.folder.join("1")).unwrap();
        fs::rename(self.project.join("broker"), kafka.folder.join("1")).unwrap();
        kafka.restart(1);
    }

    pub(super) fn expected(&self, name: &str) -> Vec<String> {
        sorted_lines([self.project.join("expected").join(name)])
    }

    pub(super) fn visible(&self, folder: &str) -> Vec<String> {
        sorted_lines(files(&self.project.join(folder)))
    }

    pub(super) fn assert_same_files(&self, log: &str) {
        assert!(!self.expected("out").is_empty());
        for folder in self.folders() {
            assert_eq!(
                self.visible(folder),
                self.expected(folder),
                "{folder}\n{log}"
            );
            assert_eq!(
                compare::temporary_files(&self.project.join(folder)),
                Vec::<String>::new(),
                "{folder}"
            );
        }
    }

    pub(super) async fn gives_the_same_files(&self) -> String {
        let log = self
            .run(async || {
                self.folders()
                    .iter()
                    .all(|folder| self.visible(folder).len() >= self.expected(folder).len())
            })
            .await;
        self.assert_same_files(&log);
        log
    }

    pub(super) async fn repairs_with_the_same_bytes(&self) {
        self.lose_transactions().await;
        self.gives_the_same_files().await;
        assert!(
            files(&self.project.join("out"))
                .iter()
                .any(|file| file.to_str().unwrap().contains("-a2")),
            "no second attempt"
        );
    }
}

/// The visible files of a folder and its subfolders.
pub(super) fn files(folder: &Path) -> Vec<PathBuf> {
    let visible = fs::read_dir(folder)
        .unwrap()
        .map(Result::unwrap)
        .filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    visible
        .map(|entry| entry.path())
        .flat_map(|path| {
            if path.is_dir() {
                files(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

pub(super) fn sorted_lines(files: impl IntoIterator<Item = PathBuf>) -> Vec<String> {
    let text: String = files
        .into_iter()
        .map(|file| fs::read_to_string(file).unwrap())
        .collect();
    let mut lines: Vec<String> = text.split_terminator('\n').map(String::from).collect();
    lines.sort();
    lines
}

/// Moves the times in the emulated Doris's journal, the newest to now: it forgets what was prepared
/// an hour ago.
pub(super) fn bring_up_to_now(journal: &Path) {
    const TIMES: [&str; 5] = [
        "begun_ms",
        "precommitted_ms",
        "committed_ms",
        "visible_ms",
        "aborted_ms",
    ];
    let mut entries: Vec<Value> = fs::read_to_string(journal)
        .unwrap()
        .lines()
        .map(|line| serde_json::from_str(line).unwrap())
        .collect();
    let times = |entry: &mut Value, each: &mut dyn FnMut(&mut Value)| {
        let fields = entry
            .get_mut("transaction")
            .and_then(Value::as_object_mut)
            .into_iter()
            .flatten();
        fields
            .filter(|(key, value)| TIMES.contains(&key.as_str()) && value.is_u64())
            .for_each(|(_, time)| each(time));
    };
    let mut newest = 0;
    entries.iter_mut().for_each(|entry| {
        times(entry, &mut |time| {
            newest = time.as_u64().unwrap().max(newest)
        })
    });
    let now = u64::try_from(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    entries.iter_mut().for_each(|entry| {
        times(entry, &mut |time| {
            *time = (time.as_u64().unwrap() + now - newest).into()
        })
    });
    fs::write(
        journal,
        entries
            .iter()
            .map(|entry| format!("{entry}\n"))
            .collect::<String>(),
    )
    .unwrap();
}
