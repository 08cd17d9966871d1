//! Guards against accidental changes.

mod edges;
mod features;
mod first_commands;
mod floors;
mod manual;
mod objects;
mod stamps;
mod suites;
mod warnings;
mod wit;
