//! A log folder as logrotate, people and programs treat it, with a model that knows every line.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, FileTimes, OpenOptions};
use std::io::{Read as _, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use tempfile::TempDir;

use super::{Chance, Step};

/// A folder with `app.log`, its rotated files, `old/` and results as `*.json`.
pub(super) struct LogFolder {
    _dir: TempDir,
    base: PathBuf,
    /// The simulated clock of the program that writes the log. With the real clock, two writes in
    /// one tick would look alike.
    now: SystemTime,
    /// Whether each log begins with the same line.
    has_banner: bool,
    /// The program's open file, and the one that it wrote to before the newest rotation.
    log: File,
    before: Option<File>,
    lines: usize,
    results: usize,
    moves: usize,
    written: Vec<String>,
    /// The names of all files that ever contained each line.
    names: BTreeMap<String, BTreeSet<String>>,
    /// The lines written since the latest scan. `unkept` has those whose scan state is not yet
    /// saved.
    unseen: Vec<String>,
    unkept: Vec<String>,
    /// Lines that may be lost silently, because the source could not have seen them.
    excused: BTreeSet<String>,
    /// Lines left in a log after a power cut, until the next scan, and those among them whose log
    /// changed before that scan. A scan cannot distinguish old from new data there, so these lines
    /// may repeat.
    cut_short: Vec<String>,
    perhaps_doubled: BTreeSet<String>,
    history: Vec<String>,
}

impl LogFolder {
    pub(super) fn new(has_banner: bool) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let base = dir.path().join("project");
        fs::create_dir_all(base.join("old")).unwrap();
        let log = File::create(base.join("app.log")).unwrap();
        let mut folder = Self {
            _dir: dir,
            base,
            now: SystemTime::now() - Duration::from_secs(400 * 24 * 3600),
            has_banner,
            log,
            before: None,
            lines: 0,
            results: 0,
            moves: 0,
            written: Vec::new(),
            names: BTreeMap::new(),
            unseen: Vec::new(),
            unkept: Vec::new(),
            excused: BTreeSet::new(),
            cut_short: Vec::new(),
            perhaps_doubled: BTreeSet::new(),
            history: Vec::new(),
        };
        folder.open_log();
        folder
    }

    pub(super) fn path(&self) -> &Path {
        &self.base
    }

    pub(super) fn written(&self) -> impl Iterator<Item = &str> {
        self.written.iter().map(String::as_str)
    }

    pub(super) fn names_of(&self, line: &str) -> BTreeSet<String> {
        self.names.get(line).cloned().unwrap_or_default()
    }

    pub(super) fn is_excused(&self, line: &str) -> bool {
        self.excused.contains(line)
    }

    pub(super) fn is_perhaps_doubled(&self, line: &str) -> bool {
        self.perhaps_doubled.contains(line)
    }

    pub(super) fn history(&self) -> &[String] {
        &self.history
    }

    /// Records the end of a scan. `is_kept` says whether its scan state is in the ledger.
    pub(super) fn looked(&mut self, is_kept: bool) {
        self.unseen.clear();
        self.cut_short.clear();
        if is_kept {
            self.unkept.clear();
        }
    }

    pub(super) fn kept(&mut self) {
        self.unkept.clone_from(&self.unseen);
    }

    fn tick(&mut self) -> SystemTime {
        self.now += Duration::from_millis(1_003);
        self.now
    }

    pub(super) fn note(&mut self, what: String) {
        if std::env::var_os("WEIR_TRACE").is_some() {
            println!("{what}");
        }
        self.history.push(what);
    }

    /// Sets the time of the last change, as the program's clock has it.
    fn stamp(&mut self, file: &File) {
        let now = self.tick();
        file.set_times(FileTimes::new().set_modified(now)).unwrap();
    }

    fn write(&mut self, mut file: &File, line: String) {
        file.write_all(format!("{line}\n").as_bytes()).unwrap();
        self.stamp(file);
        self.wrote(line, file);
    }

    fn wrote(&mut self, line: String, file: &File) {
        let inode = file.metadata().unwrap().ino();
        let name = self
            .all()
            .into_iter()
            .find(|path| fs::metadata(path).unwrap().ino() == inode);
        if let Some(name) = name {
            self.is_in(&line, &name);
        }
        self.unseen.push(line.clone());
        self.unkept.push(line.clone());
        self.written.push(line);
    }

    fn is_in(&mut self, line: &str, path: &Path) {
        let name = path.file_name().unwrap().to_string_lossy().into_owned();
        self.names.entry(line.to_owned()).or_default().insert(name);
    }

    /// Records, for each line, the names of the files that contain it now.
    fn note_names(&mut self) {
        for path in self.all() {
            for line in lines_of(&path) {
                self.is_in(&line, &path);
            }
        }
    }

    /// The paths of all files in the folder and in `old/`.
    fn all(&self) -> Vec<PathBuf> {
        let folders = [self.base.clone(), self.base.join("old")];
        let entries = folders
            .iter()
            .flat_map(|folder| fs::read_dir(folder).unwrap())
            .map(|entry| entry.unwrap().path());
        entries.filter(|path| path.is_file()).collect()
    }

    /// The program opens its log, and writes its banner.
    fn open_log(&mut self) {
        wait_a_tick();
        self.log = OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.base.join("app.log"))
            .unwrap();
        let log = self.log.try_clone().unwrap();
        self.stamp(&log);
        if self.has_banner {
            self.write(&log, "log opened".to_owned());
        }
    }

    /// The rotated files, newest first.
    fn rotated(&self) -> Vec<(usize, PathBuf)> {
        let number = |path: &PathBuf| {
            path.file_name()?
                .to_str()?
                .strip_prefix("app.log.")?
                .split('.')
                .next()?
                .parse()
                .ok()
        };
        let here = fs::read_dir(&self.base)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let mut all: Vec<(usize, PathBuf)> = here
            .filter_map(|path| Some((number(&path)?, path)))
            .collect();
        all.sort();
        all
    }

    fn shift(&mut self) {
        for (number, path) in self.rotated().into_iter().rev() {
            let packed = if path.extension().is_some_and(|extension| extension == "gz") {
                ".gz"
            } else {
                ""
            };
            fs::rename(
                &path,
                self.base.join(format!("app.log.{}{packed}", number + 1)),
            )
            .unwrap();
        }
    }

    /// Applies an event to the folder. `is_delivered`: all data read has been delivered.
    pub(super) fn take(&mut self, step: Step, chance: &mut Chance, is_delivered: bool) {
        if !matches!(
            step,
            Step::LateLine
                | Step::Compress
                | Step::MoveAway
                | Step::Touch
                | Step::DeleteOldest
                | Step::SameWords
        ) {
            self.perhaps_doubled.extend(self.cut_short.drain(..));
        }
        let log_path = self.base.join("app.log");
        let first = self.base.join("app.log.1");
        match step {
            Step::Write => {
                let log = self.log.try_clone().unwrap();
                for _ in 0..=chance.below(6) {
                    self.lines += 1;
                    self.write(
                        &log,
                        format!("line {} {}", self.lines, "x".repeat(chance.below(60))),
                    );
                }
            }
            Step::LateLine => {
                if let Some(before) = self.before.take() {
                    self.lines += 1;
                    let line = format!("late {}", self.lines);
                    // Writes to an unlinked file may be lost.
                    if before.metadata().unwrap().nlink() == 0 {
                        self.excused.insert(line.clone());
                    }
                    self.write(&before, line);
                }
            }
            Step::Rotate => {
                self.shift();
                fs::rename(&log_path, &first).unwrap();
                self.before = Some(self.log.try_clone().unwrap());
                self.open_log();
            }
            Step::Compress => {
                let plain = self
                    .rotated()
                    .into_iter()
                    .rfind(|(_, path)| path.extension().is_none_or(|extension| extension != "gz"));
                if let Some((_, path)) = plain {
                    if chance.below(2) == 0 {
                        self.before = None;
                    }
                    compress(&path);
                }
            }
            Step::CopyAndTruncate | Step::TruncateUnderWriter => {
                self.shift();
                fs::copy(&log_path, &first).unwrap();
                self.stamp(&File::options().write(true).open(&first).unwrap());
                let size = self.log.metadata().unwrap().len();
                self.log.set_len(0).unwrap();
                let log = self.log.try_clone().unwrap();
                self.stamp(&log);
                if step == Step::TruncateUnderWriter {
                    self.lines += 1;
                    let line = format!("behind a hole {}", self.lines);
                    let writer = File::options().write(true).open(&log_path).unwrap();
                    writer
                        .write_all_at(format!("{line}\n").as_bytes(), size)
                        .unwrap();
                    self.stamp(&writer);
                    self.wrote(line, &writer);
                } else if self.has_banner && chance.below(2) == 0 {
                    self.write(&log, "log opened".to_owned());
                }
            }
            Step::MoveAway => {
                if first.exists() {
                    self.moves += 1;
                    fs::rename(
                        &first,
                        self.base.join(format!("old/app.log.{}", 100 + self.moves)),
                    )
                    .unwrap();
                }
            }
            Step::ReplaceLonger | Step::ReplaceSame => {
                let new = self.base.join(".new");
                copy(&log_path, &new);
                self.log = OpenOptions::new().append(true).open(&new).unwrap();
                fs::rename(&new, &log_path).unwrap();
                if step == Step::ReplaceLonger {
                    self.lines += 1;
                    let log = self.log.try_clone().unwrap();
                    self.write(&log, format!("synced {}", self.lines));
                }
            }
            Step::Touch => {
                let log = self.log.try_clone().unwrap();
                self.stamp(&log);
            }
            Step::DeleteOldest => {
                let rotated = self.rotated();
                if let Some((_, oldest)) = rotated.last()
                    && rotated.len() > 2
                {
                    // The host cannot miss lines that it never saw, or failed to record before it
                    // was killed.
                    let unknown: BTreeSet<&String> =
                        self.unseen.iter().chain(&self.unkept).collect();
                    let lost: Vec<String> = lines_of(oldest)
                        .into_iter()
                        .filter(|line| unknown.contains(line))
                        .collect();
                    self.excused.extend(lost);
                    fs::remove_file(oldest).unwrap();
                }
            }
            Step::SameWords => {
                if is_delivered && self.unseen.is_empty() {
                    for path in self.all().into_iter().filter(|path| {
                        path.extension()
                            .is_some_and(|extension| extension == "json")
                    }) {
                        fs::remove_file(path).unwrap();
                    }
                }
                self.results += 1;
                wait_a_tick();
                let result =
                    File::create(self.base.join(format!("{}.json", self.results))).unwrap();
                self.write(&result, r#"{"ok":1}"#.to_owned());
            }
            step => panic!("{step:?} does not happen to the folder"),
        }
        self.note_names();
        self.note(format!("{step:?}: {}", self.shown()));
    }

    /// Describes the folder's contents.
    fn shown(&self) -> String {
        let mut all: Vec<String> = self
            .all()
            .iter()
            .map(|path| {
                let meta = fs::metadata(path).unwrap();
                let name = path.strip_prefix(&self.base).unwrap().display();
                format!("{name} {}b inode {}", meta.len(), meta.ino())
            })
            .collect();
        all.sort();
        all.join(", ")
    }

    /// Simulates a power cut, in which the log loses its unflushed lines.
    pub(super) fn cut_power(&mut self, chance: &mut Chance) {
        let path = self.base.join("app.log");
        let lines = lines_of(&path);
        let lost = (1 + chance.below(4)).min(lines.len().saturating_sub(1));
        if lost > 0 && !fs::read(&path).unwrap().starts_with(b"\0") {
            let bytes: usize = lines[lines.len() - lost..]
                .iter()
                .map(|line| line.len() + 1)
                .sum();
            self.excused
                .extend(lines[lines.len() - lost..].iter().cloned());
            self.cut_short = lines[..lines.len() - lost].to_vec();
            self.log
                .set_len(self.log.metadata().unwrap().len() - bytes as u64)
                .unwrap();
            let log = self.log.try_clone().unwrap();
            self.stamp(&log);
        }
        self.note(format!("PowerCut of {lost} lines: {}", self.shown()));
    }

    /// Copies the folder to another path as `cp -a` does, and removes the old one.
    pub(super) fn move_project(&mut self) {
        self.moves += 1;
        let new = self.base.with_file_name(format!("project-{}", self.moves));
        fs::create_dir_all(new.join("old")).unwrap();
        for path in self.all() {
            copy(&path, &new.join(path.strip_prefix(&self.base).unwrap()));
        }
        fs::remove_dir_all(&self.base).unwrap();
        self.base = new;
        self.before = None;
        self.log = OpenOptions::new()
            .append(true)
            .open(self.base.join("app.log"))
            .unwrap();
        self.note(format!("MoveProject: {}", self.shown()));
    }
}

