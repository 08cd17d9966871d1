//! The configuration that both sinks share. `keys` has it as the user writes it, and `checked` as
//! the other modules use it. This is the lowest floor, which uses no other.

pub(crate) mod checked;
pub(crate) mod column_list;
pub(crate) mod endpoint;
pub(crate) mod error;
pub(crate) mod headers;
pub(crate) mod keys;
pub(crate) mod layout;
mod target;
#[cfg(test)]
mod tests;
