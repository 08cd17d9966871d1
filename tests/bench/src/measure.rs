//! One process from its start to its end: how long, how much CPU time, how much memory.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use rustix::process::{Pid, Signal, kill_process};
use wait4::Wait4 as _;

/// How often a process is asked for its peak memory. The kernel keeps the peak itself, so only what
/// comes after the last look is missed.
const LOOK: Duration = Duration::from_millis(5);

/// How long a process may take to end when it is asked to.
const END_WAIT: Duration = Duration::from_secs(30);
/// The unit of CPU time in /proc: hundredths of a second, on every machine.
const TICKS_PER_SECOND: f64 = 100.0;

/// The resources that a process used.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// Seconds from its start to its end.
    pub(crate) wall: f64,
    /// Seconds of CPU time, user and system, of it and of those it waited for.
    pub(crate) cpu: f64,
    /// The most memory that it had resident, in bytes. 0: it ended before it was asked.
    pub(crate) peak: u64,
}

/// A process under way, whose output goes to a file.
pub(crate) struct Process {
    child: Child,
    what: String,
    since: Instant,
}

impl Process {
    /// Starts a command that writes stdout and stderr to a log.
    pub(crate) fn start(command: &mut Command, log: &Path) -> anyhow::Result<Self> {
        let out = File::create(log).with_context(|| format!("cannot write {}", log.display()))?;
        let what = format!("{command:?}");
        command
            .stdin(Stdio::null())
            .stdout(out.try_clone()?)
            .stderr(out);
        let since = Instant::now();
        let child = command
            .spawn()
            .with_context(|| format!("cannot start {what}"))?;
        Ok(Self { child, what, since })
    }

    /// Its process id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Has it ended?
    pub(crate) fn has_ended(&mut self) -> bool {
        // Treat a process that cannot be queried as ended.
        self.child
            .try_wait()
            .map_or(true, |status| status.is_some())
    }

    /// SIGTERM, and SIGKILL where that does not end it in time. Waits for its end.
    pub(crate) fn terminate(mut self) {
        let since = Instant::now();
        let mut asked = self.signal(Signal::TERM);
        while asked.is_ok() && !self.has_ended() {
            if since.elapsed() > END_WAIT {
                asked = self.child.kill();
            }
            thread::sleep(LOOK);
        }
    }

    /// Sends a signal.
    pub(crate) fn signal(&self, signal: Signal) -> std::io::Result<()> {
        let pid = i32::try_from(self.child.id())
            .ok()
            .and_then(Pid::from_raw)
            .ok_or(std::io::ErrorKind::InvalidInput)?;
        Ok(kill_process(pid, signal)?)
    }

    /// Waits for its end.
    pub(crate) fn wait(self) -> anyhow::Result<(ExitStatus, Usage)> {
        let Self { child, what, since } = self;
        let pid = child.id();
        let (ended, peak) = (AtomicBool::new(false), AtomicU64::new(0));
        let used = thread::scope(|scope| {
            scope.spawn(|| {
                while !ended.load(Ordering::Relaxed) {
                    peak.fetch_max(peak_memory(pid).unwrap_or_default(), Ordering::Relaxed);
                    thread::sleep(LOOK);
                }
            });
            let used = child.wait4();
            ended.store(true, Ordering::Relaxed);
            used
        })
        .with_context(|| format!("cannot wait for {}", what))?;
        let cpu = used.rusage.utime + used.rusage.stime;
        let usage = Usage {
            wall: since.elapsed().as_secs_f64(),
            cpu: cpu.as_secs_f64(),
            peak: peak.into_inner(),
        };
        Ok((used.status, usage))
    }
}

/// Runs a command to its end, which must be a success.
pub(crate) fn run(command: &mut Command, log: &Path) -> anyhow::Result<Usage> {
    let (status, usage) = Process::start(command, log)?.wait()?;
    if !status.success() {
        let said = std::fs::read_to_string(log).unwrap_or_default();
        bail!("{command:?} ended with {status}:\n{}", tail(&said));
    }
    Ok(usage)
}

/// The most memory that a running process has had resident, in bytes.
pub(crate) fn peak_memory(pid: u32) -> Option<u64> {
    status_bytes(pid, "VmHWM:")
}

/// The CPU time that a running process and its children, running or ended, have used: user and
/// system, in seconds.
pub(crate) fn family_cpu_seconds(pid: u32) -> anyhow::Result<f64> {
    let parent = || Stat::of(pid).context("a process is gone");
    loop {
        let before = parent()?;
        let all = std::fs::read_dir("/proc")?
            .filter_map(|entry| Stat::of(entry.ok()?.file_name().to_str()?.parse().ok()?));
        let children: u64 = all
            .filter(|stat| stat.parent == u64::from(pid))
            .map(|child| child.own_ticks)
            .sum();
        // A child that ended during the scan may have been missed.
        if parent()?.ended_ticks == before.ended_ticks {
            return Ok((before.own_ticks + before.ended_ticks + children) as f64 / TICKS_PER_SECOND);
        }
    }
}

/// The CPU time that the whole machine has used since it started, in seconds.
pub(crate) fn machine_cpu_seconds() -> anyhow::Result<f64> {
    let stat = std::fs::read_to_string("/proc/stat")?;
    let fields = stat.split_whitespace().skip(1);
    let ticks = Vec::from_iter(fields.map_while(|field| field.parse::<u64>().ok()));
    let [user, nice, system, _idle, _io_wait, irq, soft_irq, ..] = ticks[..] else {
        bail!("/proc/stat does not begin with the times of all processors")
    };
    Ok((user + nice + system + irq + soft_irq) as f64 / TICKS_PER_SECOND)
}

struct Stat {
    parent: u64,
    own_ticks: u64,
    /// Of the children that it has waited for.
    ended_ticks: u64,
}

impl Stat {
    fn of(pid: u32) -> Option<Self> {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        // Fields are numbered as in proc(5). The second is the name, which may hold anything.
        let field = |number: usize| {
            stat.rsplit_once(')')?
                .1
                .split_whitespace()
                .nth(number - 3)?
                .parse::<u64>()
                .ok()
        };
        Some(Self {
            parent: field(4)?,
            own_ticks: field(14)? + field(15)?,
            ended_ticks: field(16)? + field(17)?,
        })
    }
}

/// The memory that it has resident now, in bytes.
pub(crate) fn memory(pid: u32) -> Option<u64> {
    status_bytes(pid, "VmRSS:")
}

/// The part of it that no file backs, so that no other process can share it.
pub(crate) fn private_memory(pid: u32) -> Option<u64> {
    status_bytes(pid, "RssAnon:")
}

fn status_bytes(pid: u32, key: &str) -> Option<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find(|line| line.starts_with(key))?;
    Some(line.split_whitespace().nth(1)?.parse::<u64>().ok()? * 1024)
}

/// Waits until what earlier runs wrote is on the disk, so that the next does not pay for it.
pub(crate) fn settle_disk() -> anyhow::Result<()> {
    let status = Command::new("sync").status().context("cannot start sync")?;
    if !status.success() {
        bail!("sync ended with {status}");
    }
    Ok(())
}

/// The last lines of a log.
pub(crate) fn tail(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    lines
        .get(lines.len().saturating_sub(20)..)
        .unwrap_or_default()
        .join("\n")
}
