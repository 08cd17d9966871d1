//! The steps `filter` and `map`. This plugin keeps VRL and its dependencies out of the host.

mod bindings;
mod columns;
mod compile;
mod decode;
mod drops;
mod exists;
mod functions;
mod guard;
mod input;
mod layout;
mod length;
mod lookup;
mod nesting;
mod nginx;
mod numbers;
mod order;
mod output;
mod paths;
mod record;
mod splice;
mod step;
mod syntax;
mod syslog;
mod touched;
mod uses;
mod verdicts;
mod wrapped;

use std::cell::RefCell;

use bindings::exports::weir::step::each::{
    self, Column, Description, Error, Guest, Passed, Setup, Shape,
};
use step::Step;

struct Component;

thread_local! {
    static STEP: RefCell<Option<Step>> = const { RefCell::new(None) };
}

impl Guest for Component {
    fn describe() -> Description {
        Description {
            name: "vrl".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "Filters and changes records with the Vector Remap Language.".to_owned(),
            documentation: include_str!("../README.md").to_owned(),
            config_schema: include_str!("config.schema.json").to_owned(),
        }
    }

    fn open(setup: Setup) -> Result<Shape, Error> {
        let (step, output) = Step::open(setup)?;
        STEP.replace(Some(step));
        Ok(output)
    }

    fn apply(records: Column) -> Result<Passed, Error> {
        STEP.with_borrow_mut(|step| {
            step.as_mut()
                .ok_or_else(|| error("called before open"))?
                .apply(records)
        })
    }
}

fn error(message: impl Into<String>) -> Error {
    Error {
        message: message.into(),
        span: None,
    }
}
