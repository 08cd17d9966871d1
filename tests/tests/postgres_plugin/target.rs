//! A table as the target of a rig, and `weir check --connect`.

use std::borrow::Borrow;

use serde_json::Value;
use weir_engine::Grants;
use weir_tests::database::Database;
use weir_tests::host::weir;
use weir_tests::project::Project;
use weir_tests::rig::{RECORDS, States, Target};

pub(crate) const NOTES: &str = "id int, note text";
/// [`RECORDS`], as [`Table::rows`] shows them.
pub(crate) const ROWS: [&str; 2] = ["(1,one)", "(2,two)"];
/// A source that reads the file `input`.
pub(crate) const JSON_FILE: &str = "file: { path: input, format: json }";

weir_tests::sink_tests!(prepared, notes("prepared"));
weir_tests::sink_tests!(staged, notes("staged"));
weir_tests::sink_tests!(upsert, notes("upsert"));

/// A table in a database of its own.
fn notes(mode: &str) -> Table<Database> {
    let db = Database::default();
    let keys = db.table("orders", NOTES, mode);
    Table::of(db, &keys)
}

/// It owns or borrows its [`Database`].
pub(crate) struct Table<D> {
    db: D,
    keys: Value,
}

impl<D: Borrow<Database>> Table<D> {
    /// `keys` go into the sink's config.
    pub(crate) fn of(db: D, keys: &Value) -> Self {
        Self { db, keys: keys.clone() }
    }

    /// The rows, sorted. A NULL is nothing, and an empty string is `""`.
    pub(crate) fn rows(&self) -> Vec<String> {
        self.select("t")
    }

    fn select(&self, row: &str) -> Vec<String> {
        self.db.borrow().admin(&format!("select {row} from {} t order by id", self.config()["table"]))
    }
}

impl<D: Borrow<Database>> Target for Table<D> {
    const PLUGIN: &'static str = "postgres";

    fn config(&self) -> Value {
        self.db.borrow().config(&self.keys).0
    }

    fn grants(&self) -> Grants {
        Grants { tcp: vec![self.db.borrow().config(&self.keys).1.parse().unwrap()], ..Grants::default() }
    }

    fn visible(&self) -> Vec<String> {
        self.select("to_json(t)")
    }

    fn leftovers(&self) -> Vec<String> {
        [self.db.borrow().prepared(), self.db.borrow().staged()].concat()
    }
}

impl<D: Borrow<Database>> States for Table<D> {
    type State = String;

    /// The state in the label's row; empty if no row is visible.
    fn state_of(&self, label: &str) -> String {
        self.db.borrow().admin(&format!("select state from weir.labels where label = '{label}'")).concat()
    }
}

/// A project whose [`JSON_FILE`] has [`RECORDS`].
pub(crate) fn project() -> Project {
    let project = Project::default();
    project.write("input", RECORDS.join("\n") + "\n");
    project
}

/// Runs `weir check --connect`, and returns all that it prints.
pub(crate) async fn check(sink: &str, passes: bool) -> String {
    let project = project();
    let end = weir(&project.quick_config(JSON_FILE, sink, ""), &["check", "--connect"]).await;
    assert_eq!(end.code, Some(if passes { 0 } else { 8 }), "{sink}: {end:?}");
    end.stdout + &end.stderr
}

/// Creates another login with the owner's password, and returns its name.
pub(crate) fn login(db: &Database, suffix: &str, options: &str) -> String {
    let user = format!("{}_{suffix}", db.name);
    db.admin(&format!("create role {user} login password '{}' {options}", db.password));
    user
}
