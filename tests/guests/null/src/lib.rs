//! A sink that counts records and drops them, to measure the rest of a pipeline.

use std::cell::RefCell;

use contract::Guest;
use contract::types::{
    Description, Error, ErrorKind, Prepared, Profile, RecordBatch, Rejection, Setup, Transaction,
    Verdict,
};

mod counter;

use counter::Counter;

struct Component;

#[allow(unsafe_code, reason = "generated code has its own ways")]
mod exports {
    use super::Component;
    contract::bindings::export!(Component with_types_in contract::bindings);
}

thread_local! {
    static COUNTER: RefCell<Counter> = RefCell::default();
}

impl Guest for Component {
    fn describe() -> Description {
        let mut description = contract::description("null");
        description.summary = counter::SUMMARY.to_owned();
        description.handle_formats = vec![counter::FORMAT.to_owned()];
        description
    }

    fn open(setup: Setup) -> Result<Profile, Error> {
        let batch_bytes = setup
            .config
            .split_once("\"batch_bytes\":")
            .and_then(|(_, rest)| rest.split([',', '}']).next()?.parse().ok());
        Ok(Profile {
            max_batch_bytes: batch_bytes.unwrap_or(0),
            ..contract::profile(counter::TARGET.to_owned())
        })
    }

    fn begin(_: Transaction, _repair: bool) -> Result<(), Error> {
        if COUNTER.with_borrow_mut(Counter::begin) {
            Ok(())
        } else {
            Err(broken("a transaction is open"))
        }
    }

    fn invoke(_: String, batch: RecordBatch) -> Result<Vec<Rejection>, Error> {
        if COUNTER.with_borrow_mut(|counter| counter.invoke(batch.count)) {
            Ok(Vec::new())
        } else {
            Err(broken("no transaction is open"))
        }
    }

    fn precommit(_: String) -> Result<Prepared, Error> {
        let records = COUNTER
            .with_borrow_mut(Counter::precommit)
            .ok_or_else(|| broken("no transaction is open"))?;
        Ok(Prepared {
            handle: counter::handle(records),
            records: u32::try_from(records).ok(),
        })
    }

    fn commit(transaction: Transaction, handle: Vec<u8>) -> Result<Verdict, Error> {
        let told = counter::committed(&transaction.label, &handle)
            .ok_or_else(|| broken("the handle is not a number"))?;
        println!("{told}");
        Ok(Verdict::Committed)
    }

    fn abort(_: Transaction) -> Result<(), Error> {
        COUNTER.with_borrow_mut(Counter::abort);
        Ok(())
    }
}

fn broken(message: &str) -> Error {
    contract::error(ErrorKind::Broken, message)
}
