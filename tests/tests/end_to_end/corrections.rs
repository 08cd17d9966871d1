//! A user corrects a file at which a run has stopped.

use std::io::Write as _;

use flate2::write::GzEncoder;
use weir_tests::host::says;

use super::job::{JSON, Job, OUT, STOPPED, orders};

/// Record 45 is bad, so at least 30 are delivered.
async fn stopped(more: &str) -> Job {
    let job = Job::new(JSON, OUT, more);
    job.write(
        "in/a",
        orders(1..=45) + "{\"id\":a bad value}\n" + &orders(47..=60),
    );
    says(&job.run(STOPPED).await, &["source-bad-json"]);
    assert!(job.lines("out").len() >= 30);
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn it_goes_on_whatever_its_new_length_and_inode() {
    let long = format!("{{\"id\":46,\"note\":\"{}\"}}\n", "x".repeat(500));
    for (in_place, rest) in [
        (true, orders(46..=60)),
        (false, orders(47..=60)),
        (true, String::new()),
        (false, long + &orders(47..=70)),
    ] {
        let (job, text) = (stopped("").await, orders(1..=45) + &rest);
        if in_place {
            job.write("in/a", &text)
        } else {
            job.replace("in/a", &text)
        }
        job.delivers(&text).await;
        job.delivers(&text).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_after_the_correction_doubles_nothing() {
    for point in [
        "ledger.decide.before",
        "ledger.decide.after",
        "ledger.decide.after:2",
        "sink.commit.before",
    ] {
        let job = stopped("").await;
        job.edit("in/a", "a bad value", "46");
        job.project.crash_at(point).await;
        job.edit("in/a", "\"id\":60", "\"id\":6000");
        job.delivers(&job.read("in/a")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_of_a_delivered_record_stops_until_it_is_undone() {
    // Far from the beginning and from the position, so that no sample sees it.
    for (fixed, code) in [
        ("46", "source-lost-file"),
        ("46000000000", "source-truncated"),
    ] {
        let job = Job::new(JSON, OUT, "");
        job.write(
            "in/a",
            orders(1..=400) + "{\"id\":a bad value}\n" + &orders(402..=500),
        );
        job.run(STOPPED).await;
        let delivered = job.lines("out");
        job.write(
            "in/a",
            job.read("in/a")
                .replace(":222}", ":999}")
                .replace("a bad value", fixed),
        );
        if code == "source-lost-file" {
            job.edit("in/a", ":399}", ":39}");
        }
        says(
            &job.run(STOPPED).await,
            &[code, "records that Weir has delivered", "Undo that change"],
        );
        assert_eq!(job.lines("out"), delivered);
        job.edit("in/a", ":999}", ":222}");
        if code == "source-lost-file" {
            job.replace("in/a", orders(1..=500));
        }
        job.delivers(&job.read("in/a")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn sed_over_a_folder_leaves_the_delivered_files_alone() {
    let job = Job::new(JSON, OUT, "");
    let texts = [
        ("in/a", orders(1..=40)),
        ("in/b", orders(41..=75) + "bad\n"),
        ("in/c", orders(76..=80) + "bad\n"),
    ];
    texts.iter().for_each(|(name, text)| job.write(name, text));
    job.run(STOPPED).await;
    texts
        .iter()
        .for_each(|(name, text)| job.replace(name, text.replace("bad\n", "")));
    job.delivers(&orders(1..=80)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_compressed_file_goes_on() {
    let packed = |text: &str| {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.finish().unwrap()
    };
    let job = Job::new(JSON, OUT, "");
    job.write(
        "in/a.gz",
        packed(&(orders(1..=45) + "bad\n" + &orders(46..=60))),
    );
    job.run(STOPPED).await;
    job.replace("in/a.gz", packed(&orders(1..=60)));
    job.delivers(&orders(1..=60)).await;
    job.delivers(&orders(1..=60)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn behind_steps_it_goes_on_and_a_rewind_finds_the_older_position() {
    let job = Job::new(
        "file: { path: 'in/*', max_record_bytes: 100 }",
        OUT,
        "steps: [{ plugin: words-rust }]",
    );
    let lines = |from, to| String::from_iter((from..=to).map(|n| format!("a{n} b{n}\n")));
    job.write(
        "in/a",
        lines(1, 45) + &"x".repeat(200) + "\n" + &lines(46, 60),
    );
    job.run(STOPPED).await;
    job.replace("in/a", lines(1, 60));
    job.run(0).await;
    let all = job.lines("out");
    assert_eq!(
        (all.len(), all.windows(2).any(|pair| pair[0] == pair[1])),
        (120, false)
    );
    let first = job.project.epochs("p")[0]["epoch"].to_string();
    let doubled = job
        .weir(&["rewind", "p", "--to", &first, "--yes", "--json"], 0)
        .await
        .json()["doubled"]["out"]
        .as_u64()
        .unwrap();
    job.run(0).await;
    assert_eq!(job.lines("out").len() as u64, 120 + doubled);
}
