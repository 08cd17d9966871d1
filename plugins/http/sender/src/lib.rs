//! The HTTP sink: one request for each part, with the part's key.
//!
//! In reading order: `sink` joins the other modules. `config` has the keys, and `url` and `head`
//! check those that make a request's head. `body` encodes the records, and `answer` reads the
//! verdict. `secrets` keeps the config out of messages, and `clickhouse` knows that server's traps.
//! `items` finds failures inside a success, and `oauth` gets tokens.

mod answer;
mod body;
mod clickhouse;
mod config;
mod head;
mod items;
pub mod oauth;
mod secrets;
mod sink;
#[cfg(test)]
mod tests;
mod url;

pub use answer::retry_after;
pub use sink::Http;
