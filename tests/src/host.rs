//! The host under test as a separate process, so that it can be killed.

use std::fmt::Debug;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use tokio::process::{Child, Command};

/// Longest wait for something that must happen.
pub const PATIENCE: Duration = Duration::from_secs(120);
/// How much of a host's log a failed test shows.
const LAST_LINES: usize = 20;

/// A running `weir run`. Killed when dropped.
#[derive(Debug)]
pub struct Host {
    child: Child,
    log: PathBuf,
}

/// How a host ended.
#[derive(Debug)]
pub struct HostEnd {
    /// Its exit code; none if a signal ended it.
    pub code: Option<i32>,
    /// What it wrote to stderr.
    pub log: String,
}

impl Host {
    /// Starts `weir run` on a config, with more arguments. Every host of a config writes to the end
    /// of the same log.
    pub fn start(config: &Path, arguments: &[&str]) -> Self {
        Self::spawn("weir", config, arguments, &[], config.with_extension("log"))
    }

    /// The same with another of the [binaries](crate::paths::binary).
    pub fn start_binary(name: &str, config: &Path) -> Self {
        Self::spawn(name, config, &[], &[], config.with_extension("log"))
    }

    /// Starts the host with fault points, which ends itself at one: its name, and after a colon at
    /// which pass. A signal ends the process then.
    pub fn start_to_crash(config: &Path, point: &str) -> Self {
        Self::spawn(
            "weir-faults",
            config,
            &[],
            &[("WEIR_CRASH_AT", point)],
            config.with_extension("log"),
        )
    }

    /// Starts another host, with a separate log and extra environment variables.
    pub fn start_as(
        name: &str,
        config: &Path,
        arguments: &[&str],
        environment: &[(&str, &str)],
    ) -> Self {
        Self::spawn(
            "weir",
            config,
            arguments,
            environment,
            config.with_extension(format!("{name}.log")),
        )
    }

    fn spawn(
        binary: &str,
        config: &Path,
        arguments: &[&str],
        environment: &[(&str, &str)],
        log: PathBuf,
    ) -> Self {
        let stderr = File::options()
            .create(true)
            .append(true)
            .open(&log)
            .unwrap();
        let child = Command::new(crate::paths::binary(binary))
            .arg("run")
            .arg("--config")
            .arg(config)
            .args(arguments)
            .env("NO_COLOR", "1")
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(stderr)
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        Self { child, log }
    }

    /// The process id.
    pub fn pid(&self) -> u32 {
        self.child.id().expect("the host has not ended")
    }

    /// SIGKILL, and waits until the process is gone. True: it was still running.
    pub async fn kill(&mut self) -> bool {
        if let Some(status) = self.child.try_wait().unwrap() {
            let log = self.read_log();
            assert!(
                status.success(),
                "the host ended by itself with {status}:\n{log}"
            );
            return false;
        }
        self.child.kill().await.unwrap();
        true
    }

    /// SIGTERM.
    pub fn terminate(&self) {
        signal(self.pid(), "TERM");
    }

    /// SIGSTOP, and waits until none of its threads runs any more.
    pub async fn freeze(&self) {
        let pid = self.pid();
        signal(pid, "STOP");
        eventually("the host is frozen", async || {
            threads(pid).iter().all(|state| *state == 'T')
        })
        .await;
    }

    /// SIGCONT.
    pub fn wake(&self) {
        signal(self.pid(), "CONT");
    }

    /// Waits until it has written a text to stderr.
    pub async fn says(&self, text: &str) {
        eventually(&format!("the host says {text:?}"), async || {
            self.read_log().contains(text)
        })
        .await;
    }

    /// Waits until the ledger has a question with this choice. The log can show it a moment earlier.
    pub async fn asks(&mut self, config: &Path, choice: &str) {
        let words = format!("--as {choice}");
        self.says(&words).await;
        self.runs_until("the ledger has the question", async || {
            weir(config, &["status"]).await.stderr.contains(&words)
        })
        .await;
    }

    /// Waits until something holds. Panics with the log if the host ends first.
    pub async fn runs_until(&mut self, what: &str, mut holds: impl AsyncFnMut() -> bool) {
        eventually(what, async || {
            assert!(!self.has_ended(), "{}", self.read_log());
            holds().await
        })
        .await;
    }

    /// Has it ended?
    pub fn has_ended(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// Waits for its end.
    pub async fn wait(self) -> HostEnd {
        self.wait_at_most(PATIENCE).await
    }

    /// Like [`Self::wait`], for a job that takes longer than [`PATIENCE`].
    pub async fn wait_at_most(mut self, patience: Duration) -> HostEnd {
        let ended = tokio::time::timeout(patience, self.child.wait()).await;
        let log = self.read_log();
        let status = ended
            .unwrap_or_else(|_| panic!("the host did not end within {patience:?}:\n{log}"))
            .unwrap();
        HostEnd {
            code: status.code(),
            log,
        }
    }

    /// The address that its admin server listens on, once it does. With several hosts of one
    /// config: that of the newest.
    pub async fn admin(&self) -> String {
        let mut found = None;
        eventually("the admin server listens", async || {
            let log = self.read_log();
            let line = log
                .lines()
                .rev()
                .find(|line| line.contains("the admin server listens"));
            found = line.and_then(|line| {
                Some(
                    line.split_once("address=")?
                        .1
                        .split_whitespace()
                        .next()?
                        .to_owned(),
                )
            });
            found.is_some()
        })
        .await;
        found.unwrap()
    }

    /// What it has written to stderr so far.
    pub fn read_log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// The most memory it has had resident so far, in bytes. None once it has ended.
    pub fn try_peak_memory(&self) -> Option<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.child.id()?)).ok()?;
        let line = status.lines().find(|line| line.starts_with("VmHWM:"))?;
        Some(line.split_whitespace().nth(1)?.parse::<u64>().ok()? * 1024)
    }
}

