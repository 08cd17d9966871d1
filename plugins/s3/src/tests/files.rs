//! The config, and the names, contents and sizes of files.

use std::cell::Cell;
use std::io::Read as _;
use std::rc::Rc;

use serde_json::json;
use weir_s3_link::Limits;
use weir_sdk::ErrorKind::Refused;
use weir_sdk::{Format, Input, Setup, testing};

use super::line::{Fate, World};
use super::store::{Action, Request};
use super::{LABEL, SMALL, deliver, fails, prepare, records, setup};

fn keys(world: &World) -> Vec<String> {
    world
        .store()
        .objects
        .keys()
        .filter(|key| !key.contains("/_weir/"))
        .cloned()
        .collect()
}

#[test]
fn a_wrong_key_is_refused_with_its_remedy() {
    for (keys, words) in [
        (json!({ "roll_interval": "10m" }), "`checkpoint.interval`"),
        (
            json!({ "prefix": "_weir/orders" }),
            "holds the sink's marker objects",
        ),
        (
            json!({ "prefix": "_{f}/orders" }),
            "holds the sink's marker objects",
        ),
        (json!({ "prefix": "orders/" }), "a name is empty"),
        (json!({ "prefix": "/orders" }), "a name is empty"),
        (json!({ "url": "lake/orders" }), "s3://BUCKET/PATH"),
        (
            json!({ "url": format!("s3://lake/{}", "x".repeat(384)) }),
            "at most 383 bytes",
        ),
        (json!({ "labels_kept": "30" }), "such as 30d"),
        (json!({ "settle": "2h" }), "from 100ms to 1h"),
        (
            json!({ "format": "parquet" }),
            "weir check --connect --columns",
        ),
        (json!({ "bucket": "lake" }), "unknown field `bucket`"),
    ] {
        fails(
            World::default().probe(&keys, |_| Fate::Served),
            Refused,
            words,
        );
    }
    assert!(
        World::default()
            .probe(
                &json!({ "url": format!("s3://lake/{}", "x".repeat(383)) }),
                |_| Fate::Served
            )
            .is_ok()
    );
}

#[test]
fn values_stay_text_in_keys() {
    let world = World::default();
    let values = ["../x", "100%", "a b", "a&b=c", "a+b", "a/b", "ü"];
    deliver(
        &mut world.sink(),
        &values.map(|value| json!({ "f": value }).to_string()),
    );
    let folders = [
        "..%2Fx",
        "100%25",
        "a%20b",
        "a%26b%3Dc",
        "a%2Bb",
        "a%2Fb",
        "ü",
    ];
    assert_eq!(
        keys(&world),
        folders.map(|folder| format!("orders/f={folder}/part-l-1.00000.jsonl"))
    );
}

