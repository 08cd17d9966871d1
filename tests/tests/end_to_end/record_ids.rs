//! An id names one record in an idempotent sink, which also holds undecided records.

use weir_tests::host::says;

use super::job::{JSON, Job, KEYED, STOPPED, orders};

/// It rejects a record in the middle of a batch that the keyed sink stores.
const STRICT: &str =
    "strict: { plugin: file, config: { directory: dead, prefix: s, format: parquet } }";
const WORDS: &str = "file: { path: 'in/*' }";

/// The keyed sink holds the undecided records 41 to 50. The other sink has rejected the 46th.
async fn stopped() -> Job {
    let job = Job::new(JSON, &format!("{KEYED}, {STRICT}"), "types: { id: long }");
    job.write("in/a", orders(1..=50).replace(":46}", ":\"none\"}"));
    says(
        &job.run(STOPPED).await,
        &[
            "record-rejected",
            "Sink out may already hold other records of this epoch",
            "in its place",
        ],
    );
    assert_eq!(job.lines("out").len(), 50);
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_that_is_corrected_in_its_place_keeps_its_id() {
    let job = stopped().await;
    job.edit("in/a", "\"none\"", "46");
    job.delivers(&orders(1..=50)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_line_stops_the_pipeline_and_each_advice_leads_on() {
    for undoes in [true, false] {
        let job = stopped().await;
        let stored = job.lines("out");
        job.edit("in/a", "{\"id\":\"none\"}\n", "");
        for _ in 0..2 {
            says(
                &job.run(STOPPED).await,
                &[
                    "record-ids-changed",
                    "records 46 to 49 of split file:",
                    "some would be duplicated",
                    "weir resolve p ids --as lost",
                ],
            );
        }
        assert_eq!(job.lines("out"), stored);
        if undoes {
            job.replace("in/a", orders(1..=50));
        } else {
            let named = |file: &std::path::PathBuf| {
                orders(47..=50).contains(&std::fs::read_to_string(file).unwrap())
            };
            job.files("out")
                .into_iter()
                .filter(named)
                .for_each(|file| std::fs::remove_file(file).unwrap());
            job.weir(&["resolve", "p", "ids", "--as", "lost", "--yes"], 0)
                .await;
        }
        job.delivers(&job.read("in/a")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_crash_an_append_goes_on_and_an_edit_needs_an_answer() {
    for point in ["sink.invoke.after", "sink.invoke.after:3"] {
        let job = Job::new(JSON, KEYED, "");
        job.write("in/a", orders(1..=50));
        job.project.crash_at(point).await;
        job.replace("in/a", orders(1..=55));
        job.project.crash_at("sink.invoke.after").await;
        job.edit("in/a", ":44}", ":4400}");
        says(
            &job.run(STOPPED).await,
            &[
                "record-ids-changed",
                "the input has changed since",
                "--as committed",
            ],
        );
        job.weir(&["resolve", "p", "ids", "--as", "committed", "--yes"], 0)
            .await;
        job.delivers(&job.read("in/a")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_answer_about_ids_does_not_cover_the_next_edit() {
    for choice in ["committed", "lost"] {
        let job = Job::new(JSON, KEYED, "");
        let mut expected = String::new();
        for first in [100, 200] {
            let name = format!("in/{first}");
            let before = job.files("out");
            job.write(&name, orders(first..=first + 4));
            job.project.crash_at("sink.invoke.after").await;
            job.edit(&name, &format!(":{first}}}"), &format!(":{}}}", first + 50));
            says(&job.run(STOPPED).await, &["record-ids-changed"]);
            let is_deleted = |file: &std::path::PathBuf| choice == "lost" && !before.contains(file);
            for file in job.files("out").into_iter().filter(is_deleted) {
                std::fs::remove_file(file).unwrap();
            }
            job.project.answer(choice).await;
            expected += &job.read(&name);
            job.delivers(&expected).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edited_step_may_not_shift_the_numbers() {
    let job = Job::new(
        WORDS,
        KEYED,
        "steps: [{ plugin: words-rust, config: { min_length: 1 } }]",
    );
    job.write("in/a", b"a one\nb two\n\xff\nc three\n");
    job.run(STOPPED).await;
    job.replace("in/a", "a one\nb two\nand\nc three\n");
    job.edit("weir.yaml", "min_length: 1", "min_length: 2");
    says(
        &job.run(STOPPED).await,
        &["record-ids-changed", "records 0 to 3 of split p:file:"],
    );
    job.edit("weir.yaml", "min_length: 2", "min_length: 1");
    job.run(0).await;
    assert_eq!(job.lines("out").len(), 7);
}

/// Two pipelines whose steps give 2 and 1 records of each line.
fn two_pipelines(more: &str) -> Job {
    let job = Job::new(
        WORDS,
        KEYED,
        &format!("steps: [{{ plugin: words-rust, config: {{ min_length: LENGTH }} }}], {more}"),
    );
    let text = job.read("weir.yaml");
    let (head, pipeline) = text.split_once("  p:").unwrap();
    job.write(
        "weir.yaml",
        format!(
            "{head}  p:{}  q:{}",
            pipeline.replace("LENGTH", "1"),
            pipeline.replace("LENGTH", "2")
        ),
    );
    job.write("in/a", "a one\nb two\n");
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn two_new_pipelines_with_steps_have_their_own_ids() {
    let job = two_pipelines("");
    job.run(0).await;
    assert_eq!(job.lines("out").len(), 6);
}

#[tokio::test(flavor = "multi_thread")]
async fn two_older_pipelines_stop_until_one_gets_its_own_ids() {
    // Pipelines of 0.4.0 have these ids.
    let job = two_pipelines("record_ids: source");
    job.write("in/a", "one\n");
    job.run(0).await;
    let before = job.lines("out");
    job.edit("weir.yaml", "record_ids: source", "record_ids: auto");
    job.write("in/b", "a ten\nb six\n");
    says(
        &job.run(STOPPED).await,
        &[
            "record-ids-shared",
            "pipelines p and q",
            "overwrite each other",
            "`record_ids: pipeline`",
        ],
    );
    assert_eq!(job.lines("out"), before);
    job.write(
        "weir.yaml",
        job.read("weir.yaml")
            .replacen("record_ids: auto", "record_ids: pipeline", 1),
    );
    job.run(0).await;
    assert_eq!(job.lines("out").len(), before.len() + 6);
}
