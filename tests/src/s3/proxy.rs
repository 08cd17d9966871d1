//! Stands before a store, and fails, delays or rewrites chosen requests.

use std::sync::{Arc, Condvar, Mutex};

use serde_json::Value;
use weir_s3::{Call, Method, Request, Response, Transport as _};

use super::{Bucket, Mock, Seen, answer};
use crate::host::{PATIENCE, eventually};

/// What happens to one request.
#[derive(Clone)]
pub enum Fault {
    /// The client gets this answer, and the store gets nothing.
    Answer(Response),
    /// The connection closes, and the store gets nothing.
    LoseRequest,
    /// The store acts, and then the connection closes.
    LoseAnswer,
    /// The store acts, and the client gets this answer instead.
    Replace(Response),
    /// The store acts, and the client gets its changed answer.
    Rewrite(fn(Response) -> Response),
    /// The request waits at the gate. It then takes effect, even if the client is gone.
    HoldRequest(Gate),
    /// The store acts, and its answer waits at the gate.
    HoldAnswer(Gate),
    /// A `PutObject` takes effect whatever its conditions say.
    IgnoreConditions,
}

type Rule = Box<dyn FnMut(&Seen) -> Option<Fault> + Send>;

/// It forwards the header `Host` unchanged, so signatures stay valid.
pub struct Proxy {
    server: Mock,
    bucket: Bucket,
    rule: Arc<Mutex<Rule>>,
}

impl Proxy {
    /// It begins without faults.
    pub fn before(bucket: &Bucket) -> Self {
        let rule: Arc<Mutex<Rule>> = Arc::new(Mutex::new(Box::new(|_| None)));
        let (shared, behind) = (rule.clone(), bucket.clone());
        let server = Mock::start(move |request| {
            let fault = shared.lock().unwrap()(request);
            handle(&behind, request, fault)
        });
        Self {
            server,
            bucket: bucket.clone(),
            rule,
        }
    }

    /// Like [`Bucket::config`], through the proxy.
    pub fn config(&self, path: &str) -> Value {
        let mut config = self.bucket.config(path);
        config["endpoint"] = self.server.url().into();
        config
    }

    /// `host:port`, for a grant.
    pub fn address(&self) -> String {
        self.server.address()
    }

    /// The requests so far, without their bodies.
    pub fn requests(&self) -> Vec<Seen> {
        self.server.requests()
    }

    /// From now on, `rule` chooses the fault of each request. It sees one request at a time.
    pub fn when(&self, rule: impl FnMut(&Seen) -> Option<Fault> + Send + 'static) {
        *self.rule.lock().unwrap() = Box::new(rule);
    }

    /// From now on, each request of this [operation](Seen::operation) has the fault.
    pub fn fail(&self, operation: &'static str, fault: Fault) {
        self.when(move |request| (request.operation() == operation).then(|| fault.clone()));
    }

    /// Ends all faults. Gates stay as they are.
    pub fn heal(&self) {
        self.when(|_| None);
    }
}

fn handle(bucket: &Bucket, request: &Seen, fault: Option<Fault>) -> Option<Response> {
    match fault {
        None => forward(bucket, request),
        Some(Fault::Answer(response)) => Some(response),
        Some(Fault::LoseRequest) => None,
        Some(Fault::LoseAnswer) => forward(bucket, request).and(None),
        Some(Fault::Replace(response)) => forward(bucket, request).and(Some(response)),
        Some(Fault::Rewrite(change)) => forward(bucket, request).map(change),
        Some(Fault::HoldRequest(gate)) => gate.pass(|| forward(bucket, request)),
        Some(Fault::HoldAnswer(gate)) => {
            let response = forward(bucket, request);
            gate.pass(|| response)
        }
        Some(Fault::IgnoreConditions) => {
            let etag = bucket
                .run(Call::put(&request.key(), request.body.clone()))
                .etag;
            Some(Response {
                headers: vec![("etag".to_owned(), etag)],
                ..answer(200, "")
            })
        }
    }
}

/// `None` while the store is down.
fn forward(bucket: &Bucket, seen: &Seen) -> Option<Response> {
    let method = [Method::Get, Method::Put, Method::Post, Method::Delete]
        .into_iter()
        .find(|method| method.name() == seen.method)
        .unwrap();
    let headers = seen
        .headers
        .iter()
        .filter(|(name, _)| name != "expect")
        .cloned()
        .collect();
    let server = bucket.client.bucket().server().clone();
    bucket
        .transport
        .exchange(&Request {
            method,
            server,
            path: seen.path.clone(),
            headers,
            body: seen.body.clone(),
            is_login: false,
        })
        .ok()
}

/// Holds requests until the test opens it. Its clones are the same gate.
#[derive(Clone, Debug, Default)]
pub struct Gate(Arc<(Mutex<Counts>, Condvar)>);

#[derive(Debug, Default)]
struct Counts {
    is_open: bool,
    arrived: usize,
    finished: usize,
}

impl Gate {
    /// Whether a request has arrived.
    pub fn is_reached(&self) -> bool {
        self.0.0.lock().unwrap().arrived > 0
    }

    /// Waits until a request has arrived.
    pub async fn reached(&self) {
        eventually("a request reaches the gate", async || self.is_reached()).await;
    }

    /// Lets all requests pass, now and later. Returns when those that waited have taken effect.
    pub fn open(&self) {
        let (counts, changed) = self.0.as_ref();
        let mut counts = counts.lock().unwrap();
        let waiting = counts.arrived;
        counts.is_open = true;
        changed.notify_all();
        assert!(
            !changed
                .wait_timeout_while(counts, PATIENCE, |counts| counts.finished < waiting)
                .unwrap()
                .1
                .timed_out()
        );
    }

    /// If the gate never opens, the request is lost.
    fn pass(&self, then: impl FnOnce() -> Option<Response>) -> Option<Response> {
        let (counts, changed) = self.0.as_ref();
        counts.lock().unwrap().arrived += 1;
        let is_open = changed
            .wait_timeout_while(counts.lock().unwrap(), PATIENCE * 2, |counts| {
                !counts.is_open
            })
            .unwrap()
            .0
            .is_open;
        let response = if is_open { then() } else { None };
        counts.lock().unwrap().finished += 1;
        changed.notify_all();
        response
    }
}
