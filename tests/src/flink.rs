//! A real Apache Flink on loopback. Its JVMs are started directly, so that their process ids are
//! known.

pub mod commands;
pub mod job;

use std::fs::File;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use serde_json::Value;

use crate::moments::Moments;
use crate::paths;

/// The longest wait for the cluster.
const PATIENCE: Duration = Duration::from_secs(300);
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// The exit code of `scripts/flink.sh` when Java or Flink is unavailable.
const LACKING: i32 = 3;
/// The packages that Java 17 hides from Flink otherwise.
const OPENS: &str = "java.lang java.net java.io java.nio sun.nio.ch java.lang.reflect java.text \
                     java.time java.util java.util.concurrent java.util.concurrent.atomic \
                     java.util.concurrent.locks";
/// For JVMs that never touch a record.
const QUICK_START: [&str; 2] = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"];
/// The TaskManager's memory in MiB, which adds up to its JVM's limits. Flink's scripts would
/// compute it.
const TASK_MEMORY: &[(&str, u64)] = &[
    ("framework.heap.size", 128),
    ("task.heap.size", 640),
    ("managed.size", 64),
    ("network.min", 128),
    ("network.max", 128),
    ("framework.off-heap.size", 128),
    ("task.off-heap.size", 64),
    ("jvm-metaspace.size", 256),
    ("jvm-overhead.min", 192),
    ("jvm-overhead.max", 192),
];
const LOG: &str = "rootLogger.level = WARN\nrootLogger.appenderRef.out.ref = \
                   Out\nlogger.weir.name = weir\nlogger.weir.level = INFO\nlogger.kafka.name = \
                   org.apache.flink.kafka\nlogger.kafka.level = INFO\nappender.out.name = \
                   Out\nappender.out.type = CONSOLE\nappender.out.layout.type = \
                   PatternLayout\nappender.out.layout.pattern = %d %p %c - %m%n\n";

/// Runs `scripts/flink.sh`, and returns the paths that it prints. The inner error says why Flink is
/// unavailable.
pub fn script(arguments: &[&str]) -> anyhow::Result<Result<Vec<PathBuf>, String>> {
    let output = Command::new(paths::root().join("scripts/flink.sh"))
        .args(arguments)
        .output()
        .context("cannot start scripts/flink.sh")?;
    let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    match output.status.code() {
        Some(0) => Ok(Ok(String::from_utf8(output.stdout)?
            .lines()
            .map(PathBuf::from)
            .collect())),
        Some(LACKING) => Ok(Err(said)),
        _ => bail!("scripts/flink.sh ended with {}: {said}", output.status),
    }
}

/// A JobManager and its TaskManagers. Killed when dropped.
#[derive(Debug)]
pub struct Cluster {
    /// Flink's installation.
    pub home: PathBuf,
    /// Holds its configuration and its logs.
    pub folder: PathBuf,
    rest: u16,
    /// The JobManager comes first.
    processes: Vec<Child>,
}

impl Cluster {
    /// Installs Flink, and starts a cluster in the project's folder.
    pub fn of(
        project: &crate::project::Project,
        task_managers: usize,
        slots: usize,
    ) -> anyhow::Result<Self> {
        Self::start(
            script(&["install"])?.map_err(anyhow::Error::msg)?.remove(0),
            project.folder("flink"),
            task_managers,
            slots,
        )
    }

    /// Starts it in an empty folder, and waits until it is ready.
    pub fn start(
        home: PathBuf,
        folder: PathBuf,
        task_managers: usize,
        slots: usize,
    ) -> anyhow::Result<Self> {
        let (rest, rpc) = (free_port()?, free_port()?);
        for name in ["conf", "tmp"] {
            std::fs::create_dir_all(folder.join(name))?;
        }
        let config = format!(
            "rest.port: {rest}\nrest.address: 127.0.0.1\nrest.bind-address: \
             127.0.0.1\njobmanager.rpc.port: {rpc}\njobmanager.rpc.address: \
             127.0.0.1\njobmanager.bind-host: 127.0.0.1\ntaskmanager.host: \
             127.0.0.1\ntaskmanager.bind-host: 127.0.0.1\ntaskmanager.numberOfTaskSlots: \
             {slots}\ntaskmanager.load-balance.mode: SLOTS\njobmanager.memory.process.size: \
             1024m\nheartbeat.interval: 1000\nweb.refresh-interval: 100\npekko.ask.timeout: \
             60s\nio.tmp.dirs: {}\nenv.java.opts.client: {}\n",
            folder.join("tmp").display(),
            opens()
                .chain(QUICK_START.map(str::to_owned))
                .collect::<Vec<_>>()
                .join(" ")
        );
        std::fs::write(folder.join("conf/config.yaml"), config)?;
        for name in ["log4j", "log4j-cli"] {
            std::fs::write(folder.join(format!("conf/{name}.properties")), LOG)?;
        }
        let mut cluster = Self {
            home,
            folder,
            rest,
            processes: Vec::new(),
        };
        cluster.processes.push(cluster.start_job_manager()?);
        for index in 0..task_managers {
            cluster.processes.push(cluster.start_task_manager(index)?);
        }
        cluster.until("the TaskManagers register", || {
            Ok((cluster.get("overview")["taskmanagers"] == task_managers).then_some(()))
        })?;
        Ok(cluster)
    }

