//! Each bound and each partition value covers its rows. The expected values come from the records'
//! text.

use chrono::{DateTime, Datelike as _};
use data_encoding::BASE64;
use fastrand::Rng;
use serde_json::{Value, json};
use weir_sdk::schema::{Clock, Type};

use super::world::World;
use super::{MERGE_FROM, deliver, open};
use crate::avro::Datum;
use crate::transform::{Scalar, Transform};

#[derive(Clone, Debug, PartialEq, PartialOrd)]
enum Model {
    Whole(i128),
    Real(f64),
    Bytes(Vec<u8>),
}

const KINDS: [(&str, &[&str]); 12] = [
    ("boolean", &["identity"]),
    ("int", &["identity", "truncate", "bucket"]),
    ("long", &["identity", "truncate", "bucket"]),
    ("float", &["identity"]),
    ("double", &["identity"]),
    ("decimal(9,0)", &["identity", "truncate", "bucket"]),
    ("decimal(18,0)", &["identity", "truncate"]),
    ("decimal(27,0)", &["identity", "truncate", "bucket"]),
    ("string", &["identity", "truncate", "bucket"]),
    ("bytes", &["identity", "truncate", "bucket"]),
    ("date", &["identity", "year", "month", "day", "bucket"]),
    (
        "timestamp",
        &["identity", "year", "month", "day", "hour", "bucket"],
    ),
];

fn value(draw: &mut Rng, kind: &str) -> (Value, Model) {
    let mut whole = |bits: u8| draw.i128(-1 << bits..1 << bits) >> draw.u8(..bits);
    let number = |number: i128| (number.to_string().into(), Model::Whole(number));
    let time = |micros: i128| {
        DateTime::from_timestamp_micros(micros as i64)
            .unwrap()
            .naive_utc()
    };
    match kind {
        "boolean" => number(whole(9) & 1),
        "int" | "decimal(9,0)" => number(whole(29)),
        "long" | "decimal(18,0)" => number(whole(59)),
        "decimal(27,0)" => number(whole(89)),
        "date" => Some(whole(19))
            .map(|days| {
                (
                    time(days * 86_400_000_000).date().to_string().into(),
                    Model::Whole(days),
                )
            })
            .unwrap(),
        "timestamp" => Some(whole(55))
            .map(|micros| (time(micros).to_string().into(), Model::Whole(micros)))
            .unwrap(),
        "string" => {
            let letters = ['a', '\0', 'é', '€', '\u{d7ff}', '\u{ffff}', char::MAX];
            let start = draw
                .choice(letters)
                .unwrap()
                .to_string()
                .repeat(draw.usize(..2) * draw.usize(..70));
            let text: String = start
                .chars()
                .chain((0..draw.u8(..5)).map(|_| draw.choice(letters).unwrap()))
                .collect();
            (text.clone().into(), Model::Bytes(text.into()))
        }
        "bytes" => {
            let bytes: Vec<_> = (0..draw.u8(..80))
                .map(|_| draw.choice([0, 0x80, 0xff, 0xff]).unwrap())
                .collect();
            (BASE64.encode(&bytes).into(), Model::Bytes(bytes))
        }
        _ => draw
            .choice([
                0.0,
                -0.0,
                0.5,
                -2.0,
                7.0,
                f64::INFINITY,
                f64::NEG_INFINITY,
                f64::NAN,
            ])
            .map(|real| (real.to_string().into(), Model::Real(real)))
            .unwrap(),
    }
}

fn decoded(kind: &str, datum: &Datum) -> Option<Model> {
    let Datum::Bytes(bytes) = datum else {
        return datum.long().map(|long| Model::Whole(long.into()));
    };
    Some(match (kind, &bytes[..]) {
        ("string", _) => Model::Bytes(str::from_utf8(bytes).unwrap().into()),
        ("bytes", _) => Model::Bytes(bytes.clone()),
        ("float", all) => Model::Real(f32::from_le_bytes(all.try_into().unwrap()).into()),
        ("double", all) => Model::Real(f64::from_le_bytes(all.try_into().unwrap())),
        ("int" | "date", all) => Model::Whole(i32::from_le_bytes(all.try_into().unwrap()).into()),
        ("long" | "timestamp", all) => {
            Model::Whole(i64::from_le_bytes(all.try_into().unwrap()).into())
        }
        (_, all) => Model::Whole(
            all[1..]
                .iter()
                .fold(all[0].cast_signed().into(), |units, byte| {
                    units * 256 + i128::from(*byte)
                }),
        ),
    })
}

fn partition(kind: &str, transform: &str, model: &Model) -> Model {
    let time = |count: i128| {
        DateTime::from_timestamp_micros(
            count as i64 * if kind == "date" { 86_400_000_000 } else { 1 },
        )
        .unwrap()
    };
    Model::Whole(match (transform, model) {
        ("bucket", Model::Whole(number)) => {
            hash(&kind.parse().unwrap(), Scalar::Number(*number)) % 3
        }
        ("bucket", Model::Bytes(bytes)) => hash(&Type::Bytes, Scalar::Bytes(bytes)) % 3,
        ("truncate", Model::Whole(number)) => number - (number % 3 + 3) % 3,
        ("truncate", Model::Bytes(bytes)) if kind == "bytes" => {
            return Model::Bytes(bytes.iter().copied().take(3).collect());
        }
        ("truncate", Model::Bytes(text)) => {
            return Model::Bytes(format!("{:.3}", str::from_utf8(text).unwrap()).into());
        }
        ("year", Model::Whole(count)) => (time(*count).year() - 1970).into(),
        ("month", Model::Whole(count)) => {
            (time(*count).year() * 12 + time(*count).month() as i32 - 23_641).into()
        }
        ("day", Model::Whole(count)) => time(*count).date_naive().to_epoch_days().into(),
        ("hour", Model::Whole(count)) => (time(*count).timestamp() as f64 / 3600.0).floor() as i128,
        _ => return model.clone(),
    })
}

