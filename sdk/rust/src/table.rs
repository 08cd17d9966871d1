//! The parts that the shipped sinks for SQL databases share. Their rules for values and schemas are
//! in the table layer, the crate `weir-table`.
//!
//! A sink's configuration contains a [`Server`] and the [`SqlKeys`].
//!
//! | module | task |
//! | --- | --- |
//! | [`effects`] | counts the changes without an effect |
//! | [`geometry`] | decodes spatial values |
//! | [`search`] | finds the rows that made the server refuse a statement |
//! | [`sessions`] | keeps an idle connection between calls |
//! | [`labels`] | tells from a table of labels how a transaction ended |

#[cfg(feature = "tls")]
mod connect;
pub mod effects;
mod gaps;
pub mod geometry;
pub mod labels;
pub mod refused;
pub mod search;
mod server;
pub mod sessions;
mod sql_keys;
mod url;

#[cfg(feature = "tls")]
pub use connect::{cut_off, libpq_variables};
pub use gaps::Gaps;
pub use server::Server;
pub use sql_keys::{Mode, SqlKeys};
pub use url::{Product, Url};
