//! Lets a sink keep its copy of a database table equal through the source's schema migrations.
//! `migration.wit` in `wit/table` has the full rules.
//!
//! A sink that uses the module `table::model` needs no logic of its own: its `Keeper` has a method
//! for each function of [`Migrate`].

pub use weir_contract::migration::{Answers, Applied, Outcome, Request};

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
}