/// Without its sign bit.
fn hash(kind: &Type, value: Scalar<&[u8]>) -> i128 {
    if let Some(Scalar::Number(hash)) = Transform::Bucket(1 << 31).apply(kind, value) {
        hash
    } else {
        panic!("a bucket is a number")
    }
}

/// From appendix B of the specification.
#[test]
fn buckets_have_the_specified_hashes() {
    let uuid = 0xf79c3e09_677c_4bbd_a479_3f349cb785e7_u128.to_be_bytes();
    for (kind, value, expected) in [
        (Type::Int, Scalar::Number(34), 2_017_239_379),
        (Type::Decimal(4, 2), Scalar::Number(1420), -500_754_589),
        (
            Type::time(Clock::Date),
            Scalar::Number(17_486),
            -653_330_422,
        ),
        (
            Type::time(Clock::TimeOfDay),
            Scalar::Number(81_068_000_000),
            -662_762_989,
        ),
        (
            Type::time(Clock::Utc),
            Scalar::Number(1_510_871_468_000_000),
            -2_047_944_441,
        ),
        (Type::String, Scalar::Bytes(&b"iceberg"[..]), 1_210_000_089),
        (Type::Uuid, Scalar::Bytes(&uuid), 1_488_055_340),
        (Type::Bytes, Scalar::Bytes(&[0, 1, 2, 3]), -188_683_207),
    ] {
        assert_eq!(hash(&kind, value), (expected & i32::MAX).into(), "{kind}");
    }
}

#[test]
fn each_bound_and_partition_value_covers_its_rows() {
    let mut draw = Rng::with_seed(49);
    for (kind, transforms) in KINDS {
        let bounded: usize = transforms
            .iter()
            .chain(&["void"; 12])
            .map(|transform| check(&mut draw, kind, transform))
            .sum();
        assert!(bounded > 10, "{kind}");
    }
}

/// Returns the number of rows whose file has bounds.
fn check(draw: &mut Rng, kind: &str, transform: &str) -> usize {
    let count = if transform == "void" {
        draw.usize(1..12)
    } else {
        60
    };
    let (texts, models): (Vec<_>, Vec<_>) = (0..count)
        .map(|_| (draw.u8(..9) > 0).then(|| value(draw, kind)).unzip())
        .unzip();
    let world = World::default();
    let width = if ["truncate", "bucket"].contains(&transform) {
        "3, "
    } else {
        ""
    };
    let properties = json!({ MERGE_FROM: "3", "write.metadata.metrics.default": draw.choice(["full", "truncate(2)"]) });
    let keys = json!({ "columns": { "id": "long", "v": kind }, "partition_by": [format!("{transform}({width}v)")], "properties": properties, "time_zone": "UTC" });
    let mut sink = open(&world, &keys).unwrap();
    let records = Vec::from_iter(
        (0..)
            .zip(texts)
            .map(|(id, text)| json!({ "id": id, "v": text })),
    );
    records
        .chunks(15)
        .zip(["a", "b", "c", "d"])
        .for_each(|(some, label)| deliver(&mut sink, label, some));
    assert!(
        world.state().manifests().len() <= 2,
        "{transform} of {kind}"
    );
    let state = world.state();
    let result = if ["identity", "truncate"].contains(&transform) {
        kind
    } else {
        "int"
    };
    let mut bounded = 0;
    assert_eq!(state.ids().len(), count);
    for (manifest, file) in state.files() {
        let of_column = |map, key| {
            let Datum::List(pairs) = file.get(map) else {
                panic!("{file:?}")
            };
            decoded(
                kind,
                pairs
                    .iter()
                    .find(|pair| pair.get(key).long() == Some(2))?
                    .get(key + 1),
            )
        };
        let (rows, stored): (Vec<_>, _) = (
            state
                .ids_in(&file)
                .into_iter()
                .map(|id| &models[id as usize])
                .collect(),
            decoded(result, file.get(102).get(1000)),
        );
        assert_eq!(
            of_column(110, 121),
            Some(Model::Whole(
                rows.iter().filter(|row| row.is_none()).count() as i128
            ))
        );
        for row in rows {
            let expected = row
                .as_ref()
                .filter(|_| transform != "void")
                .map(|model| partition(kind, transform, model));
            assert_eq!(
                format!("{stored:?}"),
                format!("{expected:?}"),
                "{transform} of {row:?}"
            );
            if let (Some(model), Some(least), Some(most)) =
                (row, of_column(125, 126), of_column(128, 129))
            {
                assert!(
                    least <= *model && *model <= most,
                    "{least:?} {model:?} {most:?}"
                );
                bounded += 1;
            }
        }
        if let Datum::List(ranges) = manifest.get(507) {
            let [least, most] = [510, 511].map(|id| decoded(result, ranges[0].get(id)));
            assert!(
                if stored.is_some() {
                    least <= stored && stored <= most
                } else {
                    ranges[0].get(509).long() == Some(1)
                },
                "{ranges:?}"
            );
        }
    }
    bounded
}
