//! The parts that every sink needs which writes records into files or objects.
//!
//! [`lines`] turns batches into a file's bytes, and [`Compression`] packs them. A [`Router`] fills a
//! [`Template`] with each record's date and fields, to name the record's file.

mod compression;
pub mod lines;
mod router;
mod template;

pub use compression::Compression;
pub use router::Router;
pub use template::{Template, escape};
