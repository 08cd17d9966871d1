//! A sink whose records are visible as soon as they are written: a transaction is the file
//! `<label>.lines`, and each batch is appended to it. What is written cannot be taken back, so it
//! gives at-least-once and nothing better.

#![allow(
    clippy::indexing_slicing,
    clippy::string_slice,
    reason = "a test plugin may panic"
)]

use std::cell::RefCell;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use contract::Guest;
use contract::error;
use contract::types::{
    Description, Error, ErrorKind, Framing, Guarantee, Need, Prepared, Profile, RecordBatch,
    Rejection, Setup, Transaction, Verdict,
};

struct Component;

#[allow(unsafe_code, reason = "generated code has its own ways")]
mod exports {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

const SCHEMA: &str = r#"{"type":"object","properties":{"directory":{"type":"string"}},"required":["directory"],"additionalProperties":false}"#;

thread_local! {
    static DIRECTORY: RefCell<PathBuf> = RefCell::default();
    static OPEN: RefCell<Option<(File, u32)>> = const { RefCell::new(None) };
}

impl Guest for Component {
    fn describe() -> Description {
        let mut description = contract::description("append");
        description.config_schema = SCHEMA.to_owned();
        description.guarantee = Guarantee::AtLeastOnce;
        description.handle_formats = vec!["append/1".to_owned()];
        description.needs = vec![Need {
            name: "wasi:filesystem/preopens".to_owned(),
            why: "The folder of the lines.".to_owned(),
        }];
        description
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let config: serde_json::Value =
            serde_json::from_str(&setup.config).map_err(|found| refused(found.to_string()))?;
        let directory = config["directory"]
            .as_str()
            .ok_or_else(|| refused("no directory".to_owned()))?;
        DIRECTORY.replace(Path::new(directory).to_owned());
        Ok(contract::profile(format!("folder {directory}")))
    }

    fn begin(transaction: Transaction, _repair: bool) -> Result<(), Error> {
        let file = OpenOptions::new()
            .append(true)
            .create_new(true)
            .open(lines_of(&transaction.label));
        let file = file.map_err(|found| match found.kind() {
            io::ErrorKind::AlreadyExists => conflict(format!("{} is taken", transaction.label)),
            _ => unavailable(&found),
        })?;
        OPEN.replace(Some((file, 0)));
        Ok(())
    }

    fn invoke(_: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        if batch.framing != Framing::LineFeed {
            return Err(refused(
                "only records that are lines can be appended".to_owned(),
            ));
        }
        with_open(|(file, records)| {
            file.write_all(&batch.values.bytes)?;
            *records += batch.count;
            Ok(Vec::new())
        })
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        let prepared = with_open(|(file, records)| {
            file.sync_all()?;
            Ok(Prepared {
                handle: Vec::new(),
                records: Some(*records),
            })
        });
        OPEN.replace(None);
        prepared
    }

    fn commit(transaction: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        Ok(if lines_of(&transaction.label).exists() {
            Verdict::AlreadyCommitted
        } else {
            Verdict::Unknown
        })
    }

    fn abort(transaction: Transaction) -> Result<(), Error> {
        if lines_of(&transaction.label).exists() {
            return Err(conflict(format!(
                "the records of {} are visible, and cannot be taken back",
                transaction.label
            )));
        }
        Ok(())
    }
}

fn lines_of(label: &str) -> PathBuf {
    DIRECTORY.with_borrow(|directory| directory.join(format!("{label}.lines")))
}

fn with_open<T>(work: impl FnOnce(&mut (File, u32)) -> io::Result<T>) -> Result<T, Error> {
    OPEN.with_borrow_mut(|open| match open {
        Some(open) => work(open).map_err(|found| unavailable(&found)),
        None => Err(error(
            ErrorKind::Broken,
            "no transaction is open".to_owned(),
        )),
    })
}

fn unavailable(found: &io::Error) -> Error {
    error(ErrorKind::Unavailable, found.to_string())
}

fn refused(message: String) -> Error {
    error(ErrorKind::Refused, message)
}

fn conflict(message: String) -> Error {
    error(ErrorKind::Conflict, message)
}
