//! Lets a sink keep its copy of a database table equal through the source's schema migrations, and
//! read it back. `copy.wit` in `wit/table` has the full rules. The shipped sinks use this; a table
//! sink gets both from the host.

pub use weir_contract::migration::{Answers, Applied, Outcome, Request};
pub use weir_contract::stored;

use crate::Error;

/// A sink that follows migrations. Export it with `export!(MySink, look, migrate)` or
/// `export!(MySink, deferred, migrate)`. The host calls these functions in a committer.
pub trait Migrate {
    /// Whether the sink is configured to keep one row for each key, and to apply deletes.
    fn keeps_copy(&self) -> bool;

    /// Changes the table for a new schema, or stops. The [schemas in hand](crate::schema::in_hand)
    /// are the previous one, if the host knows it, and the new one. No transaction is open or
    /// pending. The host repeats a call that has failed, so it must finish a half-done change.
    fn migrate(&mut self, request: &Request) -> Result<Outcome, Error>;

    /// Returns a statement that renames the table by adding `suffix` to its name, or `None` if the
    /// table does not exist. This must change nothing.
    fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error>;

    /// Reads the table's definition.
    fn stored(&mut self) -> Result<stored::StoredTable, Error>;

    /// Reads a page of the committed rows, with [`stored::push_value`] for each of `columns`. Page 0
    /// starts anew, and an empty page is the end.
    fn read_page(&mut self, columns: &[String], page: u32) -> Result<Vec<u8>, Error>;
}
