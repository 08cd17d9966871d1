//! A step that turns each line into one JSON record for each of its words.

mod bindings;

use std::cell::Cell;

use bindings::exports::weir::step::each::{
    Column, Description, Error, Format, Guest, Passed, Rejection, Setup, Shape,
};

#[derive(serde::Deserialize)]
struct Config {
    min_length: Option<u64>,
}

/// The type that the bindings export to the host.
struct Component;

thread_local! {
    // The contract's functions have no receiver, so `open` stores the setting here.
    static MIN_LENGTH: Cell<u64> = const { Cell::new(1) };
}

impl Guest for Component {
    fn describe() -> Description {
        Description {
            name: "words-rust".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "Splits lines into words (example in Rust).".to_owned(),
            documentation: include_str!("../README.md").to_owned(),
            config_schema: include_str!("config.schema.json").to_owned(),
        }
    }

    fn open(setup: Setup) -> Result<Shape, Error> {
        if setup.input.format != Format::Lines {
            return Err(error(
                "this step reads lines; set `format: lines` in the source",
            ));
        }
        let config: Config = serde_json::from_str(&setup.config).map_err(error)?;
        MIN_LENGTH.set(config.min_length.unwrap_or(1));
        Ok(Shape {
            format: Format::Json,
            columns: Vec::new(),
        })
    }

    fn apply(records: Column) -> Result<Passed, Error> {
        let values = Column {
            bytes: Vec::new(),
            ends: Vec::new(),
            absent: Vec::new(),
        };
        let mut passed = Passed {
            values,
            origins: Vec::new(),
            rejected: Vec::new(),
        };
        let mut start = 0;
        for (index, &end) in (0..).zip(&records.ends) {
            let record = records
                .bytes
                .get(start..end as usize)
                .ok_or_else(|| error("a record ends outside its batch"))?;
            start = end as usize;
            if records.absent.binary_search(&index).is_ok() {
                passed.values.absent.push(passed.origins.len() as u32);
                push(&mut passed, index, "");
            } else if let Ok(line) = str::from_utf8(record) {
                for word in line
                    .split_ascii_whitespace()
                    .filter(|word| word.chars().count() as u64 >= MIN_LENGTH.get())
                {
                    push(
                        &mut passed,
                        index,
                        &serde_json::json!({ "word": word }).to_string(),
                    );
                }
            } else {
                passed.rejected.push(Rejection {
                    index,
                    reason: "the line is not UTF-8".to_owned(),
                });
            }
        }
        Ok(passed)
    }
}

fn push(passed: &mut Passed, origin: u32, value: &str) {
    passed.values.bytes.extend_from_slice(value.as_bytes());
    passed.values.ends.push(passed.values.bytes.len() as u32);
    passed.origins.push(origin);
}

fn error(message: impl ToString) -> Error {
    Error {
        message: message.to_string(),
        span: None,
    }
}
