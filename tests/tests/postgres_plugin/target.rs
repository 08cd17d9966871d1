//! The common tests, and helpers of the others.

use weir_tests::database::Database;
pub(crate) use weir_tests::sql::target::{JSON_FILE, NOTES, Table, check, project};

/// `RECORDS`, as [`Table::rows`] shows them.
pub(crate) const ROWS: [&str; 2] = ["(1,one)", "(2,two)"];

weir_tests::sink_tests!(prepared, Table::notes(Database::default(), "prepared"));
weir_tests::sink_tests!(staged, Table::notes(Database::default(), "staged"));
weir_tests::sink_tests!(upsert, Table::notes(Database::default(), "upsert"));

/// Creates another login with the owner's password, and returns its name.
pub(crate) fn login(db: &Database, suffix: &str, options: &str) -> String {
    let user = format!("{}_{suffix}", db.name);
    db.admin(&format!(
        "create role {user} login password '{}' {options}",
        db.password
    ));
    user
}
