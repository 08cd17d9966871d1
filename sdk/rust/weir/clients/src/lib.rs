//! Lets the crates `ureq` and `redis` use TLS in a plugin.
//!
//! Their own TLS needs a crypto library in C. With these adapters, Weir encrypts the connection
//! instead, and takes the certificate files from the sink's grant. Each module needs the Cargo
//! feature of its name.

#![forbid(unsafe_code)]
#![warn(missing_docs)]

#[cfg(feature = "redis")]
pub mod redis;
#[cfg(feature = "ureq")]
pub mod ureq;
