//! Leaves out the files of Databricks jobs that have not committed them.
//!
//! A job with the id N writes `_started_N` into a folder, then files with `-tid-N-` in their names,
//! and last `_committed_N`, which lists the files that it adds and removes. The files of failed
//! attempts stay in the folder. Databricks deletes old markers together with such files, so the
//! files of a job without markers count.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Mutex;

use serde::Deserialize;
use weir_records::source::SourceError;

use crate::codes;
use crate::common::errors::unreadable;
use crate::store::ObjectStore;
use crate::tasks::lock;

/// The maximum size of a `_committed_N` file. That is enough for half a million names.
const MAX_COMMIT_BYTES: u64 = 64 * 1024 * 1024;

/// The contents of a `_committed_N` file.
#[derive(Debug, Deserialize)]
struct Commit {
    added: BTreeSet<String>,
    #[serde(default)]
    removed: BTreeSet<String>,
}

/// What the markers in a folder say about one job.
#[derive(Debug)]
enum JobState {
    Unmarked,
    Started,
    Committed(Commit),
}

/// The jobs that have written a source's files, by their folders and ids.
#[derive(Debug, Default)]
pub(crate) struct JobCommits {
    jobs: Mutex<BTreeMap<(String, String), JobState>>,
}

impl JobCommits {
    /// Returns those of the `names` that no job has committed, or that a later job has removed.
    /// This call blocks.
    pub(crate) fn uncommitted<'a>(
        &self,
        store: &dyn ObjectStore,
        names: impl Iterator<Item = &'a str>,
    ) -> Result<BTreeSet<String>, SourceError> {
        let files = Vec::from_iter(names.filter_map(|name| Some((name, job_of(name)?))));
        let mut jobs = lock(&self.jobs);
        let listed = BTreeSet::from_iter(files.iter().map(|(_, job)| job));
        for job in &listed {
            let known = jobs.get(*job);
            if matches!(known, Some(JobState::Unmarked | JobState::Committed(_))) {
                continue;
            }
            let state = read_markers(store, job)?;
            if known.is_none() && matches!(state, JobState::Started) {
                let (folder, id) = job;
                tracing::warn!(%folder, "the files of a Databricks job are skipped until it commits \
                    them: the folder has `_started_{id}`, but no `_committed_{id}`");
            }
            jobs.insert((*job).clone(), state);
        }
        let mut left_out = BTreeSet::new();
        for ((folder, _), state) in jobs.iter() {
            if let JobState::Committed(commit) = state {
                left_out.extend(commit.removed.iter().map(|file| format!("{folder}{file}")));
            }
        }
        for (name, job) in &files {
            let file = name.strip_prefix(&job.0).unwrap_or(name);
            let is_committed = match jobs.get(job) {
                Some(JobState::Committed(commit)) => commit.added.contains(file),
                Some(JobState::Started) => false,
                Some(JobState::Unmarked) | None => true,
            };
            if !is_committed {
                left_out.insert((*name).to_owned());
            }
        }
        Ok(left_out)
    }
}

/// The folder of a file with its trailing slash, and the id of the job that has written it.
fn job_of(name: &str) -> Option<(String, String)> {
    let (folder, file) = name.split_at_checked(name.rfind('/').map_or(0, |slash| slash + 1))?;
    let (id, _) = file.split_once("-tid-")?.1.split_once('-')?;
    id.parse::<u64>().ok()?;
    Some((folder.to_owned(), id.to_owned()))
}

fn read_markers(
    store: &dyn ObjectStore,
    (folder, id): &(String, String),
) -> Result<JobState, SourceError> {
    let Some(marker) = store.find(&format!("{folder}_committed_{id}"))? else {
        let has_started = store.find(&format!("{folder}_started_{id}"))?.is_some();
        return Ok(if has_started {
            JobState::Started
        } else {
            JobState::Unmarked
        });
    };
    if marker.size == 0 {
        return Ok(JobState::Started);
    }
    if marker.size > MAX_COMMIT_BYTES {
        let why = format!("it has more than {} MiB", MAX_COMMIT_BYTES >> 20);
        return Err(unreadable(
            Path::new(&marker.name),
            &std::io::Error::other(why),
        ));
    }
    let bytes = store.read(&marker, 0..marker.size)?;
    serde_json::from_slice(&bytes)
        .map(JobState::Committed)
        .map_err(|error| {
            SourceError::stop(
                codes::TABLE_FOLDER,
                format!(
                    "{} does not list the files that a Databricks job has committed: {error}. Let \
                     the job write the folder again, or skip its files with `exclude`",
                    marker.name
                ),
            )
        })
}
