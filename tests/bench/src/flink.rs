//! The jobs of `tests/bench/flink` on a Flink with one TaskManager.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail};
use weir_tests::flink;

use crate::content::Content;
use crate::data::empty;
use crate::measure::{self, Usage, family_cpu_seconds, peak_memory};

/// The largest parallelism of a job.
pub(crate) const SLOTS: usize = 8;

/// Flink's installation and the jobs, as `scripts/flink.sh` has them.
pub(crate) struct Flink {
    home: PathBuf,
    jobs: PathBuf,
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
        Self::by_script(&["jobs"])
    }

    /// The same, with the job that needs Weir's connector. `copy` names the copy of Flink that gets
    /// it.
    pub(crate) fn find_with(connector: &Path, copy: &str) -> anyhow::Result<Found> {
        Self::by_script(&["jobs", &connector.to_string_lossy(), copy])
    }

    fn by_script(arguments: &[&str]) -> anyhow::Result<Found> {
        Ok(
            match flink::script(arguments)?.map(<[PathBuf; 2]>::try_from) {
                Ok(Ok([home, jobs])) => Found::Here(Self { home, jobs }),
                Ok(Err(printed)) => bail!("scripts/flink.sh printed {printed:?}"),
                Err(why) => Found::Lacking(why),
            },
        )
    }
}

/// A running cluster. Stopped when dropped.
pub(crate) struct Cluster {
    running: flink::Cluster,
    jobs: PathBuf,
}

impl Cluster {
    /// Starts it in an empty folder, and waits until it is ready.
    pub(crate) fn start(Flink { home, jobs }: Flink, folder: PathBuf) -> anyhow::Result<Self> {
        Ok(Self {
            running: flink::Cluster::start(home, folder, 1, SLOTS)?,
            jobs,
        })
    }

    /// Runs a job's class in the running cluster, and compares its output. The folders for output
    /// and checkpoints follow its other arguments. The time is what Flink says of the job. CPU time
    /// is that of the TaskManager and its workers, and memory is the TaskManager's.
    pub(crate) fn run(
        &self,
        class: &str,
        arguments: &[&str],
        expected: &Content,
    ) -> anyhow::Result<Usage> {
        let (folder, task_manager) = (&self.running.folder, self.running.task_manager(0));
        let (output, log) = (folder.join("out"), folder.join("job.log"));
        empty(&output)?;
        let mut submit = self.running.client(&self.running.home.join("bin/flink"));
        submit
            .args(["run", "-c", class])
            .arg(&self.jobs)
            .args(arguments)
            .arg(&output)
            .arg(folder.join("checkpoints"));
        let before = family_cpu_seconds(task_manager)?;
        measure::run(&mut submit, &log)?;
        let cpu = family_cpu_seconds(task_manager)? - before;
        Content::of_folder(&output)?.expect(expected)?;
        let said = std::fs::read_to_string(&log)?;
        let runtime = said
            .lines()
            .find_map(|line| line.split_once("Job Runtime: ")?.1.strip_suffix(" ms"));
        let wall = runtime
            .and_then(|ms| ms.parse::<f64>().ok())
            .with_context(|| format!("Flink does not say how long the job took: {said}"))?;
        Ok(Usage {
            wall: wall / 1e3,
            cpu,
            peak: peak_memory(task_manager).unwrap_or_default(),
        })
    }

    /// The TaskManager's log, with the lines of its workers.
    pub(crate) fn log(&self) -> String {
        self.running.log(0)
    }
}

/// The report's remark on Flink's figures.
pub(crate) fn remark() -> String {
    format!(
        "a warm TaskManager's CPU time; {}",
        java_version().unwrap_or_default()
    )
}

fn java_version() -> Option<String> {
    let output = Command::new("java")
        .arg("-version")
        .stdin(Stdio::null())
        .output()
        .ok()?;
    String::from_utf8_lossy(&output.stderr)
        .lines()
        .next()
        .map(str::to_owned)
}
