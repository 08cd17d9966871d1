//! The parts that the shipped sinks for SQL databases share. This module also exports the table
//! layer, which holds the rules for values and schemas.
//!
//! A sink's configuration contains a [`Server`], the [`SqlKeys`] and the [`Keys`]. The sink reads its
//! table's [`Column`]s from the database, and implements a [`Dialect`].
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
pub use weir_table::*;