    /// A command that finds this cluster, if it is or starts Flink's `bin/flink`.
    pub fn client(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        command
            .env("FLINK_HOME", &self.home)
            .env("FLINK_CONF_DIR", self.folder.join("conf"))
            .env("FLINK_LOG_DIR", &self.folder);
        // Flink would treat a `plugins` folder in the working directory as its plugin folder.
        command.current_dir(&self.folder).stdin(Stdio::null());
        command
    }

    /// The process id of a TaskManager, counted from 0.
    pub fn task_manager(&self, index: usize) -> u32 {
        self.processes[1 + index].id()
    }

    /// What a TaskManager and its predecessors have logged.
    pub fn log(&self, index: usize) -> String {
        std::fs::read_to_string(self.folder.join(format!("taskmanager-{index}.log")))
            .unwrap_or_default()
    }

    /// The process ids of a TaskManager's workers.
    pub fn workers(&self, index: usize) -> Vec<u32> {
        let parent = format!("\nPPid:\t{}\n", self.task_manager(index));
        let all = std::fs::read_dir("/proc")
            .unwrap()
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        all.filter(|pid| {
            running(*pid)
                .is_some_and(|status| status.starts_with("Name:\tweir") && status.contains(&parent))
        })
        .collect()
    }

    /// Ends a TaskManager with SIGKILL, and starts another in its place.
    pub fn replace_task_manager(&mut self, index: usize) -> anyhow::Result<()> {
        let old = &mut self.processes[1 + index];
        old.kill().and_then(|()| old.wait())?;
        self.processes[1 + index] = self.start_task_manager(index)?;
        Ok(())
    }

    /// Kills the JobManager, and starts another. Without high availability, the new one has no job.
    pub fn replace_job_manager(&mut self) -> anyhow::Result<()> {
        let old = &mut self.processes[0];
        old.kill().and_then(|()| old.wait())?;
        self.processes[0] = self.start_job_manager()?;
        let task_managers = self.processes.len() - 1;
        self.until("the TaskManagers register again", || {
            Ok((self.get("overview")["taskmanagers"] == task_managers).then_some(()))
        })
    }

    /// Restarts a cluster of one TaskManager with Flink's reporter for Prometheus. Returns the URLs
    /// of the JobManager's and the TaskManager's metrics.
    pub fn report_to_prometheus(&mut self) -> anyhow::Result<[String; 2]> {
        let ports = [free_port()?, free_port()?];
        let plugins = self.folder.join("plugins");
        std::fs::create_dir_all(&plugins)?;
        let reporter = self.home.join("plugins/metrics-prometheus");
        std::os::unix::fs::symlink(reporter, plugins.join("prometheus"))?;
        let file = self.folder.join("conf/config.yaml");
        let config = std::fs::read_to_string(&file)?;
        let with_port = |port| {
            format!(
                "{config}metrics.reporter.prom.port: {port}\nmetrics.reporter.prom.factory.class: \
                 org.apache.flink.metrics.prometheus.PrometheusReporterFactory\n"
            )
        };
        std::fs::write(&file, with_port(ports[1]))?;
        self.replace_task_manager(0)?;
        let url = |port| format!("http://127.0.0.1:{port}/metrics");
        self.until("the TaskManager reports", || {
            Ok(ureq::get(url(ports[1])).call().ok().map(drop))
        })?;
        std::fs::write(&file, with_port(ports[0]))?;
        self.replace_job_manager()?;
        Ok(ports.map(url))
    }

