//! A pipeline `orders` from the folder `in` to a webhook.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use weir_tests::compare::Records;
use weir_tests::host::{CommandEnd, weir};
use weir_tests::paths;
use weir_tests::project::Project;
use weir_tests::webhook::Webhook;

/// The records of [`Pipeline::with_files`].
pub(super) const RECORDS: u64 = 60;
/// The parts that they fill with the [`USUAL`] keys.
pub(super) const PARTS: usize = 6;
/// The log has this for each repair.
pub(super) const REPAIR: &str = "repairing a lost transaction";

/// The keys of a configuration. Most are the contents of YAML flow mappings.
#[derive(Clone, Copy)]
pub(super) struct Keys<'a> {
    /// Lines before the pipelines.
    pub(super) head: &'a str,
    pub(super) source: &'a str,
    pub(super) lanes: u32,
    pub(super) checkpoint: &'a str,
    /// The sink's `config`, without the URL.
    pub(super) config: &'a str,
    /// More keys of the sink.
    pub(super) sink: &'a str,
    /// More lines of the pipeline, indented by two spaces.
    pub(super) more: &'a str,
}

/// One transaction with all records, in parts of ten.
pub(super) const USUAL: Keys<'static> = Keys {
    head: "",
    source: "file: { path: in/*, format: json }",
    lanes: 1,
    checkpoint: "interval: 1h",
    config: "max_records: 10",
    sink: "",
    more: "",
};

/// The same, with dead letters in the folder `refused`.
pub(super) const WITH_LETTERS: Keys<'static> = Keys {
    more: "  dead_letter: { plugin: file, config: { directory: /to, prefix: dead }, grant: { \
           folders: { /to: ./refused } } }\n",
    ..USUAL
};

pub(super) struct Pipeline {
    pub(super) project: Project,
    pub(super) webhook: Webhook,
    pub(super) config: PathBuf,
    /// The records that must arrive.
    pub(super) read: Records,
}

impl Pipeline {
    /// Has no input yet.
    pub(super) fn new(keys: Keys<'_>) -> Self {
        let project = Project::default();
        for folder in ["in", "dead", "refused"] {
            project.folder(folder);
        }
        let pipeline = Self {
            config: project.join("weir.yaml"),
            project,
            webhook: Webhook::start(),
            read: Records::default(),
        };
        pipeline.configure(keys);
        pipeline
    }

    /// Has [`RECORDS`] in three files, so that some parts span two splits.
    pub(super) fn with_files(keys: Keys<'_>) -> Self {
        let mut pipeline = Self::new(keys);
        for ids in [0..25, 25..42, 42..RECORDS] {
            pipeline.add_file(ids);
        }
        pipeline
    }

    pub(super) fn configure(
        &self,
        Keys {
            head,
            source,
            lanes,
            checkpoint,
            config,
            sink,
            more,
        }: Keys<'_>,
    ) {
        let http = self.webhook.sink(config);
        let pipeline = format!(
            "orders:\n  source: {{ {source} }}\n  lanes: {lanes}\n  checkpoint: {{ {checkpoint} \
             }}\n  restart: {{ backoff: 100ms, max_backoff: 1s }}\n  sinks: {{ out: {{ {http}, \
             {sink} }} }}\n{more}"
        );
        let plugins = if more.contains("filter:") {
            paths::steps()
        } else {
            paths::plugins()
        };
        self.project.config_with(
            &format!("ledger: sqlite://weir.db\n{head}"),
            &plugins,
            &pipeline,
        );
    }

    /// Adds a file with these [records](record).
    pub(super) fn add_file(&mut self, ids: Range<u64>) {
        let name = format!("in/{:05}.jsonl", ids.start);
        let text: String = ids.map(|id| record(id) + "\n").collect();
        self.read.add_lines(text.as_bytes());
        self.project.write(&name, text);
    }

    /// The project's files with the extension `spool` or `mark`.
    pub(super) fn files(&self, extension: &str) -> Vec<PathBuf> {
        with_extension(self.project.path(), extension)
    }

    pub(super) fn delete_spools(&self) {
        self.files("spool")
            .iter()
            .for_each(|spool| fs::remove_file(spool).unwrap());
    }

    /// The requests that the webhook did not store.
    pub(super) fn repeats(&self) -> usize {
        self.webhook.not_stored()
    }

    /// Runs a command that must succeed.
    pub(super) async fn command(&self, words: &[&str]) -> CommandEnd {
        let end = weir(&self.config, words).await;
        assert_eq!(end.code, Some(0), "{end:?}");
        end
    }

    /// Runs a host to its end, and checks the target. Returns the log of all runs.
    pub(super) async fn finish(&self) -> String {
        let log = self.project.run(0).await;
        self.assert_done();
        log
    }

    /// Each record has arrived once, and no spool or mark is left.
    #[track_caller]
    pub(super) fn assert_done(&self) {
        self.webhook.assert_exactly_once(&self.read);
        assert_eq!(
            [self.files("spool"), self.files("mark")].concat(),
            Vec::<PathBuf>::new()
        );
    }
}

/// Every third record has `"a":0`.
pub(super) fn record(id: u64) -> String {
    format!(r#"{{"id":{id},"a":{}}}"#, u8::from(!id.is_multiple_of(3)))
}

pub(super) fn with_extension(folder: &Path, extension: &str) -> Vec<PathBuf> {
    files_below(folder)
        .into_iter()
        .filter(|file| file.extension().is_some_and(|found| found == extension))
        .collect()
}

/// A running host may remove files and folders meanwhile.
pub(super) fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    paths
        .flat_map(|path| {
            if path.is_dir() {
                files_below(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}
