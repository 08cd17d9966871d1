//! The target table: what Doris reports about it, whether it fits the configuration, and the DDL
//! statements that create or alter it. Begin with `definition`, which has the types.

pub(crate) mod catalogue;
pub(crate) mod changes;
pub(crate) mod ddl;
pub(crate) mod definition;
pub(crate) mod kind;
mod schema;
mod shown;
#[cfg(test)]
pub(crate) mod tests;
