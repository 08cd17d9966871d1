//! A stop that needs a decision is a question. Each test follows each choice twice in a row, so that
//! the first answer is shown not to cover the second event.

use std::fs;
use std::io::Write as _;
use std::time::{Duration, SystemTime};

use weir_tests::host::{Host, crash_command, says};

use super::job::{JSON, Job, OUT, STOPPED, orders, sorted};

const FOLLOWED: &str = "file: { path: 'in/*', format: json, follow: true, poll: 50ms }";

/// The arguments of the command with which the newest question in a log gets this choice.
fn command<'a>(log: &'a str, choice: &str) -> Vec<&'a str> {
    let is_it = |it: &&str| it.starts_with("weir resolve ") && it.ends_with(choice);
    let command = log.rsplit('`').find(is_it).expect(log);
    command.split(' ').skip(1).chain(["--yes"]).collect()
}

/// Runs into a question with this code, and answers it with the command that its message prints.
async fn answers(job: &Job, code: &str, choice: &str) -> String {
    let log = job.run(STOPPED).await;
    says(&log, &[code]);
    job.weir(&command(&log, choice), 0).await;
    log
}

async fn shows(job: &Job, host: &mut Host, lines: &str) {
    host.runs_until("the records arrive", async || {
        job.lines("out") == sorted(lines)
    })
    .await;
}

