//! A sink's way from `weir new` to a pipeline that is killed, as docs/write-a-sink/first-sink.md
//! describes it.

pub mod copy;

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

use crate::compare::{Comparison, Records};
use crate::host::{Host, says};
use crate::moments::Moments;
use crate::project::Project;
use crate::{orders, paths, pipeline};

/// The languages that have an SDK.
pub const LANGUAGES: [&str; 5] = ["c", "go", "python", "rust", "typescript"];
/// The patterns of `weir new`.
pub const PATTERNS: [&str; 6] = [
    "staged",
    "keyed",
    "deferred",
    "changes",
    "two-phase",
    "table",
];

/// The longest time for the page's commands. They install a compiler, on a busy machine.
pub const PATIENCE: Duration = Duration::from_secs(1500);
/// The commands that docs/write-a-sink/first-sink.md gives for a new project. A quick test compares
/// them with the page, so that an edit of the page need not repeat the builds in every language.
pub const COMMANDS: &str = "weir new orders --lang python --pattern staged
cd orders
make test      # tests the sink natively
make verify    # builds plugins/orders.wasm, and tests it against the contract
weir run       # moves the records of in/ into out/
";
/// The language and the pattern that [`COMMANDS`] choose.
const CHOICE: &str = "--lang python --pattern staged";
const RECORDS: u64 = 3_000;
/// So slow that the source outlasts the kills.
const RATE: &str = ", rate: 50";
const KILLS: u32 = 5;

/// The first block of docs/write-a-sink/first-sink.md that is in a language, such as `sh`.
pub fn block_of_the_page(language: &str) -> String {
    let page =
        std::fs::read_to_string(paths::root().join("docs/write-a-sink/first-sink.md")).unwrap();
    page.split("```")
        .find_map(|block| block.strip_prefix(language)?.strip_prefix('\n'))
        .unwrap()
        .to_owned()
}

/// Runs the page's commands in an empty folder outside of the checkout. Then the new sink must
/// deliver each record once, through kills.
pub async fn write_a_sink(language: &str, pattern: &str) {
    let outside = Project::default();
    assert!(COMMANDS.contains(CHOICE), "{COMMANDS}");
    run(
        outside.path(),
        &COMMANDS.replace(CHOICE, &format!("--lang {language} --pattern {pattern}")),
    )
    .await;
    match pattern {
        "changes" => copies_through_kills(&Project::at(outside.join("orders"))).await,
        "table" => fills_a_table_through_kills(&Project::at(outside.join("orders"))).await,
        _ => delivers_through_kills(&outside, "orders").await,
    }
}

async fn fills_a_table_through_kills(project: &Project) {
    let out = project.folder("killed");
    let pipeline = slow_pipeline(
        "plugin: orders, config: { directory: /out, create: true }, grant: { folders: { /out: ./killed } }",
    );
    let types = "types: { id: long, customer: string, product: string, quantity: int, price: \
                 'decimal(12,2)', created: local_timestamp }, checkpoint:";
    let config = project.config_with(
        "ledger: sqlite://killed.db",
        &project.join("plugins"),
        &pipeline.replace("checkpoint:", types),
    );
    let files = || {
        let paths = std::fs::read_dir(&out)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        paths.filter(|path| path.extension().is_some_and(|ending| ending == "jsonl"))
    };
    run_with_kills(&config, || files().count() as u64).await;
    let text = String::from_iter(files().map(|path| std::fs::read_to_string(path).unwrap()));
    let id = |line| serde_json::from_str::<serde_json::Value>(line).unwrap()["id"].as_u64();
    let ids = std::collections::BTreeSet::from_iter(text.lines().filter_map(id));
    assert_eq!([text.lines().count(), ids.len()], [RECORDS as usize; 2]);
}

