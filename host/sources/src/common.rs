//! What the file source and the object source both need: their configuration, the selection of
//! paths, the position in a text file, and the usual errors.

pub(crate) mod config;
pub(crate) mod contradictions;
pub(crate) mod disk;
pub(crate) mod errors;
pub(crate) mod identity;
pub(crate) mod losses;
pub(crate) mod pattern;
pub(crate) mod position;
pub(crate) mod questions;
pub(crate) mod selection;
