//! When a roll happens, and which files it makes.

use serde_json::json;

use super::memory::{Memory, Plan};
use super::rig::*;
use super::*;

const TEN_MINUTES: &str = r#"{"directory":"/out","prefix":"o","roll_interval":"10m"}"#;

fn committed() -> Memory {
    let folder = Memory::new();
    commit(TEN_MINUTES, &folder, "a", &["1"]);
    folder
}

#[test]
fn committed_epochs_appear_in_order_in_one_file_when_the_oldest_is_due() {
    let folder = Memory::new();
    let tick = || committer(TEN_MINUTES, &folder).tick(false).unwrap();
    assert_eq!(tick(), Some(10 * MINUTE_MS));
    commit(TEN_MINUTES, &folder, "g-e9-l0", &["1"]);
    pass(9);
    commit(TEN_MINUTES, &folder, "g-e10-l1", &["2"]);
    stage(TEN_MINUTES, &folder, "g-e11-l0", &["3"]).unwrap();
    assert_eq!((tick(), shown(&folder).len()), (Some(MINUTE_MS), 0));
    pass(1);
    assert_eq!(tick(), Some(10 * MINUTE_MS));
    assert_eq!(shown(&folder), ["o-g-e9-l0.jsonl: 1\n2\n"]);
    assert_eq!(leftovers(&folder), [".g-e11-l0.stage"]);
}

#[test]
fn a_csv_file_has_one_header_and_other_columns_get_another_file() {
    for (compression, suffix) in [("none", ""), ("gzip", ".gz"), ("zstd", ".zst")] {
        let folder = Memory::new();
        let config =
            config(json!({ "prefix": "{k}/o", "compression": compression, "roll_interval": "1m" }));
        for (label, column, row) in [
            ("a", "v", "x,1"),
            ("b", "v", "y,2"),
            ("c", "v", "x,3"),
            ("d", "w", "x,4"),
        ] {
            let writer = open_with(
                Config::parse(&config).unwrap(),
                Format::Csv,
                &["k".into(), column.into()],
                Role::Writer,
                folder.clone(),
                instance(),
            );
            committer(&config, &folder)
                .commit(label, &write(writer.unwrap(), label, &[row]).unwrap())
                .unwrap();
        }
        committer(&config, &folder).tick(true).unwrap();
        assert_eq!(
            shown(&folder),
            [
                "x/o-a.csv*: k,v\nx,1\nx,3\n",
                "x/o-d.csv*: k,w\nx,4\n",
                "y/o-b.csv*: k,v\ny,2\n"
            ]
            .map(|file| file.replace('*', suffix))
        );
    }
}

#[test]
fn roll_bytes_splits_a_roll() {
    let folder = Memory::new();
    let config = config(json!({ "roll_bytes": 4, "roll_interval": "1m" }));
    ["1", "2", "3"]
        .iter()
        .for_each(|text| commit(&config, &folder, text, &[text]));
    committer(&config, &folder).tick(true).unwrap();
    assert_eq!(
        shown(&folder),
        ["orders-1.00000.jsonl: 1\n2\n", "orders-3.00001.jsonl: 3\n"]
    );
}

#[test]
fn a_removed_or_shorter_interval_or_a_clock_that_was_set_back_leaves_nothing_hidden() {
    for (config, minutes, next) in [
        (PLAIN, 0, None),
        (&TEN_MINUTES.replace("10m", "1m"), 0, Some(MINUTE_MS)),
        (TEN_MINUTES, -999, Some(10 * MINUTE_MS)),
    ] {
        let folder = committed();
        pass(minutes);
        assert_eq!(committer(config, &folder).tick(false).unwrap(), next);
        assert_eq!(shown(&folder), ["o-a.jsonl: 1\n"]);
    }
}

#[test]
fn the_tick_of_a_plain_sink_takes_one_step_and_ends_the_timer() {
    let folder = Memory::new();
    commit(PLAIN, &folder, "a", &["1"]);
    let process = folder.process(Plan::Live);
    assert_eq!(
        (
            committer(PLAIN, &process).tick(false).unwrap(),
            process.steps()
        ),
        (None, 1)
    );
}

fn committer_as(instance: Instance, folder: &Memory) -> Sink<Memory> {
    open_with(
        Config::parse(PLAIN).unwrap(),
        Format::Json,
        &[],
        Role::Committer,
        folder.clone(),
        instance,
    )
    .unwrap()
}

