//! The cases of all SDKs, and what only Rust has.

use std::cell::RefCell;

use serde::Deserialize;
use serde_json::json;

use super::*;
use crate::{ErrorKind, Format, Instance, context, testing};

thread_local!(static CALLS: RefCell<Vec<(&'static str, Vec<Change>)>> = const { RefCell::new(Vec::new()) });

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Store<const VERSIONS: bool> {
    /// It rejects these indexes too.
    #[serde(default)]
    rejects: Vec<u32>,
}

impl<const VERSIONS: bool> Store<VERSIONS> {
    fn call(&self, name: &'static str, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        CALLS.with_borrow_mut(|calls| calls.push((name, changes.to_vec())));
        let bad = (0..)
            .zip(changes)
            .filter(|(_, change)| change.json.contains("bad"))
            .map(|(index, _)| index);
        Ok(bad
            .chain(self.rejects.iter().copied())
            .map(|index| Rejection {
                index,
                reason: "no".into(),
            })
            .collect())
    }
}

impl<const VERSIONS: bool> ChangesSink for Store<VERSIONS> {
    const NAME: &'static str = "store";
    const COMPARES_VERSIONS: bool = VERSIONS;
    type Config = Self;

    fn open(config: Self, _: &Setup) -> Result<Self, Error> {
        Ok(config)
    }
    fn target(&self) -> String {
        "memory".into()
    }
    fn upsert(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        self.call("upsert", changes)
    }
    fn delete(&mut self, changes: &[Change]) -> Result<Vec<Rejection>, Error> {
        self.call("delete", changes)
    }
}

type Plain = Changes<Store<false>>;

/// `sdk/tests/README.md` describes the fields.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Case {
    name: String,
    types: Vec<String>,
    later_types: Vec<String>,
    config: serde_json::Value,
    versions: bool,
    csv: bool,
    unordered: Option<String>,
    replay: bool,
    records: Vec<Option<String>>,
    calls: Vec<String>,
    rejected: Vec<String>,
    refused: Option<String>,
}

fn run<const VERSIONS: bool>(case: &Case) -> Result<Vec<String>, Error> {
    testing::types(&case.types)?;
    context::set(|context| {
        (context.unordered, context.replay) = (case.unordered.clone(), case.replay)
    });
    let mut setup = testing::setup(&case.config);
    setup.input.format = if case.csv { Format::Csv } else { Format::Json };
    let (mut sink, _) = Instance::<Changes<Store<VERSIONS>>>::open(&setup)?;
    let batch = testing::batch("split", 0, case.records.iter().map(Option::as_deref));
    let rejections = testing::deliver(&mut sink, "one", &batch)?;
    if !case.later_types.is_empty() {
        testing::types(&case.later_types)?;
        testing::deliver(&mut sink, "two", &batch)?;
    }
    Ok(rejections
        .iter()
        .map(|Rejection { index, reason }| format!("{index} {reason}"))
        .collect())
}

#[test]
fn the_cases_of_all_sdks() -> Result<(), Box<dyn std::error::Error>> {
    let cases = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tests/changes.json"
    ))?;
    for case in serde_json::from_str::<Vec<Case>>(&cases)? {
        match (
            if case.versions {
                run::<true>(&case)
            } else {
                run::<false>(&case)
            },
            &case.refused,
        ) {
            (Err(error), Some(words)) => assert!(
                error.kind == ErrorKind::Refused && error.message.contains(words),
                "{error}"
            ),
            (result, refused) => assert_eq!(
                (result, refused),
                (Ok(case.rejected), &None),
                "{}",
                case.name
            ),
        }
        let shown = |change: &Change| {
            format!(
                " {}{}={}",
                change.key_text,
                change.version.map_or(String::new(), |n| format!("@{n}")),
                change.json
            )
        };
        let calls = CALLS
            .take()
            .into_iter()
            .map(|(name, changes)| name.to_owned() + &String::from_iter(changes.iter().map(shown)));
        assert_eq!(Vec::from_iter(calls), case.calls, "{}", case.name);
    }
    Ok(())
}

#[test]
fn values_have_their_types() -> Result<(), Error> {
    testing::types(["id: long key", "d: double", "m: decimal", "inf: float"])?;
    let record = r#"{"id":"9007199254740993","d":1,"m":0.10,"inf":"-Infinity","any":{"a":[9007199254740993,0.5,18446744073709551615,true,null]}}"#;
    testing::deliver(
        &mut testing::open::<Plain>("{}")?,
        "one",
        &testing::batch("split", 0, [record]),
    )?;
    let id = Value::Integer(9_007_199_254_740_993);
    let items = vec![
        id.clone(),
        Value::Float(0.5),
        Value::Text("18446744073709551615".into()),
        Value::Boolean(true),
        Value::Null,
    ];
    let any = Value::Object([("a".into(), Value::List(items))].into());
    let row = [
        ("id", id.clone()),
        ("d", Value::Float(1.0)),
        ("m", Value::Text("0.10".into())),
        ("inf", Value::Float(-f64::INFINITY)),
        ("any", any),
    ];
    let seen = Vec::from_iter(
        CALLS
            .take()
            .into_iter()
            .flat_map(|(_, changes)| changes)
            .map(|change| (change.key, change.row)),
    );
    assert_eq!(
        seen,
        [(
            [("id".into(), id)].into(),
            row.map(|(name, value)| (name.into(), value)).into()
        )]
    );
    Ok(())
}

#[test]
fn a_wrong_index_is_a_bug() -> Result<(), Error> {
    testing::types(["id: long key"])?;
    for rejects in [json!([1]), json!([0, 0])] {
        let mut sink = testing::open::<Plain>(json!({ "rejects": rejects }))?;
        let result = testing::deliver(
            &mut sink,
            "one",
            &testing::batch("split", 0, [r#"{"id":1}"#; 2]),
        );
        assert_eq!(result.map_err(|error| error.kind), Err(ErrorKind::Broken));
    }
    Ok(())
}

#[test]
fn a_committer_needs_no_types_and_lets_late_requests_pass() -> Result<(), Error> {
    let start = Instant::now();
    let (mut sink, profile) = Instance::<Plain>::open(&Setup {
        role: Role::Committer,
        call_limit_ms: 100,
        ..testing::setup("{}")
    })?;
    sink.abort("one")?;
    assert!(
        start.elapsed() >= Duration::from_millis(50)
            && profile.settle_ms == 1000
            && sink.wishes().gaps
    );
    Ok(())
}

#[test]
fn only_a_sink_that_compares_versions_offers_them_and_a_replay() {
    let has = |schema: String| {
        [
            r#""rejects""#,
            r#""deleted""#,
            r#""version""#,
            "x-weir-checks-replay",
        ]
        .map(|word| schema.contains(word))
    };
    assert_eq!(
        has(crate::config::schema::<Config<Store<false>>>()),
        [true, true, false, false]
    );
    assert_eq!(
        has(crate::config::schema::<Config<Store<true>>>()),
        [true; 4]
    );
}
