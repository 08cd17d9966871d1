//! A sink that keeps a copy of a table with the key `id`, in a store that takes bulk requests. It
//! breaks the one promise that its configuration names. With no breach configured, the sink is
//! correct.

#![allow(clippy::indexing_slicing, reason = "a test plugin may panic")]

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpStream;

use contract::Guest;
use contract::error;
use contract::types::{
    Description, Error, ErrorKind, Guarantee, Need, Prepared, Profile, RecordBatch, Rejection,
    Setup, Transaction, Verdict,
};
use serde::Deserialize;
use serde_json::Value;

struct Component;

#[allow(unsafe_code, reason = "generated code has its own ways")]
mod exports {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Store {
    server: String,
    /// The server applies a request later, and all of it or nothing.
    tasks: bool,
    breach: Option<Breach>,
    #[serde(skip)]
    waiting: Vec<Change>,
    #[serde(skip)]
    garbage: Vec<Vec<u8>>,
}

#[derive(Clone, Copy, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "kebab-case")]
enum Breach {
    /// It reads only the status of the request.
    IgnoresItems,
    DoesNotAwaitTasks,
    /// It rejects by an item's place in the request, which has the upserts first.
    WrongIndex,
    /// It sends a batch's deletes before its upserts.
    DeletesOvertake,
    KeysThroughFloats,
    IgnoresDeletes,
    /// It leaves a key that exists as it is.
    OnlyInserts,
    /// It sends an epoch in `precommit`, and does not ask for ordered epochs.
    WritesInPrecommit,
    /// It skips an upsert that it has sent before, but repeats deletes.
    SkipsKnownUpserts,
    IgnoresVersions,
    DropsNewColumns,
    /// It cuts times to milliseconds.
    CutsTimes,
    /// It takes a number of seconds for milliseconds.
    IgnoresTimeUnits,
    RejectsAll,
    /// No breach: it frees its buffers late, as a collector does.
    CollectsLate,
    /// No breach: it warns in each call.
    Chatters,
}

struct Change {
    index: u32,
    is_delete: bool,
    /// An item of a request, as the server reads it.
    item: String,
}

thread_local! {
    static STORE: RefCell<Store> = RefCell::default();
}

impl Guest for Component {
    fn describe() -> Description {
        let needs = vec![Need {
            name: "wasi:sockets/tcp".to_owned(),
            why: "It connects to `server`.".to_owned(),
        }];
        Description {
            guarantee: Guarantee::Idempotent,
            needs,
            ..contract::description("faithless-copy")
        }
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let store: Store = serde_json::from_str(&setup.config)
            .map_err(|found| error(ErrorKind::Refused, &found))?;
        let target = store.server.clone();
        STORE.set(store);
        Ok(Profile {
            ends: true,
            max_batch_records: 50,
            ..contract::profile(target)
        })
    }

    fn begin(_: Transaction, _repair: bool) -> Result<(), Error> {
        Ok(())
    }

    fn invoke(_: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        STORE.with_borrow_mut(|store| store.take(&batch))
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        STORE.with_borrow_mut(Store::send)?;
        Ok(Prepared {
            handle: Vec::new(),
            records: None,
        })
    }

    fn commit(_: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        Ok(Verdict::AlreadyCommitted)
    }

