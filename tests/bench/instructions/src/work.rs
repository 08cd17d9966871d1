//! The work that is counted.

use clap::ValueEnum;

use crate::{protocol, source};

/// Some work, done over and over.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Work {
    /// Seal an epoch of four lanes, sixteen splits and two sinks, and make bytes of it
    Seal,
    /// From the facts of a pipeline with many decisions to its state and its rights to commit
    Recover,
    /// Read a file of lines into batches
    Lines,
    /// The same, where a sink asks for the end of each record
    LinesEnds,
    /// Read a file of JSON lines into batches
    Json,
    /// The same, parsing each line
    JsonValidated,
    /// Read JSON lines with German text into batches
    JsonGerman,
    /// Read a file of CSV into batches
    Csv,
    /// The same, without quotes
    CsvUnquoted,
    /// Make generated orders
    Orders,
    /// Cut batches into parts around records that are left out
    Parts,
}

impl Work {
    /// Its name in the table, and what it is.
    pub(crate) fn name(self) -> (String, String) {
        let value = self.to_possible_value().unwrap_or_default();
        (
            value.get_name().to_owned(),
            value
                .get_help()
                .map(ToString::to_string)
                .unwrap_or_default(),
        )
    }

    /// What is counted: records, or the whole.
    pub(crate) fn records(self) -> u32 {
        match self {
            Self::Seal | Self::Recover => 1,
            _ => source::RECORDS,
        }
    }

    pub(crate) fn run(self, times: u32) -> anyhow::Result<()> {
        match self {
            Self::Seal => protocol::seal(times),
            Self::Recover => protocol::recover(times),
            Self::Lines => source::read(times, source::LINES, false, false),
            Self::LinesEnds => source::read(times, source::LINES, false, true),
            Self::Json => source::read(times, source::JSON, false, false),
            Self::JsonValidated => source::read(times, source::JSON, true, false),
            Self::Csv => source::read(times, source::CSV, false, false),
            Self::JsonGerman => source::read(times, source::GERMAN_JSON, false, false),
            Self::CsvUnquoted => source::read(times, source::UNQUOTED_CSV, false, false),
            Self::Orders => source::orders(times),
            Self::Parts => source::parts(times),
        }
    }
}
