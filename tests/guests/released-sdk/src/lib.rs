//! A program on the Rust SDK of Weir 0.2.0. It must compile unchanged with every later SDK, so
//! never edit it.
//!
//! It builds each struct and matches each enum in full, and imports with `*`, as users do. The sink
//! logs each record.

pub mod by_hand;
pub mod network;

use weir_sdk::*;

#[derive(serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// The start of each line.
    prefix: String,
}

pub struct Log(Config, Format);
export!(Log, timer);

/// A sink may have its own type of error.
#[derive(Clone)]
pub struct Failure(pub Error);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        failure.0
    }
}

impl Plugin for Log {
    const ABOUT: About = About {
        name: "released-sdk",
        summary: "Logs each record.",
        documentation: "Set `prefix` to mark the lines.",
        guarantee: Guarantee::AtLeastOnce,
        handle_formats: &["empty/1"],
        needs: &[],
    };
    type Config = Config;

    fn open(config: Config, setup: &Setup) -> Result<(Self, Profile), Failure> {
        let input: &Input = &setup.input;
        if setup.role == Role::Writer && config.prefix.is_empty() {
            warn!("{} is empty", "prefix");
        }
        let profile = Profile {
            ends: true,
            keys: true,
            timestamps: true,
            headers: true,
            ..Profile::new("log".into())
        };
        Ok((Self(config, input.format), profile))
    }

    fn read_config(json: &str) -> Result<Config, Failure> {
        Ok(config::parse(json).map_err(|error| error.while_doing("reading the config"))?)
    }
}

impl Sink for Log {
    type Open = u64;
    type Error = Failure;

    fn begin(&mut self, Transaction { label, epoch }: &Transaction) -> Result<u64, Failure> {
        info!("{label} begins epoch {epoch}");
        Ok(0)
    }

    fn invoke(&mut self, records: u64, batch: Batch<'_>) -> Result<(u64, Vec<Rejection>), Failure> {
        let mut rejections = Vec::new();
        for (index, value) in batch.values()? {
            let row = value.filter(|_| self.1 == Format::Csv).unwrap_or_default();
            let fields: Result<Vec<csv::Field<'_>>, &'static str> = csv::fields(row).collect();
            match fields {
                Ok(fields) => {
                    let fields: Vec<Option<std::borrow::Cow<'_, [u8]>>> = fields;
                    info!(
                        "{}{} has {} fields",
                        self.0.prefix,
                        value.unwrap_or(b"null").escape_ascii(),
                        fields.len()
                    );
                }
                Err(reason) => rejections.push(Rejection {
                    index,
                    reason: reason.into(),
                }),
            }
        }
        Ok((
            records + u64::from(batch.count) - rejections.len() as u64,
            rejections,
        ))
    }

    fn precommit(&mut self, records: u64) -> Result<Prepared, Failure> {
        Ok(Prepared {
            handle: Vec::new(),
            records: records.try_into().ok(),
        })
    }

    fn commit(&mut self, _: &Transaction, _handle: &[u8]) -> Result<Verdict, Failure> {
        Ok(Verdict::AlreadyCommitted)
    }

    fn abort(&mut self, _: &Transaction) -> Result<(), Failure> {
        Ok(())
    }
}

impl Timer for Log {
    fn tick(&mut self, last: bool) -> Result<Option<u32>, Failure> {
        Ok((!last).then_some(60_000))
    }
}
