//! A catalog with one table, a store, and the network before them.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::{Duration, SystemTime};

use fastrand::Rng;
use parquet::file::reader::{FileReader as _, SerializedFileReader};
use parquet::record::RowAccessor as _;
use serde_json::{Value, json};
use weir_s3_link::Platform;
use weir_sdk::Error;
use weir_sdk::http::{Answer, Call, Client, Flight, TransportError};

use crate::avro::{self, Datum, Reader};

pub(super) const KEY_LIFE_MS: u64 = 600_000;
const EMPTY_LIST: &str = "s3://lake/empty.avro";

/// It may answer a request itself.
type Rule = dyn FnMut(&mut State, &Call) -> Option<(u16, Vec<u8>)>;

#[derive(Clone, Default)]
pub(super) struct World(Rc<RefCell<State>>);

#[derive(Default)]
pub(super) struct State {
    pub(super) table: Value,
    /// By their locations.
    pub(super) objects: BTreeMap<String, Vec<u8>>,
    pub(super) now_ms: u64,
    /// Draws faults, and the work of other programs.
    pub(super) chaos: Option<Rng>,
    pub(super) ignores_requirements: bool,
    /// What the catalog says with the table.
    pub(super) config: Value,
    rule: Option<Box<Rule>>,
    late: Vec<Call>,
    /// The ids that compaction has moved, and the files that they have left.
    compacted: Vec<i64>,
    replaced: Vec<String>,
    draws: u64,
}

impl World {
    pub(super) fn intercept(
        &self,
        rule: impl FnMut(&mut State, &Call) -> Option<(u16, Vec<u8>)> + 'static,
    ) {
        self.state().rule = Some(Box::new(rule));
    }

    pub(super) fn state(&self) -> RefMut<'_, State> {
        self.0.borrow_mut()
    }
}

impl State {
    pub(super) fn manifests(&self) -> Vec<Datum> {
        Reader::all(&self.objects[self.head()["manifest-list"].as_str().unwrap()]).unwrap()
    }

    pub(super) fn entries(&self, manifest: &Datum) -> Vec<Datum> {
        Reader::all(&self.objects[manifest.get(500).text().unwrap()]).unwrap()
    }

    /// Each visible file, behind its manifest.
    pub(super) fn files(&self) -> Vec<(Datum, Datum)> {
        let files = |manifest: Datum| {
            self.entries(&manifest)
                .into_iter()
                .map(move |entry| (manifest.clone(), entry.get(2).clone()))
        };
        self.manifests().into_iter().flat_map(files).collect()
    }

    /// The first column of a file.
    pub(super) fn ids_in(&self, file: &Datum) -> Vec<i64> {
        let reader = SerializedFileReader::new(weir_s3::Bytes::from(
            self.objects[file.get(100).text().unwrap()].clone(),
        ));
        reader
            .unwrap()
            .get_row_iter(None)
            .unwrap()
            .map(|row| row.unwrap().get_long(0).unwrap())
            .collect()
    }

    /// Those of the table, sorted.
    pub(super) fn ids(&self) -> Vec<i64> {
        let mut ids: Vec<_> = self
            .files()
            .iter()
            .flat_map(|(_, file)| self.ids_in(file))
            .chain(self.compacted.clone())
            .collect();
        ids.sort_unstable();
        ids
    }

    pub(super) fn deliver_late(&mut self) {
        while let Some(call) = self.late.pop() {
            self.answer(&call);
        }
    }

    pub(super) fn head(&self) -> &Value {
        self.table["snapshots"]
            .as_array()
            .and_then(|all| all.last())
            .unwrap_or(&Value::Null)
    }

    fn add_snapshot(&mut self, snapshot: Value) {
        self.table["last-sequence-number"] = snapshot["sequence-number"].clone();
        self.table["refs"]["main"]["snapshot-id"] = snapshot["snapshot-id"].clone();
        self.table["snapshots"]
            .as_array_mut()
            .unwrap()
            .push(snapshot);
    }

    pub(super) fn write_beside(&mut self, list: Value) {
        let sequence = self.table["last-sequence-number"].as_i64().unwrap() + 1;
        self.add_snapshot(json!({ "snapshot-id": -1 - sequence, "sequence-number": sequence, "manifest-list": list }));
    }

    pub(super) fn compact(&mut self) {
        self.compacted = self.ids();
        let files = self.files();
        self.replaced.extend(
            files
                .iter()
                .flat_map(|(manifest, file)| [manifest.get(500), file.get(100)])
                .map(|location| location.text().unwrap().into()),
        );
        self.objects.insert(
            EMPTY_LIST.into(),
            avro::Writer::new(&avro::record("r", []))
                .unwrap()
                .finish(&[])
                .unwrap(),
        );
        self.write_beside(EMPTY_LIST.into());
    }

    fn expire(&mut self) {
        let head = self.head().clone();
        let old = std::mem::replace(&mut self.table["snapshots"], json!([head]));
        let lists = old
            .as_array()
            .unwrap()
            .iter()
            .map(|one| &one["manifest-list"])
            .filter(|list| **list != head["manifest-list"]);
        self.replaced
            .extend(lists.map(|list| list.as_str().unwrap().into()));
        self.replaced
            .drain(..)
            .for_each(|location| drop(self.objects.remove(&location)));
    }

