//! Runs Flink's own command, which knows the cluster's address and credentials.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::process::Command;
use weir_protocol::PipelineId;
use weir_sources::kafka::Reached;

use super::args::FlinkArgs;
use super::cannot_move;
use super::job::Properties;
use crate::cli::Failure;
use crate::cli::load::packaged_folder;
use crate::error::code;

const JAR: &str = "weir-flink.jar";
const MAIN_CLASS: &str = "weir.flink.job.PipelineJob";
/// The words that Flink prints before the id of a submitted job.
const SUBMITTED: &str = "Job has been submitted with JobID ";
/// How many lines of Flink's output a message shows.
const LINES_SHOWN: usize = 12;

/// Runs `bin/flink` with the connector's jar and the settings of one job.
pub(super) struct FlinkClient {
    program: PathBuf,
    jar: PathBuf,
    jobmanager: Option<String>,
    settings: Properties,
}

/// A temporary file with a job's description, which only its owner can read. Dropping this value
/// removes the file.
struct DescriptionFile(PathBuf);

impl FlinkClient {
    /// Locates `bin/flink` and the connector's jar.
    pub(super) fn find(args: &FlinkArgs, settings: Properties) -> Result<Self, Failure> {
        let programs = match args.home() {
            Some(home) => vec![home.join("bin/flink")],
            None => std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default())
                .map(|folder| folder.join("flink"))
                .collect(),
        };
        let program = programs.into_iter().find(|program| program.is_file());
        let program = program.ok_or_else(|| {
            missing("Flink's bin/flink was not found. Specify Flink's folder with `--flink-home`")
        })?;
        let installed = [packaged_folder(), std::env::current_exe().ok()]
            .into_iter()
            .flatten()
            .map(|path| path.with_file_name(JAR));
        let candidates = match &args.jar {
            Some(jar) => vec![jar.clone()],
            None => installed.collect(),
        };
        let jar = candidates.into_iter().find(|jar| jar.is_file());
        let jar = jar.ok_or_else(|| {
            missing(
                "weir-flink.jar was not found. Specify its path with `--jar`. In Weir's source \
                 tree, `make flink` builds it",
            )
        })?;
        Ok(Self {
            program,
            jar: std::path::absolute(&jar).unwrap_or(jar),
            jobmanager: args.jobmanager.clone(),
            settings,
        })
    }

    /// Fails if the cluster has a job with this job's name. If Flink cannot list its jobs, the
    /// inner error holds Flink's output, and the caller decides whether to continue.
    pub(super) async fn refuse_running(&self) -> Result<Result<(), String>, Failure> {
        let jobs = self.flink("list", &[]).await;
        let name = self
            .settings
            .get("pipeline.name")
            .cloned()
            .unwrap_or_default();
        if let Some(line) = jobs
            .iter()
            .flat_map(|jobs| jobs.lines())
            .find(|line| line.contains(&format!(" : {name} (")))
        {
            return Err(cannot_move(format!(
                "the cluster still has a job of this name. Stop it first with `flink stop`:\n    \
                 {line}"
            )));
        }
        Ok(jobs.map(drop))
    }

    /// Runs the connector's `action` on this machine, and logs its warnings. Returns the offsets
    /// that it has read from a savepoint, if any. An error's message begins with `otherwise`.
    pub(super) async fn ask(
        &self,
        action: &str,
        description: &Properties,
        otherwise: &str,
    ) -> Result<Reached, Failure> {
        let printed = self
            .flink(
                "run",
                &self.job(action, &DescriptionFile::write(description)?),
            )
            .await;
        let printed = printed.map_err(|printed| refused(format!("{otherwise}:{printed}")))?;
        for warning in printed
            .lines()
            .filter_map(|line| line.strip_prefix("weir warning "))
        {
            tracing::warn!("{warning}");
        }
        let read = |line: &str| {
            let [topic, index, offset, version] =
                Vec::from_iter(line.split(' ')).try_into().ok()?;
            let partition = (topic.to_owned(), index.parse().ok()?);
            let offset = offset.parse().ok()?;
            let version = Some(version.parse().ok()?).filter(|version| *version > 0);
            Some((partition, (offset, version)))
        };
        let all: Option<_> = printed
            .lines()
            .filter_map(|line| line.strip_prefix("weir reached "))
            .map(read)
            .collect();
        all.ok_or_else(|| refused(format!("{otherwise}:{}", error_excerpt(&printed))))
    }

    /// Submits the job, waits until its workers have opened, and returns its id.
    pub(super) async fn run(
        &self,
        description: &Properties,
        savepoint: Option<&str>,
        pipeline: &PipelineId,
    ) -> Result<String, Failure> {
        let description = &DescriptionFile::write(description)?;
        let savepoint = savepoint.map(uri);
        let restore = savepoint
            .iter()
            .flat_map(|path| ["-s", path])
            .map(OsStr::new);
        let arguments: Vec<_> = [OsStr::new("-d")]
            .into_iter()
            .chain(restore)
            .chain(self.job("run", description))
            .collect();
        let id = |printed: String| {
            printed
                .lines()
                .find_map(|line| Some(line.strip_prefix(SUBMITTED)?.trim().to_owned()))
                .ok_or_else(|| error_excerpt(&printed))
        };
        self.flink("run", &arguments)
            .await
            .and_then(id)
            .map_err(|printed| {
                let retry = if savepoint.is_some() {
                    "submit again"
                } else {
                    "submit with `--again`"
                };
                refused(format!(
                    "the job has not started, and the ledger says that pipeline {pipeline} has \
                     moved. Correct the cause. If `flink list` shows no job, {retry}:{printed}"
                ))
            })
    }

    /// The arguments of `flink run` that start the connector's main class with `action`.
    fn job<'a>(&'a self, action: &'a str, description: &'a DescriptionFile) -> [&'a OsStr; 5] {
        [
            "-c".as_ref(),
            MAIN_CLASS.as_ref(),
            self.jar.as_ref(),
            action.as_ref(),
            description.0.as_ref(),
        ]
    }

    /// Runs `flink ACTION ARGUMENTS`. Returns its stdout, or else the lines that explain its
    /// failure.
    async fn flink(&self, action: &str, arguments: &[&OsStr]) -> Result<String, String> {
        let mut command = Command::new(&self.program);
        command
            .arg(action)
            .args(self.jobmanager.iter().flat_map(|address| ["-m", address]));
        command
            .args(
                self.settings
                    .iter()
                    .map(|(key, value)| format!("-D{key}={value}")),
            )
            .args(arguments);
        let output = command
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await;
        let output = output.map_err(|error| {
            error_excerpt(&format!("cannot start {}: {error}", self.program.display()))
        })?;
        let [stdout, stderr] =
            [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        tracing::debug!("flink {action}: {stdout}{stderr}");
        if output.status.success() {
            Ok(stdout.into_owned())
        } else {
            Err(error_excerpt(&format!("{stdout}{stderr}")))
        }
    }
}

