//! A sink that counts the records of each transaction. It is the smallest sink that keeps every
//! promise of the contract.
//!
//! Committed counts are files `<label>.count` in the configured folder. In reading order: this file
//! describes and opens the sink, `sink.rs` has its transactions, `folder.rs` stores the counts, and
//! `config.rs` has the settings.

mod config;
mod error;
mod folder;
mod sink;

use weir_sdk::{About, Error, Guarantee, Plugin, Profile, Setup};

weir_sdk::export!(sink::Sink);

impl Plugin for sink::Sink {
    const ABOUT: About = About {
        name: "count-rust",
        summary: "Counts the records of each transaction (example in Rust).",
        documentation: include_str!("../README.md"),
        guarantee: Guarantee::ExactlyOnce,
        handle_formats: &[sink::HANDLE_FORMAT],
        needs: &[(
            "wasi:filesystem/preopens",
            "The counts are files in the folder that `directory` names.",
        )],
    };
    type Config = config::Config;

    /// Writers, committers and probes all need only an existing folder.
    fn open(config: Self::Config, _: &Setup) -> Result<(Self, Profile), Error> {
        let folder = folder::Folder::open(&config.directory)?;
        // The plain profile fits: counting reads no column, files never expire, and no write can
        // arrive after its process has ended.
        Ok((
            Self { folder },
            Profile::new(format!("folder {}", config.directory)),
        ))
    }
}
