//! Begin, invoke and precommit.

use doris_emulator::{ColumnType, Fault, FaultName, TableSpec, TransactionState, User};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use weir_protocol::Fault as AtFault;
use weir_protocol::Verdict;
use weir_records::codes;
use weir_tests::batches::{bare, csv, json_lines, rows};
use weir_tests::rig::{Rig, Target as _};

use crate::doris_plugin::target::{DB, DIALECTS, Doris, PATIENCE, TABLE, lines, orders};

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_is_invisible_until_it_is_committed() {
    let mut rig = Rig::new(Doris::new()).await;
    let mut writer = rig.writer().await;
    let mut shown = Vec::new();
    for epoch in 0..3 {
        let records = orders(epoch * 100..(epoch + 1) * 100);
        writer = rig
            .send_by(writer, &[lines(&records[..60]), lines(&records[60..])])
            .await
            .unwrap();
        assert_eq!(rig.prepared.records, Some(100));
        assert_eq!(rig.state().unwrap().state, TransactionState::Precommitted);
        assert_eq!(rig.visible(), shown);
        assert_eq!(rig.commit().await, Verdict::Committed);
        rig.next_epoch();
        shown.extend(records);
        assert_eq!(rig.visible(), shown);
    }
    rig.assert_clean();
}

/// Only a large batch takes the path with vector instructions.
#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_key_and_a_second_object_are_found_among_flat_lines() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.config["unknown_fields"] = json!("reject");
    let mut open = rig.begin().await.unwrap();
    let wrong = [
        r#"{"id":1,"nota":"a"}"#,
        r#"{"it":1,"note":"a"}"#,
        r#"{"id":1,"note":"a","b":2}"#,
        r#"{"id":1,"note":"a"}{}"#,
    ];
    for (index, line) in (0..64).zip(wrong.iter().cycle()) {
        let mut records = vec![r#"{"id":17,"note":"a"}"#.to_owned(); 1000];
        records[index] = line.to_string();
        let rejections = open.invoke(&lines(&records)).await.unwrap();
        assert_eq!(
            Vec::from_iter(rejections.iter().map(|rejection| rejection.index as usize)),
            [index],
            "{line}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_body_goes_out_while_records_arrive() {
    let mut rig = Rig::new(Doris::new()).await;
    let mut open = rig.begin().await.unwrap();
    let mut sent = 0;
    for batch in 0..5 {
        let records = orders(batch * 1_000..(batch + 1) * 1_000);
        sent += records
            .iter()
            .map(|record| record.len() as u64 + 1)
            .sum::<u64>();
        open.invoke(&lines(&records)).await.unwrap();
        rig.doris.wait_for("body_bytes", sent, PATIENCE).unwrap();
    }
    rig.precommit(open).await;
    assert_eq!(rig.prepared.records, Some(5_000));
}

/// Memory of this process, which holds engine and emulator.
fn resident_bytes() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status
        .lines()
        .find(|line| line.starts_with("VmRSS:"))
        .unwrap();
    line.split_whitespace()
        .nth(1)
        .unwrap()
        .parse::<u64>()
        .unwrap()
        * 1024
}

fn notes(rig: &Rig<Doris>) -> Vec<Value> {
    let note = |row: &String| row.parse::<Value>().unwrap()["note"].take();
    rig.visible().iter().map(note).collect()
}

/// A rig whose user may only load, so that Doris gets the records unchecked.
async fn unchecked() -> Rig<Doris> {
    let mut rig = Rig::new(Doris::new()).await;
    let user = User {
        name: "loader".into(),
        password: String::new(),
        may_load: true,
        may_select: false,
    };
    rig.doris.add_user(&user).unwrap();
    let settings = json!({ "enable_all_http_auth": true });
    rig.doris.change_settings(&settings).unwrap();
    rig.config["user"] = json!(user.name);
    rig.config["unchecked"] = json!(true);
    rig
}

#[tokio::test(flavor = "multi_thread")]
async fn csv_fields_go_to_the_columns_of_the_header() {
    let mut rig = Rig::new(Doris::new()).await;
    let writer = rig
        .try_writer(csv(&["note", "id"]), json!({}))
        .await
        .unwrap();
    rig.send_by(
        writer,
        &[rows(&["plain,1", "\\N,2"]), bare(&["\"two\nlines\",3"])],
    )
    .await
    .unwrap();
    rig.commit().await;
    assert_eq!(
        notes(&rig),
        [json!("plain"), json!(null), json!("two\nlines")]
    );
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn unchecked_csv_values_are_the_same_in_all_versions() {
    let records = [
        r#""in, quotes",1"#,
        r#""say ""hi"", he said",2"#,
        "\"two\r\nlines\",3",
        r"C:\new\,4",
        r#""C:\",5"#,
        r#"5" nail,6"#,
        ",7",
    ];
    // As the emulator shows them: by RFC 4180.
    let shown = [
        records[0],
        records[1],
        records[2],
        records[3],
        r"C:\,5",
        r#""5"" nail",6"#,
        ",7",
    ];
    for dialect in DIALECTS {
        let mut rig = unchecked().await;
        rig.doris
            .change_settings(&json!({ "dialect": dialect }))
            .unwrap();
        let writer = rig
            .try_writer(csv(&["note", "id"]), json!({}))
            .await
            .unwrap();
        rig.send_by(writer, &[rows(&records)]).await.unwrap();
        rig.commit().await;
        assert_eq!(rig.visible(), shown, "{dialect}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unchecked_csv_values_that_would_arrive_changed_are_rejected() {
    let mut rig = unchecked().await;
    let mut open = rig
        .try_writer(csv(&["note", "id"]), json!({}))
        .await
        .unwrap()
        .begin(rig.transaction())
        .await
        .unwrap();
    let batch = rows(&[
        "a,1",
        "a\u{1f}b,2",
        "\"a\nb\",3",
        "\"a\u{1e}b\",4",
        "\"\\N\",5",
        "b,6",
    ]);
    let rejections = open.invoke(&batch).await.unwrap();
    assert_eq!(
        rejections
            .iter()
            .map(|rejection| rejection.index)
            .collect::<Vec<_>>(),
        [1, 3, 4]
    );
    assert!(
        rejections[0].reason.contains("0x1f"),
        "{}",
        rejections[0].reason
    );
    rig.precommit(open).await;
    assert_eq!(rig.prepared.records, Some(3));
    rig.commit().await;
    assert_eq!(rig.visible(), ["a,1", "\"a\nb\",3", "b,6"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn csv_of_ones_own_is_taken_apart_by_doris_as_the_config_says() {
    let mut rig = Rig::new(Doris::new()).await;
    let headers = json!({ "load_headers": { "column_separator": ";", "escape": "\\" }, "columns": "note,id", "unchecked": true });
    let writer = rig.try_writer(csv(&["note;id"]), headers).await.unwrap();
    let records = [r#""a;\"b\"";1"#.to_owned(), "c,d;2".to_owned()];
    rig.send_by(writer, &[lines(&records)]).await.unwrap();
    rig.commit().await;
    assert_eq!(rig.visible(), [r#""a;""b""",1"#, r#""c,d",2"#]);
}

#[tokio::test(flavor = "multi_thread")]
async fn bare_json_becomes_lines_and_what_cannot_be_a_row_is_rejected() {
    let mut rig = unchecked().await;
    let mut open = rig.begin().await.unwrap();
    let rejections = open
        .invoke(&bare(&["{\"id\":\n1}", "", "{\"id\":2}"]))
        .await
        .unwrap();
    assert_eq!(
        rejections
            .iter()
            .map(|rejection| rejection.index)
            .collect::<Vec<_>>(),
        [1]
    );
    rig.precommit(open).await;
    assert_eq!(rig.prepared.records, Some(2));
    rig.commit().await;
    assert_eq!(rig.visible(), ["{\"id\": 1}", "{\"id\":2}"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_do_not_fit_are_bad_data_in_doriss_words() {
    let mut rig = unchecked().await;
    let records = [r#"{"id":1}"#.to_owned(), r#"{"id":"seventeen"}"#.to_owned()];
    let error = rig.send(&[lines(&records)]).await.err().unwrap();
    assert_eq!(
        (error.code(), error.target_code()),
        (codes::PLUGIN_BAD_DATA, Some("Fail")),
        "{error}"
    );
    assert!(
        error.message().contains("too many filtered rows") && error.message().contains("seventeen"),
        "{error}"
    );
    rig.try_abort().await.unwrap();
    assert_eq!(rig.visible(), [""; 0]);
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn many_rows_that_do_not_fit_are_bad_data_too() {
    // Doris stops reading at the 52nd and says so when the body is over, in words that do not
    // always tell why.
    for dialect in DIALECTS {
        let rig = unchecked().await;
        rig.doris
            .change_settings(&json!({ "dialect": dialect }))
            .unwrap();
        let mut open = rig.begin().await.unwrap();
        let records = vec![r#"{"id":"seventeen"}"#.to_owned(); 60];
        let bytes = records.concat().len() + records.len();
        for batch in 1..=2 {
            open.invoke(&lines(&records)).await.unwrap();
            rig.doris
                .wait_for("body_bytes", batch * bytes as u64, PATIENCE)
                .unwrap();
        }
        let error = open.precommit().await.err().unwrap();
        assert_eq!(error.code(), codes::PLUGIN_BAD_DATA, "{dialect}: {error}");
        assert!(error.message().contains("cancelled"), "{dialect}: {error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_that_does_not_fit_is_bad_data_however_long_it_is() {
    // The newest versions put the whole row into their reply.
    let mut rig = unchecked().await;
    let record = format!(
        r#"{{"id":"seventeen","note":"{}"}}"#,
        r#"\"x"#.repeat(100_000)
    );
    let error = rig.send(&[lines(&[record])]).await.err().unwrap();
    assert_eq!(
        (error.code(), error.target_code()),
        (codes::PLUGIN_BAD_DATA, Some("Fail")),
        "{error}"
    );
    assert!(
        error.message().contains("too many filtered rows"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_of_a_partition_that_takes_no_loads_are_bad_data() {
    let mut rig = Rig::new(Doris::new()).await;
    let table = TableSpec::any(DB, "years")
        .column("id", ColumnType::Bigint)
        .column("year", ColumnType::Int)
        .immutable("year", "2023");
    rig.doris.create_table(&table).unwrap();
    let records = [2023, 2024].map(|year| format!(r#"{{"id":1,"year":{year}}}"#));
    let error = rig
        .send_by(
            rig.writer_with(json!({ "table": "years" })).await,
            &[lines(&records)],
        )
        .await
        .err()
        .unwrap();
    assert_eq!(error.code(), codes::PLUGIN_BAD_DATA, "{error}");
    assert!(error.message().contains("skipped 1 of 2 rows"), "{error}");
    rig.try_abort().await.unwrap();
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_may_be_open_for_as_long_as_it_is_kept_afterwards() {
    let mut rig = Rig::new(Doris::new()).await;
    let mut open = rig.begin().await.unwrap();
    for batch in 0..3 {
        open.invoke(&lines(&orders(batch * 10..(batch + 1) * 10)))
            .await
            .unwrap();
        rig.doris.wait_for("loads_begun", 1, PATIENCE).unwrap();
        rig.doris
            .advance_clock(Duration::from_secs(18 * 60))
            .unwrap();
    }
    rig.precommit(open).await;
    assert_eq!(rig.prepared.records, Some(30));
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_that_get_lost_on_the_way_are_noticed() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.doris
        .arm(&Fault {
            param: "1".into(),
            ..Fault::new(FaultName::LoadLoseRows)
        })
        .unwrap();
    let error = rig.send(&[lines(&orders(0..10))]).await.err().unwrap();
    assert_eq!(error.code(), codes::PLUGIN_BAD_DATA, "{error}");
    assert!(
        error
            .message()
            .contains("the sink sent 10 records, but Doris counted 9 rows"),
        "{error}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_label_that_doris_knows_is_a_conflict() {
    for finish in [true, false] {
        let mut rig = Rig::new(Doris::new()).await;
        let open = rig.begin().await.unwrap();
        // Prepared, or still under way: either way the label is taken.
        let open = if finish {
            drop(open.precommit().await.unwrap());
            None
        } else {
            Some(open)
        };
        let error = rig.send(&[lines(&orders(0..10))]).await.err().unwrap();
        assert_eq!(error.code(), codes::PLUGIN_CONFLICT, "{error}");
        drop(open);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refusal_before_the_body_keeps_doriss_words() {
    for (words, code) in [
        (
            "[ANALYSIS_ERROR]TStatus: errCode = 2, detailMessage = current running txns on db \
             10006 is 1000, larger than limit 1000",
            codes::PLUGIN_UNAVAILABLE,
        ),
        (
            "[NOT_IMPLEMENTED_ERROR]stream load 2pc is unsupported for mow table",
            codes::PLUGIN_REFUSED,
        ),
        (
            "[ANALYSIS_ERROR]TStatus: errCode = 2, detailMessage = unknown database, database=x",
            codes::PLUGIN_REFUSED,
        ),
    ] {
        let rig = Rig::new(Doris::new()).await;
        rig.doris
            .arm(&Fault {
                param: words.into(),
                ..Fault::new(FaultName::LoadFailAtBegin)
            })
            .unwrap();
        let error = rig.begin().await.err().unwrap();
        assert_eq!(error.code(), code, "{error}");
        assert!(error.message().contains(words), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_that_breaks_off_leaves_nothing() {
    for fault in [
        Fault::new(FaultName::LoadDropAfterBegin),
        Fault {
            param: "leave-prepare".into(),
            ..Fault::new(FaultName::LoadDropAfterBegin)
        },
        Fault {
            param: "1000".into(),
            ..Fault::new(FaultName::LoadDropMidBody)
        },
        Fault::new(FaultName::LoadDropAfterBody),
        Fault {
            param: "leave-prepare".into(),
            ..Fault::new(FaultName::LoadDropAfterBody)
        },
        Fault::new(FaultName::LoadDropAfterPrecommit),
        Fault::new(FaultName::LoadFailAfterPrecommit),
        Fault {
            param: "[E-235]too many versions".into(),
            ..Fault::new(FaultName::LoadFail)
        },
    ] {
        let mut rig = Rig::new(Doris::new()).await;
        rig.doris.arm(&fault).unwrap();
        let error = rig
            .send(&[lines(&orders(0..200)), lines(&orders(200..400))])
            .await
            .err()
            .unwrap();
        assert_eq!(
            error.code(),
            codes::PLUGIN_UNAVAILABLE,
            "{}: {error}",
            fault.name
        );
        rig.try_abort().await.unwrap();
        assert_eq!(rig.visible(), [""; 0], "{}", fault.name);
        rig.assert_clean();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_that_goes_away_never_looks_finished() {
    let rig = Rig::new(Doris::new()).await;
    let mut open = rig.begin().await.unwrap();
    open.invoke(&lines(&orders(0..100))).await.unwrap();
    rig.doris.wait_for("loads_begun", 1, PATIENCE).unwrap();
    open.close().await.unwrap();
    rig.doris.wait_for("bodies_broken", 1, PATIENCE).unwrap();
    rig.doris.wait_for("loads_failed", 1, PATIENCE).unwrap();
    assert_eq!(rig.state().unwrap().state, TransactionState::Aborted);
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_target_that_does_not_read_ends_the_call_before_the_host_does() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.limits.call = Duration::from_secs(10);
    rig.doris
        .arm(&Fault::new(FaultName::LoadStallBody).delay(PATIENCE))
        .unwrap();
    let big = vec![format!(r#"{{"id":1,"note":"{}"}}"#, "x".repeat(1_000)); 1_000];
    let mut open = rig.begin().await.unwrap();
    let batch = lines(&big);
    let since = Instant::now();
    let error = loop {
        if let Err(error) = open.invoke(&batch).await {
            break error;
        }
        assert!(since.elapsed() < PATIENCE, "nothing ever blocks");
    };
    assert_eq!(
        (error.code(), error.fault()),
        (codes::PLUGIN_UNAVAILABLE, AtFault::Target),
        "{error}"
    );
    open.close().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_load_that_begins_after_its_sender_is_gone_is_swept_later() {
    let mut rig = Rig::new(Doris::new()).await;
    rig.doris.arm(&Fault::new(FaultName::LoadHold)).unwrap();
    rig.limits.call = Duration::from_secs(10);
    let error = rig.send(&[lines(&orders(0..10))]).await.err().unwrap();
    assert_eq!(error.code(), codes::PLUGIN_UNAVAILABLE, "{error}");
    // The first pass finds nothing, since nothing has begun.
    rig.try_abort().await.unwrap();
    rig.doris.release(None).unwrap();
    rig.doris
        .wait_for("loads_precommitted", 1, PATIENCE)
        .unwrap();
    assert_eq!(rig.state().unwrap().state, TransactionState::Precommitted);
    // The pass after the settle time does.
    rig.try_abort().await.unwrap();
    assert_eq!(rig.state().unwrap().state, TransactionState::Aborted);
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn loads_of_small_epochs_reuse_one_writer() {
    let mut rig = Rig::new(Doris::new()).await;
    let mut writer = rig.writer().await;
    for epoch in 0..30 {
        writer = rig
            .send_by(writer, &[lines(&orders(epoch..epoch + 1))])
            .await
            .unwrap();
        assert_eq!(rig.commit().await, Verdict::Committed);
        rig.next_epoch();
    }
    assert_eq!(rig.visible(), orders(0..30));
    let counts = rig.doris.table_counts(DB, TABLE).unwrap();
    assert_eq!((counts.rows, counts.loads), (30, 30));
    writer.close().await.unwrap();
    rig.assert_clean();
}

#[tokio::test(flavor = "multi_thread")]
async fn an_epoch_without_rows_can_be_prepared_and_committed() {
    let mut rig = Rig::new(Doris::new()).await;
    let writer = rig.try_writer(json_lines(), json!({})).await.unwrap();
    rig.send_by(writer, &[]).await.unwrap();
    assert_eq!(rig.prepared.records, Some(0));
    assert_eq!(rig.commit().await, Verdict::Committed);
}

mod on_release_build {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn memory_does_not_grow_with_the_epoch() {
        const BATCHES: u64 = 384;
        let mut rig = Rig::new(Doris::with(|options| options.discard = true)).await;
        // Far less than the epoch, so that the plugin would trap if it kept it.
        rig.limits.memory_bytes = 16 << 20;
        let record = format!(r#"{{"id":1,"note":"{}"}}"#, "x".repeat(1_000));
        let batch = lines(&vec![record.clone(); (1 << 20) / (record.len() + 1)]);
        let mut open = rig.begin().await.unwrap();
        let mut after_warm_up = 0;
        for sent in 0..BATCHES {
            open.invoke(&batch).await.unwrap();
            if sent == 64 {
                after_warm_up = resident_bytes();
            }
        }
        let grown = resident_bytes().saturating_sub(after_warm_up);
        rig.precommit(open).await;
        assert_eq!(rig.prepared.records, Some(BATCHES * u64::from(batch.count)));
        assert!(
            grown < 64 << 20,
            "{} MiB more for {} MiB of records",
            grown >> 20,
            BATCHES - 64
        );
    }
}
