//! A client of the bulk API of `tests/src/bulk_store.rs`, which the sinks `mistaken-*` share. It is
//! correct unless its configuration names a [`Mistake`].

#![allow(clippy::indexing_slicing, reason = "a test plugin may panic")]

mod mistake;

use std::cell::RefCell;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_sdk::error::{broken, unavailable};
use weir_sdk::formats::json::{self, Depth};
use weir_sdk::http::{Body, Call, Client as _, Endpoint, Limits, WasiClient};
use weir_sdk::{Batch, Error, Profile, Rejection};

pub use mistake::Mistake;

/// The WASI interfaces that a sink with this client needs.
pub const NEEDS: &[(&str, &str)] = &[(
    "wasi:http/outgoing-handler",
    "It sends requests to `server`.",
)];

/// The most items that the store accepts in one request.
pub const MAX_ITEMS: usize = 50;

/// How often the client sends a throttled item before it leaves the retry to the host.
const ATTEMPTS: u32 = 3;
const BACKOFF: Duration = Duration::from_millis(5);
const LIMITS: Limits = Limits {
    connect_ms: 10_000,
    total_ms: 60_000,
};

/// The options of each mistaken sink.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The store's `host:port`.
    server: String,
    /// The mistake to make. Without this option, the sink is correct.
    mistake: Option<Mistake>,
}

/// What the store does with the items of a request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Creates or replaces the document with the item's id.
    Put,
    /// Creates a document with an id that the store chooses.
    Append,
    /// Removes the document with the item's id.
    Delete,
}

/// One operation of a bulk request.
#[derive(Clone)]
pub struct Item {
    /// The index that a rejection of this item has.
    pub index: u32,
    /// The document's id, without tabs and line feeds. [`Action::Append`] ignores it.
    pub id: String,
    /// One line of JSON. [`Action::Delete`] ignores it.
    pub document: String,
}

/// Splits items into requests, and retries the items that the store throttles.
pub struct BulkClient {
    server: Endpoint,
    mistake: Option<Mistake>,
    retry_queue: RefCell<Vec<(Action, Item)>>,
}

impl BulkClient {
    /// Creates the client without contacting the store.
    pub fn new(config: Config) -> Self {
        Self {
            server: Endpoint {
                https: false,
                authority: config.server,
                prefix: String::new(),
            },
            mistake: config.mistake,
            retry_queue: RefCell::default(),
        }
    }

    /// Whether the configuration names this mistake.
    pub fn makes(&self, mistake: Mistake) -> bool {
        self.mistake == Some(mistake)
    }

    /// Returns the sink's profile, which allows batches of up to four requests.
    pub fn profile(&self) -> Profile {
        Profile {
            ends: true,
            max_batch_records: 4 * MAX_ITEMS as u32,
            settle_ms: 50,
            ..Profile::new(self.server.to_string())
        }
    }

    /// Applies the items, and returns those that the store can never accept.
    pub fn send(&self, action: Action, items: &[Item]) -> Result<Vec<Rejection>, Error> {
        let queued = self.retry_queue.take();
        let mut rejections = Vec::new();
        for chunk in items.chunks(MAX_ITEMS) {
            let rejected = self.deliver(action, chunk, items)?;
            if self.makes(Mistake::ReportsOneFailedRequest) && !rejections.is_empty() {
                continue;
            }
            if self.makes(Mistake::RejectsTheWholeRequest) && !rejected.is_empty() {
                rejections.extend(chunk.iter().map(|item| rejection(item, 400)));
                continue;
            }
            rejections.extend(rejected);
        }
        for (action, item) in queued {
            if self.post(action, &[&item])? == [429] {
                self.retry_queue.borrow_mut().push((action, item));
            }
        }
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }

