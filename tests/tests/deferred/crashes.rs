//! Hosts that crash or freeze while their spools stay, and spools that have no room.

use std::fs;

use weir_tests::disk::SmallDisk;
use weir_tests::host::{Host, eventually};
use weir_tests::soak::size;
use weir_tests::sqlite_locks;
use weir_tests::webhook::Reply;

use super::fixture::{Keys, PARTS, Pipeline, RECORDS, REPAIR, USUAL, record};

#[tokio::test(flavor = "multi_thread")]
async fn no_record_is_sent_before_its_decision() {
    for (pass, decided_epochs) in [(1, 0), (2, 1)] {
        let pipeline = Pipeline::with_files(Keys {
            checkpoint: "interval: 1h, records: 20",
            ..USUAL
        });
        pipeline
            .project
            .crash_at(&format!("ledger.decide.before:{pass}"))
            .await;
        let epochs = pipeline.project.epochs("orders");
        let decided: u64 = epochs
            .iter()
            .map(|epoch| epoch["records"].as_u64().unwrap())
            .sum();
        assert!(
            epochs.len() == decided_epochs
                && decided < RECORDS
                && !pipeline.files("spool").is_empty(),
            "{epochs:?}"
        );
        let sent: String = pipeline
            .webhook
            .requests()
            .iter()
            .map(|request| request.text())
            .collect();
        assert!(
            (decided..RECORDS).all(|id| !sent.contains(&record(id))),
            "{decided} records are decided, and these were sent:\n{sent}"
        );
        pipeline.finish().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_crash_around_any_send_repeats_at_most_one_part_and_needs_no_source() {
    let each_send = (1..=PARTS)
        .flat_map(|pass| ["before", "after"].map(|side| format!("sink.send.{side}:{pass}")));
    let some_sends = ["sink.send.before:1", "sink.send.after:3"].map(str::to_owned);
    let after_the_last = ["sink.commit.after", "ledger.confirm.after"].map(str::to_owned);
    for point in size::<Vec<String>>(some_sends.into(), each_send.collect())
        .into_iter()
        .chain(after_the_last)
    {
        let pipeline = Pipeline::with_files(USUAL);
        pipeline.project.crash_at(&point).await;
        assert_eq!(pipeline.files("spool").len(), 1, "{point}");
        fs::remove_dir_all(pipeline.project.join("in")).unwrap();
        pipeline.project.folder("in");
        pipeline.configure(Keys {
            source: "file: { path: in/*, format: json, follow: true }",
            ..USUAL
        });

        let mut host = Host::start(&pipeline.config, &[]);
        host.runs_until("the spool is sent and removed", async || {
            pipeline.files("spool").is_empty()
        })
        .await;
        host.terminate();
        let end = host.wait().await;
        assert!(
            end.code == Some(0) && !end.log.contains(REPAIR),
            "{point}: {}",
            end.log
        );
        pipeline.assert_done();
        assert_eq!(
            pipeline.repeats(),
            usize::from(point.starts_with("sink.send.after")),
            "{point}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_torn_or_foreign_mark_skips_no_part() {
    let other = Pipeline::with_files(USUAL);
    other
        .project
        .crash_at(&format!("sink.send.before:{PARTS}"))
        .await;
    let foreign = fs::read(&other.files("mark")[0]).unwrap();
    for harm in ["cut", "half new", "foreign"] {
        let pipeline = Pipeline::with_files(USUAL);
        pipeline.project.crash_at("sink.send.before:3").await;
        let file = pipeline.files("mark").remove(0);
        let (own, half) = (fs::read(&file).unwrap(), foreign.len() / 2);
        let mark = match harm {
            "cut" => own[..half].to_vec(),
            "half new" => [&foreign[..half], &own[half..]].concat(),
            _ => foreign.clone(),
        };
        fs::write(file, mark).unwrap();
        let log = pipeline.finish().await;
        assert_eq!(
            (pipeline.repeats(), log.contains(REPAIR)),
            (2, false),
            "{harm}: {log}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_frozen_host_that_wakes_after_a_takeover_starts_no_further_send() {
    let pipeline = Pipeline::with_files(Keys {
        head: "lease: { period: 2s }",
        ..USUAL
    });
    let Pipeline {
        webhook,
        config,
        project,
        ..
    } = &pipeline;
    webhook.reply(|number, _| {
        if number < 3 {
            Reply::Accept
        } else {
            Reply::Hold
        }
    });
    let mut first = Host::start_as("first", config, &[], &[]);
    first
        .runs_until("its third request waits", async || {
            webhook.requests().len() >= 3
        })
        .await;
    eventually("it is frozen without a lock of the ledger", async || {
        first.freeze().await;
        let is_locked = sqlite_locks::any(&project.join("weir.db"));
        if is_locked {
            first.wake();
        }
        !is_locked
    })
    .await;

    webhook.accept();
    let mut second = Host::start_as("second", config, &[], &[]);
    second.says("taking over").await;
    eventually(
        "the second host has sent and removed the spool",
        async || pipeline.files("spool").is_empty(),
    )
    .await;
    let before = webhook.requests().len();
    // The first host gets its answer, and still holds the rest of the spool.
    webhook.release();
    first.wake();
    let end = first.wait().await;
    assert_eq!(
        (end.code, webhook.requests().len()),
        (Some(4), before),
        "{}",
        end.log
    );
    second.kill().await;
    webhook.assert_exactly_once(&pipeline.read);
}

mod on_own_disks {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn a_full_disk_of_spools_stalls_the_pipeline_until_there_is_room() {
        let pipeline = Pipeline::with_files(USUAL);
        // Shows where the spools are.
        pipeline.project.crash_at("ledger.decide.before").await;
        let disk = SmallDisk::mount(pipeline.files("spool")[0].parent().unwrap(), 1 << 20);
        disk.fill();
        let host = Host::start(&pipeline.config, &[]);
        host.says("No space left").await;
        assert_eq!(
            (
                pipeline.project.epochs("orders").len(),
                pipeline.webhook.requests().len()
            ),
            (0, 0)
        );

        disk.make_room();
        let end = host.wait().await;
        assert!(
            end.code == Some(0) && end.log.contains("spool"),
            "{}",
            end.log
        );
        pipeline.assert_done();
    }
}
