//! The null sink, natively.

#[path = "../../../../guests/null/src/counter.rs"]
mod counter;

use weir_engine::{ErrorKind, Grants, NativeSink, RawError};
use weir_protocol::{Label, Transaction, Verdict};
use weir_records::{
    Batch, Description, Guarantee, OpenRequest, Prepared, Profile, Rejection, Role,
};

use counter::Counter;

pub(crate) fn make(_: &Grants) -> Box<dyn NativeSink> {
    Box::new(Null(Counter::default()))
}

struct Null(Counter);

impl NativeSink for Null {
    fn describe(&mut self) -> Description {
        Description {
            name: "null".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: counter::SUMMARY.to_owned(),
            documentation: String::new(),
            config_schema: serde_json::json!({ "type": "object" }),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: vec![counter::FORMAT.to_owned()],
            needs: Vec::new(),
        }
    }

    fn open(&mut self, _: &OpenRequest, _: Role) -> Result<Profile, RawError> {
        Ok(Profile {
            target: counter::TARGET.to_owned(),
            also_known_as: vec![],
            ..Profile::default()
        })
    }

    fn begin(&mut self, _: &Transaction) -> Result<(), RawError> {
        if self.0.begin() {
            Ok(())
        } else {
            Err(broken("a transaction is open"))
        }
    }

    fn invoke(
        &mut self,
        _: &Label,
        batch: &Batch,
        _: &Profile,
    ) -> Result<Vec<Rejection>, RawError> {
        if self.0.invoke(batch.count) {
            Ok(Vec::new())
        } else {
            Err(broken("no transaction is open"))
        }
    }

    fn precommit(&mut self, _: &Label) -> Result<Prepared, RawError> {
        let records = self
            .0
            .precommit()
            .ok_or_else(|| broken("no transaction is open"))?;
        Ok(Prepared {
            handle: counter::handle(records),
            records: Some(records),
        })
    }

    fn commit(&mut self, transaction: &Transaction, handle: &[u8]) -> Result<Verdict, RawError> {
        let told = counter::committed(transaction.label.as_str(), handle)
            .ok_or_else(|| broken("the handle is not a number"))?;
        tracing::info!("{told}");
        Ok(Verdict::Committed)
    }

    fn abort(&mut self, _: &Transaction) -> Result<(), RawError> {
        self.0.abort();
        Ok(())
    }
}

fn broken(message: &str) -> RawError {
    RawError::new(ErrorKind::Broken, message.to_owned())
}
