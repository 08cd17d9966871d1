//! Undecodable and rejected records. Each record is in exactly one place: the target or the dead
//! letters.

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::Value;
use weir_tests::compare::{Comparison, Records};
use weir_tests::host::eventually;
use weir_tests::letters::{Letter, cut_off, garbled, poisoned};
use weir_tests::project::Project;
use weir_tests::{paths, pipeline as yaml};

use crate::end_to_end::letters::{Pipeline, write_orders};

#[tokio::test(flavor = "multi_thread")]
async fn a_row_in_every_epoch_is_found_and_the_pipeline_goes_on() {
    const RECORDS: u64 = 7_500;
    let pipeline = Pipeline::into_doris(
        "file: { path: in/*.jsonl, format: json }",
        "interval: 1h, records: 2_000",
        "",
    )
    .await;
    let others = (0..RECORDS)
        .step_by(1_500)
        .map(|number| (number, poisoned(number)))
        .collect();
    let read = write_orders(&pipeline.project.join("in/a.jsonl"), RECORDS, &others).await;
    pipeline.run_to_the_end().await;
    assert_eq!(pipeline.dead_letters().len(), others.len());
    pipeline.assert_each_record_is_in_one_place(&read).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_that_one_sink_refuses_as_a_whole_is_in_the_others_and_in_the_dead_letters() {
    let pipeline = Pipeline::into_doris(
        "file: { path: in/*.jsonl, format: json }",
        "interval: 1h",
        "",
    )
    .await;
    let others = (0..20).map(|number| (number, poisoned(number))).collect();
    let read = write_orders(&pipeline.project.join("in/a.jsonl"), 0, &others).await;
    pipeline.run_to_the_end().await;
    assert_eq!(pipeline.dead_letters().len(), 20);
    pipeline.assert_each_record_is_in_one_place(&read).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn more_refused_rows_than_are_looked_for_stop_the_pipeline_and_show_nothing() {
    let pipeline = Pipeline::into_doris(
        "file: { path: in/*.jsonl, format: json }",
        "interval: 1h",
        ", narrow_at_most: 5",
    )
    .await;
    let others = (0..6).map(|number| (number, poisoned(number))).collect();
    write_orders(&pipeline.project.join("in/a.jsonl"), 1_000, &others).await;
    pipeline
        .stops_with(
            "narrow-limit",
            &[
                "`narrow_at_most: 5`",
                "sink doris: ",
                "no partition for this tuple",
                "check the target's schema",
            ],
        )
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lines_that_cannot_be_decoded_are_dead_letters_and_reading_goes_on() {
    let source = "file: { path: in/*.jsonl, format: json, validate: true, max_record_bytes: 1KiB }";
    let pipeline = Pipeline::into_files(source, "interval: 1h", "");
    let long = vec![b'1'; 3_000_000];
    let others: BTreeMap<u64, Vec<u8>> = [
        (0, b"nonsense".to_vec()),
        (10, b"\"\xff\"".to_vec()),
        (50, long.clone()),
        (100, b"{".to_vec()),
    ]
    .into();
    write_orders(&pipeline.project.join("in/a.jsonl"), 100, &others).await;
    pipeline.run_to_the_end().await;
    let letters = pipeline.dead_letters();
    let found: Vec<_> = letters
        .iter()
        .map(|letter| (letter.record(), letter.value()))
        .collect();
    assert_eq!(
        found,
        [
            (0, others[&0].clone()),
            (11, others[&10].clone()),
            (52, long[..1024].to_vec()),
            (103, others[&100].clone())
        ]
    );
    assert!(
        letters
            .iter()
            .all(|letter| letter.0["refusals"][0]["sink"].is_null())
    );
    assert_eq!(
        letters
            .iter()
            .map(|letter| letter.0["value_is_cut"] == true)
            .collect::<Vec<_>>(),
        [false, false, true, false]
    );
    for (reason, code) in letters.iter().map(Letter::reason).zip([
        "bad-json",
        "bad-utf8",
        "record-too-long",
        "bad-json",
    ]) {
        assert!(
            reason.contains("in/a.jsonl, line ") && reason.ends_with(&format!("[source-{code}]")),
            "{reason}"
        );
    }
    let mut good = Records::default();
    weir_tests::orders::each(100, |line| good.add(line)).await;
    let mut shown = good.same_hashes();
    shown.add_folder(&pipeline.project.join("out"), None);
    assert_eq!(
        good.compare(&shown),
        Comparison {
            found: 100,
            missing: 0,
            duplicated: 0
        }
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_cannot_be_decoded_are_dead_letters_and_an_epoch_may_have_nothing_else() {
    let pipeline = Pipeline::into_files(
        "file: { path: in/*.csv, format: csv }",
        "interval: 1h, records: 2",
        "",
    );
    pipeline
        .project
        .write("in/a.csv", "a,b\n1\n2\n3\n4\n5,6\n7,\"8\n9,10\n");
    pipeline.run_to_the_end().await;
    let letters = pipeline.dead_letters();
    assert_eq!(
        letters.iter().map(Letter::value).collect::<Vec<_>>(),
        [&b"1"[..], b"2", b"3", b"4", b"7,\"8"]
    );
    let mut shown = Records::default();
    shown.add_folder(&pipeline.project.join("out"), Some(b"a,b"));
    let mut good = shown.same_hashes();
    good.add_lines(&b"5,6\n9,10\n"[..]);
    assert_eq!(
        good.compare(&shown),
        Comparison {
            found: 2,
            missing: 0,
            duplicated: 0
        }
    );
    let log = std::fs::read_to_string(pipeline.config.with_extension("log")).unwrap();
    for told in [
        "records became dead letters, such as",
        "7 records read, 5 of them dead letters",
    ] {
        assert!(log.contains(told), "{told:?} is not in:\n{log}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn too_many_dead_letters_stop_the_pipeline_before_the_decision_and_nothing_is_lost() {
    let source = "file: { path: in/*.jsonl, format: json, validate: true }";
    let pipeline = Pipeline::into_files(source, "interval: 1h", ", stop_after: 2");
    let others = [0, 500, 1000]
        .map(|number| (number, format!("nonsense {number}").into_bytes()))
        .into();
    let read = write_orders(&pipeline.project.join("in/a.jsonl"), 1_000, &others).await;
    pipeline
        .stops_with(
            "dead-letter-threshold",
            &[
                "`stop_after: 2`",
                "record 0 of ",
                "line 1, byte 0: the line is not one JSON value",
            ],
        )
        .await;
    let text = std::fs::read_to_string(&pipeline.config)
        .unwrap()
        .replace("stop_after: 2", "stop_at_share: 0.29%");
    std::fs::write(&pipeline.config, &text).unwrap();
    pipeline
        .stops_with(
            "dead-letter-threshold",
            &[
                "3 dead letters among 1003 records",
                "`stop_at_share: 0.29%`",
            ],
        )
        .await;
    std::fs::write(&pipeline.config, text.replace("0.29%", "0.3%")).unwrap();
    pipeline.run_to_the_end().await;
    assert_eq!(pipeline.dead_letters().len(), 3);
    pipeline.assert_each_record_is_in_one_place(&read).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_that_a_sink_rejects_one_by_one_are_dead_letters_of_that_sink_alone() {
    let project = Project::default();
    for folder in ["in", "out", "picky", "dead", "plugins"] {
        project.folder(folder);
    }
    for plugin in [
        paths::plugins().join("file.wasm"),
        paths::test_guests().join("unruly.wasm"),
    ] {
        std::fs::copy(
            &plugin,
            project.join("plugins").join(plugin.file_name().unwrap()),
        )
        .unwrap();
    }
    let read = write_orders(&project.join("in/a.jsonl"), 1_000, &BTreeMap::new()).await;
    let file = |name: &str| {
        format!(
            "plugin: file, config: {{ directory: /out, prefix: a }}, grant: {{ folders: {{ /out: \
             ./{name} }} }}"
        )
    };
    let pipeline = format!(
        "orders:\n  source: {{ file: {{ path: in/*.jsonl, format: json }} }}\n  checkpoint: {{ \
         interval: 1h, records: 100 }}\n  sinks:\n    archive: {{ {} }}\n    picky: {{ plugin: \
         unruly, config: {{ directory: /out, abuse: reject-last }}, grant: {{ folders: {{ /out: \
         ./picky }} }} }}\n  dead_letter: {{ {} }}\n",
        file("out"),
        file("dead"),
    );
    let config = project.config(&project.join("plugins"), &pipeline);
    let pipeline = Pipeline {
        project,
        emulator: None,
        config,
    };
    let log = pipeline.run_to_the_end().await;
    let letters = pipeline.dead_letters();
    assert!(letters.len() >= 10, "an epoch is at least one batch: {log}");
    assert!(
        letters
            .iter()
            .all(|letter| letter.0["refusals"][0]["sink"] == "picky")
    );
    assert!(
        letters
            .iter()
            .map(Letter::reason)
            .all(|reason| reason == "it was asked to reject")
    );
    pipeline.assert_each_record_is_in_one_place(&read).await;
    let mut picky = read.same_hashes();
    for entry in std::fs::read_dir(pipeline.project.join("picky")).unwrap() {
        let path = entry.unwrap().path();
        if path
            .extension()
            .is_some_and(|extension| extension == "data")
        {
            picky.add_lines(std::io::BufReader::new(std::fs::File::open(path).unwrap()));
        }
    }
    letters.iter().for_each(|letter| picky.add(&letter.value()));
    assert_eq!(
        read.compare(&picky),
        Comparison {
            found: 1_000,
            missing: 0,
            duplicated: 0
        }
    );
}

/// The output of a command of the host on the project's config.
fn weir(project: &Project, arguments: &[&str]) -> String {
    let output = std::process::Command::new(paths::binary("weir"))
        .current_dir(project.path())
        .args(arguments)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).unwrap()
}

mod kills_long {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn twenty_kills_at_random_moments_leave_each_record_in_the_target_or_in_the_dead_letters()
    {
        const RECORDS: u64 = 40_000;
        const KILLS: u32 = 20;
        const LONGEST_LIFE: Duration = Duration::from_secs(3);
        let source = "file: { path: in/*.jsonl, format: json, validate: true }";
        let pipeline = Pipeline::into_doris(
            source,
            "interval: 50ms, records: 500",
            ", stop_after: 10_000",
        )
        .await;
        let others: BTreeMap<u64, Vec<u8>> = (0..RECORDS)
            .step_by(700)
            .map(|number| match number % 3 {
                0 => (number, poisoned(number)),
                1 => (number, cut_off(number)),
                _ => (number, garbled(number)),
            })
            .collect();
        let input = pipeline.project.join("in/a.jsonl");
        let read = write_orders(&input, RECORDS, &others).await;
        // Two lanes each read one half, and both search for refused rows at the same time.
        yaml::set_lanes(&pipeline.config, 2);
        let text = std::fs::read(&input).unwrap();
        let middle = text
            .iter()
            .take(text.len() / 2)
            .rposition(|byte| *byte == b'\n')
            .unwrap()
            + 1;
        std::fs::write(&input, &text[..middle]).unwrap();
        std::fs::write(pipeline.project.join("in/b.jsonl"), &text[middle..]).unwrap();
        pipeline.kill_at_work(KILLS, LONGEST_LIFE).await;
        pipeline.run_to_the_end().await;
        assert_eq!(pipeline.dead_letters().len(), others.len());
        pipeline.assert_each_record_is_in_one_place(&read).await;
    }
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn three_poisoned_rows_in_a_million_are_found_while_the_host_is_killed_again_and_again() {
        const RECORDS: u64 = 1_000_000;
        let pipeline = Pipeline::into_doris(
            "file: { path: in/*.jsonl, format: json }",
            "interval: 1h",
            "",
        )
        .await;
        let others = [0, RECORDS / 2, RECORDS]
            .map(|number| (number, poisoned(number)))
            .into();
        let read = write_orders(&pipeline.project.join("in/a.jsonl"), RECORDS, &others).await;
        let emulator = pipeline.emulator.as_ref().unwrap();
        // Before the search, in its first half, and late in it.
        for loads in [1, 8, 30] {
            let before = emulator.loads_begun().await;
            let mut host = pipeline.host();
            eventually("the search is on its way", async || {
                emulator.loads_begun().await >= before + loads
            })
            .await;
            assert!(host.kill().await, "it ended before it could be killed");
            assert_eq!(
                emulator.visible_rows("shop", "orders").await,
                0,
                "nothing is decided yet"
            );
        }
        pipeline.run_to_the_end().await;
        assert_eq!(emulator.visible_rows("shop", "orders").await, RECORDS);
        pipeline.assert_each_record_is_in_one_place(&read).await;
        let letters = pipeline.dead_letters();
        assert_eq!(
            letters
                .iter()
                .map(|letter| letter.record())
                .collect::<Vec<_>>(),
            [0, RECORDS / 2 + 1, RECORDS + 2]
        );
        for (letter, number) in letters.iter().zip([0, RECORDS / 2, RECORDS]) {
            assert_eq!(
                (
                    letter.0["pipeline"].as_str(),
                    letter.0["refusals"][0]["sink"].as_str()
                ),
                (Some("orders"), Some("doris"))
            );
            assert!(
                letter.0["place"].as_str().unwrap().ends_with("in/a.jsonl"),
                "{letter:?}"
            );
            assert_eq!(
                letter.0["refusals"].as_array().unwrap().len(),
                1,
                "the archive takes it: {letter:?}"
            );
            let words = letter.reason();
            assert!(
                words.contains(&format!("poison {number}")),
                "these are not the words of Doris about this row: {words}"
            );
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn very_many_dead_letters_end_epochs_early_and_are_all_there() {
        let source = "file: { path: in/*.jsonl, format: json, validate: true }";
        let pipeline = Pipeline::into_files(source, "interval: 1h", ", stop_after: 1_000_000");
        let others = (0..10_000)
            .map(|number| (number, format!("nonsense {number}").into_bytes()))
            .collect();
        let read = write_orders(&pipeline.project.join("in/a.jsonl"), 10_000, &others).await;
        pipeline.run_to_the_end().await;
        assert_eq!(pipeline.dead_letters().len(), 10_000);
        pipeline.assert_each_record_is_in_one_place(&read).await;
        let epochs = weir(&pipeline.project, &["epochs", "orders", "--json"]);
        let epochs: Value = serde_json::from_str(&epochs).unwrap();
        let decisions = epochs["decisions"].as_array().unwrap();
        let letters: Vec<u64> = decisions
            .iter()
            .map(|decision| decision["dead_letters"].as_u64().unwrap())
            .collect();
        assert!(
            letters.iter().all(|letters| *letters <= 1_000),
            "an epoch ends with a thousand of them: {letters:?}"
        );
        assert_eq!(letters.iter().sum::<u64>(), 10_000);
    }
}
