//! Log rotation while a real host is stopped, killed and cut off from its target. A seed controls
//! the changes to the folder, but not when the host notices them.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{BufRead as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use doris_emulator::ColumnType;
use serde_json::Value;
use tokio::task::JoinSet;
use weir_tests::compare::{Comparison, Records};
use weir_tests::emulator::Emulator;
use weir_tests::host::{Host, PATIENCE};
use weir_tests::project::Project;
use weir_tests::{paths, pipeline};

/// Lives that are played, unless `WEIR_LOG_FOLDER_SEED` names one.
const LIVES: u64 = 20;
/// Played at one time.
const AT_ONCE: u64 = 5;
/// What happens in each.
const STEPS: usize = 40;
/// Rotated logs to keep: more than any run creates, because Weir cannot deliver a log that is
/// deleted before it is read.
const KEPT: u32 = 100;

#[tokio::test(flavor = "multi_thread")]
async fn each_line_of_a_log_is_shown_once_however_it_is_rotated_and_whenever_the_host_and_its_target_are_away()
 {
    if let Ok(seed) = std::env::var("WEIR_LOG_FOLDER_SEED") {
        return live(seed.parse().expect("a seed is a whole number")).await;
    }
    let mut lives = JoinSet::new();
    for first in 0..AT_ONCE {
        lives.spawn(async move {
            for seed in (first..LIVES).step_by(AT_ONCE as usize) {
                live(seed).await;
            }
        });
    }
    while let Some(ended) = lives.join_next().await {
        ended.expect("the panic above names the seed");
    }
}

/// Plays one life, and compares what the target shows with what was written.
async fn live(seed: u64) {
    let mut life = Life::new(seed).await;
    for _ in 0..STEPS {
        life.step().await;
        tokio::time::sleep(Duration::from_millis(life.draw.u64(0..150))).await;
    }
    life.end().await;
}

/// A program that writes a log, a logrotate, a host and its target.
struct Life {
    seed: u64,
    draw: fastrand::Rng,
    project: Project,
    emulator: Emulator,
    config: PathBuf,
    host: Option<Host>,
    /// The log as the program has it open.
    log: File,
    /// How logrotate is set up.
    habit: Habit,
    written: Records,
    lines: u64,
    /// The steps so far, for the failure message.
    steps: Vec<String>,
}

/// What logrotate does with the log.
#[derive(Clone, Copy, Debug)]
enum Habit {
    /// `create`, `compress`, `delaycompress`.
    RenameAndCompressLater,
    /// `create`, `compress`.
    RenameAndCompress,
    /// `copytruncate`.
    CopyAndTruncate,
    /// `create`, `olddir old`.
    MoveToOtherFolder,
}

impl Life {
    async fn new(seed: u64) -> Self {
        let mut draw = fastrand::Rng::with_seed(seed);
        let project = Project::default();
        project.folder("logs/old");
        let emulator = Emulator::start(&project.folder("doris")).await;
        emulator
            .create_table(
                "shop",
                "log",
                &[("line", ColumnType::Bigint), ("text", ColumnType::String)],
            )
            .await;
        let habits = [
            Habit::RenameAndCompressLater,
            Habit::RenameAndCompress,
            Habit::CopyAndTruncate,
            Habit::MoveToOtherFolder,
        ];
        let habit = habits[draw.usize(0..habits.len())];
        // A copy that is made before the log is cut would match a wider pattern, too.
        let pattern = if draw.bool() {
            "logs/app.log"
        } else {
            "logs/app.log*"
        };
        let sink = pipeline::doris(&emulator, "shop", "log").join(", ");
        let yaml = format!(
            "log:\n  source: {{ file: {{ path: \"{pattern}\", format: json, follow: true, poll: \
             200ms }} }}\n  checkpoint: {{ interval: 200ms }}\n  restart: {{ backoff: 100ms, \
             max_backoff: 500ms }}\n  sinks:\n    doris: {{ {sink} }}\n"
        );
        let config = project.config(&paths::plugins(), &yaml);
        let log = open_log(&project.join("logs/app.log"));
        let steps = vec![format!("{habit:?}, follow {pattern}")];
        let mut life = Self {
            seed,
            draw,
            project,
            emulator,
            config,
            host: None,
            log,
            habit,
            written: Records::default(),
            lines: 0,
            steps,
        };
        life.write(3);
        life.start();
        // A pipeline ignores logs that were rotated away before its first scan.
        life.shows(3).await;
        life
    }

    async fn step(&mut self) {
        match self.draw.u32(0..100) {
            0..50 => {
                let lines = self.draw.u64(1..8);
                self.write(lines);
            }
            50..70 => self.rotate(),
            70..80 => {
                let fails = self.draw.bool();
                self.steps.push(format!("Doris takes commits: {}", !fails));
                self.emulator.fail_commits(fails).await;
            }
            80..90 => match self.host.take() {
                None => self.start(),
                Some(mut host) => {
                    self.steps.push("kill -9 host".to_owned());
                    host.kill().await;
                }
            },
            _ => match self.host.take() {
                None => self.start(),
                Some(mut host) => {
                    self.steps.push("kill -TERM host".to_owned());
                    host.terminate();
                    tokio::time::sleep(Duration::from_millis(300)).await;
                    // The host waits for an unreachable target, unless it is asked to stop again.
                    if !host.has_ended() {
                        host.terminate();
                    }
                    host.wait().await;
                }
            },
        }
    }

