//! What the host puts behind the imports of a plugin, where wasmtime's own is not what is wanted.

pub(crate) mod file;
pub(crate) mod http;
pub(crate) mod log;
pub(crate) mod tcp;
pub(crate) mod tls;
