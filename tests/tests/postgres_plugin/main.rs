//! The PostgreSQL sink against real servers.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test that cannot go on must say so and end")]

mod access;
mod columns;
mod example;
mod fencing;
mod keys;
mod labels;
mod pipelines;
mod rejections;
mod rig;
mod secrets;
mod tables;
mod values;
mod verdicts;
