//! What contract 0.3 adds: bounds, the joint commit, rewrites, large parts, and the causes that
//! stop a pipeline.

use std::fs;
use std::path::PathBuf;

use weir_tests::host::{CommandEnd, Host, says, weir};
use weir_tests::paths;
use weir_tests::project::Project;

const SINK: &str = "faithless-wishes";
const SENDER: &str = "faithless-deferred";
const ONE_EPOCH: &str = "checkpoint: { interval: 1h }";

struct Job {
    project: Project,
    config: PathBuf,
    lines: Vec<String>,
}

impl Job {
    /// With three files of records that differ in length.
    fn new(records: usize, plugin: &str, config: &str, keys: &str) -> Self {
        let project = Project::default();
        let lines: Vec<_> = (0..records)
            .map(|id| {
                format!(
                    r#"{{"id":"{id:06}","at":0,"text":"{}"}}"#,
                    "w ".repeat(id % 40)
                )
            })
            .collect();
        for (number, lines) in lines.chunks(records / 3).enumerate() {
            project.write(&format!("in/{number}.jsonl"), lines.join("\n") + "\n");
        }
        project.folder("out");
        let file = format!("{plugin}.wasm");
        fs::copy(
            paths::test_guests().join(&file),
            project.folder("plugins").join(file),
        )
        .unwrap();
        let job = Self {
            config: project.join("weir.yaml"),
            project,
            lines,
        };
        job.configure(plugin, config, keys);
        job
    }

    fn configure(&self, plugin: &str, config: &str, keys: &str) {
        let source = "file: { path: in/*, format: json }";
        let sink = format!(
            "plugin: {plugin}, config: {{ directory: /out, {config} }}, grant: {{ folders: {{ \
             /out: ./out }} }}"
        );
        let pipeline =
            format!("orders: {{ source: {{ {source} }}, sinks: {{ out: {{ {sink} }} }}, {keys} }}");
        self.project.write(
            "weir.yaml",
            format!("ledger: sqlite://weir.db\npipelines:\n  {pipeline}\n"),
        );
    }

    /// The text of each transaction or part. Nothing else may be left.
    fn files(&self) -> Vec<String> {
        let paths = fs::read_dir(self.project.join("out"))
            .unwrap()
            .map(|entry| entry.unwrap().path());
        paths
            .inspect(|path| assert_eq!(path.extension().unwrap(), "data", "{path:?}"))
            .map(|path| fs::read_to_string(path).unwrap())
            .collect()
    }

    fn sizes(&self) -> Vec<usize> {
        let mut sizes: Vec<_> = self
            .files()
            .iter()
            .map(|text| text.lines().count())
            .collect();
        sizes.sort_unstable();
        sizes
    }

    #[track_caller]
    fn is_whole(&self) {
        let text = self.files().concat();
        let mut lines: Vec<_> = text.lines().collect();
        lines.sort_unstable();
        assert!(
            lines == self.lines,
            "{} of {} records",
            lines.len(),
            self.lines.len()
        );
    }

    /// Runs the last command in a log that begins with these words.
    async fn follow(&self, log: &str, words: &str, more: &[&str]) -> CommandEnd {
        let command = log
            .rsplit('`')
            .find(|quoted| quoted.starts_with(words))
            .expect(log);
        weir(
            &self.config,
            &command
                .split(' ')
                .skip(1)
                .take(3)
                .chain(more.iter().copied())
                .chain(["--yes"])
                .collect::<Vec<_>>(),
        )
        .await
    }

