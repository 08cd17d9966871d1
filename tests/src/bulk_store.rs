//! A document store with a bulk API, on loopback: the target of the sinks `mistaken-*`.
//!
//! Each route takes `POST`. A bulk request has one item on each line, and its response is a JSON
//! array with the status of each item. A request with more than 50 items or 256 KiB gets 413, and
//! has no effect.
//!
//! | route | effect |
//! | --- | --- |
//! | `/put` | creates or replaces documents; an item is an id, a tab and a JSON object |
//! | `/append` | creates documents with new ids; an item is a JSON object |
//! | `/delete` | removes documents; an item is an id |
//! | `/rows` | prints all documents, one on each line |
//! | `/fail/transient/N` | the next N items, of any kind, get 429 |
//! | `/fail/permanent/N` | the next N items, of any kind, get 409 |
//! | `/fail/KIND/N/after/M` | the same, but M items are processed normally first |
//! | `/heal` | cancels the remaining failures |
//!
//! Otherwise, an item gets 400 if its document is no JSON object or has `quantity: -1`, 404 if it
//! deletes a missing document, and else 200. Only an item with the status 200 has an effect.

use std::collections::BTreeMap;

use serde_json::json;
use serde_json::value::RawValue;

use crate::webhook::{Reply, Request, Webhook};

const MAX_ITEMS: usize = 50;
const MAX_BYTES: usize = 256 * 1024;

/// Serves until it is dropped.
pub struct BulkStore {
    server: Webhook,
}

impl BulkStore {
    /// Starts an empty, healthy store.
    pub fn start() -> Self {
        let server = Webhook::start();
        let mut documents = Documents::default();
        server.reply(move |_, request| documents.respond(request));
        Self { server }
    }

    /// Returns the store's `host:port`.
    pub fn address(&self) -> &str {
        &self.server.address
    }

    /// Returns a `curl` command that calls a route such as `/rows`, as a list for `verify.yaml`.
    pub fn command(&self, route: &str) -> String {
        let url = self.server.url(route);
        json!(["curl", "-fsS", "--noproxy", "*", "-d", "", url]).to_string()
    }
}

#[derive(Default)]
struct Documents {
    by_id: BTreeMap<String, String>,
    appended: Vec<String>,
    /// The number of items that are processed normally before the failures begin.
    items_before_failures: u64,
    /// The number of items that still have to fail with `failure_status`.
    failures_left: u64,
    failure_status: u16,
}

impl Documents {
    fn respond(&mut self, request: &Request) -> Reply {
        let route: Vec<&str> = request.path.split('/').skip(1).collect();
        match route[..] {
            ["put"] => self.bulk(request, Self::put),
            ["append"] => self.bulk(request, Self::append),
            ["delete"] => self.bulk(request, Self::delete),
            ["rows"] => {
                let documents = self.by_id.values().chain(&self.appended);
                let lines: String = documents.flat_map(|row| [row.as_str(), "\n"]).collect();
                Reply::status(200, &lines)
            }
            ["fail", kind, count] => self.fail(kind, count, "0"),
            ["fail", kind, count, "after", spared] => self.fail(kind, count, spared),
            ["heal"] => {
                self.failures_left = 0;
                Reply::status(200, "")
            }
            _ => Reply::status(404, "the store has no such route"),
        }
    }

    fn fail(&mut self, kind: &str, count: &str, spared: &str) -> Reply {
        let status = match kind {
            "transient" => 429,
            "permanent" => 409,
            _ => return Reply::status(400, "a failure is `transient` or `permanent`"),
        };
        let (Ok(count), Ok(spared)) = (count.parse(), spared.parse()) else {
            return Reply::status(400, "a number of items must be an integer");
        };
        self.items_before_failures = spared;
        self.failures_left = count;
        self.failure_status = status;
        Reply::status(200, "")
    }

    fn bulk(&mut self, request: &Request, apply: fn(&mut Self, &str) -> u16) -> Reply {
        let body = request.text();
        let items: Vec<&str> = body.split_terminator('\n').collect();
        if items.len() > MAX_ITEMS || body.len() > MAX_BYTES {
            return Reply::status(413, "the request is too large");
        }
        let mut statuses = Vec::new();
        for item in items {
            if self.items_before_failures > 0 {
                self.items_before_failures -= 1;
                statuses.push(apply(self, item));
            } else if self.failures_left > 0 {
                self.failures_left -= 1;
                statuses.push(self.failure_status);
            } else {
                statuses.push(apply(self, item));
            }
        }
        Reply::status(200, &json!(statuses).to_string())
    }

    fn put(&mut self, item: &str) -> u16 {
        match item.split_once('\t') {
            Some((id, document)) if is_valid(document) => {
                self.by_id.insert(id.to_owned(), document.to_owned());
                200
            }
            _ => 400,
        }
    }

    fn append(&mut self, document: &str) -> u16 {
        if !is_valid(document) {
            return 400;
        }
        self.appended.push(document.to_owned());
        200
    }

    fn delete(&mut self, id: &str) -> u16 {
        match self.by_id.remove(id) {
            Some(_) => 200,
            None => 404,
        }
    }
}

fn is_valid(document: &str) -> bool {
    let Ok(fields) = serde_json::from_str::<BTreeMap<String, &RawValue>>(document) else {
        return false;
    };
    fields
        .get("quantity")
        .is_none_or(|quantity| quantity.get() != "-1")
}