impl DescriptionFile {
    fn write(properties: &Properties) -> Result<Self, Failure> {
        Self::create(properties).map_err(|error| {
            Failure::internal(format!(
                "cannot write into {}: {error}",
                std::env::temp_dir().display()
            ))
        })
    }

    fn create(properties: &Properties) -> std::io::Result<Self> {
        let path = std::env::temp_dir().join(format!(
            "weir-job-{:016x}.properties",
            getrandom::u64().map_err(|_| std::io::ErrorKind::Other)?
        ));
        let mut file = std::fs::File::options()
            .write(true)
            .create_new(true)
            .mode(0o600)
            .open(&path)?;
        let description = Self(path);
        file.write_all(as_text(properties, false).as_bytes())
            .map(|()| description)
    }
}

impl Drop for DescriptionFile {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.0);
    }
}

/// Formats `properties` for Java's `Properties.load`. `is_kept` means that the file stays for
/// people to read, so its values get only the escapes that they need.
pub(super) fn as_text(properties: &Properties, is_kept: bool) -> String {
    const MARKS: &[u8] = b"\\=:#! ";
    let value = |value: &str| {
        escaped(
            value,
            if is_kept && !value.starts_with(' ') {
                b"\\"
            } else {
                MARKS
            },
        )
    };
    properties
        .iter()
        .flat_map(|(key, text)| {
            [
                escaped(key, MARKS),
                "=".to_owned(),
                value(text),
                "\n".to_owned(),
            ]
        })
        .collect()
}

/// Replaces the characters in `marks`, and all that are not printable ASCII, by `\uXXXX`.
fn escaped(text: &str, marks: &[u8]) -> String {
    let mut out = String::new();
    for unit in text.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte @ b' '..=b'~') if !marks.contains(&byte) => out.push(byte.into()),
            _ => {
                let _ = write!(out, "\\u{unit:04x}");
            }
        }
    }
    out
}

/// Turns a local path into an absolute `file://` URI, and leaves a URI as it is. Flink refuses a
/// path without a scheme, and its processes have other working directories.
pub(super) fn uri(place: &str) -> String {
    match std::path::absolute(Path::new(place)) {
        Ok(path) if !place.contains(":/") => format!("file://{}", path.display()),
        _ => place.to_owned(),
    }
}

/// The end of Flink's output without its stack frames, indented. The root cause comes last.
fn error_excerpt(printed: &str) -> String {
    // If the connector has reported a coded error, the output before it adds nothing.
    let printed = printed
        .rfind("error[")
        .and_then(|at| printed.get(at..))
        .unwrap_or(printed);
    let is_noise = |line: &str| {
        ["at ", "... ", "---", "WARNING: "]
            .iter()
            .any(|start| line.trim_start().starts_with(start))
    };
    let lines: Vec<_> = printed
        .lines()
        .filter(|line| !line.trim().is_empty() && !is_noise(line))
        .collect();
    lines
        .iter()
        .skip(lines.len().saturating_sub(LINES_SHOWN))
        .flat_map(|line| ["\n    ", line.trim()])
        .collect()
}

fn missing(message: &str) -> Failure {
    Failure::not_possible(code::FLINK_MISSING, message.to_owned())
}

pub(super) fn refused(message: String) -> Failure {
    Failure::not_possible(code::FLINK_REFUSED, message)
}
