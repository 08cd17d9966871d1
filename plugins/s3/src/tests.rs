//! Tests the whole sink as native code, against a store in memory.

#![allow(
    clippy::unwrap_used,
    clippy::panic,
    reason = "a test may stop at the first surprise"
)]

mod faults;
mod files;
mod line;
mod schedules;
mod store;
mod stores;
mod verdicts;

use serde_json::{Value, json};
use weir_s3_link::Limits;
use weir_sdk::{Error, Instance, Profile, Role, Setup, Verdict, config, testing};

use self::line::{Fate, Line, World};
use self::store::Request;
use crate::sink::Sink;

const LABEL: &str = "l-1";
const NOTE: &str = "orders/_weir/labels/l-1";
/// Two records fill a part, and a batch makes parts and ends files before the precommit.
const SMALL: Limits = Limits {
    part_bytes: 40,
    buffer_bytes: 400,
    ..Limits::DEFAULT
};

type Opened = Instance<Sink<Line>>;

/// A setup whose `prefix` has a folder for each value of the field `f`. `keys` go into the config.
fn setup(keys: &Value) -> Setup {
    let mut config = json!({
        "url": "s3://lake/orders", "endpoint": "http://127.0.0.1:9", "credentials": { "access_key": "a", "secret_key": "secret" },
        "prefix": "f={f}/part", "settle": "1s",
    });
    config
        .as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    testing::setup(config)
}

impl World {
    fn try_open(
        &self,
        setup: &Setup,
        limits: Limits,
        hook: impl FnMut(&Request) -> Fate + 'static,
    ) -> Result<(Opened, Profile), Error> {
        let (sink, profile) = Sink::new(
            config::parse(&setup.config)?,
            setup,
            Line::new(self, Box::new(hook)),
            limits,
        )?;
        Ok((Instance::new(sink, setup.role), profile))
    }

    /// An instance whose requests pass through `hook`, but for the one with which it opens.
    fn hooked(&self, mut hook: impl FnMut(&Request) -> Fate + 'static) -> Opened {
        let mut is_open = false;
        let hook = move |request: &Request| {
            if std::mem::replace(&mut is_open, true) {
                hook(request)
            } else {
                Fate::Served
            }
        };
        self.try_open(&setup(&json!({})), SMALL, hook).unwrap().0
    }

    fn with(&self, keys: &Value, limits: Limits) -> Opened {
        self.try_open(&setup(keys), limits, |_| Fate::Served)
            .unwrap()
            .0
    }

    fn sink(&self) -> Opened {
        self.hooked(|_| Fate::Served)
    }

    fn probe(
        &self,
        keys: &Value,
        hook: impl FnMut(&Request) -> Fate + 'static,
    ) -> Result<Profile, Error> {
        self.try_open(
            &Setup {
                role: Role::Probe,
                ..setup(keys)
            },
            SMALL,
            hook,
        )
        .map(|(_, profile)| profile)
    }

    /// A world with a prepared transaction, and its handle.
    fn prepared(records: &[String]) -> (Self, Vec<u8>) {
        let world = Self::default();
        let handle = prepare(&mut world.sink(), records).unwrap();
        (world, handle)
    }

    #[track_caller]
    fn shows(&self, records: &[String]) {
        let store = self.store();
        assert_eq!((store.records().as_slice(), store.parts()), (records, 0));
    }
}

/// Sorted records, `each` in a row for each folder.
fn records(folders: usize, each: usize) -> Vec<String> {
    (0..folders * each)
        .map(|number| format!(r#"{{"id":"{number:05}","f":{}}}"#, number / each))
        .collect()
}

/// Writes the records in batches of 25, and returns the handle.
fn prepare(sink: &mut Opened, records: &[String]) -> Result<Vec<u8>, Error> {
    sink.begin(LABEL)?;
    for batch in records.chunks(25) {
        assert_eq!(
            sink.invoke(
                LABEL,
                &testing::batch("split", 0, batch.iter().map(String::as_str))
            )?,
            []
        );
    }
    let prepared = sink.precommit(LABEL)?;
    assert_eq!(prepared.records, Some(records.len() as u32));
    Ok(prepared.handle)
}

fn deliver(sink: &mut Opened, records: &[String]) {
    let handle = prepare(sink, records).unwrap();
    assert_eq!(sink.commit(LABEL, &handle), Ok(Verdict::Committed));
}

/// A hook that runs `event` before the request that `is_due` picks first, and serves all others.
fn once(
    mut is_due: impl FnMut(&Request) -> bool,
    event: impl FnOnce() -> Fate,
) -> impl FnMut(&Request) -> Fate {
    let mut event = Some(event);
    move |request| {
        event
            .take_if(|_| is_due(request))
            .map_or(Fate::Served, |event| event())
    }
}

/// Picks the request with this index.
fn number(index: usize) -> impl FnMut(&Request) -> bool + use<> {
    let mut indexes = 0..;
    move |_| indexes.next() == Some(index)
}

#[track_caller]
fn fails<T>(result: Result<T, Error>, kind: weir_sdk::ErrorKind, words: &str) {
    let Err(error) = result else {
        panic!("expected an error with {words:?}")
    };
    assert!(
        error.kind == kind && error.message.contains(words),
        "expected {kind:?} with {words:?}: {error:?}"
    );
}