async fn copies_through_kills(project: &Project) {
    let rows = |folder: &str| {
        let files = std::fs::read_dir(project.join(folder))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        let visible = files.filter(|file| file.extension().is_some_and(|ending| ending == "jsonl"));
        // A host may remove a file meanwhile.
        String::from_iter(visible.filter_map(|file| std::fs::read_to_string(file).ok()))
    };
    let sample = copy::table(&rows("out"));
    assert_eq!(
        Vec::from_iter(
            sample
                .iter()
                .map(|(id, row)| (*id, row["item"].as_str().unwrap()))
        ),
        [(1, "teapot"), (3, "notebook")]
    );

    project.folder("killed");
    let sink = "plugin: orders, config: { directory: /out, deleted: __deleted }, grant: { \
                folders: { /out: ./killed } }";
    let config = |source: &str| {
        let source = format!("file: {{ path: 'changes/*.jsonl', format: json, {source} }}");
        project.config_with(
            "ledger: sqlite://killed.db",
            &project.join("plugins"),
            &copy::pipeline(&source, sink, ""),
        )
    };
    // Followed files take turns, so the sink refuses them until the source has `ordered`.
    project.write("changes/00.jsonl", "{\"id\":0,\"__deleted\":true}\n");
    let end = Host::start(&config("follow: true"), &[]).wait().await;
    says(&end.log, &["plugin-refused", "add `ordered: true`"]);

    let mut files = 0;
    let write = |changes: &[copy::Change]| {
        files += 1;
        project.write(
            &format!("changes/{files:02}.jsonl"),
            String::from_iter(changes.iter().map(|change| format!("{}\n", change.flat()))),
        );
    };
    let config = |follow: bool| config(&format!("ordered: true, poll: 50ms, follow: {follow}"));
    copy::stays_equal(KILLS, config, write, || rows("killed")).await;
}

async fn delivers_through_kills(outside: &Project, name: &str) {
    let project = Project::at(outside.join(name));
    let out = project.folder("killed");
    let sink = format!(
        "plugin: {name}, config: {{ directory: /out }}, grant: {{ folders: {{ /out: ./killed }} }}"
    );
    let config = project.config_with(
        "ledger: sqlite://killed.db",
        &project.join("plugins"),
        &slow_pipeline(&sink),
    );
    let files = || {
        std::fs::read_dir(&out)
            .unwrap()
            .filter(|entry| entry.as_ref().unwrap().file_name().as_encoded_bytes()[0] != b'.')
    };
    let read = run_with_kills(&config, || files().count() as u64).await;
    let mut shown = read.same_hashes();
    shown.add_folder(&out, None);
    assert_eq!(
        read.compare(&shown),
        Comparison {
            found: RECORDS,
            missing: 0,
            duplicated: 0
        }
    );
}

/// A shell as a sink's author has it, with `weir` on its path.
pub fn shell(folder: &Path, commands: &str) -> Command {
    let weir = paths::binary("weir");
    let path = format!(
        "{}:{}",
        weir.parent().unwrap().display(),
        std::env::var("PATH").unwrap()
    );
    let mut shell = Command::new("sh");
    shell
        .args(["-exc", commands])
        .current_dir(folder)
        .env("PATH", path)
        .stdin(Stdio::null())
        .kill_on_drop(true);
    // All projects share their tools and compiled dependencies.
    shell
        .env("TOOLS", paths::cache().join("tools"))
        .env("CARGO_TARGET_DIR", paths::cache().join("tools/target"));
    for variable in ["MAKEFLAGS", "MAKELEVEL", "MFLAGS"] {
        shell.env_remove(variable);
    }
    shell
}

/// Runs commands in a [`shell`]. They must succeed.
pub async fn run(folder: &Path, commands: &str) {
    let output = tokio::time::timeout(PATIENCE, shell(folder, commands).output())
        .await
        .expect("the commands did not end")
        .unwrap();
    assert!(
        output.status.success(),
        "{}{}",
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
}

/// A pipeline of orders for [`run_with_kills`]. The sink is the contents of a YAML flow mapping.
pub fn slow_pipeline(sink: &str) -> String {
    format!(
        "orders: {{ source: {{ generate: {{ records: {RECORDS}{RATE} }} }}, checkpoint: {{ \
         interval: 50ms }}, sinks: {{ out: {{ {sink} }} }} }}"
    )
}

/// Kills each host soon after `progress` has grown, and lets the last one finish. Returns the
/// input.
pub async fn run_with_kills(config: &Path, progress: impl Fn() -> u64) -> Records {
    run_with_so_many_kills(KILLS, config, progress).await
}

/// Like [`run_with_kills`].
pub async fn run_with_so_many_kills(
    kills: u32,
    config: &Path,
    progress: impl Fn() -> u64,
) -> Records {
    let mut moments = Moments::new("kills of a sink");
    for _ in 0..kills {
        let (before, mut host) = (progress(), Host::start(config, &[]));
        host.runs_until("the sink shows more", async || progress() > before)
            .await;
        tokio::time::sleep(moments.within(Duration::from_millis(200))).await;
        assert!(host.kill().await, "the source ended before the kill");
    }
    pipeline::edit(config, RATE, "");
    let end = Host::start(config, &[]).wait().await;
    assert_eq!(end.code, Some(0), "{}", end.log);
    orders::first(RECORDS).await
}