    /// Sends up to [`MAX_ITEMS`] items, and then retries the throttled ones.
    fn deliver(
        &self,
        action: Action,
        chunk: &[Item],
        batch: &[Item],
    ) -> Result<Vec<Rejection>, Error> {
        let mut rejections = Vec::new();
        let mut pending: Vec<&Item> = chunk.iter().collect();
        for attempt in 1..=ATTEMPTS {
            let mut throttled = Vec::new();
            for (position, status) in self.post(action, &pending)?.into_iter().enumerate() {
                let item = pending[position];
                match status {
                    200 => {}
                    404 if action == Action::Delete => {}
                    429 if self.makes(Mistake::DropsThrottledItems) => {
                        weir_sdk::warn!("an item has failed, and is not retriable");
                    }
                    429 if self.makes(Mistake::RejectsThrottledItems) => {
                        rejections.push(rejection(item, status));
                    }
                    429 if self.makes(Mistake::DefersThrottledItems) => {
                        self.retry_queue.borrow_mut().push((action, item.clone()));
                    }
                    429 if self.makes(Mistake::RetriesTheWrongItems) => {
                        throttled.push(&batch[position]);
                    }
                    429 => throttled.push(item),
                    409 if self.makes(Mistake::IgnoresConflicts) => {}
                    400..500 if self.makes(Mistake::MiscountsAfterARetry) => {
                        rejections.push(rejection(&chunk[position], status));
                    }
                    400..500 => rejections.push(rejection(item, status)),
                    _ => return Err(unavailable(format!("an item has the status {status}"))),
                }
            }
            if throttled.is_empty() {
                return Ok(rejections);
            }
            pending = throttled;
            std::thread::sleep(BACKOFF * attempt);
        }
        if self.makes(Mistake::SucceedsAfterTheLastRetry) {
            weir_sdk::warn!("{} items have failed in each attempt", pending.len());
            return Ok(rejections);
        }
        Err(unavailable("the store throttles the sink"))
    }

    /// Returns the status of each item. A request with too many bytes is split in halves, and an
    /// item that is too large by itself gets the status 413.
    fn post(&self, action: Action, items: &[&Item]) -> Result<Vec<u16>, Error> {
        let response = WasiClient.send(&self.request(action, items))?;
        match response.status {
            200 if self.makes(Mistake::IgnoresItemStatuses) => Ok(vec![200; items.len()]),
            200 => match serde_json::from_slice::<Vec<u16>>(&response.body) {
                Ok(statuses) if statuses.len() == items.len() => Ok(statuses),
                _ => Err(broken(
                    "the response does not have one status for each item",
                )),
            },
            413 if self.makes(Mistake::DropsOversizedRequests) => {
                weir_sdk::warn!("a request is too large, and is not retriable");
                Ok(vec![200; items.len()])
            }
            413 if items.len() == 1 => Ok(vec![413]),
            413 => {
                let (first, second) = items.split_at(items.len() / 2);
                let mut statuses = self.post(action, first)?;
                if self.makes(Mistake::DropsItemsAfterAnOversizedOne) && statuses.contains(&413) {
                    statuses.resize(items.len(), 200);
                    return Ok(statuses);
                }
                statuses.extend(self.post(action, second)?);
                Ok(statuses)
            }
            status => Err(unavailable(format!("the store responded with {status}"))),
        }
    }

    fn request(&self, action: Action, items: &[&Item]) -> Call {
        let path = match action {
            Action::Put => "/put",
            Action::Append => "/append",
            Action::Delete => "/delete",
        };
        let line = |item: &&Item| match action {
            Action::Put => format!("{}\t{}\n", item.id, item.document),
            Action::Append => format!("{}\n", item.document),
            Action::Delete => format!("{}\n", item.id),
        };
        let body: String = items.iter().map(line).collect();
        Call {
            body: Body::Sized(body.into_bytes().into()),
            ..Call::new("POST", self.server.clone(), path, LIMITS)
        }
    }
}

fn rejection(item: &Item, status: u16) -> Rejection {
    Rejection {
        index: item.index,
        reason: format!("the store rejected the item with the status {status}"),
    }
}

/// Returns an item without an id for each JSON record of the batch, and a rejection for each other
/// record.
pub fn items_of(batch: Batch<'_>) -> Result<(Vec<Item>, Vec<Rejection>), Error> {
    let mut items = Vec::new();
    let mut rejections = Vec::new();
    for (index, record) in batch.values()? {
        match document(record) {
            Ok(document) => items.push(Item {
                index,
                id: String::new(),
                document,
            }),
            Err(reason) => rejections.push(Rejection { index, reason }),
        }
    }
    Ok((items, rejections))
}

fn document(record: Option<&[u8]>) -> Result<String, String> {
    let record = record.ok_or("the record is null")?;
    json::check(record, Depth::Limited)?;
    let mut line = Vec::new();
    json::write_compact(record, &mut line);
    String::from_utf8(line).map_err(|error| error.to_string())
}
