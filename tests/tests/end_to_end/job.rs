//! A small pipeline from the folder `in` to the folder `out`, and the things that a user does with
//! it.

use std::fs;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use weir_tests::host::{CommandEnd, weir};
use weir_tests::paths;
use weir_tests::project::Project;

pub(crate) const JSON: &str = "file: { path: 'in/*', format: json, validate: true }";
pub(crate) const OUT: &str =
    "out: { plugin: file, config: { directory: out, prefix: o, header: false } }";
pub(crate) const KEYED: &str = "out: { plugin: faithless-keyed, config: { directory: /out }, \
                                grant: { folders: { /out: ./out } } }";
pub(crate) const DEAD: &str =
    "dead_letter: { plugin: file, config: { directory: dead, prefix: letters } }";
pub(crate) const STOPPED: i32 = 5;

pub(crate) struct Job {
    pub(crate) project: Project,
    pub(crate) config: PathBuf,
}

/// JSON lines with these ids.
pub(crate) fn orders(ids: RangeInclusive<u32>) -> String {
    ids.map(|id| format!("{{\"id\":{id}}}\n")).collect()
}

impl Job {
    /// The pipeline `p`, whose epochs have ten records. The arguments are the contents of YAML flow
    /// mappings.
    pub(crate) fn new(source: &str, sinks: &str, more: &str) -> Self {
        let project = Project::default();
        for folder in ["in", "out", "dead"] {
            project.folder(folder);
        }
        for plugin in [
            paths::test_guests().join("faithless-keyed.wasm"),
            paths::guests().join("words-rust.wasm"),
        ] {
            std::os::unix::fs::symlink(
                &plugin,
                project.folder("plugins").join(plugin.file_name().unwrap()),
            )
            .unwrap();
        }
        let keys =
            "checkpoint: { records: 10, interval: 1m }, restart: { backoff: 50ms, attempts: 1 }";
        let config = project.config(
            &project.join("plugins"),
            &format!("p: {{ source: {{ {source} }}, sinks: {{ {sinks} }}, {keys}, {more} }}"),
        );
        Self { project, config }
    }

    /// Asserts the exit code, and returns the log of this run alone.
    pub(crate) async fn run(&self, code: i32) -> String {
        fs::write(self.config.with_extension("log"), "").unwrap();
        self.project.run(code).await
    }

    pub(crate) async fn weir(&self, arguments: &[&str], code: i32) -> CommandEnd {
        let end = weir(&self.config, arguments).await;
        assert_eq!(end.code, Some(code), "{end:?}");
        end
    }

    pub(crate) fn write(&self, name: &str, contents: impl AsRef<[u8]>) {
        self.project.write(name, contents);
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.project.join(name)).unwrap()
    }

    /// As `sed -i` does it: a new file takes the name.
    pub(crate) fn replace(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::rename(
            self.project.write("edited", contents),
            self.project.join(name),
        )
        .unwrap();
    }

    /// Replaces text that must be there.
    pub(crate) fn edit(&self, name: &str, old: &str, new: &str) {
        let text = self.read(name);
        assert!(text.contains(old), "{name} lacks {old:?}");
        self.replace(name, text.replace(old, new));
    }

    pub(crate) fn files(&self, folder: &str) -> Vec<PathBuf> {
        let all = fs::read_dir(self.project.join(folder)).unwrap().flatten();
        all.filter(|file| !file.file_name().to_string_lossy().starts_with('.'))
            .map(|file| file.path())
            .collect()
    }

    /// Sorted.
    pub(crate) fn lines(&self, folder: &str) -> Vec<String> {
        sorted(&String::from_iter(
            self.files(folder)
                .iter()
                .map(|file| fs::read_to_string(file).unwrap()),
        ))
    }

    pub(crate) fn empty_target(&self) {
        self.files("out")
            .iter()
            .for_each(|file| fs::remove_file(file).unwrap());
    }

    /// Runs to the end. The target must then have just these lines.
    pub(crate) async fn delivers(&self, lines: &str) -> String {
        let log = self.run(0).await;
        assert_eq!(self.lines("out"), sorted(lines), "{log}");
        log
    }
}

pub(crate) fn sorted(text: &str) -> Vec<String> {
    let mut lines = Vec::from_iter(text.lines().map(String::from));
    lines.sort();
    lines
}
