//! A step that passes records unchanged, unless its config names a breach or dictates an answer.

#![allow(
    clippy::panic,
    clippy::indexing_slicing,
    clippy::string_slice,
    reason = "a test plugin may panic"
)]

use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant, UNIX_EPOCH};

use serde_json::{Value, from_value};

#[allow(
    missing_docs,
    unsafe_code,
    unreachable_pub,
    clippy::all,
    reason = "generated code has its own ways"
)]
mod bindings {
    wit_bindgen::generate!({ path: "../../../wit/step/since-v0.1.0", world: "step" });
    use super::Component;
    export!(Component);
}

use bindings::exports::weir::step::each::{
    Column, Description, Error, Format, Guest, Passed, Rejection, Setup, Shape, Span,
};

static CONFIG: OnceLock<Value> = OnceLock::new();
static SEEN: AtomicU32 = AtomicU32::new(0);

struct Component;

impl Guest for Component {
    fn describe() -> Description {
        Description {
            name: "unruly-step".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: env!("CARGO_PKG_DESCRIPTION").to_owned(),
            documentation: String::new(),
            config_schema:
                r#"{ "type": "object", "properties": { "breach": { "type": "string" } } }"#
                    .to_owned(),
        }
    }

    fn open(Setup { input, config }: Setup) -> Result<Shape, Error> {
        let config = CONFIG.get_or_init(|| serde_json::from_str(&config).unwrap_or_default());
        if let Ok((pointer, start, end)) = from_value(config["span"].clone()) {
            return Err(Error {
                span: Some(Span {
                    pointer,
                    start,
                    end,
                }),
                ..refusal()
            });
        }
        match config["breach"].as_str().unwrap_or_default() {
            "needs-header" if input.columns.is_empty() => Err(refusal()),
            "says-json" => Ok(Shape {
                format: Format::Json,
                columns: Vec::new(),
            }),
            "says-csv" => Ok(Shape {
                format: Format::Csv,
                columns: Vec::new(),
            }),
            "says-one-column" => Ok(Shape {
                columns: vec!["one".to_owned()],
                ..input
            }),
            "says-huge-header" => Ok(Shape {
                format: Format::Csv,
                columns: vec!["x".repeat(2 << 20)],
            }),
            _ => Ok(input),
        }
    }

    fn apply(mut records: Column) -> Result<Passed, Error> {
        let config = CONFIG.get().ok_or_else(refusal)?;
        if let Some(answer) = config.get("answer") {
            return Ok(dictated(answer));
        }
        let count = records.ends.len() as u32;
        match config["breach"].as_str().unwrap_or_default() {
            "traps" => panic!("as the config says"),
            "spins" => loop {
                std::hint::spin_loop();
            },
            "hoards" => drop(std::hint::black_box(vec![0_u8; 1 << 30])),
            "refuses" => return Err(refusal()),
            "refuses-empty" if count == 0 => return Err(refusal()),
            "refuses-large" if count > 5000 => return Err(refusal()),
            "refuses-bad-bytes" if !records.bytes.is_ascii() => return Err(refusal()),
            "forgets-nulls" => records.absent.clear(),
            "counts" => {
                records = column(count, |_| SEEN.fetch_add(1, Ordering::Relaxed).to_string())
            }
            "counts-in-batch" => records = column(count, |index| index.to_string()),
            "draws" => records = column(count, |_| RandomState::new().hash_one(0).to_string()),
            "reads-clocks" => records = column(count, |_| clocks()),
            _ => {}
        }
        Ok(Passed {
            values: records,
            origins: (0..count).collect(),
            rejected: Vec::new(),
        })
    }
}

fn refusal() -> Error {
    Error {
        message: "as the config says".to_owned(),
        span: None,
    }
}

fn column(count: u32, value: impl Fn(u32) -> String) -> Column {
    let mut column = Column {
        bytes: Vec::new(),
        ends: Vec::new(),
        absent: Vec::new(),
    };
    for index in 0..count {
        column.bytes.extend(value(index).bytes());
        column.ends.push(column.bytes.len() as u32);
    }
    column
}

/// The time since 1970, and the length of a short sleep.
fn clocks() -> String {
    let began = Instant::now();
    std::thread::sleep(Duration::from_millis(1));
    format!("{:?} {:?}", UNIX_EPOCH.elapsed(), began.elapsed())
}

fn dictated(answer: &Value) -> Passed {
    let text = |key: &str| answer[key].as_str().unwrap_or_default().to_owned();
    let list = |key: &str| from_value::<Vec<u32>>(answer[key].clone()).unwrap_or_default();
    Passed {
        values: Column {
            bytes: text("bytes").into_bytes(),
            ends: list("ends"),
            absent: list("absent"),
        },
        origins: list("origins"),
        rejected: list("rejected")
            .into_iter()
            .map(|index| Rejection {
                index,
                reason: text("reason"),
            })
            .collect(),
    }
}
