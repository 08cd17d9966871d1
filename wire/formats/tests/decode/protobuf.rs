//! Protobuf. The host's system tests compare it with Google's and Confluent's own libraries.

use std::sync::LazyLock;

use proptest::prelude::*;
use protox::prost::Message as _;
use protox::prost::encoding::encode_varint;
use protox::prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor};
use weir_formats::decode::changes::{Events, Rows};
use weir_formats::decode::protobuf::{MAX_DEPTH, MAX_SCHEMA_DEPTH, Schema};
use weir_formats::decode::{Bytes, Datum};

use super::columns::shown;
use super::text;

const TREE: &str = r#"syntax = "proto3"; enum E { A = 0; B = 1; }
    message T { int32 a = 1; repeated sint64 b = 2; oneof o { uint64 c = 3; E d = 4; T e = 5; } T f = 6; repeated T g = 7; map<int32, bool> h = 8; }"#;

static SCHEMA: LazyLock<Schema> = LazyLock::new(|| parse(TREE).unwrap());
static DESCRIPTOR: LazyLock<MessageDescriptor> = LazyLock::new(|| {
    let mut pool = DescriptorPool::new();
    pool.add_file_descriptor_proto(
        protox::file::File::from_source("t.proto", TREE)
            .unwrap()
            .into(),
    )
    .unwrap();
    pool.get_message_by_name("T").unwrap()
});

fn parse(source: &str) -> Result<Schema, String> {
    Schema::parse(source, &[], Bytes::Base64)
}

fn first<'a>(schema: &'a Schema, bytes: &'a [u8]) -> Datum<'a> {
    Datum::Protobuf(schema.open(&[0]).unwrap().0, bytes)
}

fn varints(numbers: &[u64]) -> Vec<u8> {
    let mut out = Vec::new();
    numbers
        .iter()
        .for_each(|number| encode_varint(*number, &mut out));
    out
}

fn number(field: u64, value: i64) -> Vec<u8> {
    varints(&[field << 3, value.cast_unsigned()])
}

fn sized(field: u64, parts: &[Vec<u8>]) -> Vec<u8> {
    [
        varints(&[field << 3 | 2, parts.concat().len() as u64]),
        parts.concat(),
    ]
    .concat()
}

/// Fields in any order, and any number of times.
fn any_tree() -> impl Strategy<Value = Vec<u8>> {
    let single = prop_oneof![
        (1..5_u64, prop_oneof![0..3_i64, any::<i64>()])
            .prop_map(|(field, value)| number(field, value)),
        prop::collection::vec(any::<u64>(), 0..3).prop_map(|packed| sized(2, &[varints(&packed)])),
        (0..3_i64, 0..2_i64).prop_map(|(key, value)| sized(8, &[number(2, value), number(1, key)])),
        Just(number(99, 1)),
    ];
    let field = single.prop_recursive(3, 30, 5, |inner| {
        (5..8_u64, prop::collection::vec(inner, 0..5))
            .prop_map(|(field, parts)| sized(field, &parts))
    });
    prop::collection::vec(field, 0..10).prop_map(|fields| fields.concat())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(46), ..ProptestConfig::with_cases(500) })]

    #[test]
    fn any_encoding_reads_like_the_plain_one_of_another_library(bytes in any_tree()) {
        let plain = DynamicMessage::decode(DESCRIPTOR.clone(), bytes.as_slice()).unwrap().encode_to_vec();
        prop_assert_eq!(text(first(&SCHEMA, &bytes)).unwrap(), text(first(&SCHEMA, &plain)).unwrap());
    }

    #[test]
    fn the_fast_path_gives_the_same_bytes_and_errors(bytes in any_tree(), damage: Option<(prop::sample::Index, u8)>) {
        let mut bytes = DynamicMessage::decode(DESCRIPTOR.clone(), bytes.as_slice()).unwrap().encode_to_vec();
        damage.into_iter().for_each(|(at, byte)| bytes.insert(at.index(bytes.len() + 1), byte));
        // It gives up at a field that the schema lacks.
        let plain = [&number(99, 1), bytes.as_slice()].concat();
        prop_assert_eq!(text(first(&SCHEMA, &bytes)), text(first(&SCHEMA, &plain)));
    }

    #[test]
    fn damaged_bytes_give_an_error_or_json(mut bytes in any_tree(), at: prop::sample::Index, byte: u8) {
        bytes.insert(at.index(bytes.len() + 1), byte);
        prop_assert!(text(first(&SCHEMA, &bytes)).iter().all(|json| json.parse::<serde_json::Value>().is_ok()));
    }
}

