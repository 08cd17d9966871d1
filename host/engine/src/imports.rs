//! The host's replacements for some of wasmtime's imports.

pub(crate) mod faults;
pub(crate) mod file;
pub(crate) mod findings;
pub(crate) mod frozen;
pub(crate) mod http;
pub(crate) mod log;
pub(crate) mod schema;
pub(crate) mod single_files;
pub(crate) mod sqlite_lock;
pub(crate) mod table;
pub(crate) mod tcp;
pub(crate) mod tls;
pub(crate) mod versions;