    fn abort(_: Transaction) -> Result<(), Error> {
        Ok(())
    }
}

impl Store {
    fn take(&mut self, batch: &RecordBatch) -> Result<Vec<Rejection>, Error> {
        let (mut rejections, mut start) = (Vec::new(), 0);
        for (index, end) in (0..batch.count).zip(&batch.values.ends) {
            let record = String::from_utf8_lossy(
                &batch.values.bytes[std::mem::replace(&mut start, *end as usize)..*end as usize],
            );
            match self.change(index, record.trim_end()) {
                Some(change) if !self.has(Breach::RejectsAll) => self.waiting.push(change),
                _ => rejections.push(Rejection {
                    index,
                    reason: "it has no key".to_owned(),
                }),
            }
        }
        match self.breach {
            Some(Breach::WritesInPrecommit) => return Ok(rejections),
            Some(Breach::DeletesOvertake) => self.waiting.sort_by_key(|change| !change.is_delete),
            Some(Breach::WrongIndex) => self.waiting.sort_by_key(|change| change.is_delete),
            Some(Breach::IgnoresDeletes) => self.waiting.retain(|change| !change.is_delete),
            Some(Breach::CollectsLate) if self.garbage.len() < 60 => {
                self.garbage.push(vec![1; 128 << 10])
            }
            Some(Breach::CollectsLate) => self.garbage.clear(),
            Some(Breach::Chatters) => eprintln!("warning: this option is deprecated"),
            _ => {}
        }
        rejections.extend(self.send()?);
        rejections.sort_by_key(|rejection| rejection.index);
        Ok(rejections)
    }

    fn change(&self, index: u32, record: &str) -> Option<Change> {
        let fields: Value = serde_json::from_str(record).ok()?;
        let key = fields.get("id")?.as_i64().map(|key| {
            if self.has(Breach::KeysThroughFloats) {
                key as f64 as i64
            } else {
                key
            }
        })?;
        let version = fields["__version"]
            .as_u64()
            .filter(|_| !self.has(Breach::IgnoresVersions))
            .unwrap_or_default();
        let is_delete = fields["__deleted"] == true;
        let (verb, row) = match self.breach {
            _ if is_delete => ("delete", record.to_owned()),
            Some(Breach::OnlyInserts) => ("insert", record.to_owned()),
            Some(Breach::SkipsKnownUpserts) => ("put-once", record.to_owned()),
            Some(Breach::DropsNewColumns) => ("put", record.replace("verify_note", "ignored")),
            Some(Breach::CutsTimes) => ("put", record.replace(".999999", ".999")),
            Some(Breach::IgnoresTimeUnits) => {
                let as_milliseconds = r#"_s":"1970-01-21T12:19:26.4Z""#;
                ("put", record.replace(r#"_s":1772366400"#, as_milliseconds))
            }
            _ => ("put", record.to_owned()),
        };
        Some(Change {
            index,
            is_delete,
            item: format!("{verb} {key} {version} {row}"),
        })
    }

    fn send(&mut self) -> Result<Vec<Rejection>, Error> {
        let changes = std::mem::take(&mut self.waiting);
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let items = changes
            .iter()
            .map(|change| change.item.as_str())
            .collect::<Vec<_>>()
            .join("\t");
        if self.tasks {
            let task = self.ask(&format!("task\t{items}"))?;
            let has_failed = !self.has(Breach::DoesNotAwaitTasks)
                && self.ask(&format!("await\t{task}"))? == "failed";
            return if has_failed {
                Err(error(ErrorKind::BadData, "the task has failed"))
            } else {
                Ok(Vec::new())
            };
        }
        let statuses = self.ask(&format!("bulk\t{items}"))?;
        let refused = (0..)
            .zip(statuses.split(' '))
            .filter(|(_, status)| *status != "ok" && !self.has(Breach::IgnoresItems));
        let indexes: BTreeSet<u32> = refused
            .map(|(at, _)| {
                if self.has(Breach::WrongIndex) {
                    at
                } else {
                    changes[at as usize].index
                }
            })
            .collect();
        Ok(indexes
            .into_iter()
            .map(|index| Rejection {
                index,
                reason: "the quantity is negative".to_owned(),
            })
            .collect())
    }

    fn ask(&self, request: &str) -> Result<String, Error> {
        let exchange = || {
            let (mut server, mut answer) = (TcpStream::connect(&self.server)?, String::new());
            server.write_all(format!("{request}\n").as_bytes())?;
            BufReader::new(server).read_line(&mut answer)?;
            answer
                .strip_suffix('\n')
                .map(str::to_owned)
                .ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))
        };
        exchange().map_err(|found| error(ErrorKind::Unavailable, &found))
    }

    fn has(&self, breach: Breach) -> bool {
        self.breach == Some(breach)
    }
}
