//! A sink on the released contract 0.2.0. A transaction is a hidden file, and its commit a rename.

#[allow(
    unsafe_code,
    missing_docs,
    unreachable_pub,
    clippy::all,
    reason = "generated"
)]
mod bindings {
    use super::Component;

    wit_bindgen::generate!({ path: "../../../wit/sink/since-v0.2.0", world: "plugin", generate_all });
    export!(Component);
}
mod common;

use std::fs::{self, File};
use std::io::Write as _;

use bindings::exports::weir::sink::sink::Guest;
use bindings::weir::sink::types::{
    Description, Error, Prepared, Profile, RecordBatch, Rejection, Setup, Transaction, Verdict,
};
use common::failed;

struct Component;

impl Guest for Component {
    fn describe() -> Description {
        common::description()
    }

    fn open(_: Setup) -> Result<Profile, Error> {
        Ok(common::profile())
    }

    fn begin(Transaction { label, .. }: Transaction) -> Result<(), Error> {
        fs::write(hidden(&label), "").map_err(failed)
    }

    fn invoke(label: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        File::options()
            .append(true)
            .open(hidden(&label))
            .and_then(|mut file| file.write_all(&batch.values.bytes))
            .map_err(failed)?;
        Ok(Vec::new())
    }

    fn precommit(label: String) -> Result<Prepared, Error> {
        let lines = fs::read_to_string(hidden(&label))
            .map_err(failed)?
            .lines()
            .count();
        Ok(Prepared {
            handle: Vec::new(),
            records: lines.try_into().ok(),
        })
    }

    fn commit(Transaction { label, .. }: Transaction, _: Vec<u8>) -> Result<Verdict, Error> {
        fs::rename(hidden(&label), format!("/out/{label}.lines"))
            .map(|()| Verdict::Committed)
            .map_err(failed)
    }

    fn abort(Transaction { label, .. }: Transaction) -> Result<(), Error> {
        fs::remove_file(hidden(&label)).map_err(failed)
    }
}

fn hidden(label: &str) -> String {
    format!("/out/.{label}.lines")
}
