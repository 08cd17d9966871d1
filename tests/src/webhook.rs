//! A target for deferred sinks: an HTTP server on loopback that ignores the keys that it knows.
//!
//! The key is in the header `Idempotency-Key` or in the query parameter `key`. A request without
//! one is always stored. `GET /records` prints the stored lines, `GET /count` their number, and
//! `HEAD` gets 405.

mod server;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;

use tokio::sync::watch;

use self::server::Server;
use crate::compare::{Comparison, Records};

/// A request whose body arrived whole.
#[derive(Clone, Debug)]
pub struct Request {
    /// Such as `POST`.
    pub method: String,
    /// The path with the query.
    pub path: String,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// Without quotes.
    pub key: Option<String>,
    /// Without its `Content-Encoding`.
    pub body: Vec<u8>,
    /// When its body had arrived.
    pub at: Instant,
}

impl Request {
    /// The first value of a header. The name is in lower case.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.as_str())
    }

    /// The lines of the body, without line feeds.
    pub fn lines(&self) -> impl Iterator<Item = &[u8]> {
        self.body
            .split_inclusive(|byte| *byte == b'\n')
            .map(|line| line.strip_suffix(b"\n").unwrap_or(line))
    }

    /// The body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }
}

/// What the server does with a request.
#[derive(Clone, Debug)]
pub enum Reply {
    /// Stores it, and answers 200.
    Accept,
    /// Stores it, and closes the connection without an answer.
    DropAnswer,
    /// Stores it, and answers 200 after [`Webhook::release`].
    Hold,
    /// Stores nothing, and answers with this status, these headers and this body.
    Answer(u16, Vec<(&'static str, String)>, String),
    /// Answers 200, and keeps no trace of the request. A benchmark reads the body in its rule.
    Discard,
}

impl Reply {
    /// An [answer](Reply::Answer) without headers.
    pub fn status(status: u16, body: &str) -> Self {
        Self::Answer(status, Vec::new(), body.to_owned())
    }
}

type Rule = Box<dyn FnMut(u64, &Request) -> Reply + Send>;

struct State {
    rule: Rule,
    /// The requests since the rule was set.
    ruled: u64,
    requests: Vec<Arc<Request>>,
    stored: Vec<Arc<Request>>,
    known_keys: BTreeSet<String>,
}

impl State {
    fn receive(&mut self, request: Request) -> Reply {
        self.ruled += 1;
        let reply = (self.rule)(self.ruled, &request);
        let request = Arc::new(request);
        let is_taken = matches!(reply, Reply::Accept | Reply::DropAnswer | Reply::Hold);
        if is_taken
            && request
                .key
                .clone()
                .is_none_or(|key| self.known_keys.insert(key))
        {
            self.stored.push(request.clone());
        }
        if !matches!(reply, Reply::Discard) {
            self.requests.push(request);
        }
        reply
    }

    fn lines(&self) -> impl Iterator<Item = &[u8]> {
        self.stored.iter().flat_map(|request| request.lines())
    }
}

/// The server has a thread of its own, and ends when this is dropped.
pub struct Webhook {
    /// `host:port`.
    pub address: String,
    state: Arc<Mutex<State>>,
    released: watch::Sender<()>,
    _server: Server,
}

impl Webhook {
    /// Starts one that accepts every request.
    pub fn start() -> Self {
        let rule: Rule = Box::new(|_, _| Reply::Accept);
        let state = Arc::new(Mutex::new(State {
            rule,
            ruled: 0,
            requests: Vec::new(),
            stored: Vec::new(),
            known_keys: BTreeSet::new(),
        }));
        let released = watch::Sender::new(());
        let (server, address) = Server::start(state.clone(), released.clone());
        Self {
            address: address.to_string(),
            state,
            released,
            _server: server,
        }
    }

    /// The URL of a path, which begins with a slash.
    pub fn url(&self, path: &str) -> String {
        format!("http://{}{path}", self.address)
    }

    /// A command that prints the stored records, for `weir verify`.
    pub fn read_command(&self) -> [String; 5] {
        ["curl", "-sS", "--noproxy", "*", &self.url("/records")].map(str::to_owned)
    }

    /// The `grant` key of a sink, for a YAML mapping.
    pub fn grant(&self) -> String {
        format!("grant: {{ http: ['{}'] }}", self.address)
    }

    /// The keys of an `http` sink, as the contents of a YAML flow mapping. `config` has more keys
    /// of its config, and may be empty.
    pub fn sink(&self, config: &str) -> String {
        format!(
            "plugin: http, {}, config: {{ url: '{}', accept_duplicates: true, {config} }}",
            self.grant(),
            self.url("/orders")
        )
    }

    /// Decides about each request from now on. The rule gets the request's number, from 1.
    pub fn reply(&self, rule: impl FnMut(u64, &Request) -> Reply + Send + 'static) {
        let mut state = self.state();
        (state.rule, state.ruled) = (Box::new(rule), 0);
    }

    /// Accepts every request from now on.
    pub fn accept(&self) {
        self.reply(|_, _| Reply::Accept);
    }

    /// Forgets all idempotency keys, so that it stores a repeated request again.
    pub fn forget_keys(&self) {
        self.state().known_keys.clear();
    }

    /// Answers the requests that it [holds](Reply::Hold).
    pub fn release(&self) {
        self.released.send_replace(());
    }

    /// All requests, in the order of their arrival, also repeated and refused ones.
    pub fn requests(&self) -> Vec<Arc<Request>> {
        self.state().requests.clone()
    }

    /// The first stored request of each key.
    pub fn stored(&self) -> Vec<Arc<Request>> {
        self.state().stored.clone()
    }

    /// The number of requests that were not stored.
    pub fn not_stored(&self) -> usize {
        let state = self.state();
        state.requests.len() - state.stored.len()
    }

    /// The number of stored lines.
    pub fn count(&self) -> u64 {
        self.state().lines().count() as u64
    }

    /// Compares the stored lines with the input.
    pub fn compare(&self, read: &Records) -> Comparison {
        let mut shown = read.same_hashes();
        self.state().lines().for_each(|line| shown.add(line));
        read.compare(&shown)
    }

    /// The keys that came with different bodies. A real target would drop the later ones.
    pub fn keys_with_two_bodies(&self) -> BTreeSet<String> {
        let (requests, mut first) = (self.requests(), BTreeMap::new());
        let keyed = requests
            .iter()
            .filter_map(|request| Some((request.key.as_ref()?, &request.body)));
        keyed
            .filter(|&(key, body)| *first.entry(key).or_insert(body) != body)
            .map(|(key, _)| key.clone())
            .collect()
    }

    /// Asserts that each record of the input is stored once, and that no key has two bodies.
    #[track_caller]
    pub fn assert_exactly_once(&self, read: &Records) {
        assert_eq!(
            self.compare(read),
            Comparison {
                found: read.len(),
                missing: 0,
                duplicated: 0
            }
        );
        assert_eq!(self.keys_with_two_bodies(), BTreeSet::new());
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_known_key_is_ignored_and_a_second_body_is_noticed() {
        let webhook = Webhook::start();
        let post = |key: &str, body: &str| {
            ureq::post(webhook.url("/"))
                .header("Idempotency-Key", key)
                .send(body)
                .is_ok()
        };
        webhook.reply(|number, _| {
            [Reply::DropAnswer, Reply::status(503, "")]
                .get(number as usize - 1)
                .cloned()
                .unwrap_or(Reply::Accept)
        });
        let answered = [
            post("a", "1\n2\n"),
            post("b", "3\n"),
            post("\"a\"", "1\n2\n"),
            post("c", "4"),
            post("c", "5"),
        ];
        assert_eq!(answered, [false, false, true, true, true]);
        assert_eq!(
            ureq::get(webhook.url("/records"))
                .call()
                .unwrap()
                .body_mut()
                .read_to_string()
                .unwrap(),
            "1\n2\n4\n"
        );
        assert_eq!(
            (webhook.requests().len(), webhook.keys_with_two_bodies()),
            (5, ["c".to_owned()].into())
        );
    }
}