fn followed(source: &str) -> Job {
    let job = Job::new(source, OUT, "");
    job.edit("weir.yaml", "interval: 1m", "interval: 100ms");
    job
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_comes_again_is_loaded_only_after_an_answer() {
    for choice in ["read", "skip"] {
        let job = Job::new(JSON, OUT, "");
        let mut expected = orders(1..=3);
        job.write("in/a", &expected);
        job.delivers(&expected).await;
        job.replace("in/a", &expected);
        job.delivers(&expected).await;
        for last in [4, 5] {
            let corrected = orders(1..=2) + &orders(last..=last);
            job.replace("in/a", &corrected);
            answers(&job, "source-replaced", choice).await;
            assert_eq!(job.lines("out"), sorted(&expected));
            if choice == "read" {
                expected += &corrected;
            }
            job.delivers(&expected).await;
            job.delivers(&expected).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_host_with_a_followed_source_stays_up_and_continues_after_the_answer() {
    for choice in ["read", "skip"] {
        let job = followed(FOLLOWED);
        let mut expected = orders(1..=3);
        job.write("in/a", &expected);
        let mut host = Host::start(&job.config, &[]);
        shows(&job, &mut host, &expected).await;
        for round in [4, 5] {
            let corrected = orders(1..=2) + &orders(round..=round);
            job.replace("in/a", &corrected);
            job.project.answer(choice).await;
            if choice == "read" {
                expected += &corrected;
            }
            let more = orders(round * 10..=round * 10);
            job.replace(&format!("in/more-{round}"), &more);
            expected += &more;
            shows(&job, &mut host, &expected).await;
        }
        host.terminate();
        assert_eq!(host.wait().await.code, Some(0));
        assert_eq!(job.lines("out"), sorted(&expected));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_answer_covers_all_files_that_were_lost_together_and_no_later_one() {
    let job = Job::new(JSON, OUT, "lanes: 1");
    let mut expected = String::new();
    for first in [100, 200] {
        let names = ["a", "b"].map(|name| format!("in/{name}{first}"));
        job.write(&names[0], orders(first..=first + 9) + "broken\n");
        job.write(&names[1], orders(first + 50..=first + 59));
        says(&job.run(STOPPED).await, &["source-bad-json"]);
        expected += &orders(first..=first + 9);
        for name in &names {
            fs::remove_file(job.project.join(name)).unwrap();
        }
        // `retry` accepts nothing.
        answers(&job, "source-lost-file", "retry").await;
        let log = answers(&job, "source-lost-file", "skip").await;
        says(&log, &[&names[0], &names[1]]);
        job.delivers(&expected).await;
    }
}

/// Crashes with a pending commit, and then removes the sink's unfinished files, as a cleaning job does.
async fn lose_transaction(job: &Job, name: &str, records: &str) {
    job.write(name, records);
    job.project.crash_at("ledger.decide.after").await;
    for file in fs::read_dir(job.project.join("out")).unwrap().flatten() {
        let name = file.file_name().into_string().unwrap();
        if name.starts_with('.') && name != ".weir-folder" {
            fs::remove_file(file.path()).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forgotten_transaction_is_written_again_only_if_it_is_lost() {
    for choice in ["committed", "lost"] {
        let job = Job::new(JSON, OUT, "lanes: 1");
        for round in 0..2 {
            let records = orders(round * 3 + 1..=round * 3 + 3);
            lose_transaction(&job, &format!("in/{round}"), &records).await;
            if choice == "committed" {
                job.write(&format!("out/by-hand-{round}"), records);
            }
            answers(&job, "transaction-unknown", choice).await;
            job.delivers(&orders(1..=round * 3 + 3)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_lost_transaction_that_cannot_be_read_again_needs_an_answer() {
    let job = Job::new(JSON, OUT, "lanes: 1");
    let mut expected = String::new();
    for first in [100, 200] {
        let name = format!("in/{first}");
        lose_transaction(&job, &name, &orders(first..=first + 2)).await;
        fs::remove_file(job.project.join(&name)).unwrap();
        let kept = orders(first + 50..=first + 52);
        job.write(&format!("{name}-kept"), &kept);
        answers(&job, "transaction-unknown", "lost").await;
        answers(&job, "range-gone", "committed").await;
        expected += &kept;
        job.delivers(&expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_truncation_of_a_half_read_file_needs_an_answer() {
    let job = Job::new(JSON, OUT, "lanes: 1");
    let mut expected = String::new();
    for first in [100, 200] {
        let name = format!("in/{first}");
        job.write(&name, orders(first..=first + 9) + "broken\n");
        says(&job.run(STOPPED).await, &["source-bad-json"]);
        expected += &orders(first..=first + 9);
        job.write(&name, "");
        answers(&job, "source-truncated", "skip").await;
        job.delivers(&expected).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_may_vanish_asks_nothing() {
    let source = JSON.replace("validate", "may_vanish: 'debug-*', validate");
    let job = Job::new(&source, OUT, "");
    job.write("in/debug-1", orders(1..=10) + "broken\n");
    job.run(STOPPED).await;
    fs::remove_file(job.project.join("in/debug-1")).unwrap();
    job.delivers(&orders(1..=10)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_ledger_or_a_new_name_loads_nothing_twice_without_an_answer() {
    for loses_ledger in [true, false] {
        let job = Job::new(JSON, OUT, "");
        job.write("in/a", orders(1..=3));
        job.delivers(&orders(1..=3)).await;
        for (copies, old, new) in [(2, "p: {", "q: {"), (3, "q: {", "r: {")] {
            if loses_ledger {
                job.project.remove_ledger();
            } else {
                job.edit("weir.yaml", old, new);
            }
            answers(&job, "earlier-run", "retry").await;
            answers(&job, "earlier-run", "load").await;
            assert_eq!(job.lines("out").len(), 3 * (copies - 1));
            job.delivers(&orders(1..=3).repeat(copies)).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_archive_in_a_followed_folder_is_read_or_skipped_as_answered() {
    for choice in ["read", "skip"] {
        let job = followed(FOLLOWED);
        let mut expected = String::new();
        let mut host = Host::start(&job.config, &[]);
        for id in [1, 2] {
            let live = orders(id..=id);
            job.replace(&format!("in/live-{id}"), &live);
            expected += &live;
            shows(&job, &mut host, &expected).await;
            let old = orders(id * 10..=id * 10 + 1);
            let file = fs::File::create(job.project.join("archive")).unwrap();
            let mut gzip = flate2::write::GzEncoder::new(file, Default::default());
            gzip.write_all(old.as_bytes()).unwrap();
            let long_ago = SystemTime::UNIX_EPOCH + Duration::from_secs(id.into());
            gzip.finish().unwrap().set_modified(long_ago).unwrap();
            let name = job.project.join(&format!("in/old-{id}.gz"));
            fs::rename(job.project.join("archive"), name).unwrap();
            job.project.answer(choice).await;
            if choice == "read" {
                expected += &old;
            }
        }
        job.replace("in/last", orders(99..=99));
        shows(&job, &mut host, &(expected + &orders(99..=99))).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_line_that_has_grown_is_read_or_skipped_as_answered() {
    for choice in ["read", "skip"] {
        let job = Job::new("file: { path: 'in/*' }", OUT, "");
        let mut text = "a".to_owned();
        let mut expected = "a\n".to_owned();
        job.write("in/a", &text);
        job.delivers(&expected).await;
        for (rest, next) in [("b", "c"), ("d", "e")] {
            text += &format!("{rest}\n{next}");
            job.write("in/a", &text);
            answers(&job, "source-changed", choice).await;
            if choice == "read" {
                expected += &format!("{rest}\n");
            }
            expected += &format!("{next}\n");
            job.delivers(&expected).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_show_a_question_and_refuse_an_answer_that_does_not_fit() {
    let job = Job::new(JSON, OUT, "");
    job.write("in/a", orders(1..=3));
    job.delivers(&orders(1..=3)).await;
    says(
        &job.weir(&["resolve", "p"], 0).await.stderr,
        &["no question is open"],
    );
    job.replace("in/a", orders(2..=4));
    let log = job.run(STOPPED).await;
    let skip = command(&log, "skip");
    let id = skip[2];
    let shown = [
        id,
        "source-replaced",
        "--as read",
        "are duplicated",
        "--as skip",
        "stay missing",
    ];
    says(&job.weir(&["resolve", "p"], 0).await.stdout, &shown);
    says(&job.weir(&["status"], 0).await.stderr, &shown);
    for (arguments, exit, words) in [
        (
            ["resolve", "p", id, "--as", "load", "--yes"].as_slice(),
            8,
            "`skip`",
        ),
        (
            &["resolve", "p", "q-1", "--as", "skip", "--yes"],
            8,
            "question-not-open",
        ),
        (&["resolve", "p", id, "--as", "skip"], 2, "stay missing"),
        (&["rewrite", "p", id, "--yes"], 2, "--as rewrite"),
        (&["rekey", "p", id], 2, "--as new-key"),
    ] {
        says(&job.weir(arguments, exit).await.stderr, &[words]);
    }
    job.project.crash_at("ledger.question.before").await;
    job.project.crash_at("ledger.question.after:2").await;
    crash_command(&job.config, &skip, "ledger.question.before").await;
    job.run(STOPPED).await;
    crash_command(&job.config, &skip, "ledger.question.after").await;
    // The same answer may be repeated, but it cannot be changed.
    job.weir(&skip, 0).await;
    job.weir(&command(&log, "read"), 8).await;
    job.delivers(&orders(1..=3)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_may_be_misread_stops_until_its_layout_is_written_out() {
    for (format, text, code, key, rows) in [
        (
            "tsv",
            "id\tt\n1\t\"a\n2\tb\n3\tc\"\n",
            "source-csv-quote",
            "quote: none",
            3,
        ),
        ("csv", "1,a\n2,b\n", "source-csv-header", "header: false", 2),
        (
            "csv",
            "2025,2026\n7,8\n",
            "source-csv-header",
            "header: true",
            1,
        ),
    ] {
        let job = Job::new(
            &format!("file: {{ path: 'in/*', format: {format} }}"),
            OUT,
            "",
        );
        job.write("in/a", text);
        says(&job.run(STOPPED).await, &[code, key]);
        assert!(job.lines("out").is_empty());
        job.edit("weir.yaml", "format:", &format!("{key}, format:"));
        job.run(0).await;
        assert_eq!(job.lines("out").len(), rows);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_followed_file_without_its_last_line_feed_is_a_blocked_split() {
    let job = followed("file: { path: 'in/*', follow: true, poll: 50ms }");
    job.write("in/a", "1\n2");
    let mut host = Host::start(&job.config, &[]);
    let is_blocked = async || {
        let status = weir_tests::host::weir(&job.config, &["status"]).await;
        status.stderr.contains("has no line feed")
    };
    host.runs_until("the status shows the file", is_blocked)
        .await;
    let file = fs::File::options()
        .append(true)
        .open(job.project.join("in/a"));
    file.unwrap().write_all(b"\n").unwrap();
    shows(&job, &mut host, "1\n2").await;
    host.runs_until("the file is free", async || !is_blocked().await)
        .await;
}
