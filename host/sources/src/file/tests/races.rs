//! A program writes a log, and logrotate rotates it, in the middle of scans and reads. Any call
//! that looks at a file can be preceded by their next steps. Each line must be read once.
//!
//! `WEIR_LIVES` says how many lives are played, from `WEIR_FIRST_LIFE` on.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::fs::File;
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use super::compressed::compress;
use super::life::{Chance, seeds};
use super::*;

const LIVES: u64 = 200;
const ROTATIONS: usize = 6;
/// File systems take creation times from a clock that ticks at least this often.
const CLOCK_TICK: Duration = Duration::from_millis(11);

thread_local! {
    static LOGS: RefCell<Option<Arc<Mutex<Logs>>>> = const { RefCell::new(None) };
}

/// Lets the log folder of this thread's test take some steps, if it has one.
fn interrupt() {
    LOGS.with_borrow(|logs| {
        let Some(mut logs) = logs.as_ref().map(|logs| logs.lock().unwrap()) else {
            return;
        };
        let rarity = logs.rarity;
        if logs.chance.below(rarity) == 0 {
            logs.advance();
        }
    });
}

/// One system call of the program or of logrotate, or a few that no scan could tell apart.
#[derive(Clone, Debug)]
enum Step {
    Write(usize),
    Rename(String, String),
    /// The program opens its log again.
    Reopen,
    Create(String),
    /// Fills the second file from the first, and compresses it if its name says so.
    Fill(String, String),
    KeepTime(String, String),
    Truncate,
    Remove(String),
}

/// The steps of one simulated life, with a rotation method that is named after logrotate's option.
fn script(chance: &mut Chance) -> VecDeque<Step> {
    let habit = [
        "create",
        "compress",
        "delaycompress",
        "copytruncate",
        "olddir",
    ][chance.below(5)];
    let rotated =
        |number: usize| format!("{}in.{number}", if habit == "olddir" { "old/" } else { "" });
    let first_packed = [("compress", 1), ("delaycompress", 2)]
        .iter()
        .find(|(name, _)| *name == habit)
        .map_or(usize::MAX, |(_, at)| *at);
    let copy = |from: String, to: String| {
        [
            Step::Create(to.clone()),
            Step::Fill(from.clone(), to.clone()),
            Step::KeepTime(from, to),
        ]
    };
    let mut steps = VecDeque::new();
    for before in 0..ROTATIONS {
        steps.extend((0..chance.below(4)).map(|_| Step::Write(1 + chance.below(7))));
        for number in (1..=before).rev() {
            let end = if number >= first_packed { ".gz" } else { "" };
            steps.push_back(Step::Rename(
                rotated(number) + end,
                rotated(number + 1) + end,
            ));
        }
        if habit == "copytruncate" {
            steps.extend(
                copy("in".into(), rotated(1))
                    .into_iter()
                    .chain([Step::Truncate]),
            );
            continue;
        }
        steps.extend([
            Step::Rename("in".into(), rotated(1)),
            Step::Write(chance.below(2)),
            Step::Reopen,
        ]);
        if first_packed <= before + 1 {
            let plain = rotated(first_packed);
            steps.extend(
                copy(plain.clone(), format!("{plain}.gz"))
                    .into_iter()
                    .chain([Step::Remove(plain)]),
            );
        }
    }
    steps
}

struct Logs {
    folder: PathBuf,
    log: File,
    chance: Chance,
    /// On average, one in this many file system calls is interrupted.
    rarity: usize,
    steps: VecDeque<Step>,
    written: Vec<String>,
}

impl Logs {
    fn advance(&mut self) {
        for _ in 0..=self.chance.below(8) {
            if let Some(step) = self.steps.pop_front() {
                self.take(&step)
                    .unwrap_or_else(|error| panic!("{step:?}: {error}"));
            }
        }
    }

    fn take(&mut self, step: &Step) -> std::io::Result<()> {
        let path = |name: &str| self.folder.join(name);
        match step {
            Step::Write(0) => Ok(()),
            Step::Write(lines) => {
                let first = self.written.len();
                let new: Vec<_> = (first..first + lines)
                    .map(|line| format!("[{line},\"{}\"]", "x".repeat(self.chance.below(60))))
                    .collect();
                self.log
                    .write_all(format!("{}\n", new.join("\n")).as_bytes())?;
                self.written.extend(new);
                self.log.set_modified(SystemTime::now())
            }
            Step::Rename(from, to) => fs::rename(path(from), path(to)),
            Step::Reopen => create(&path("in")).map(|log| self.log = log),
            Step::Create(name) => create(&path(name)).map(drop),
            Step::Fill(from, to) => fs::write(
                path(to),
                compress(
                    if to.ends_with(".gz") { ".gz" } else { "" },
                    &fs::read(path(from))?,
                ),
            ),
            Step::KeepTime(from, to) => {
                File::open(path(to))?.set_modified(fs::metadata(path(from))?.modified()?)
            }
            Step::Truncate => self
                .log
                .set_len(0)
                .and_then(|()| self.log.set_modified(SystemTime::now())),
            Step::Remove(name) => fs::remove_file(path(name)),
        }
    }
}

