//! What the table and the catalog ask of a writer.

use parquet::file::reader::{FileReader as _, SerializedFileReader};
use serde_json::json;
use weir_sdk::{Sink as _, testing};

use super::world::World;
use super::{deliver, open};
use crate::avro::Datum;
use crate::options::Options;

#[test]
fn a_column_gets_the_metrics_of_its_property() {
    let world = World::default();
    let properties = json!({
        "write.metadata.metrics.default": "counts",
        "write.metadata.metrics.column.note": "truncate(3)",
        "write.metadata.metrics.column.person": "none",
    });
    let keys = json!({ "columns": { "id": "long", "note": "string", "person": "struct<email string>" }, "properties": properties });
    deliver(
        &mut open(&world, &keys).unwrap(),
        "a",
        &[json!({ "id": 1, "note": "äöüß", "person": { "email": "a@example.org" } })],
    );
    let (_, file) = world.state().files().remove(0);
    let bound = |key, text: &str| {
        Datum::List(vec![Datum::Record(vec![
            (key, Datum::Long(2)),
            (key + 1, Datum::Bytes(text.into())),
        ])])
    };
    assert_eq!(
        [file.get(125), file.get(128)],
        [&bound(126, "äöü"), &bound(129, "äöý")]
    );
    assert!(matches!(file.get(110), Datum::List(nulls) if nulls.len() == 2));
}

#[test]
fn files_get_the_codec_and_the_size_of_the_table_unless_the_sink_has_its_own() {
    for (codec, shown, roll_bytes, files) in [
        ("ZSTD", "ZSTD", None, 2),
        ("gzip", "GZIP", Some(1 << 20), 1),
        ("brotli", "SNAPPY", None, 2),
    ] {
        let world = World::default();
        let properties = json!({ "write.parquet.compression-codec": codec, "write.target-file-size-bytes": "1" });
        let mut sink = open(
            &world,
            &json!({ "properties": properties, "roll_bytes": roll_bytes }),
        )
        .unwrap();
        let mut open = sink.begin(&"a".into()).unwrap();
        for _ in 0..2 {
            open = sink
                .invoke(open, (&testing::batch("split", 0, [r#"{"id":1}"#])).into())
                .unwrap()
                .0;
        }
        sink.precommit(open).unwrap();
        let written: Vec<_> = world
            .state()
            .objects
            .extract_if(.., |key, _| key.ends_with(".parquet"))
            .collect();
        let reader = SerializedFileReader::new(weir_s3::Bytes::from(written[0].1.clone())).unwrap();
        assert!(
            reader
                .metadata()
                .row_group(0)
                .column(0)
                .compression()
                .to_string()
                .starts_with(shown)
                && written.len() == files,
            "{codec}"
        );
    }
}

#[test]
fn only_properties_that_concern_the_sink_are_named() {
    let properties = json!({
        "write.format.default": "orc", "write.parquet.compression-codec": "zstd", "write.parquet.row-group-size-bytes": "9",
        "write.target-file-size-bytes": "1GB", "write.delete.mode": "merge-on-read", "owner": "shop",
    });
    let ignored = Options::of(properties.as_object().unwrap()).ignored;
    assert_eq!(
        ignored,
        [
            "write.format.default",
            "write.parquet.row-group-size-bytes",
            "write.target-file-size-bytes"
        ]
    );
}

#[test]
fn each_new_object_gets_the_encryption_of_the_catalog_unless_the_sink_has_its_own() {
    for (own, expected) in [
        (None, &["aws:kms", "orders"][..]),
        (Some("AES256"), &["AES256"]),
    ] {
        let world = World::default();
        world.state().config = json!({ "s3.sse.type": "kms", "s3.sse.key": "orders" });
        world.intercept(move |_, call| {
            let asked = call
                .headers
                .iter()
                .filter(|(name, _)| name.contains("encryption"))
                .map(|(_, value)| value);
            assert!(call.method != "PUT" || asked.eq(expected), "{}", call.path);
            None
        });
        deliver(
            &mut open(&world, &json!({ "encryption": own })).unwrap(),
            "a",
            &[json!({ "id": 1 })],
        );
    }
}
