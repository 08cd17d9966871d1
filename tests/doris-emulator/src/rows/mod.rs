//! Splits a body into rows, checks them against the table, stores them and reads them back.

mod cast;
mod check;
mod csv;
mod load;
mod nested;
mod split;
mod store;
mod unique;
mod view;

pub(crate) use cast::offset;
pub(crate) use check::{Checker, Rules, value_of};
pub(crate) use load::{LoadError, Loader, RowCounts};
pub(crate) use split::Layout;
pub(crate) use store::RowStore;
pub(crate) use unique::DELETE_SIGN;
pub(crate) use view::{RowsAs, View};