    /// `None` if the connection breaks.
    fn travel(&mut self, call: &Call) -> Option<Answer> {
        let Some((event, fate)) = self.chaos.as_mut().map(|draw| {
            (
                draw.u8(..40),
                draw.u8(..if call.method == "POST" { 8 } else { 80 }),
            )
        }) else {
            return Some(self.answer(call));
        };
        match event {
            _ if self.head().is_null() => {}
            0 => self.write_beside(self.head()["manifest-list"].clone()),
            1 => self.compact(),
            2..5 => self.expire(),
            5..8 => self.deliver_late(),
            _ => {}
        }
        match fate {
            0 => self.late.push(call.clone()),
            1 | 2 => drop(self.answer(call)),
            _ => {}
        }
        (fate >= 2).then(|| self.answer(call))
    }

    fn answer(&mut self, call: &Call) -> Answer {
        let mut rule = self.rule.take();
        let ruled = rule.as_mut().and_then(|rule| rule(self, call));
        self.rule = rule;
        let (status, body) = ruled.unwrap_or_else(|| {
            if call.server.authority == "store" {
                self.store(call)
            } else {
                self.catalog(call)
            }
        });
        Answer {
            status,
            body,
            headers: vec![("etag".into(), "1".into())],
            is_cut: false,
        }
    }

    fn store(&mut self, call: &Call) -> (u16, Vec<u8>) {
        let (_, end_ms) = call
            .headers
            .iter()
            .find(|(name, _)| name == "x-amz-security-token")
            .unwrap();
        assert!(self.now_ms < end_ms.parse().unwrap(), "the keys have ended");
        let location = format!("s3:/{}", call.path);
        match (&*call.method, self.objects.get(&location)) {
            ("GET", Some(object)) => return (200, object.clone()),
            ("GET", None) => return (404, "<Error><Code>NoSuchKey</Code></Error>".into()),
            ("PUT", _) => self.objects.insert(location, call.body.bytes().into()),
            _ => self.objects.remove(&location),
        };
        (200, Vec::new())
    }

    fn catalog(&mut self, call: &Call) -> (u16, Vec<u8>) {
        let body: Value = serde_json::from_slice(call.body.bytes()).unwrap_or_default();
        let status = match (
            &*call.method,
            call.path.rsplit('/').next().unwrap(),
            self.table.is_null(),
        ) {
            (_, "config", _) => {
                return (200, r#"{"defaults":{"s3.endpoint":"http://store"}}"#.into());
            }
            (_, "orders", true) => 404,
            ("GET", ..) => 200,
            (_, "tables", false) => 409,
            (_, "tables", true) => {
                let fields = body["schema"].to_string().matches("id\":").count() - 1;
                self.table = json!({
                    "format-version": 2, "table-uuid": "u", "location": "s3://lake/orders/", "last-sequence-number": 0, "snapshots": [],
                    "schemas": [body["schema"]], "partition-specs": [body["partition-spec"]], "last-column-id": fields,
                    "properties": body["properties"],
                });
                200
            }
            _ => self.commit(&body),
        };
        (status, self.load())
    }

    pub(super) fn load(&self) -> Vec<u8> {
        let end_ms = (self.now_ms + KEY_LIFE_MS).to_string();
        let keys = json!({ "s3.access-key-id": "a", "s3.secret-access-key": "secret", "s3.session-token": end_ms, "s3.session-token-expires-at-ms": end_ms });
        json!({ "metadata": self.table, "config": self.config, "storage-credentials": [{ "prefix": "s3://lake", "config": keys }] })
            .to_string()
            .into()
    }

    fn commit(&mut self, request: &Value) -> u16 {
        let holds = |one: &Value| {
            one["type"] != "assert-ref-snapshot-id"
                || one["snapshot-id"] == self.head()["snapshot-id"]
        };
        if !self.ignores_requirements
            && !request["requirements"]
                .as_array()
                .unwrap()
                .iter()
                .all(holds)
        {
            return 409;
        }
        for update in request["updates"].as_array().unwrap() {
            match update["action"].as_str().unwrap() {
                "add-snapshot" => self.add_snapshot(update["snapshot"].clone()),
                "set-properties" => self.table["properties"]
                    .as_object_mut()
                    .unwrap()
                    .extend(update["updates"].as_object().unwrap().clone()),
                "add-schema" => {
                    self.table["schemas"] = json!([update["schema"]]);
                    self.table["current-schema-id"] = update["schema"]["schema-id"].clone();
                    self.table["last-column-id"] = update["last-column-id"].clone();
                }
                _ => {}
            }
        }
        200
    }
}

pub(super) struct Arrived(Option<Answer>);

impl Flight for Arrived {
    fn poll(&mut self) -> Option<Result<Answer, TransportError>> {
        Some(self.0.take().ok_or_else(|| TransportError::Broken {
            authority: "it".into(),
            why: "as the test wants".into(),
        }))
    }

    fn is_sending(&self) -> bool {
        false
    }
}

impl Client for World {
    type Flight = Arrived;

    fn now_ms(&self) -> u64 {
        self.state().now_ms
    }

    fn start(&self, call: &Call) -> Result<Arrived, TransportError> {
        Ok(Arrived(self.state().travel(call)))
    }

    fn wait(&self, _: &mut [&mut Arrived], until_ms: u64) {
        self.state().now_ms = until_ms;
    }
}

impl Platform for World {
    fn wall_clock(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.now_ms())
    }

    fn random(&self) -> Result<u128, Error> {
        self.state().draws += 1;
        Ok(Rng::with_seed(self.state().draws).u128(..))
    }
}
