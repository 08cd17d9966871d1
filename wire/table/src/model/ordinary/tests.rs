#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use super::*;
use crate::DecimalMark;
use crate::model::tests::fields;
use crate::model::validator::BatchValidator;
use crate::model::{Checker, Column, Options, Spelling};
use weir_contract::{Batch, Framing};

/// JSON values at the limits of each type, and some that are invalid.
const VALUES: &str = include_str!("values.txt");

const SCALARS: [Scalar; 19] = [
    Scalar::Boolean,
    Scalar::Signed(8),
    Scalar::Signed(32),
    Scalar::Signed(64),
    Scalar::Unsigned(8),
    Scalar::Unsigned(64),
    Scalar::Decimal(2, 2),
    Scalar::Decimal(4, 2),
    Scalar::Decimal(12, 2),
    Scalar::Decimal(76, 10),
    Scalar::Double,
    Scalar::Text(Some(3)),
    Scalar::Text(None),
    Scalar::Json,
    Scalar::Time(Clock::Date, 0),
    Scalar::Time(Clock::Local, 0),
    Scalar::Time(Clock::Local, 9),
    Scalar::Time(Clock::Utc, 3),
    Scalar::Time(Clock::Utc, 6),
];

/// The values of the list that are ordinary.
fn ordinary(values: OrdinaryValues) -> impl Iterator<Item = &'static str> {
    let mut records = OrdinaryRecords::default();
    records.learn(br#"{"a":0}"#, |_| values);
    let is_ordinary =
        move |value: &&str| records.contains(format!(r#"{{"a":{value}}}"#).as_bytes());
    VALUES.lines().filter(is_ordinary)
}

#[test]
fn the_checker_accepts_a_value_that_is_ordinary_for_two_columns_in_both() {
    let commas = Spelling {
        decimal_mark: Some(DecimalMark::Comma),
        time_unit: Some(weir_formats::time::Unit::Seconds),
        ..Spelling::default()
    };
    let checkers = [(false, Spelling::default()), (true, commas)];
    let values_of = |scalar: Scalar| OrdinaryValues::of(&scalar.into()).without_null();
    for one in SCALARS {
        assert!(ordinary(values_of(one)).count() >= 2, "{one:?}");
        for other in SCALARS {
            for written in ordinary(values_of(one).and(values_of(other))) {
                let value = json::value(written).unwrap();
                for (scalar, (is_declared, spelling)) in [one, other].into_iter().zip(checkers) {
                    let checker = Checker {
                        is_declared,
                        spelling,
                        ..Checker::default()
                    };
                    let checked = checker.check(&Column::new("a", "", scalar), &value);
                    assert_eq!(checked, Ok(()), "{written} as {scalar:?}");
                }
            }
        }
    }
}

#[test]
fn the_checker_accepts_an_ordinary_list() {
    let checker = Checker {
        is_declared: true,
        checks_nulls: true,
        ..Checker::default()
    };
    let mut count = 0;
    for scalar in SCALARS {
        let item = Column {
            not_null: true,
            ..Column::new("element", "", scalar)
        };
        let list = Column::new("a", "", Domain::List(item.into()));
        for written in ordinary(OrdinaryValues::of(&list.domain).without_null()) {
            let checked = checker.check(&list, &json::value(written).unwrap());
            assert_eq!(checked, Ok(()), "{written} as a list of {scalar:?}");
            count += 1;
        }
    }
    assert!(count > 20, "{count}");
}

fn rejected(validator: &BatchValidator, options: &Options, records: &[String]) -> Vec<u32> {
    let bytes = records.concat();
    let ends = Vec::from_iter(records.iter().scan(0, |end, record| {
        *end += record.len() as u32;
        Some(*end)
    }));
    let batch = Batch {
        count: ends.len() as u32,
        framing: Framing::Bare,
        bytes: bytes.as_bytes(),
        ends: &ends,
        ..Batch::EMPTY
    };
    let rejections = validator.pass(options, batch, |_| Ok(Vec::new()));
    Vec::from_iter(rejections.unwrap().iter().map(|it| it.index))
}

#[test]
fn a_batch_has_the_same_rejections_as_its_records_have_alone() {
    let options = Options {
        declared: vec!["a".to_owned()],
        ..Options::default()
    };
    let mut records = vec![r#"{"__deleted":true}"#.to_owned(); 2];
    records.push(r#"{"__deleted":false}"#.to_owned());
    let values = VALUES.lines().chain(VALUES.lines());
    records.extend(values.map(|value| format!(r#"{{"__deleted":false,"a":{value}}}"#)));
    for kind in [
        "boolean",
        "int",
        "double",
        "decimal(4,2)",
        "string",
        "date",
        "timestamp",
    ] {
        for required in [false, true] {
            let schema = fields(&format!("a {kind}; __deleted boolean"));
            let column = |column: &weir_contract::schema::Column| weir_contract::schema::Column {
                required,
                ..column.clone()
            };
            let schema = schema.columns().iter().map(column).collect();
            let validator = BatchValidator::without_table(&schema, &options, |_| false);
            let is_rejected_alone = |record: &String| {
                !rejected(&validator, &options, std::slice::from_ref(record)).is_empty()
            };
            let alone = (0..).zip(&records).filter(|(_, it)| is_rejected_alone(it));
            let alone = Vec::from_iter(alone.map(|(index, _)| index));
            assert!(!alone.is_empty(), "{kind}");
            assert_eq!(rejected(&validator, &options, &records), alone, "{kind}");
        }
    }
}
