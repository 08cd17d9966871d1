//! The PostgreSQL sink against real servers.

mod access;
mod columns;
mod example;
mod fencing;
mod keys;
mod labels;
mod pipelines;
mod rejections;
mod secrets;
mod tables;
mod target;
mod values;
mod verdicts;
