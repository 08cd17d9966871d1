//! Apache Flink on this machine: a JobManager and a TaskManager, started directly so that their
//! process ids are known, and stopped by them.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use weir_tests::paths;

use crate::content::Content;
use crate::data::empty;
use crate::measure::{self, Process, Usage, cpu_seconds, peak_memory};

/// How long the cluster may take to be ready.
const READY_WAIT: Duration = Duration::from_secs(120);
/// How long between two looks whether it is.
const LOOK: Duration = Duration::from_millis(200);
/// The exit code of `scripts/flink.sh` when Java or Flink is unavailable.
const LACKING: i32 = 3;

/// What Java 17 does not let Flink reach otherwise.
const OPENS: &[&str] = &[
    "java.lang",
    "java.net",
    "java.io",
    "java.nio",
    "sun.nio.ch",
    "java.lang.reflect",
    "java.text",
    "java.time",
    "java.util",
    "java.util.concurrent",
    "java.util.concurrent.atomic",
    "java.util.concurrent.locks",
];

/// The TaskManager's memory in MiB, which adds up to the JVM's limits below. All of them have to be
/// said when it is not started by Flink's scripts.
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

/// Flink's libraries and the job, as `scripts/flink.sh` has them.
pub(crate) struct Flink {
    libraries: String,
    job: PathBuf,
}

/// Flink, or why there is none.
pub(crate) enum Found {
    /// It can be run.
    Here(Flink),
    /// It cannot, for this reason.
    Lacking(String),
}

impl Flink {
    /// Gets it, if need be.
    pub(crate) fn find() -> anyhow::Result<Found> {
        let output = Command::new(paths::root().join("scripts/flink.sh")).output().context("cannot start scripts/flink.sh")?;
        let said = String::from_utf8_lossy(&output.stderr).trim().to_owned();
        match output.status.code() {
            Some(0) => {}
            Some(LACKING) => return Ok(Found::Lacking(said)),
            _ => bail!("scripts/flink.sh ended with {}: {said}", output.status),
        }
        let stdout = String::from_utf8(output.stdout)?;
        let (libraries, job) = stdout.trim().split_once('\n').context("scripts/flink.sh printed no job")?;
        Ok(Found::Here(Self { libraries: format!("{libraries}/*"), job: job.into() }))
    }

    /// A JVM of it, with its configuration's folder in the environment.
    fn java(&self, folder: &Path, options: &[&str], main: &str) -> Command {
        let mut command = Command::new("java");
        command.args(options).args(OPENS.iter().map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED")));
        command.arg(format!("-Dlog4j.configurationFile={}", folder.join("conf/log4j.properties").display()));
        command.args(["-cp", &self.libraries, main]).env("FLINK_CONF_DIR", folder.join("conf"));
        // Flink would treat a `plugins` folder in the working directory as its plugin folder.
        command.current_dir(folder);
        command
    }
}

/// A cluster of one TaskManager with one slot. Stopped when dropped.
pub(crate) struct Cluster {
    flink: Flink,
    folder: PathBuf,
    rest: u16,
    processes: Vec<Process>,
}

impl Cluster {
    /// Starts it in an empty folder, and waits until it is ready.
    pub(crate) fn start(flink: Flink, folder: PathBuf) -> anyhow::Result<Self> {
        let (rest, rpc) = (free_port()?, free_port()?);
        for name in ["conf", "tmp"] {
            std::fs::create_dir_all(folder.join(name))?;
        }
        let config = format!(
            "rest.port: {rest}\nrest.address: 127.0.0.1\nrest.bind-address: 127.0.0.1\njobmanager.rpc.port: {rpc}\n\
             jobmanager.rpc.address: 127.0.0.1\njobmanager.bind-host: 127.0.0.1\ntaskmanager.host: 127.0.0.1\n\
             taskmanager.bind-host: 127.0.0.1\ntaskmanager.numberOfTaskSlots: 1\njobmanager.memory.process.size: 1024m\n\
             io.tmp.dirs: {}\n",
            folder.join("tmp").display()
        );
        std::fs::write(folder.join("conf/config.yaml"), config)?;
        let log = "rootLogger.level = WARN\nrootLogger.appenderRef.out.ref = Out\nappender.out.name = Out\nappender.out.type = CONSOLE\n\
                   appender.out.layout.type = PatternLayout\nappender.out.layout.pattern = %d %p %c - %m%n\n";
        std::fs::write(folder.join("conf/log4j.properties"), log)?;
        let mut cluster = Self { flink, folder, rest, processes: Vec::new() };
        let config_dir = cluster.folder.join("conf").display().to_string();
        let heap = ["-Xmx448m", "-Xms448m", "-XX:MaxMetaspaceSize=256m"];
        let mut manager =
            cluster.flink.java(&cluster.folder, &heap, "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint");
        manager.args(["--configDir", &config_dir]);
        cluster.processes.push(Process::start(&mut manager, &cluster.folder.join("jobmanager.log"))?);
        let heap = ["-XX:+UseG1GC", "-Xmx768m", "-Xms768m", "-XX:MaxDirectMemorySize=320m", "-XX:MaxMetaspaceSize=256m"];
        let mut worker = cluster.flink.java(&cluster.folder, &heap, "org.apache.flink.runtime.taskexecutor.TaskManagerRunner");
        worker.args(["--configDir", &config_dir, "-D", "taskmanager.cpu.cores=1.0"]);
        for (key, mib) in TASK_MEMORY {
            worker.arg("-D").arg(format!("taskmanager.memory.{key}={}b", mib << 20));
        }
        cluster.processes.push(Process::start(&mut worker, &cluster.folder.join("taskmanager.log"))?);
        cluster.wait_until_ready()?;
        Ok(cluster)
    }

    fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        let since = Instant::now();
        let url = format!("http://127.0.0.1:{}/overview", self.rest);
        loop {
            let answer = ureq::get(&url).call().and_then(|mut answer| answer.body_mut().read_to_string());
            let overview: serde_json::Value = answer.ok().and_then(|text| serde_json::from_str(&text).ok()).unwrap_or_default();
            if overview.get("slots-total").and_then(serde_json::Value::as_u64) == Some(1) {
                return Ok(());
            }
            let ended = self.processes.iter_mut().any(Process::has_ended);
            if ended || since.elapsed() > READY_WAIT {
                let said = std::fs::read_to_string(self.folder.join("taskmanager.log")).unwrap_or_default();
                bail!("Flink's cluster is not ready after {:.0} s:\n{}", since.elapsed().as_secs_f64(), measure::tail(&said));
            }
            std::thread::sleep(LOOK);
        }
    }

    /// Runs a job's class in the running cluster, and compares its output. The folders for output
    /// and checkpoints follow its other arguments. The time is what Flink says of the job, CPU time
    /// and memory are the TaskManager's.
    pub(crate) fn run(&self, class: &str, arguments: &[&str], expected: &Content) -> anyhow::Result<Usage> {
        let output = self.folder.join("out");
        empty(&output)?;
        let worker = self.processes.last().context("the cluster has no TaskManager")?.pid();
        let mut submit = self.flink.java(&self.folder, &["-Xmx256m"], "org.apache.flink.client.cli.CliFrontend");
        submit.args(["run", "-c", class, "-m", &format!("127.0.0.1:{}", self.rest)]).arg(&self.flink.job);
        submit.args(arguments).arg(&output).arg(self.folder.join("checkpoints"));
        let before = cpu_seconds(worker)?;
        let log = self.folder.join("job.log");
        measure::run(&mut submit, &log)?;
        let cpu = cpu_seconds(worker)? - before;
        Content::of_folder(&output)?.expect(expected)?;
        let said = std::fs::read_to_string(&log)?;
        let runtime = said.lines().find_map(|line| line.split_once("Job Runtime: ")?.1.strip_suffix(" ms"));
        let wall =
            runtime.and_then(|ms| ms.parse::<f64>().ok()).with_context(|| format!("Flink does not say how long the job took: {said}"))?;
        Ok(Usage { wall: wall / 1e3, cpu, peak: peak_memory(worker).unwrap_or_default() })
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in self.processes.drain(..).rev() {
            process.terminate();
        }
    }
}

fn free_port() -> anyhow::Result<u16> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?.port())
}

/// The report's remark on Flink's figures.
pub(crate) fn remark() -> String {
    format!("a warm TaskManager's CPU time; {}", java_version().unwrap_or_default())
}

fn java_version() -> Option<String> {
    let output = Command::new("java").arg("-version").stdin(Stdio::null()).output().ok()?;
    String::from_utf8_lossy(&output.stderr).lines().next().map(str::to_owned)
}
