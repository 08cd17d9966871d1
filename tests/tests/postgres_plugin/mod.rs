//! The PostgreSQL sink against real servers.

mod access;
mod as_saved;
mod changes;
mod columns;
mod defaults;
mod example;
mod fencing;
mod gaps;
mod keys;
mod labels;
mod messages;
mod migrations;
mod newest;
mod pipelines;
mod refused_rows;
mod rejections;
mod rotation;
mod secrets;
mod tables;
mod target;
mod values;
mod verdicts;