    fn start(&mut self) {
        self.steps.push("start host".to_owned());
        self.host = Some(Host::start(&self.config, &[]));
    }

    fn write(&mut self, lines: u64) {
        let mut text = String::new();
        for _ in 0..lines {
            self.lines += 1;
            let line = format!(
                "{{\"line\":{},\"text\":\"{}\"}}",
                self.lines,
                "x".repeat(self.draw.usize(0..40))
            );
            self.written.add(line.as_bytes());
            text.push_str(&line);
            text.push('\n');
        }
        self.log.write_all(text.as_bytes()).unwrap();
        self.steps.push(format!("write up to line {}", self.lines));
    }

    /// One run of logrotate, with the tools that it uses.
    fn rotate(&mut self) {
        self.steps.push("rotate".to_owned());
        let logs = self.project.join("logs");
        let log = logs.join("app.log");
        let folder = if matches!(self.habit, Habit::MoveToOtherFolder) {
            logs.join("old")
        } else {
            logs
        };
        let rotated = |number: u32, end: &str| folder.join(format!("app.log.{number}{end}"));
        for number in (1..KEPT).rev() {
            for end in ["", ".gz"] {
                if rotated(number, end).exists() {
                    fs::rename(rotated(number, end), rotated(number + 1, end)).unwrap();
                }
            }
        }
        if matches!(self.habit, Habit::RenameAndCompressLater) && rotated(2, "").exists() {
            run("gzip", &[&rotated(2, "")]);
        }
        if matches!(self.habit, Habit::CopyAndTruncate) {
            run("cp", &[Path::new("-p"), &log, &rotated(1, "")]);
            self.log.set_len(0).unwrap();
            return;
        }
        fs::rename(&log, rotated(1, "")).unwrap();
        // The program writes to the old file until it is told to open its log again.
        if self.draw.bool() {
            self.write(2);
        }
        self.log = open_log(&log);
        if matches!(self.habit, Habit::RenameAndCompress) {
            run("gzip", &[&rotated(1, "")]);
        }
    }

    /// Deletes the rotated logs, which must be delivered by now, and restores them from a backup.
    async fn delete_and_restore(&mut self) {
        let (logs, backup) = (self.project.join("logs"), self.project.join("backup"));
        run("cp", &[Path::new("-a"), &logs, &backup]);
        fs::remove_file(backup.join("app.log")).unwrap();
        self.steps.push("delete the rotated logs".to_owned());
        run(
            "find",
            &[
                &logs,
                Path::new("-name"),
                Path::new("app.log.*"),
                Path::new("-delete"),
            ],
        );
        self.write(1);
        self.shows(self.written.len()).await;
        self.steps.push("restore them".to_owned());
        run("cp", &[Path::new("-a"), &backup.join("."), &logs]);
        self.write(1);
        self.shows(self.written.len()).await;
    }

    /// Brings everything back, and waits until the target shows what was written.
    async fn end(mut self) {
        self.emulator.fail_commits(false).await;
        if self.host.is_none() {
            self.start();
        }
        self.shows(self.written.len()).await;
        self.delete_and_restore().await;
        let host = self.host.take().unwrap();
        // Give duplicates time to appear.
        tokio::time::sleep(Duration::from_secs(1)).await;
        host.terminate();
        let end = host.wait().await;
        let mut shown = self.written.same_hashes();
        self.emulator.add_visible("shop", "log", &mut shown).await;
        let found = self.written.compare(&shown);
        let exact = Comparison {
            found: self.written.len(),
            missing: 0,
            duplicated: 0,
        };
        let (seed, steps) = (self.seed, self.steps.join("\n  "));
        assert_eq!(
            found,
            exact,
            "WEIR_LOG_FOLDER_SEED={seed}, missing {:?}\n  {steps}\n{}",
            self.missing(),
            end.log
        );
        assert_eq!(
            end.code,
            Some(0),
            "WEIR_LOG_FOLDER_SEED={seed}\n{}",
            end.log
        );
    }
}

impl Life {
    /// Waits until the target shows `lines` lines, or until a time-out.
    async fn shows(&self, lines: u64) {
        let since = Instant::now();
        while self.emulator.visible_rows("shop", "log").await < lines && since.elapsed() < PATIENCE
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// The numbers of the lines that the target does not show.
    fn missing(&self) -> Vec<u64> {
        let rows = tokio::task::block_in_place(|| {
            self.emulator
                .client
                .row_stream("shop", "log")
                .unwrap()
                .lines()
                .collect::<Vec<_>>()
        });
        let shown: BTreeSet<u64> = rows
            .into_iter()
            .map(|row| {
                serde_json::from_str::<Value>(&row.unwrap()).unwrap()["line"]
                    .as_u64()
                    .unwrap()
            })
            .collect();
        (1..=self.lines)
            .filter(|line| !shown.contains(line))
            .collect()
    }
}

fn open_log(path: &Path) -> File {
    File::options()
        .create(true)
        .append(true)
        .open(path)
        .unwrap()
}

fn run(program: &str, arguments: &[&Path]) {
    let status = Command::new(program).args(arguments).status().unwrap();
    assert!(status.success(), "{program} {arguments:?}");
}