/// Waits for the file system's clock. A file that reuses an inode within one tick gets the same
/// creation time.
fn wait_a_tick() {
    std::thread::sleep(Duration::from_millis(5));
}

/// Copies a file with its times.
fn copy(from: &Path, to: &Path) {
    fs::copy(from, to).unwrap();
    let times = FileTimes::new().set_modified(fs::metadata(from).unwrap().modified().unwrap());
    File::options()
        .write(true)
        .open(to)
        .unwrap()
        .set_times(times)
        .unwrap();
}

/// Compresses a file as `gzip` does: the times are kept, and the uncompressed file is removed.
fn compress(path: &Path) {
    let mut packed = path.as_os_str().to_owned();
    packed.push(".gz");
    fs::write(
        &packed,
        super::super::compressed::compress(".gz", &fs::read(path).unwrap()),
    )
    .unwrap();
    let times = FileTimes::new().set_modified(fs::metadata(path).unwrap().modified().unwrap());
    File::options()
        .write(true)
        .open(&packed)
        .unwrap()
        .set_times(times)
        .unwrap();
    fs::remove_file(path).unwrap();
}

fn lines_of(path: &Path) -> Vec<String> {
    let mut bytes = fs::read(path).unwrap();
    if path.extension().is_some_and(|extension| extension == "gz") {
        let mut plain = Vec::new();
        flate2::read::MultiGzDecoder::new(&*bytes)
            .read_to_end(&mut plain)
            .unwrap();
        bytes = plain;
    }
    let text = String::from_utf8(bytes).unwrap();
    text.trim_start_matches('\0')
        .lines()
        .map(str::to_owned)
        .collect()
}
