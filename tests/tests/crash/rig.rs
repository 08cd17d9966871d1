//! One pipeline of orders into Doris and files, in a new folder, and the processes that act on it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;
use weir_pipeline::window::FileName;
use weir_tests::compare::{Comparison, Records, temporary_files};
use weir_tests::emulator::{Emulator, ORDERS_COLUMNS};
use weir_tests::letters::{self, Letter, cut_off, poisoned};
use weir_tests::pipeline::{self, Orders};
use weir_tests::project::Project;
use weir_tests::{orders, paths};

use crate::notes::Notes;
use crate::window::{self, LATE};

pub(crate) use weir_tests::pipeline::PIPELINE;

/// The most time that one process may take; it takes about a second.
const PATIENCE: Duration = Duration::from_secs(60);
/// The signal that ends a process at a fault point.
const SIGABRT: i32 = 6;
/// The variable that says where a process ends; `weir::faults` has it only where fault points do
/// something, which this test is built without.
const CRASH_AT: &str = "WEIR_CRASH_AT";
/// The host as it is shipped.
const HOST: &str = "weir";
/// The host with its fault points. Cargo builds it only where its feature is asked for.
const WITH_FAULTS: &str = "weir-faults";

/// What is read, and in which portions.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Input {
    /// Orders, in two files.
    pub(crate) records: u64,
    /// YAML of the source, which reads `in/*.jsonl` or makes the same orders.
    pub(crate) source: &'static str,
    /// YAML of the checkpoint policy.
    pub(crate) checkpoint: &'static str,
    /// Where the dead letters go. If set, the first file has an order that Doris refuses, and the
    /// second has an undecodable line.
    pub(crate) dead_letters: Option<Buried>,
    /// Whether the orders are those of [`window`], and the sinks get rows.
    pub(crate) window: bool,
    /// Whether that window keeps all its state until the end.
    pub(crate) chained: bool,
}

/// The target of the dead letters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Buried {
    InFiles,
    InDoris,
}

/// Where the facts are.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Database {
    Sqlite,
    Postgres,
}

impl Database {
    /// Its name in the table.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Database::Sqlite => "sqlite",
            Database::Postgres => "postgres",
        }
    }

    /// The URL of a ledger that does not exist yet.
    fn url(self) -> String {
        match self {
            Database::Sqlite => "sqlite://weir.db".to_owned(),
            Database::Postgres => weir_tests::postgres::url_of_new_schema(),
        }
    }
}

/// The pipeline with its targets.
#[derive(Debug)]
pub(crate) struct Rig {
    project: Project,
    pub(crate) emulator: Emulator,
    pub(crate) notes: Notes,
    config: PathBuf,
    /// The records or rows that both sinks must get.
    read: Records,
    late: Records,
    dead_letters: Option<Buried>,
}

/// The host, as it is shipped and with its fault points, must be as new as its sources: cargo does
/// not build it along with this test.
pub(crate) fn check_binaries() -> Result<(), String> {
    [HOST, WITH_FAULTS].into_iter().try_for_each(check_binary)
}

fn check_binary(name: &str) -> Result<(), String> {
    let changed = |path: &Path| {
        std::fs::metadata(path)
            .and_then(|found| found.modified())
            .map_err(|error| format!("{}: {error}", path.display()))
    };
    let binary = paths::binary(name);
    let built = changed(&binary)?;
    let sources = binary.with_extension("d");
    let sources = std::fs::read_to_string(&sources)
        .map_err(|error| format!("{}: {error}", sources.display()))?;
    for source in sources.split_whitespace().skip(1) {
        if changed(Path::new(source))? > built {
            return Err(format!(
                "{} is older than {source}; run `make crash`",
                binary.display()
            ));
        }
    }
    Ok(())
}

/// How a process ended.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) code: Option<i32>,
    pub(crate) signal: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ended {
    /// Did it end at a fault point, and not by itself?
    pub(crate) fn crashed(&self) -> bool {
        self.signal == Some(SIGABRT)
    }
}

/// What the targets show of the input, and what they hold besides.
#[derive(Debug)]
pub(crate) struct Shown {
    /// With the dead letters that are there because Doris does not have the record.
    pub(crate) doris: Comparison,
    /// The same for the files.
    pub(crate) files: Comparison,
    /// The late records of a window.
    pub(crate) late: Comparison,
    pub(crate) letters: Vec<Letter>,
    /// Transactions of Doris that are neither visible nor aborted.
    pub(crate) unfinished: u64,
    /// Files of transactions that are not committed.
    pub(crate) temporary: usize,
}