#[test]
fn the_queue_of_another_sink_is_adopted_only_when_it_is_overdue() {
    let folder = committed();
    let mut other = committer_as(
        Instance {
            owner: "renamed".into(),
            ..instance()
        },
        &folder,
    );
    assert_eq!(
        (
            other.tick(true).unwrap(),
            other.tick(false).unwrap(),
            shown(&folder).len()
        ),
        (None, Some(20 * MINUTE_MS), 0)
    );
    pass(20);
    assert_eq!(other.tick(false).unwrap(), None);
    assert_eq!(shown(&folder), ["o-a.jsonl: 1\n"]);
}

#[test]
fn a_roll_continues_across_ticks_when_time_is_short() {
    let folder = committed();
    commit(TEN_MINUTES, &folder, "b", &["2"]);
    let mut hurried = committer_as(
        Instance {
            call_limit_ms: 0,
            ..instance()
        },
        &folder,
    );
    let ticks = (0..100)
        .take_while(|_| hurried.tick(true).unwrap() == Some(0))
        .count();
    assert!((8..100).contains(&ticks), "{ticks}");
    assert_eq!(shown(&folder), ["o-a.jsonl: 1\n2\n"]);
}

#[test]
fn a_deleted_or_truncated_segment_is_reported_until_it_is_restored_and_blocks_no_other() {
    for truncated in [false, true] {
        let folder = committed();
        let path = folder
            .paths()
            .into_iter()
            .find(|path| path.ends_with(".records"))
            .unwrap();
        commit(TEN_MINUTES, &folder, "b", &["2"]);
        let bytes = folder.read(&path, 0, u64::MAX).unwrap().unwrap();
        let put =
            |bytes| crate::folder::write_all(&mut folder.open(&path).unwrap(), bytes, 0).unwrap();
        folder.remove(&path).unwrap();
        if truncated {
            put(&bytes[..bytes.len() - 1]);
        }
        assert!(committer(PLAIN, &folder).tick(false).is_err());
        assert_eq!(shown(&folder), ["o-b.jsonl: 2\n"]);
        let Err(Error::Damaged { first, count: 1 }) = committer(PLAIN, &folder).tick(false) else {
            panic!("the loss was forgotten")
        };
        folder
            .rename(&first, first.trim_end_matches(".damaged"))
            .unwrap();
        put(&bytes);
        assert_once(&folder, Vec::new(), &["1", "2"], "restored");
    }
}

#[test]
fn a_running_sink_reports_that_its_whole_queue_was_removed() {
    let folder = committed();
    let mut timer = committer(TEN_MINUTES, &folder);
    timer.tick(false).unwrap();
    folder.rename(".weir-queue", ".trash").unwrap();
    assert!(matches!(timer.tick(false), Err(Error::QueueGone(_))));
}

#[test]
fn retries_on_a_full_disk_leave_no_copies() {
    let folder = committed();
    let before = folder.paths().len();
    for fits in 0..40 {
        folder.limit_space(Some(fits));
        assert_eq!(
            committer(PLAIN, &folder).tick(false).unwrap_err().code(),
            "insufficient-space"
        );
        assert_eq!(folder.paths().len(), before);
    }
    folder.limit_space(None);
    assert_once(&folder, Vec::new(), &["1"], "space again");
}

#[test]
fn a_segment_of_the_first_format_stays_readable() {
    let folder = Memory::new();
    let layout = br#"weir-segment-1 {"extension":"csv","compression":"none","roll_bytes":null}"#;
    let bytes = [
        &[layout.len() as u8, 0, 0, 0, 2, 0, 0, 0][..],
        layout,
        b"k\n\x03\0\0\0\x02\0\0\0d/o1\n",
    ]
    .concat();
    let segment = format!(".weir-queue/orders.archive/l.0.{}.segment", bytes.len());
    crate::folder::steps::make_folders(&folder, [segment.as_str()]).unwrap();
    crate::folder::write_all(
        &mut folder.create(&format!("{segment}/.records")).unwrap(),
        &bytes,
        0,
    )
    .unwrap();
    committer(PLAIN, &folder).tick(false).unwrap();
    assert_eq!(shown(&folder), ["d/o-l.csv: k\n1\n"]);
}

#[test]
fn a_damaged_entry_does_not_stop_the_adoption_of_another_queue() {
    let folder = committed();
    crate::folder::steps::make_folders(&folder, [".weir-queue/renamed/x.damaged"]).unwrap();
    pass(20);
    let outcome = committer_as(
        Instance {
            owner: "renamed".into(),
            ..instance()
        },
        &folder,
    )
    .tick(false);
    assert!(matches!(outcome, Err(Error::Damaged { .. })));
    assert_eq!(shown(&folder), ["o-a.jsonl: 1\n"]);
}
