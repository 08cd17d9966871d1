//! Guards against accidental changes.

mod edges;
mod features;
mod floors;
mod manual;
mod suites;
mod wit;
