//! Guards against accidental changes.

mod edges;
mod features;
mod long;
mod manual;
mod wit;
