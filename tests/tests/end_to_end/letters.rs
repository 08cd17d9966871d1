//! A pipeline whose targets, and whose dead letters, are compared with its input.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use doris_emulator::{Fault, FaultName};
use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::host::Host;
use weir_tests::letters::{self, Letter};
use weir_tests::moments::Moments;
use weir_tests::pipeline::{self, Orders};
use weir_tests::project::Project;
use weir_tests::{orders, paths};

/// The pipeline. Its dead letters go into files.
pub(crate) struct Pipeline {
    pub(crate) project: Project,
    pub(crate) emulator: Option<Emulator>,
    pub(crate) config: PathBuf,
}

impl Pipeline {
    /// Into a table of Doris that takes orders and nothing else, and into files. `source` and the
    /// others are the contents of YAML flow mappings; `dead_letter` comes after others.
    pub(crate) async fn into_doris(source: &str, checkpoint: &str, dead_letter: &str) -> Self {
        let project = project();
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_strict_table("shop", "orders", ORDERS_COLUMNS)
            .await;
        let dead_letter = pipeline::letters_into_files() + dead_letter;
        let yaml = Orders {
            dead_letter: Some(&dead_letter),
            ..Orders::new(source, checkpoint)
        }
        .yaml(&emulator);
        let config = project.config(&paths::plugins(), &yaml);
        Self {
            project,
            emulator: Some(emulator),
            config,
        }
    }

    /// Into files alone.
    pub(crate) fn into_files(source: &str, checkpoint: &str, dead_letter: &str) -> Self {
        let project = project();
        let dead_letter = pipeline::letters_into_files() + dead_letter;
        let yaml = Orders {
            dead_letter: Some(&dead_letter),
            ..Orders::new(source, checkpoint)
        }
        .yaml_of_files();
        let config = project.config(&paths::plugins(), &yaml);
        Self {
            project,
            emulator: None,
            config,
        }
    }

    pub(crate) fn host(&self) -> Host {
        Host::start(&self.config, &[])
    }

    /// Kills hosts at random moments. Doris takes its time with each load meanwhile, so that the
    /// search for one refused row lasts about as long as a host lives, however fast the machine is.
    pub(crate) async fn kill_at_work(&self, kills: u32, longest_life: Duration) {
        let emulator = self.emulator.as_ref().unwrap();
        let slow = Fault::new(FaultName::LoadDelay).delay(Duration::from_millis(150));
        emulator.arm(slow.clone().times(1_000_000)).await;
        let mut moments = Moments::new("kills among dead letters");
        for kill in 0..kills {
            let mut host = self.host();
            tokio::time::sleep(moments.within(longest_life)).await;
            assert!(
                host.kill().await,
                "the source ended after {kill} kills; it must be longer"
            );
        }
        emulator.arm(slow.times(0)).await;
    }

    /// Runs a host to the end of the input, and returns what all hosts have written.
    pub(crate) async fn run_to_the_end(&self) -> String {
        let end = self.host().wait().await;
        assert_eq!(end.code, Some(0), "{}", end.log);
        end.log
    }

    /// Runs until it stops with this code, and checks that nothing of it is visible anywhere.
    pub(crate) async fn stops_with(&self, code: &str, parts: &[&str]) {
        let end = self.host().wait().await;
        assert_eq!(end.code, Some(5), "{}", end.log);
        for part in [&format!("error[{code}]")[..]].iter().chain(parts) {
            assert!(end.log.contains(part), "{part:?} is not in:\n{}", end.log);
        }
        for folder in ["out", "dead"] {
            let mut shown = Records::default();
            shown.add_folder(&self.project.join(folder), None);
            assert!(shown.is_empty(), "{folder} shows something");
            assert_eq!(
                temporary_files(&self.project.join(folder)),
                Vec::<String>::new(),
                "{folder}"
            );
        }
        if let Some(emulator) = &self.emulator {
            assert_eq!(
                (
                    emulator.visible_rows("shop", "orders").await,
                    emulator.unfinished().await
                ),
                (0, 0)
            );
        }
    }

    pub(crate) fn dead_letters(&self) -> Vec<Letter> {
        letters::in_folder(&self.project.join("dead"))
    }

    /// What each sink shows of what was read, together with the dead letters that are there because
    /// of it.
    pub(crate) async fn placed(&self, read: &Records) -> BTreeMap<&'static str, Comparison> {
        let letters = self.dead_letters();
        let mut archive = read.same_hashes();
        archive.add_folder(&self.project.join("out"), None);
        let mut targets = BTreeMap::from([("archive", archive)]);
        if let Some(emulator) = &self.emulator {
            let mut doris = read.same_hashes();
            emulator.add_visible("shop", "orders", &mut doris).await;
            targets.insert("doris", doris);
        }
        let compare = |(target, mut shown): (&'static str, Records)| {
            letters
                .iter()
                .filter(|letter| letter.refused_by(target))
                .for_each(|letter| shown.add(&letter.value()));
            (target, read.compare(&shown))
        };
        targets.into_iter().map(compare).collect()
    }

    /// Checks by content, for the archive and for Doris, that each input record is in the target or
    /// in a dead letter. The letter must name that sink or no sink.
    pub(crate) async fn assert_each_record_is_in_one_place(&self, read: &Records) {
        for (target, comparison) in self.placed(read).await {
            assert_eq!(
                comparison,
                Comparison {
                    found: read.len(),
                    missing: 0,
                    duplicated: 0
                },
                "{target}"
            );
        }
        self.assert_nothing_is_left().await;
    }

    /// Checks that no transaction is left at a target.
    pub(crate) async fn assert_nothing_is_left(&self) {
        if let Some(emulator) = &self.emulator {
            assert_eq!(
                emulator.unfinished().await,
                0,
                "transactions are left PREPARE or PRECOMMITTED"
            );
        }
        assert_eq!(
            temporary_files(&self.project.join("out")),
            Vec::<String>::new()
        );
    }
}

fn project() -> Project {
    let project = Project::default();
    for folder in ["in", "out", "dead"] {
        project.folder(folder);
    }
    project
}

/// Writes orders with other lines among them, each in front of the order of that number.
pub(crate) async fn write_orders(
    path: &Path,
    records: u64,
    others: &BTreeMap<u64, Vec<u8>>,
) -> Records {
    let mut read = Records::default();
    let mut file = std::io::BufWriter::new(std::fs::File::create(path).unwrap());
    orders::each_with(records, others, |line| {
        file.write_all(line).unwrap();
        file.write_all(b"\n").unwrap();
        read.add(line);
    })
    .await;
    read
}
