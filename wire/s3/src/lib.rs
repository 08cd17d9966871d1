//! An S3 client, shared by the host's state store and the sink plugin. This crate keeps sockets,
//! TLS and Weir's own types out. The caller provides a [`Transport`].
//!
//! [`Config::check`] gives a [`Bucket`], and a [`Client`] sends each [`Call`] to it.
//! [`Client::run`] waits for one call. To have several in flight, use [`Client::sign`] and
//! [`Client::judge`].
//!
//! Modules in reading order: `config`, `http`, `client` (retries), `call`, `objects`, `reading` and
//! `uploads` (the requests), `sign`, `refusal` (error answers), `credentials`, and `stores`. A
//! [`Signer`] serves other services.

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod call;
mod client;
mod config;
mod credentials;
mod error;
mod http;
mod objects;
mod reading;
mod refusal;
mod sign;
mod signer;
mod stores;
#[cfg(test)]
mod tests;
mod uploads;
mod xml;

pub use bytes::Bytes;
pub use call::Call;
pub use client::{Client, Verdict};
pub use config::{BadKey, Bucket, Config, Encryption};
pub use credentials::Credentials;
pub use error::{Error, ErrorKind};
pub use http::{Method, Request, Response, Server, Transport, encode};
pub use objects::{Condition, Object, Page, Stored};
pub use reading::{Listed, Listing, Piece};
pub use signer::Signer;
pub use uploads::{Upload, UploadedPart};