#[test]
fn a_date_is_in_its_zone_and_a_fixed_prefix_may_have_folders() {
    for (config, key) in [
        (
            json!({ "prefix": "dt=%F/o", "time_field": "at", "zone": "Asia/Shanghai" }),
            "orders/dt=2026-03-02/o-l-1.00000.jsonl",
        ),
        (
            json!({ "prefix": "raw/o", "url": "s3://lake" }),
            "raw/o-l-1.00000.jsonl",
        ),
    ] {
        let world = World::default();
        deliver(
            &mut world.with(&config, SMALL),
            &[r#"{"at":"2026-03-01T20:00:00Z"}"#.into()],
        );
        assert_eq!(world.store().published[0].0, key);
    }
}

#[test]
fn each_compressed_csv_file_has_its_header_and_no_content_encoding() {
    let world = World::default();
    let input = Input {
        format: Format::Csv,
        columns: vec!["id".into(), "f".into()],
    };
    let setup = Setup {
        input,
        ..setup(&json!({ "compression": "gzip" }))
    };
    let hook = |request: &Request| {
        let content_type = request
            .headers
            .get("content-type")
            .filter(|_| request.action == Action::CreateUpload);
        assert!(
            content_type.is_none_or(|name| name == "application/gzip")
                && !request.headers.contains_key("content-encoding")
        );
        Fate::Served
    };
    deliver(
        &mut world.try_open(&setup, SMALL, hook).unwrap().0,
        &["1,a", "2,b", "3,a"].map(String::from),
    );
    for (folder, rows) in [("a", "id,f\n1,a\n3,a\n"), ("b", "id,f\n2,b\n")] {
        let bytes =
            world.store().objects[&format!("orders/f={folder}/part-l-1.00000.csv.gz")].clone();
        let mut text = String::new();
        flate2::read::MultiGzDecoder::new(&bytes[..])
            .read_to_string(&mut text)
            .unwrap();
        assert_eq!(text, rows);
    }
}

#[test]
fn a_file_is_the_same_for_every_size_of_its_parts() {
    let keys = json!({ "format": "parquet", "columns": { "id": "string" } });
    let records = records(1, 100);
    let file = |part_bytes| {
        let world = World::default();
        deliver(
            &mut world.with(
                &keys,
                Limits {
                    part_bytes,
                    ..Limits::DEFAULT
                },
            ),
            &records,
        );
        world.store().objects["orders/f=0/part-l-1.00000.parquet"].clone()
    };
    let whole = file(1 << 20);
    assert!(whole.starts_with(b"PAR1") && whole.ends_with(b"PAR1"));
    assert!(
        [7, whole.len() - 1, whole.len(), whole.len() + 1]
            .into_iter()
            .all(|part_bytes| file(part_bytes) == whole)
    );
}

#[test]
fn a_file_ends_at_roll_bytes_or_at_the_limit() {
    for (config, file_bytes) in [
        (json!({ "roll_bytes": 500 }), 1 << 30),
        (json!({ "roll_bytes": 5000 }), 500),
        (json!({}), 500),
    ] {
        let world = World::default();
        deliver(
            &mut world.with(
                &config,
                Limits {
                    file_bytes,
                    ..Limits::DEFAULT
                },
            ),
            &records(1, 75),
        );
        assert_eq!(
            keys(&world),
            [0, 1, 2].map(|number| format!("orders/f=0/part-l-1.0000{number}.jsonl"))
        );
        world.shows(&records(1, 75));
    }
}

#[test]
fn too_many_files_are_refused_and_leave_nothing() {
    let world = World::default();
    fails(
        prepare(
            &mut world.with(&json!({}), Limits { files: 30, ..SMALL }),
            &records(31, 1),
        ),
        Refused,
        "`checkpoint.records`",
    );
    world.sink().abort(LABEL).unwrap();
    world.shows(&[]);
}

/// Whatever the store has not received must still be in memory.
#[test]
fn a_backlog_of_thousands_of_folders_stays_within_the_buffer() {
    let world = World::default();
    let records = records(2000, 2);
    let received = Rc::new(Cell::new(0));
    let limits = Limits {
        buffer_bytes: 20_000,
        ..Limits::DEFAULT
    };
    let counted = received.clone();
    let hook = move |request: &Request| {
        counted.set(
            counted.get()
                + if request.action == Action::UploadPart {
                    request.body.len()
                } else {
                    0
                },
        );
        Fate::Served
    };
    let mut sink = world.try_open(&setup(&json!({})), limits, hook).unwrap().0;
    let mut written = 0;
    sink.begin(LABEL).unwrap();
    for batch in records.chunks(100) {
        sink.invoke(
            LABEL,
            &testing::batch("split", 0, batch.iter().map(String::as_str)),
        )
        .unwrap();
        written += batch.iter().map(|record| record.len() + 1).sum::<usize>();
        assert!(written - received.get() <= limits.buffer_bytes);
    }
    let handle = sink.precommit(LABEL).unwrap().handle;
    sink.commit(LABEL, &handle).unwrap();
    assert!(written > 4 * limits.buffer_bytes);
    world.shows(&records);
}
