//! The real binary, the shipped plugins, real files, and a server that speaks Doris's protocol.
//! Each test's name is a sentence about the guarantee.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on must say so and end")]

mod abuse;
mod admin;
mod as_saved;
mod bad_input;
mod broken_disk;
mod broken_ledger;
mod changed_pipelines;
mod clocks;
mod dead_letters;
mod delivery;
mod delivery_letters;
mod first_minute;
mod fixture;
mod frozen_in_write;
mod guests;
mod lanes;
mod lease;
mod ledger_down;
mod leftovers;
mod letters;
mod log_folder;
mod many_files;
mod memory;
mod messages;
mod obligations;
mod older_ledger;
mod operators;
mod owed_first;
mod reload;
mod repair;
mod running_host;
mod secret_files;
mod shutdown;
mod sigkill;
mod standby;
mod status_page;
mod steps;
mod target_down;
mod timers;
mod zombie;
