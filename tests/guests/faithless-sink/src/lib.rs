//! A sink that keeps every promise of the contract but for one, which its configuration names.
//!
//! In reading order: this file exports the calls, `config.rs` lists the promises, `writer.rs`
//! handles a transaction before its decision, and `folder.rs` after it. Each deliberate bug is
//! marked with the name of its breach. With no breach configured, the sink is correct.

#![allow(clippy::panic, reason = "a test plugin may panic")]

mod config;
mod folder;
mod writer;

use std::cell::RefCell;

use contract::error;
use contract::types::{
    Description, Error, ErrorKind, Need, Prepared, Profile, RecordBatch, Rejection, Role, Setup,
    Transaction, Verdict,
};

use crate::config::{Breach, Config};
use crate::folder::Folder;
use crate::writer::Writer;

/// The handle is the label and the number of records, with a space between.
const HANDLE_FORMAT: &str = "faithless/1";

thread_local! {
    static SINK: RefCell<Option<Sink>> = const { RefCell::new(None) };
}

struct Sink {
    folder: Folder,
    writer: Writer,
    breach: Option<Breach>,
}

/// A valid description, which a component can then corrupt.
pub fn description(name: &str) -> Description {
    let why = "The transactions are files in the folder that `directory` names.".to_owned();
    Description {
        config_schema: config::SCHEMA.to_owned(),
        handle_formats: vec![HANDLE_FORMAT.to_owned()],
        needs: vec![Need {
            name: "wasi:filesystem/preopens".to_owned(),
            why,
        }],
        ..contract::description(name)
    }
}

/// `open` of the contract.
pub fn open(setup: Setup) -> Result<Profile, Error> {
    let config = Config::parse(&setup.config)?;
    let folder = Folder::open(&config)?;
    match (config.breach, setup.role) {
        (Some(Breach::OpenCleans), _) => folder.clean()?,
        (Some(Breach::ProbeWrites), Role::Probe) => folder.leave_a_file()?,
        _ => {}
    }
    let by_role = if config.breach == Some(Breach::TargetByRole) {
        format!(" as {:?}", setup.role)
    } else {
        String::new()
    };
    let profile = Profile {
        prepared_lifetime_s: (config.breach != Some(Breach::AssumesCommitted)).then_some(86_400),
        ..contract::profile(format!("folder {}{by_role}", config.directory))
    };
    let writer = Writer::new(&folder, setup.role, config.breach);
    SINK.replace(Some(Sink {
        folder,
        writer,
        breach: config.breach,
    }));
    Ok(profile)
}

/// `begin` of the contract.
pub fn begin(transaction: Transaction) -> Result<(), Error> {
    with_sink(|sink| sink.writer.begin(&transaction.label))
}

/// `invoke` of the contract.
pub fn invoke(label: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
    with_sink(|sink| sink.writer.invoke(&label, &batch))
}

/// `precommit` of the contract.
pub fn precommit(label: String) -> Result<Prepared, Error> {
    with_sink(|sink| sink.writer.precommit(&label))
}

/// `commit` of the contract.
pub fn commit(transaction: Transaction, handle: Vec<u8>) -> Result<Verdict, Error> {
    with_sink(|sink| {
        if sink.breach == Some(Breach::NeverReturns) {
            std::thread::sleep(std::time::Duration::from_secs(1_000_000));
        }
        match sink.folder.commit(&transaction.label, &handle) {
            Err(Error {
                kind: ErrorKind::Unavailable,
                ..
            }) if sink.breach == Some(Breach::LostOnErrors) => Ok(Verdict::Lost),
            answer => answer,
        }
    })
}

/// `abort` of the contract.
pub fn abort(transaction: Transaction) -> Result<(), Error> {
    with_sink(|sink| {
        sink.writer.forget(&transaction.label);
        sink.folder.abort(&transaction.label)
    })
}

fn with_sink<T>(call: impl FnOnce(&mut Sink) -> Result<T, Error>) -> Result<T, Error> {
    SINK.with_borrow_mut(|sink| match sink {
        Some(sink) => call(sink),
        None => Err(broken("called before open")),
    })
}

fn broken(message: impl std::fmt::Display) -> Error {
    error(ErrorKind::Broken, message)
}

fn conflict(message: impl std::fmt::Display) -> Error {
    error(ErrorKind::Conflict, message)
}

fn io(action: &str, found: &std::io::Error) -> Error {
    error(ErrorKind::Unavailable, format!("cannot {action}: {found}"))
}

/// Exports the sink as a component whose `describe` is the given function.
#[macro_export]
macro_rules! export_sink {
    ($describe:path) => {
        mod component {
            #![allow(unsafe_code, missing_docs, reason = "generated code has its own ways")]
            use contract::types::{Description, Error, Prepared, Profile, RecordBatch, Rejection, Setup, Transaction, Verdict};

            struct Component;
            contract::bindings::export!(Component with_types_in contract::bindings);

            impl contract::Guest for Component {
                fn describe() -> Description {
                    $describe()
                }
                fn open(setup: Setup) -> Result<Profile, Error> {
                    $crate::open(setup)
                }
                fn begin(transaction: Transaction, _repair: bool) -> Result<(), Error> {
                    $crate::begin(transaction)
                }
                fn invoke(label: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
                    $crate::invoke(label, batch)
                }
                fn precommit(label: String) -> Result<Prepared, Error> {
                    $crate::precommit(label)
                }
                fn commit(transaction: Transaction, handle: Vec<u8>) -> Result<Verdict, Error> {
                    $crate::commit(transaction, handle)
                }
                fn abort(transaction: Transaction) -> Result<(), Error> {
                    $crate::abort(transaction)
                }
            }
        }
    };
}
