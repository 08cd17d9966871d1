//! The file sink: writes each record exactly once into the files of a folder.
//!
//! Start with [`sink`], which has the contract's calls. A plain transaction is written by
//! [`transaction`] and ended by [`settle`]. One with a template, compression, Parquet or
//! `roll_interval` is [`staged`], and `roll` joins many of those. All file access goes through
//! [`folder`], so the tests run natively on a file system that misbehaves.

pub mod config;
pub mod error;
pub mod folder;
pub mod handle;
pub mod marker;
pub mod name;
pub mod record;
mod roll;
pub mod settle;
pub mod sink;
pub mod staged;
pub mod transaction;

#[cfg(target_family = "wasm")]
mod plugin {
    use weir_sdk::schema::table::look_for_earlier_run;
    use weir_sdk::{About, Guarantee, Plugin, Profile, Setup};

    use crate::config::{Config, Raw};
    use crate::error::Error;
    use crate::folder::wasi::WasiFolder;
    use crate::handle;
    use crate::sink::{Instance, Sink};

    weir_sdk::export!(Sink<WasiFolder>, timer);

    impl Plugin for Sink<WasiFolder> {
        const ABOUT: About = About {
            name: "file",
            summary: "Writes records into files of a folder, each exactly once.",
            documentation: include_str!("../README.md"),
            guarantee: Guarantee::ExactlyOnce,
            handle_formats: &handle::FORMATS,
            needs: &[
                (
                    "wasi:filesystem/preopens",
                    "to find the folder that was granted",
                ),
                (
                    "wasi:filesystem/types",
                    "to write, sync and rename files in it",
                ),
            ],
        };
        type Config = Raw;

        fn open(config: Self::Config, setup: &Setup) -> Result<(Self, Profile), Error> {
            let config = Config::check(config)?;
            let folder = WasiFolder::open(&config.directory)?;
            let profile = Profile {
                ends: config.files.wants_ends(),
                timestamps: config.files.wants_timestamps(),
                max_batch_bytes: config.batch_bytes(),
                ..Profile::new(config.directory.target())
            };
            let instance = Instance::new(&setup.pipeline, &setup.sink, setup.call_limit_ms, random);
            let input = &setup.input;
            let sink = Self::new(
                config,
                input.format,
                &input.columns,
                setup.role,
                folder,
                instance,
            )?;
            look_for_earlier_run(|mark| Ok::<_, Error>(sink.find_earlier_run(mark)))?;
            Ok((sink, profile))
        }

        fn read_config(json: &str) -> Result<Self::Config, Error> {
            Raw::parse(json)
        }
    }

    /// 16 random bytes from the host.
    fn random() -> [u8; 16] {
        let high = wasip2::random::random::get_random_u64();
        let low = wasip2::random::random::get_random_u64();
        (u128::from(high) << 64 | u128::from(low)).to_be_bytes()
    }
}

#[cfg(test)]
mod tests;