    /// Returns the log of a host whose commit is too large.
    async fn gets_stuck(&self) -> String {
        let mut host = Host::start(&self.config, &[]);
        host.asks(&self.config, "rewrite").await;
        host.kill().await;
        host.read_log()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_transaction_exceeds_its_bounds_and_lanes_commit_together() {
    for (config, records, bytes) in [
        ("records: 70", 70, usize::MAX),
        ("bytes: 4000", usize::MAX, 4000),
    ] {
        let job = Job::new(3000, SINK, config, "lanes: 3");
        job.project.crash_at("sink.commit.after:3").await;
        let log = job.project.run(0).await;
        assert!(
            log.contains("a joint commit of") && !log.contains("is a repair"),
            "{log}"
        );
        job.is_whole();
        assert!(
            job.files()
                .iter()
                .all(|text| text.len() <= bytes && text.lines().count() <= records)
        );
        assert!(job.files().len() < 100, "{:?}", job.sizes());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_beyond_the_bound_comes_alone() {
    let job = Job::new(30, SINK, "bytes: 40", "");
    job.project.run(0).await;
    job.is_whole();
    assert_eq!(job.sizes(), [1; 30]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_bound_holds_behind_a_step_that_multiplies_records() {
    let mut counts = Vec::new();
    for bound in [0, 200] {
        let job = Job::new(
            120,
            SINK,
            &format!("records: {bound}"),
            "steps: [{ plugin: words-rust }]",
        );
        fs::copy(
            paths::guests().join("words-rust.wasm"),
            job.project.join("plugins/words-rust.wasm"),
        )
        .unwrap();
        job.project.write(
            "weir.yaml",
            fs::read_to_string(&job.config)
                .unwrap()
                .replace("format: json", "format: lines"),
        );
        job.project.run(0).await;
        assert!(
            job.sizes().iter().all(|size| bound == 0 || *size <= bound),
            "{:?}",
            job.sizes()
        );
        counts.push(job.sizes().iter().sum::<usize>());
    }
    assert!(counts[0] > 2000 && counts[0] == counts[1], "{counts:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_running_host_rewrites_on_the_advised_command() {
    let mut job = Job::new(
        300,
        SINK,
        "commit_limit: 150",
        &format!("lanes: 1, {ONE_EPOCH}"),
    );
    let mut host = Host::start(&job.config, &[]);
    host.asks(&job.config, "rewrite").await;
    assert_eq!(
        job.follow(&host.read_log(), "weir resolve", &["--as", "rewrite"])
            .await
            .code,
        Some(0)
    );
    let end = host.wait().await;
    assert!(
        end.code == Some(0) && end.log.contains("is a repair"),
        "{}",
        end.log
    );
    job.is_whole();
    assert_eq!(job.sizes(), [150, 150]);
    says(
        &job.follow(&end.log, "weir resolve", &["--as", "rewrite"])
            .await
            .stderr,
        &["question-not-open"],
    );
    assert_eq!(
        job.project.epochs("orders").last().unwrap()["handles"][0]["confirmed"],
        "committed"
    );
    // The next transaction that is too large needs its own answer.
    let more = Vec::from_iter((300..600).map(|id| format!(r#"{{"id":"{id:06}"}}"#)));
    job.project.write("in/more.jsonl", more.join("\n") + "\n");
    job.lines.extend(more);
    let host = Host::start_as("again", &job.config, &[], &[]);
    job.project.answer("rewrite").await;
    assert_eq!(host.wait().await.code, Some(0));
    job.is_whole();
    assert_eq!(job.sizes(), [150; 4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn shorter_epochs_and_new_bounds_also_cut_the_decided_transaction() {
    for (config, keys) in [
        ("commit_limit: 130", "checkpoint: { records: 130 }"),
        ("commit_limit: 130, records: 130", ""),
    ] {
        let job = Job::new(
            300,
            SINK,
            "commit_limit: 130",
            &format!("lanes: 1, {ONE_EPOCH}"),
        );
        says(
            &job.gets_stuck().await,
            &["300 records", "`checkpoint.records`"],
        );
        job.configure(SINK, config, keys);
        job.project.run(0).await;
        job.is_whole();
        assert_eq!(job.sizes(), [40, 130, 130]);
    }
}

/// The sink calls an aborted transaction `already-committed`, so a commit after the abort would
/// lose every record.
#[tokio::test(flavor = "multi_thread")]
async fn a_crash_anywhere_in_a_rewrite_loses_and_doubles_nothing() {
    for point in [
        "ledger.question.before",
        "ledger.question.after",
        "ledger.note.before",
        "ledger.note.after",
        "ledger.record-attempt.before",
        "sink.refill-precommit.after:2",
        "ledger.replace.before",
        "ledger.replace.after",
        "sink.commit.after:4",
    ] {
        let job = Job::new(
            300,
            SINK,
            "commit_limit: 130",
            &format!("lanes: 1, {ONE_EPOCH}"),
        );
        assert_eq!(
            job.follow(
                &job.gets_stuck().await,
                "weir resolve",
                &["--as", "rewrite", "--records", "130"]
            )
            .await
            .code,
            Some(0)
        );
        job.project.crash_at(point).await;
        job.project.run(0).await;
        job.is_whole();
        assert_eq!(job.sizes(), [40, 130, 130], "{point}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_that_may_be_forgotten_is_rewritten_once_it_is_resolved() {
    let job = Job::new(
        300,
        SINK,
        "commit_limit: 150, labels_kept_s: 1",
        &format!("lanes: 1, {ONE_EPOCH}"),
    );
    let host = Host::start(&job.config, &[]);
    host.says("--as lost").await;
    assert!(!host.read_log().contains("--as rewrite"));
    job.project.answer("lost").await;
    job.project.answer("rewrite").await;
    assert_eq!(host.wait().await.code, Some(0));
    job.is_whole();
}

#[tokio::test(flavor = "multi_thread")]
async fn at_least_once_shortens_its_epochs_instead() {
    let job = Job::new(
        3000,
        SINK,
        "commit_limit: 1000",
        "lanes: 1, delivery: at-least-once",
    );
    says(&job.project.run(0).await, &["Weir limits each epoch to"]);
    job.is_whole();
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_data_stops_the_pipeline_under_each_delivery() {
    for delivery in ["exactly-once", "at-least-once", "at-most-once"] {
        let job = Job::new(
            300,
            SINK,
            "records: 20, breach: loses-data",
            &format!("lanes: 2, delivery: {delivery}"),
        );
        says(
            &job.project.run(5).await,
            &["data-lost", "the first epoch is gone"],
        );
        if delivery == "exactly-once" {
            job.configure(SINK, "records: 20", "lanes: 2");
            job.project.run(0).await;
            job.is_whole();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_part_can_be_larger_than_a_batch() {
    let job = Job::new(
        90_000,
        SENDER,
        "part_bytes: 67108864",
        &format!("lanes: 1, {ONE_EPOCH}"),
    );
    job.project.run(0).await;
    job.is_whole();
    assert!(matches!(&*job.files(), [only] if only.len() > 4 << 20));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_says_whether_the_target_holds_an_unknown_part() {
    let job = Job::new(
        600,
        SENDER,
        "forgets_keys: true",
        &format!("lanes: 1, {ONE_EPOCH}"),
    );
    job.project.crash_at("sink.send.after").await;
    for (answer, words) in [
        ("committed", "with 400 records"),
        ("lost", "with 200 records"),
    ] {
        let log = job.project.run(5).await;
        says(&log, &["part-unknown", words]);
        let age_s: u32 = log
            .split("it may be ")
            .last()
            .unwrap()
            .split(' ')
            .next()
            .unwrap()
            .parse()
            .unwrap();
        assert!((1..3600).contains(&age_s), "{log}");
        assert_eq!(
            job.follow(&log, "weir resolve orders", &["--as", answer])
                .await
                .code,
            Some(0)
        );
    }
    job.project.run(0).await;
    job.is_whole();
}
