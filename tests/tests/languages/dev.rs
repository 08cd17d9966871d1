//! `make dev` in a new project.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStderr};
use weir_tests::host::{says, signal};
use weir_tests::languages::{PATIENCE, run, shell};
use weir_tests::project::Project;

const WAITING: &str = "dev: waiting for you to save a file";
const OUTPUT: &str = ".weir-dev/run/folders/out";

struct Loop {
    make: Child,
    lines: Lines<BufReader<ChildStderr>>,
}

impl Loop {
    fn start(project: &Project) -> Self {
        Self::start_with(project, "exec make dev")
    }

    fn start_with(project: &Project, command: &str) -> Self {
        let mut make = shell(project.path(), command)
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        Self {
            lines: BufReader::new(make.stderr.take().unwrap()).lines(),
            make,
        }
    }

    /// What it says, up to the line with these words.
    async fn until(&mut self, words: &str) -> String {
        let mut said = String::new();
        while !said.contains(words) {
            let line = tokio::time::timeout(PATIENCE, self.lines.next_line())
                .await
                .unwrap_or_else(|_| panic!("no {words:?} in {said}"));
            said += &(line
                .unwrap()
                .unwrap_or_else(|| panic!("it has ended: {said}"))
                + "\n");
        }
        said
    }

    /// Returns the rest of the round in which it says these words. A build may itself cause a
    /// round.
    async fn round(&mut self, words: &str) -> String {
        self.until(words).await + &self.until(WAITING).await
    }
}

impl Drop for Loop {
    fn drop(&mut self) {
        // Make passes this signal on, unless it is killed first.
        self.make.id().into_iter().for_each(|id| signal(id, "TERM"));
        let deadline = Instant::now() + PATIENCE;
        while matches!(self.make.try_wait(), Ok(None)) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

async fn new_project(outside: &Project, language: &str) -> Project {
    run(
        outside.path(),
        &format!("weir new orders --lang {language}"),
    )
    .await;
    Project::at(outside.join("orders"))
}

/// The lines of the visible files, sorted.
fn lines_in(folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder)
        .unwrap()
        .flatten()
        .filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
    let text: String = files
        .map(|entry| fs::read_to_string(entry.path()).unwrap())
        .collect();
    let mut lines = Vec::from_iter(text.lines().map(str::to_owned));
    lines.sort();
    lines
}

/// `mistake` is a line that the build or the sink's start refuses.
async fn each_save_runs_the_sample(language: &str, source: &str, mistake: &str) {
    let outside = Project::default();
    let project = new_project(&outside, language).await;
    let (mut dev, right) = (
        Loop::start(&project),
        fs::read_to_string(project.join(source)).unwrap(),
    );
    says(
        &dev.round("records read").await,
        &[&format!("dev: wrote {OUTPUT}/")],
    );
    assert_eq!(
        lines_in(&project.join(OUTPUT)),
        lines_in(&project.join("in"))
    );

    project.write(source, format!("{right}{mistake}\n"));
    says(
        &dev.round(&format!("{}:{}", source, right.lines().count() + 1))
            .await,
        &["error"],
    );

    // The same records again, but into files with another ending.
    assert!(right.contains(".jsonl"), "{right}");
    project.write(source, right.replace(".jsonl", ".saved"));
    dev.round(".saved (").await;
    assert_eq!(
        lines_in(&project.join(OUTPUT)),
        lines_in(&project.join("in"))
    );
    assert!(
        !project.join("weir.db").exists()
            && !project.join("plugins/orders.wasm").exists()
            && lines_in(&project.join("out")).is_empty()
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn in_c() {
    each_save_runs_the_sample("c", "sink.c", "int wrong = missing;").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn in_typescript() {
    each_save_runs_the_sample("typescript", "sink.ts", "throw new Error('wrong');").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_real_run_keeps_its_ledger_and_its_target() {
    let outside = Project::default();
    let project = new_project(&outside, "c").await;
    run(project.path(), "make; weir run").await;
    let real = || {
        (
            fs::read(project.join("weir.db")).unwrap(),
            lines_in(&project.join("out")),
        )
    };
    let (before, config) = (
        real(),
        fs::read_to_string(project.join("weir.yaml")).unwrap(),
    );
    project.write("weir.yaml", config.replace("follow: false", "follow: true"));
    let mut dev = Loop::start(&project);
    dev.until("generation raised").await;
    let refusal = async |command: &str| {
        String::from_utf8(
            shell(project.path(), command)
                .output()
                .await
                .unwrap()
                .stderr,
        )
        .unwrap()
    };
    says(
        &refusal("weir dev").await,
        &["dev-not-possible", "another `weir dev`"],
    );

    // A save ends the run that follows its files.
    project.write("in/more.jsonl", "{\"id\":6}\n");
    project.write("weir.yaml", &config);
    dev.round("done, 6 records read").await;
    signal(dev.make.id().unwrap(), "TERM");
    dev.make.wait().await.unwrap();
    run(project.path(), "make dev DEV_FLAGS=--once").await;
    assert_eq!(
        (real(), lines_in(&project.join(OUTPUT))),
        (before, lines_in(&project.join("in")))
    );

    says(
        &refusal("weir dev --once --build 'exit 3'").await,
        &["dev-build-failed"],
    );
    let kafka = "source: { kafka: { brokers: ['127.0.0.1:1'], topics: [orders], format: json } } #";
    project.write("weir.yaml", config.replace("source:", kafka));
    says(
        &refusal("weir dev --once --build true").await,
        &["dev-not-possible", "reads from Kafka"],
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_build_that_changes_a_file_each_time_does_not_repeat_without_end() {
    let project = Project::default();
    project.write("weir.yaml", "");
    let build = "mkdir -p build; echo >> build/sink.jar; false";
    let mut dev = Loop::start_with(&project, &format!("exec weir dev --build '{build}'"));
    dev.round("not building again for build/sink.jar").await;

    // A user who has edited the file follows the message's advice.
    project.write("build/sink.jar", "edited");
    dev.round("build/sink.jar has changed").await;
    assert_eq!(
        fs::read_to_string(project.join("build/sink.jar")).unwrap(),
        "edited\n"
    );
}

mod new_sinks_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn in_go() {
        each_save_runs_the_sample("go", "sink.go", "var wrong = missing").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn in_python() {
        each_save_runs_the_sample("python", "sink.py", "wrong = os.missing").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn in_rust() {
        each_save_runs_the_sample("rust", "src/lib.rs", "const WRONG: u8 = MISSING;").await;
    }
}
