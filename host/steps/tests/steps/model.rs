//! Compares windows with simple models, on seeded random input.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;
use serde::de::IgnoredAny;
use serde_json::Value;
use weir_records::Batch;
use weir_steps::window::{Adder, Groups, TimeReader, format_time};

use crate::window::{ALL, add, batch, bytes, results, window};
use crate::{JSON, texts};

struct Order {
    second: i64,
    key: u8,
    cents: Option<i32>,
}

impl Order {
    fn written(&self, random: &mut Rng) -> String {
        let value = match self.cents {
            Some(cents) if random.bool() => format!(r#","v":{cents}e-2"#),
            Some(cents) => format!(
                r#", "v" : {:.*}"#,
                random.usize(2..12),
                f64::from(cents) / 100.0
            ),
            None => random.choice(["", r#","v":null"#]).unwrap().to_owned(),
        };
        format!(
            r#"{{"k":{}{}{value},"t":{}}}"#,
            self.key,
            random.choice(["", ".0"]).unwrap(),
            self.second
        )
    }
}

/// Sorts and groups. The numbers are small enough for floating point to print them exactly.
fn expected(orders: &[Order]) -> Vec<String> {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for order in orders {
        groups
            .entry((order.second.div_euclid(60), order.key))
            .or_default()
            .extend(order.cents.map(|cents| (order.second, cents)));
    }
    let show = |cents: Option<i32>| {
        cents.map_or("null".to_owned(), |cents| {
            (f64::from(cents) / 100.0).to_string()
        })
    };
    let rows = groups.into_iter().map(|((minute, key), mut values)| {
        values.sort_by_key(|(second, _)| *second);
        let distinct = values.iter().map(|(_, cents)| cents).collect::<BTreeSet<_>>().len();
        let cents = || values.iter().map(|(_, cents)| *cents);
        let count = values.len();
        let sum = cents().reduce(|sum, more| sum + more);
        let avg = sum.map_or("null".to_owned(), |sum| ((f64::from(sum) * 1e7 / count as f64).round() / 1e9).to_string());
        let [sum, min, max, first, last] = [sum, cents().min(), cents().max(), cents().next(), cents().next_back()].map(show);
        let [start, end] = [minute, minute + 1].map(|minute| format_time(minute * 60_000));
        let results = format!(r#""count":{count},"sum":{sum},"min":{min},"max":{max},"avg":{avg},"first":{first},"last":{last}"#);
        format!(r#"{{"window_start":"{start}","window_end":"{end}","k":{key},{results},"count_distinct":{distinct}}}"#)
    });
    rows.collect()
}

#[test]
fn any_order_and_any_cut_into_lanes_epochs_and_restarts_give_the_same_rows() {
    let window = window(&["k"], &ALL);
    for seed in 0..150 {
        let random = &mut Rng::with_seed(seed);
        let count = random.usize(1..120);
        let order = |_| Order {
            second: random.i64(-4..5) * 20,
            key: random.u8(..4),
            cents: (random.u8(..4) > 0).then(|| random.i32(-9999..9999)),
        };
        let orders: Vec<_> = (0..count).map(order).collect();
        let records: Vec<_> = orders.iter().map(|order| order.written(random)).collect();
        let (whole, _) = add(&window, &JSON, &records);

        let mut adder = Adder::new(window.clone().into(), &JSON, false).unwrap();
        let mut first = 0;
        let part = |records: &[String]| {
            let mut groups = Groups::default();
            adder.add(
                &mut groups,
                &Batch {
                    first,
                    ..batch(records)
                },
                None,
                None,
            );
            first += records.len() as u64;
            groups
        };
        let mut parts: Vec<Groups> = records
            .chunk_by(|_, _| random.u8(..8) > 0)
            .map(part)
            .collect();
        while parts.len() > 1 {
            let part = parts.swap_remove(random.usize(..parts.len()));
            let part = if random.bool() {
                postcard::from_bytes(&bytes(&part)).unwrap()
            } else {
                part
            };
            random.choice(&mut parts).unwrap().merge(&window, part);
        }
        let state = &mut parts[0];
        assert_eq!(
            (state.memory(), state.records()),
            (whole.memory(), count as u64),
            "seed {seed}"
        );

        let closed =
            [random.i64(-150_000..150_000), i64::MAX].map(|until| state.close(&window, until));
        assert_eq!(
            closed
                .iter()
                .flat_map(|closed| &closed.rows)
                .flat_map(texts)
                .collect::<Vec<_>>(),
            expected(&orders),
            "seed {seed}"
        );
        assert_eq!(
            (closed[0].records + closed[1].records, state.memory()),
            (count as u64, 0),
            "seed {seed}"
        );
    }
}

fn damaged(sample: &str, seed: u64) -> Vec<u8> {
    let mut random = Rng::with_seed(seed);
    let mut bytes = sample.as_bytes().to_vec();
    for _ in 0..random.u8(1..3) {
        let at = random.usize(..bytes.len());
        let byte = random.choice(*b"{}[]\",:\\ \t\n\x0c\x00\x1f\x7f\xff01-+.eEuab/");
        bytes.splice(
            at..at + random.usize(..2),
            byte.filter(|_| random.u8(..4) > 0),
        );
    }
    bytes
}

#[test]
fn a_record_reads_the_same_after_a_similar_one() {
    let sample = r#"{"t":1,"a name of more than sixteen bytes":[{"t":2}], "t" : 345,"exactly-16-b":"ü\n","z":null}"#;
    let new_reader = || TimeReader::new(&window(&[], &["count"]).time, &JSON).unwrap();
    let mut reader = new_reader();
    for seed in 0..10_000 {
        for record in [sample.into(), damaged(sample, seed), Vec::new()] {
            assert_eq!(
                reader.read(Some(&record)),
                new_reader().read(Some(&record)),
                "seed {seed}"
            );
        }
    }
    assert!(reader.read(Some(sample.as_bytes())).is_ok());
}

#[test]
fn damaged_json_is_read_as_serde_json_reads_it() {
    let sample = r#""x":[0,-1.5e+3,true,false,null,{},[ ]], "a":{"b":"old"},"a" : {"c":{"b":1},"b":"long text, ü \"\\\u00e9\n"},"z":"" }"#;
    let window = window(&[], &["last a.b"]);
    let mut valid = 0;
    for seed in 0..10_000 {
        let record = [br#"{"t":0,"#.as_slice(), &damaged(sample, seed)].concat();
        let found = results(&window, &JSON, &[&record]).concat();
        let is_valid = str::from_utf8(&record)
            .is_ok_and(|text| serde_json::from_str::<IgnoredAny>(text).is_ok());
        assert_eq!(
            !found.starts_with("the record is not valid"),
            is_valid,
            "seed {seed}: {found}"
        );
        if let Ok(value) = serde_json::from_slice::<Value>(&record) {
            assert_eq!(
                found,
                format!("\"last\":{}", value["a"]["b"]),
                "seed {seed}"
            );
            valid += 1;
        }
    }
    assert!((1000..9000).contains(&valid), "{valid}");
}