fn create(path: &std::path::Path) -> std::io::Result<File> {
    std::thread::sleep(CLOCK_TICK);
    File::options().create(true).append(true).open(path)
}

async fn live(
    mut folder: Folder,
    logs: &Mutex<Logs>,
    script: VecDeque<Step>,
) -> Result<Vec<String>, SourceError> {
    let mut run = folder.start().await?;
    // The pipeline ignores logs that were rotated before its first scan.
    let mut read = texts(&run.read(&folder.known).await?);
    folder.decide(&run);
    logs.lock().unwrap().steps = script;
    while !logs.lock().unwrap().steps.is_empty() {
        if logs.lock().unwrap().chance.below(4) == 0 {
            folder.forget(&run);
            logs.lock().unwrap().advance();
            run = folder.start().await?;
        }
        read.extend(texts(&run.read(&folder.known).await?));
        folder.decide(&run);
    }
    // A file that was wrongly thought lost stops the source only after a wait, or once it is
    // deleted.
    for round in 0..6 {
        read.extend(texts(&run.read(&folder.known).await?));
        folder.decide(&run);
        folder.state.timeouts.advance(Duration::from_secs(61));
        if round == 3 {
            fs::remove_dir_all(folder.dir.path()).unwrap();
        }
    }
    Ok(read)
}

/// Simulates the life of one rotated log. The error says what went wrong.
fn play(seed: u64) -> Result<(), String> {
    let mut folder = Folder::patient(FileFormat::Json);
    let mut chance = Chance(seed);
    let pattern = ["in", "in*"][chance.below(2)];
    folder.config = FileSourceConfig::new(pattern, FileFormat::Json).followed();
    fs::create_dir(folder.path("old")).unwrap();
    let script = script(&mut chance);
    let rarity = 2 + chance.below(40);
    let log = create(&folder.path("in")).unwrap();
    let mut logs = Logs {
        folder: folder.path(""),
        log,
        chance,
        rarity,
        steps: VecDeque::new(),
        written: Vec::new(),
    };
    logs.take(&Step::Write(3)).unwrap();
    let logs = Arc::new(Mutex::new(logs));
    let join = {
        let logs = logs.clone();
        move || {
            LOGS.set(Some(logs.clone()));
            crate::common::disk::ON_INTERRUPT.set(interrupt);
        }
    };
    join();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .on_thread_start(join)
        .build()
        .unwrap();
    let read = runtime.block_on(live(folder, &logs, script.clone()));
    LOGS.set(None);
    let wrong = |what: String| format!("life {seed}, {pattern}: {what}\n{script:?}");
    let mut balance: BTreeMap<String, i32> = logs
        .lock()
        .unwrap()
        .written
        .iter()
        .map(|line| (line.clone(), -1))
        .collect();
    for line in read.map_err(|error| wrong(error.to_string()))? {
        *balance.entry(line).or_default() += 1;
    }
    balance.retain(|_, surplus| *surplus != 0);
    if balance.is_empty() {
        Ok(())
    } else {
        Err(wrong(format!("too few or too many: {balance:?}")))
    }
}

#[test]
fn a_rotation_in_the_middle_of_a_scan_or_a_read_loses_and_doubles_nothing() {
    let seeds: Vec<u64> = seeds(LIVES).collect();
    // A simulated life mostly waits for the clock, so run several in parallel.
    let wrong: Vec<String> = std::thread::scope(|scope| {
        let play_all = |some: &[u64]| {
            some.iter()
                .filter_map(|seed| play(*seed).err())
                .collect::<Vec<_>>()
        };
        let threads: Vec<_> = seeds
            .chunks(seeds.len().div_ceil(4))
            .map(|some| scope.spawn(move || play_all(some)))
            .collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().unwrap())
            .collect()
    });
    assert!(
        wrong.is_empty(),
        "{} of {} lives went wrong:\n{}",
        wrong.len(),
        seeds.len(),
        wrong.join("\n")
    );
}