#[test]
fn missing_fields_and_extreme_numbers() {
    let read = |fields: &[Vec<u8>]| text(first(&SCHEMA, &fields.concat())).unwrap();
    assert_eq!(
        read(&[]),
        r#"{"a":0,"b":[],"c":null,"d":null,"e":null,"f":null,"g":[],"h":{}}"#
    );
    assert!(
        read(&[number(1, -1), number(2, -1), number(3, -1)])
            .starts_with(r#"{"a":-1,"b":[-9223372036854775808],"c":18446744073709551615,"#)
    );
    assert!(
        read(&[number(3, 1), number(4, 7), sized(8, &[])])
            .ends_with(r#""c":null,"d":"7","e":null,"f":null,"g":[],"h":{"0":false}}"#)
    );
}

#[test]
fn well_known_types_are_single_values() {
    let imports = ["timestamp", "duration", "struct", "wrappers"]
        .map(|file| format!("import 'google/protobuf/{file}.proto';"))
        .concat();
    let fields = "protobuf.Timestamp t = 1; protobuf.Duration d = 2; protobuf.Struct s = 3; \
                  protobuf.UInt64Value w = 4; type.Money m = 5;";
    let schema = parse(&format!(
        "syntax = 'proto3'; package google; {imports} import 'google/type/money.proto'; message M \
         {{ {fields} }}"
    ))
    .unwrap();
    let list = sized(
        6,
        &[
            sized(1, &[number(1, 0)]),
            sized(1, &[number(4, 1)]),
            sized(1, &[]),
        ],
    );
    let bytes = [
        sized(1, &[number(1, 253_402_300_799), number(2, 999_999_999)]),
        sized(2, &[number(1, -1), number(2, -500_000_000)]),
        sized(
            3,
            &[sized(1, &[sized(1, &[b"k".into()]), sized(2, &[list])])],
        ),
        sized(4, &[]),
    ];
    let expected = r#"{"t":"9999-12-31T23:59:59.999999999Z","d":"PT-1.500000S","s":{"k":[null,true,null]},"w":0,"m":null}"#;
    assert_eq!(text(first(&schema, &bytes.concat())).unwrap(), expected);
    assert_eq!(
        shown(&first(&schema, &[]).columns(None)),
        "t timestamp; d string; s json; w decimal(20,0); m struct<currency_code string, units \
         long, nanos int>"
    );
}

#[test]
fn debezium_s_envelope_becomes_a_row() {
    let source = "syntax = 'proto3'; package shop.public.items; message Envelope { Value before = \
                  1; Value after = 2; Source source = 3; string op = 4;
        message Value { int64 id = 1; optional string note = 2; VariableScaleDecimal ratio = 3;
          message VariableScaleDecimal { int32 scale = 1; bytes value = 2; } }
        message Source { optional int64 txId = 1; } }";
    let schema = parse(source).unwrap();
    let row = [
        number(1, 7),
        sized(3, &[number(1, 2), sized(2, &[vec![0xff]])]),
    ];
    for (image, op) in [(2, "c"), (1, "d")] {
        let bytes = [sized(image, &row), sized(4, &[op.into()])].concat();
        let mut out = Vec::new();
        Rows::new(Events::Debezium, None)
            .write::<String>(Some(first(&schema, &bytes)), |_| Ok(()), &mut out)
            .unwrap();
        assert_eq!(
            String::from_utf8(out).unwrap(),
            format!(
                r#"{{"id":7,"note":null,"ratio":"-0.01","__deleted":{}}}"#,
                op == "d"
            )
        );
    }
    assert_eq!(
        shown(&first(&schema, &[]).columns(Some("after"))),
        "id long; note string; ratio decimal"
    );
    assert_eq!(
        [schema, parse(&source.replace("optional", "")).unwrap()].map(|schema| schema
            .open(&[0])
            .unwrap()
            .0
            .loses_nulls()),
        [false, true]
    );
}

#[test]
fn the_entry_of_a_map_has_no_message_index() {
    let schema =
        parse("message A { map<string, int32> m = 1; message B { required int32 b = 1; } }")
            .unwrap();
    let (message, rest) = schema.open(&[4, 0, 0, 8, 5]).unwrap();
    assert_eq!(text(Datum::Protobuf(message, rest)).unwrap(), r#"{"b":5}"#);
    assert!(
        [&[4, 0, 2][..], &[2, 2], &[1], &[]]
            .iter()
            .all(|indexes| schema.open(indexes).is_err())
    );
}

#[test]
fn each_limit_of_protobuf_refuses() {
    let nested = |levels| (1..levels).fold(Vec::new(), |inner, _| sized(6, &[inner]));
    assert!(text(first(&SCHEMA, &nested(MAX_DEPTH))).is_ok());
    for (bytes, why) in [
        (nested(MAX_DEPTH + 1), "100 levels"),
        (varints(&[50, u64::MAX]), "too early"),
        (number(6, 1), "type differs"),
        (vec![0, 0], "number 0"),
    ] {
        assert!(
            text(first(&SCHEMA, &bytes)).unwrap_err().contains(why),
            "{why}"
        );
    }
    let long = parse(&format!(
        "message M {{ repeated M {} = 1; }}",
        "x".repeat(10_000)
    ))
    .unwrap();
    assert!(
        text(first(&long, &sized(1, &[]).repeat(4000)))
            .unwrap_err()
            .contains("32 MiB")
    );
    // The parser nests at most 31 messages.
    assert!(
        parse(
            &("message M {".repeat(MAX_SCHEMA_DEPTH - 1)
                + "enum E { A = 0; "
                + &"}".repeat(MAX_SCHEMA_DEPTH))
        )
        .is_ok()
    );
    for (source, why) in [
        ("message M { /* } */".repeat(10_000), "levels"),
        (" ".repeat(5 << 20), "4 MiB"),
        ("import 'Cargo.toml';".into(), "not found"),
    ] {
        assert!(parse(&source).unwrap_err().contains(why), "{why}");
    }
}