impl Rig {
    /// Creates a folder with an input and empty targets, which must end with the given number of
    /// copies of each record.
    pub(crate) async fn new(database: Database, input: Input, copies: u64) -> Self {
        let project = Project::default();
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_strict_table(
                "shop",
                PIPELINE,
                if input.window { &[] } else { ORDERS_COLUMNS },
            )
            .await;
        emulator.create_table("shop", LATE, &[]).await;
        letters::create_table(&emulator, "shop", "letters").await;
        for folder in ["in", "out", "dead", window::STATE_FOLDER] {
            project.folder(folder);
        }
        let (read, late) = if input.window {
            window::write_input(&project, input.records, input.chained)
        } else {
            (
                write_input(&project, input, copies).await,
                Records::default(),
            )
        };
        let dead_letter = input.dead_letters.map(|target| match target {
            Buried::InFiles => pipeline::letters_into_files(),
            Buried::InDoris => pipeline::letters_into_doris(&emulator, "shop", "letters"),
        });
        let orders = Orders {
            restart: "backoff: 50ms, max_backoff: 200ms, attempts: 3",
            dead_letter: dead_letter.as_deref(),
            ..Orders::new(input.source, input.checkpoint)
        };
        let window = if input.window {
            window::yaml(&emulator, input.chained)
        } else {
            String::new()
        };
        let url = database.url();
        let notes = Notes::of(&url, project.path());
        let config = project.config_with(
            &format!("ledger: {url}"),
            &paths::plugins(),
            &(orders.yaml(&emulator) + &window),
        );
        Self {
            project,
            emulator,
            notes,
            config,
            read,
            late,
            dead_letters: input.dead_letters,
        }
    }

    /// Gives the file sink a `roll_interval`.
    pub(crate) fn roll_files_every(&self, interval: &str) {
        pipeline::edit(
            &self.config,
            "prefix: orders",
            &format!("prefix: orders, roll_interval: {interval}"),
        );
    }

    /// Runs `weir` as it is shipped.
    pub(crate) async fn weir(&self, arguments: &[String]) -> Ended {
        self.process(HOST, None, arguments).await
    }

    /// Runs it with fault points, of which one ends the process: `point:pass`.
    pub(crate) async fn weir_until(&self, crash_at: &str, arguments: &[String]) -> Ended {
        self.process(WITH_FAULTS, Some(crash_at), arguments).await
    }

    async fn process(&self, binary: &str, crash_at: Option<&str>, arguments: &[String]) -> Ended {
        // Without a core file: the shell sets the limit, and becomes the process.
        let mut command = Command::new("sh");
        command
            .args(["-c", "ulimit -c 0; exec \"$0\" \"$@\""])
            .arg(paths::binary(binary))
            .args(arguments);
        command
            .arg("--config")
            .arg(&self.config)
            .env("NO_COLOR", "1")
            .stdin(Stdio::null())
            .kill_on_drop(true);
        match crash_at {
            Some(crash_at) => command.env(CRASH_AT, crash_at),
            None => command.env_remove(CRASH_AT),
        };
        let ended = tokio::time::timeout(PATIENCE, command.output()).await;
        let output = ended
            .unwrap_or_else(|_| panic!("{binary} {arguments:?} did not end within {PATIENCE:?}"))
            .unwrap();
        Ended {
            code: output.status.code(),
            signal: std::os::unix::process::ExitStatusExt::signal(&output.status),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    /// How many records there are to show.
    pub(crate) fn records(&self) -> u64 {
        self.read.len()
    }

    /// Compares the targets with the input, by content.
    pub(crate) async fn shown(&self) -> Shown {
        let letters = match self.dead_letters {
            None => Vec::new(),
            Some(Buried::InFiles) => letters::visible_in_folder(&self.project.join("dead")),
            Some(Buried::InDoris) => letters::in_doris(&self.emulator, "shop", "letters").await,
        };
        let with_letters = |mut shown: Records, sink: &str| {
            letters
                .iter()
                .filter(|letter| letter.refused_by(sink))
                .for_each(|letter| shown.add(&letter.value()));
            self.read.compare(&shown)
        };
        let mut doris = self.read.same_hashes();
        self.emulator
            .add_visible("shop", PIPELINE, &mut doris)
            .await;
        let mut files = self.read.same_hashes();
        files.add_folder(&self.project.join("out"), None);
        let mut late = self.late.same_hashes();
        self.emulator.add_visible("shop", LATE, &mut late).await;
        Shown {
            doris: with_letters(doris, "doris"),
            files: with_letters(files, "archive"),
            late: self.late.compare(&late),
            letters,
            unfinished: self.emulator.unfinished().await,
            temporary: ["out", "dead"]
                .map(|folder| temporary_files(&self.project.join(folder)).len())
                .iter()
                .sum(),
        }
    }

    /// The files in the state folder.
    pub(crate) fn state_files(&self) -> Vec<FileName> {
        window::files(&self.project.join(window::STATE_FOLDER))
    }

    /// How many dead letters there are to show.
    pub(crate) fn letters(&self) -> usize {
        if self.dead_letters.is_some() { 2 } else { 0 }
    }
}

/// Writes two files of orders, and returns what the targets must show.
async fn write_input(project: &Project, input: Input, copies: u64) -> Records {
    let others = input
        .dead_letters
        .map_or_else(BTreeMap::new, |_| others(input.records));
    let mut lines = Vec::new();
    orders::each_with(input.records, &others, |line| {
        lines.push([line, b"\n"].concat())
    })
    .await;
    let mut read = Records::default();
    (0..copies).for_each(|_| {
        lines
            .iter()
            .for_each(|line| read.add(&line[..line.len() - 1]))
    });
    let (first, second) = lines.split_at(lines.len() / 2);
    project.write("in/1.jsonl", first.concat());
    project.write("in/2.jsonl", second.concat());
    read
}

/// What becomes dead letters, each in front of the order of that number.
fn others(records: u64) -> BTreeMap<u64, Vec<u8>> {
    BTreeMap::from([(1, poisoned(1)), (records - 2, cut_off(2))])
}
