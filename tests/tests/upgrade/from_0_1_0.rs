//! `tests/data/upgrade-0.1.0/write.sh` created the data, for SQLite and PostgreSQL. It has two
//! lanes with half-read followed files, decided epochs that Doris does not show, dead letters, and
//! the leftovers of two killed hosts.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use doris_emulator::{Emulator, Options};
use serde_json::Value;
use tokio::task::block_in_place;
use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::host::{Host, eventually, weir};
use weir_tests::project::Project;
use weir_tests::{paths, postgres};

use super::left::bring_up_to_now;

/// What `write.sh` calls the schema.
const SCHEMA: &str = "weir_of_the_dump";

/// A copy of the data with everything that it needs.
struct Left {
    project: Project,
    doris: Emulator,
    config: PathBuf,
}

impl Left {
    fn copy(kind: &str, ledger: &str) -> Self {
        let data = paths::root().join("tests/data/upgrade-0.1.0");
        let project = Project::default();
        copy(&data.join(kind), project.path());
        bring_up_to_now(&project.join("doris/journal.jsonl"));
        let doris =
            block_in_place(|| Emulator::start(Options::new(project.join("doris")))).unwrap();
        let mut config = fs::read_to_string(data.join("weir.yaml")).unwrap();
        let addresses = doris.addresses();
        for (name, value) in [
            ("LEDGER", ledger.to_owned()),
            ("PLUGINS", paths::plugins().display().to_string()),
            ("FE", addresses.fe[0].to_string()),
            ("BE", addresses.be[0].to_string()),
        ] {
            config = config.replace(&format!("${{{name}}}"), &value);
        }
        let config = project.write("weir.yaml", config);
        Self {
            project,
            doris,
            config,
        }
    }

    /// Starts a host, and checks that it shows each record once and leaves nothing.
    async fn goes_on_exactly_once(self) {
        let owed = weir(&self.config, &["transactions", "orders", "--json"])
            .await
            .json();
        assert!(
            !owed["transactions"].as_array().unwrap().is_empty()
                && !owed["sweeps"].as_array().unwrap().is_empty(),
            "{owed}"
        );

        let mut good = Records::default();
        let mut bad = good.same_hashes();
        for file in ["a.jsonl", "b.jsonl"] {
            for line in fs::read_to_string(self.project.join("in").join(file))
                .unwrap()
                .lines()
            {
                if line.starts_with('{') {
                    &mut good
                } else {
                    &mut bad
                }
                .add(line.as_bytes());
            }
        }
        let host = Host::start(&self.config, &[]);
        if self.project.join("weir.db").exists() {
            // The stored data has the ledger without its witness file.
            self.project.answer("accept").await;
        }
        let visible = || {
            block_in_place(|| self.doris.client().table_counts("shop", "orders"))
                .unwrap()
                .rows
        };
        eventually("all records are visible", async || visible() >= good.len()).await;
        eventually("nothing is owed", async || {
            let owed = weir(&self.config, &["transactions", "orders", "--json"])
                .await
                .json();
            owed["transactions"].as_array().unwrap().is_empty()
                && owed["sweeps"].as_array().unwrap().is_empty()
        })
        .await;
        host.terminate();
        let end = host.wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);

        let once = Comparison {
            found: good.len(),
            missing: 0,
            duplicated: 0,
        };
        let mut in_doris = good.same_hashes();
        block_in_place(|| {
            in_doris.add_lines(self.doris.client().row_stream("shop", "orders").unwrap())
        });
        assert_eq!(good.compare(&in_doris), once, "Doris\n{}", end.log);
        let mut in_files = good.same_hashes();
        in_files.add_folder(&self.project.join("out"), None);
        assert_eq!(good.compare(&in_files), once, "files\n{}", end.log);
        let letters = values(&self.project.join("rejected"), good.same_hashes());
        assert_eq!(
            bad.compare(&letters),
            Comparison {
                found: bad.len(),
                missing: 0,
                duplicated: 0
            },
            "dead letters\n{}",
            end.log
        );
        for folder in ["out", "rejected"] {
            assert_eq!(
                temporary_files(&self.project.join(folder)),
                Vec::<String>::new(),
                "{folder}"
            );
        }
    }
}

/// The records that are in a folder of dead letters.
fn values(folder: &Path, mut records: Records) -> Records {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        for line in fs::read_to_string(&path).unwrap().lines().filter(|_| {
            !path
                .file_name()
                .unwrap()
                .as_encoded_bytes()
                .starts_with(b".")
        }) {
            let letter: Value = serde_json::from_str(line).unwrap();
            records.add(letter["value"].as_str().unwrap().as_bytes());
        }
    }
    records
}

/// Copies a folder with what is in it. Git keeps no times, so each file gets one: the same for all,
/// as after a restore.
fn copy(from: &Path, to: &Path) {
    let written = SystemTime::now() - Duration::from_secs(3600);
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (from, to) = (
            entry.as_ref().unwrap().path(),
            to.join(entry.unwrap().file_name()),
        );
        if from.is_dir() {
            copy(&from, &to);
        } else {
            fs::copy(&from, &to).unwrap();
            File::options()
                .write(true)
                .open(&to)
                .unwrap()
                .set_modified(written)
                .unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sqlite_ledger_goes_on_exactly_once() {
    Left::copy("sqlite", "sqlite://weir.db")
        .goes_on_exactly_once()
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_is_as_it_was_if_its_host_is_killed_before_it_is_up_to_date() {
    killed_in_migration("ledger.create.before:1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_is_whole_if_its_host_is_killed_when_it_is_up_to_date() {
    killed_in_migration("ledger.create.after:1").await;
}

/// The migration is one transaction.
async fn killed_in_migration(point: &str) {
    let left = Left::copy("sqlite", "sqlite://weir.db");
    let file = || fs::read(left.project.join("weir.db")).unwrap();
    let (before, bytes) = (
        weir(&left.config, &["epochs", "orders"]).await.stdout,
        file(),
    );
    let end = Host::start_to_crash(&left.config, point).wait().await;
    assert_eq!(end.code, None, "{}", end.log);
    assert!(file() == bytes, "what is not committed is in the log alone");
    assert_eq!(
        weir(&left.config, &["epochs", "orders"]).await.stdout,
        before
    );
    left.goes_on_exactly_once().await;
}

mod on_postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_postgresql_ledger_goes_on_exactly_once() {
        let url = postgres::url_of_new_schema();
        let schema = url.rsplit_once("schema=").unwrap().1;
        let left = Left::copy("postgres", &url);
        let dump = fs::read_to_string(left.project.join("ledger.sql"))
            .unwrap()
            .replace(SCHEMA, schema);
        block_in_place(|| postgres::Session::new(&url).run(&dump));
        left.goes_on_exactly_once().await;
    }
}
