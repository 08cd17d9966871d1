//! Guards against accidental changes.

mod edges;
mod features;
mod manual;
mod suites;
mod wit;
