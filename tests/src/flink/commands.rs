//! What an operator does with a cluster's jobs.

use std::process::Command;

use anyhow::ensure;
use serde_json::{Value, json};

use super::{Cluster, body};
use crate::paths;
use crate::project::Project;

/// Runs a command, and returns its output. The error has its messages.
pub fn outcome(command: &mut Command) -> anyhow::Result<String> {
    let output = command.output()?;
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?.trim().to_owned())
}

impl Cluster {
    /// `weir flink submit` for a project. It takes more flags, and prints the job's id.
    pub fn submit(&self, project: &Project) -> Command {
        let weir = paths::binary("weir");
        let mut command = self.client(&weir);
        command
            .args(["flink", "submit"])
            .arg(project.join("weir.yaml"));
        command
            .arg("--checkpoints")
            .arg(project.folder("checkpoints"))
            .arg("--jar")
            .arg(paths::connector());
        // The workers are the binary under test, and find the plugins that the host has compiled.
        command
            .arg(format!("--option=binary={}", weir.display()))
            .arg(format!("--option=cache={}", paths::compiled().display()));
        command
    }

    /// `weir flink revert`, likewise.
    pub fn revert(&self, project: &Project, pipeline: &str) -> Command {
        let mut command = self.client(&paths::binary("weir"));
        command
            .args(["flink", "revert", pipeline, "--yes", "--config"])
            .arg(project.join("weir.yaml"));
        command
    }

    /// Stops a job with a savepoint, and returns the savepoint's path.
    pub fn stop(&self, job: &str, drains: bool) -> anyhow::Result<String> {
        let path = self.trigger(
            job,
            "stop",
            &json!({ "targetDirectory": self.savepoints(), "drain": drains }),
        )?;
        self.reaches(job, "FINISHED").map(|()| path)
    }

    /// The same, but the job goes on.
    pub fn savepoint(&self, job: &str) -> anyhow::Result<String> {
        self.trigger(
            job,
            "savepoints",
            &json!({ "target-directory": self.savepoints() }),
        )
    }

    /// Returns the path of its last checkpoint, if it has one.
    pub fn cancel(&self, job: &str) -> anyhow::Result<Option<String>> {
        ureq::patch(self.url(&format!("jobs/{job}"))).send_empty()?;
        self.reaches(job, "CANCELED")?;
        Ok(self.last_checkpoint(job))
    }

    /// The path of a job's last completed checkpoint, if it has one.
    pub fn last_checkpoint(&self, job: &str) -> Option<String> {
        self.get(&format!("jobs/{job}/checkpoints"))["latest"]["completed"]["external_path"]
            .as_str()
            .map(str::to_owned)
    }

    /// Waits for a state of a job.
    pub fn reaches(&self, job: &str, state: &str) -> anyhow::Result<()> {
        self.until(&format!("the job is {state}"), || {
            Ok((self.get(&format!("jobs/{job}/status"))["status"] == state).then_some(()))
        })
    }

    /// How many records the sources of a job have read, as far as Flink's metrics show.
    pub fn records_read(&self, job: &str) -> u64 {
        let vertices = self.get(&format!("jobs/{job}"))["vertices"].take();
        let Some(source) = vertices[0]["id"].as_str() else {
            return 0;
        };
        let metrics = format!("jobs/{job}/vertices/{source}/subtasks/metrics");
        let names = self.get(&metrics);
        let names = names.as_array().into_iter().flatten();
        let mut names = names.filter_map(|metric| metric["id"].as_str());
        let is_of_source =
            |name: &&str| name.starts_with("Source") && name.ends_with(".numRecordsIn");
        let Some(name) = names.find(is_of_source) else {
            return 0;
        };
        let sum = self.get(&format!("{metrics}?get={name}"))[0]["sum"].as_f64();
        sum.unwrap_or_default() as u64
    }

    /// The latest exceptions of a job, as text.
    pub fn failures(&self, job: &str) -> String {
        self.get(&format!("jobs/{job}/exceptions")).to_string()
    }

    fn savepoints(&self) -> String {
        format!("file://{}/savepoints", self.folder.display())
    }

    /// Retries while the job restarts.
    fn trigger(&self, job: &str, action: &str, request: &Value) -> anyhow::Result<String> {
        self.until("the job has a savepoint", || {
            let trigger = body(
                ureq::post(self.url(&format!("jobs/{job}/{action}"))).send(request.to_string()),
            );
            let Some(trigger) = trigger["request-id"].as_str() else {
                return Ok(None);
            };
            let status = || {
                Some(self.get(&format!("jobs/{job}/savepoints/{trigger}")))
                    .filter(|now| now["status"]["id"] == "COMPLETED")
            };
            Ok(
                self.until("the savepoint ends", || Ok(status()))?["operation"]["location"]
                    .as_str()
                    .map(str::to_owned),
            )
        })
    }
}