impl Drop for Host {
    /// A failed test shows the end of the log, because its project folder is about to be removed.
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.read_log();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!(
                "{} ends with:\n{}",
                self.log.display(),
                lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
            );
        }
    }
}

/// The state of each thread of a process, as proc(5) names it.
fn threads(pid: u32) -> Vec<char> {
    let folders = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    let stats = folders
        .filter_map(|folder| std::fs::read_to_string(folder.unwrap().path().join("stat")).ok());
    stats
        .filter_map(|stat| stat.rsplit_once(") ")?.1.chars().next())
        .collect()
}

/// How a command ended.
#[derive(Debug)]
pub struct CommandEnd {
    /// Its exit code; none if a signal ended it.
    pub code: Option<i32>,
    /// Its data.
    pub stdout: String,
    /// Its messages for the user.
    pub stderr: String,
}

impl CommandEnd {
    /// Its data as JSON.
    pub fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.stdout).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }
}

/// Runs a command other than `run` on a config, and waits for its end.
pub async fn weir(config: &Path, arguments: &[&str]) -> CommandEnd {
    RunningCommand::start(config, arguments).wait().await
}

/// Runs a command other than `run` until it ends itself at a fault point.
pub async fn crash_command(config: &Path, arguments: &[&str], point: &str) {
    let environment = [("WEIR_CRASH_AT", point)];
    let command = RunningCommand::spawn("weir-faults", config, arguments, &environment);
    let end = command.wait().await;
    assert_eq!(end.code, None, "it did not get to {point}: {end:?}");
}

/// A command other than `run`. Killed when dropped.
#[derive(Debug)]
pub struct RunningCommand {
    child: Child,
    arguments: String,
}

impl RunningCommand {
    /// Starts a command on a config.
    pub fn start(config: &Path, arguments: &[&str]) -> Self {
        Self::spawn("weir", config, arguments, &[])
    }

    fn spawn(
        binary: &str,
        config: &Path,
        arguments: &[&str],
        environment: &[(&str, &str)],
    ) -> Self {
        let child = Command::new(crate::paths::binary(binary))
            .args(arguments)
            .arg("--config")
            .arg(config)
            .env("NO_COLOR", "1")
            .env("WEIR_LOG", "warn")
            .envs(environment.iter().copied())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .unwrap();
        Self {
            child,
            arguments: arguments.join(" "),
        }
    }

    /// The process id.
    pub fn pid(&self) -> u32 {
        self.child.id().expect("the command has not ended")
    }

    /// Waits for its end.
    pub async fn wait(self) -> CommandEnd {
        let output = tokio::time::timeout(PATIENCE, self.child.wait_with_output()).await;
        let output = output
            .unwrap_or_else(|_| panic!("`{}` did not end within {PATIENCE:?}", self.arguments))
            .unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        CommandEnd {
            code: output.status.code(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }
}

/// Sends a signal by name.
pub fn signal(pid: u32, name: &str) {
    let status = std::process::Command::new("kill")
        .arg(format!("-{name}"))
        .arg(pid.to_string())
        .status()
        .unwrap();
    assert!(status.success(), "kill -{name} {pid}");
}

/// Waits until something holds, asking again and again.
pub async fn eventually(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let since = Instant::now();
    let mut asked = since;
    while !holds().await {
        assert!(
            since.elapsed() < PATIENCE,
            "{what}: not within {PATIENCE:?}"
        );
        // Some checks start a process. In a long wait, they would take a processor from the other
        // tests.
        let rest = if since.elapsed() > Duration::from_secs(5) {
            asked.elapsed() * 10
        } else {
            Duration::ZERO
        };
        tokio::time::sleep(rest.clamp(Duration::from_millis(5), Duration::from_secs(1))).await;
        asked = Instant::now();
    }
}

/// Waits for a backlog, which can take minutes on a busy machine. Panics if the state stands still.
pub async fn advances_until<T: Debug + PartialEq>(
    what: &str,
    mut state: impl FnMut() -> T,
    is_done: impl Fn(&T) -> bool,
) {
    let mut last = state();
    while !is_done(&last) {
        eventually(&format!("{what} after {last:?}"), async || state() != last).await;
        last = state();
    }
}

/// Waits until a question with this choice is open, and answers each such question.
pub async fn answer(config: &Path, choice: &str) {
    let mut open = Vec::new();
    eventually(&format!("a question offers `{choice}`"), async || {
        let status = weir(config, &["status", "--json"]).await;
        let status: serde_json::Value = status.stdout.parse().unwrap_or_default();
        for (pipeline, questions) in status["questions"].as_object().into_iter().flatten() {
            for question in questions.as_array().unwrap() {
                let mut choices = question["choices"].as_array().unwrap().iter();
                if choices.any(|it| it["name"] == choice) {
                    open.push([
                        pipeline.clone(),
                        question["id"].as_str().unwrap().to_owned(),
                    ]);
                }
            }
        }
        !open.is_empty()
    })
    .await;
    for [pipeline, id] in &open {
        let end = weir(config, &["resolve", pipeline, id, "--as", choice, "--yes"]).await;
        assert_eq!(end.code, Some(0), "{end:?}");
    }
}

/// Asserts that a log or a message has all these parts.
#[track_caller]
pub fn says(text: &str, parts: &[&str]) {
    assert!(
        parts.iter().all(|part| text.contains(part)),
        "expected {parts:?} in:\n{text}"
    );
}