    /// Kills a worker, or for an odd number a TaskManager, whose workers must then end. Returns
    /// what it has killed.
    pub fn kill(&mut self, number: usize, moments: &mut Moments) -> anyhow::Result<&'static str> {
        let first = usize::from(moments.once_in(2));
        let mut all = (0..self.processes.len() - 1)
            .cycle()
            .skip(first)
            .map(|index| (index, self.workers(index)));
        let (index, workers) = self.until("a TaskManager has workers", || {
            Ok(all.next().filter(|(_, workers)| !workers.is_empty()))
        })?;
        if number.is_multiple_of(2) {
            // It may just have ended by itself.
            Command::new("sh")
                .arg("-c")
                .arg(format!(
                    "kill -KILL {}",
                    workers[number / 2 % workers.len()]
                ))
                .output()?;
            return Ok("a worker");
        }
        self.replace_task_manager(index)?;
        self.until("its workers end", || {
            Ok(workers
                .iter()
                .all(|pid| running(*pid).is_none())
                .then_some(()))
        })?;
        Ok("a TaskManager")
    }

    /// An answer of the REST API, or null.
    pub fn get(&self, path: &str) -> Value {
        body(ureq::get(self.url(path)).call())
    }

    /// Waits for a result. The error shows the end of the logs.
    pub fn until<T>(
        &self,
        what: &str,
        mut look: impl FnMut() -> anyhow::Result<Option<T>>,
    ) -> anyhow::Result<T> {
        let since = Instant::now();
        while since.elapsed() < PATIENCE
            && self
                .processes
                .iter()
                .all(|process| running(process.id()).is_some())
        {
            if let Some(found) = look()? {
                return Ok(found);
            }
            std::thread::sleep(LOOK_EVERY);
        }
        let of_manager =
            std::fs::read_to_string(self.folder.join("jobmanager.log")).unwrap_or_default();
        let logs = (0..self.processes.len() - 1)
            .map(|index| self.log(index))
            .chain([of_manager])
            .map(|log| {
                let lines: Vec<_> = log
                    .lines()
                    .filter(|line| {
                        !line.starts_with('\t') && !line.is_empty() && !line.contains("INFO org.")
                    })
                    .collect();
                lines[lines.len().saturating_sub(20)..].join("\n")
            });
        bail!(
            "gave up waiting until {what}, after {:.0?}:\n{}",
            since.elapsed(),
            logs.collect::<Vec<_>>().join("\n\n")
        )
    }

    fn url(&self, path: &str) -> String {
        format!("http://127.0.0.1:{}/{path}", self.rest)
    }

    fn start_job_manager(&self) -> anyhow::Result<Child> {
        let options = [&QUICK_START[..], &["-Xmx448m", "-XX:MaxMetaspaceSize=256m"]].concat();
        let manager = self.java(
            &options,
            "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint",
        );
        self.spawn(manager, "jobmanager")
    }

    fn start_task_manager(&self, index: usize) -> anyhow::Result<Child> {
        let options = [
            "-XX:+UseG1GC",
            "-Xmx768m",
            "-Xms768m",
            "-XX:MaxDirectMemorySize=320m",
            "-XX:MaxMetaspaceSize=256m",
        ];
        let mut command = self.java(
            &options,
            "org.apache.flink.runtime.taskexecutor.TaskManagerRunner",
        );
        command.args(["-D", "taskmanager.cpu.cores=1.0"]);
        for (key, mib) in TASK_MEMORY {
            command
                .arg("-D")
                .arg(format!("taskmanager.memory.{key}={}b", mib << 20));
        }
        self.spawn(command, &format!("taskmanager-{index}"))
    }

    fn java(&self, options: &[&str], main: &str) -> Command {
        let mut command = self.client(Path::new("java"));
        command
            .args(options)
            .args(opens())
            .arg(format!("-Djava.io.tmpdir={}/tmp", self.folder.display()));
        // On a busy machine, the default of ten seconds ends the process.
        command.args(
            ["remote", "remote.classic"]
                .map(|part| format!("-Dpekko.{part}.startup-timeout={}s", PATIENCE.as_secs())),
        );
        command.arg(format!(
            "-Dlog4j.configurationFile={}/conf/log4j.properties",
            self.folder.display()
        ));
        command
            .arg("-cp")
            .arg(self.home.join("lib/*"))
            .args([main, "--configDir"])
            .arg(self.folder.join("conf"));
        command
    }

    fn spawn(&self, mut command: Command, name: &str) -> anyhow::Result<Child> {
        let log = File::options()
            .create(true)
            .append(true)
            .open(self.folder.join(format!("{name}.log")))?;
        command
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .context("cannot start java")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in &mut self.processes {
            drop(process.kill().and_then(|()| process.wait()));
        }
    }
}

/// The status of a process in proc(5), unless it has ended.
pub fn running(pid: u32) -> Option<String> {
    std::fs::read_to_string(format!("/proc/{pid}/status"))
        .ok()
        .filter(|status| !status.contains("\nState:\tZ"))
}

fn opens() -> impl Iterator<Item = String> {
    OPENS
        .split_whitespace()
        .map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED"))
}

fn body(answer: Result<ureq::http::Response<ureq::Body>, ureq::Error>) -> Value {
    let text = answer.and_then(|mut answer| answer.body_mut().read_to_string());
    text.ok()
        .and_then(|text| serde_json::from_str(&text).ok())
        .unwrap_or_default()
}

fn free_port() -> anyhow::Result<u16> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}
