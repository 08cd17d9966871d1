//! The file sink: writes each record exactly once into the files of a folder.
//!
//! Start with [`sink`], which has the contract's calls. A plain transaction is written by
//! [`transaction`] and ended by [`settle`]. One with a template ([`route`]), [`compression`] or
//! `roll_interval` is [`staged`], and `roll` joins many of those. All file access goes through
//! [`folder`], so the tests run natively on a file system that misbehaves.

pub mod batch;
pub mod compression;
pub mod config;
pub mod error;
pub mod folder;
pub mod handle;
pub mod marker;
pub mod name;
pub mod record;
mod roll;
pub mod route;
pub mod settle;
pub mod sink;
pub mod staged;
pub mod transaction;

#[cfg(target_family = "wasm")]
mod guest;

#[cfg(test)]
mod tests;
