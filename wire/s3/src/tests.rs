//! The client against scripted answers, with a clock and files in memory.
#![allow(clippy::unwrap_used, clippy::panic, reason = "tests")]

mod answers;
mod config;
mod credentials;
mod requests;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::{Value, json};

use crate::*;

/// 2013-05-24T00:00:00Z, the time of Amazon's examples.
const START: Duration = Duration::from_secs(1_369_353_600);
const SECRET: &str = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
const UPLOAD: Upload<'static> = Upload {
    name: "a",
    id: "u+/=",
};

#[derive(Default)]
struct World {
    answers: RefCell<VecDeque<Result<Response, Error>>>,
    sent: RefCell<Vec<Request>>,
    files: RefCell<BTreeMap<PathBuf, String>>,
    elapsed: Cell<Duration>,
}

impl World {
    fn answering(answers: impl IntoIterator<Item = Response>) -> Self {
        let world = Self::default();
        world.will_answer(answers);
        world
    }

    fn will_answer(&self, answers: impl IntoIterator<Item = Response>) {
        self.answers
            .borrow_mut()
            .extend(answers.into_iter().map(Ok));
    }

    fn write(&self, path: &str, text: &str) {
        self.files.borrow_mut().insert(path.into(), text.to_owned());
    }

    /// The requests since the last call. All scripted answers must be used.
    fn requests(&self) -> Vec<Request> {
        assert_eq!(self.answers.borrow().len(), 0, "answers are left");
        self.sent.take()
    }
}

impl Transport for World {
    fn exchange(&self, request: &Request) -> Result<Response, Error> {
        self.sent.borrow_mut().push(request.clone());
        self.answers
            .borrow_mut()
            .pop_front()
            .unwrap_or_else(|| panic!("no answer for {}", line(request)))
    }

    fn now(&self) -> SystemTime {
        UNIX_EPOCH + START + self.elapsed.get()
    }

    fn pause(&self, time: Duration) {
        self.elapsed.set(self.elapsed.get() + time);
    }

    fn read_file(&self, path: &Path) -> io::Result<String> {
        self.files
            .borrow()
            .get(path)
            .cloned()
            .ok_or_else(|| io::ErrorKind::NotFound.into())
    }
}

/// A usual configuration, with some keys replaced. Null removes one.
fn check(keys: Value) -> Result<Bucket, BadKey> {
    let mut all = json!({ "url": "s3://lake/weir", "region": "eu-west-1", "credentials": { "access_key": "FIXED", "secret_key": SECRET } });
    all.as_object_mut()
        .unwrap()
        .extend(keys.as_object().unwrap().clone());
    serde_json::from_value::<Config>(all).unwrap().check()
}

fn client(keys: Value) -> Client {
    Client::new(check(keys).unwrap())
}

/// The outcome of a call that gets this response at each try, and the number of tries.
fn outcome<T>(call: Call<T>, response: Response) -> (Result<T, Error>, usize) {
    let world = World::answering(vec![response; 10]);
    (client(json!({})).run(&world, call), world.sent.take().len())
}

fn response(status: u16, body: &str) -> Response {
    Response {
        status,
        headers: Vec::new(),
        body: body.into(),
    }
}

fn with(mut response: Response, name: &str, value: &str) -> Response {
    response.headers.push((name.to_owned(), value.to_owned()));
    response
}

fn object(body: &str) -> Response {
    with(response(200, body), "ETag", "\"e\"")
}

fn refusal(status: u16, code: &str) -> Response {
    response(
        status,
        &format!(
            "<?xml version=\"1.0\"?>\n<Error><Code>{code}</Code><Message>Some \
             words.</Message></Error>"
        ),
    )
}

fn line(request: &Request) -> String {
    format!(
        "{} {}{}",
        request.method.name(),
        request.server,
        request.path
    )
}

fn header<'a>(request: &'a Request, name: &str) -> Option<&'a str> {
    request
        .headers
        .iter()
        .find(|(one, _)| one == name)
        .map(|(_, value)| value.as_str())
}
