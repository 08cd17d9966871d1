//! A table as the target of a rig, and `weir check --connect`.

use serde_json::Value;
use weir_engine::Grants;

use super::{Database, Product};
use crate::host::weir;
use crate::project::Project;
use crate::rig::{RECORDS, States, Target};

/// The columns of [`RECORDS`].
pub const NOTES: &str = "id int, note text";
/// A source that reads the file `input`.
pub const JSON_FILE: &str = "file: { path: input, format: json }";

/// A [`Database`], or a reference to one.
pub trait Holder {
    /// Its kind of server.
    type Product: Product;

    /// The database.
    fn db(&self) -> &Database<Self::Product>;
}

impl<P: Product> Holder for Database<P> {
    type Product = P;

    fn db(&self) -> &Self {
        self
    }
}

impl<P: Product> Holder for &Database<P> {
    type Product = P;

    fn db(&self) -> &Database<P> {
        self
    }
}

/// It owns or borrows its [`Database`].
pub struct Table<D> {
    holder: D,
    keys: Value,
}

impl<D: Holder> Table<D> {
    /// `keys` go into the sink's config.
    pub fn of(holder: D, keys: &Value) -> Self {
        Self {
            holder,
            keys: keys.clone(),
        }
    }

    /// A new table with the columns [`NOTES`], which is named after its mode.
    pub fn notes(holder: D, mode: &str) -> Self {
        Self {
            keys: holder.db().table(mode, NOTES, mode),
            holder,
        }
    }

    /// The rows, sorted, as the server's client shows them.
    pub fn rows(&self) -> Vec<String> {
        self.select(false)
    }

    fn select(&self, as_json: bool) -> Vec<String> {
        D::Product::rows(
            self.holder.db(),
            self.config()["table"].as_str().unwrap(),
            as_json,
        )
    }
}

impl<D: Holder> Target for Table<D> {
    const PLUGIN: &'static str = D::Product::PLUGIN;

    fn config(&self) -> Value {
        self.holder.db().config(&self.keys).0
    }

    fn grants(&self) -> Grants {
        Grants {
            tcp: vec![self.holder.db().config(&self.keys).1.parse().unwrap()],
            ..Grants::default()
        }
    }

    fn visible(&self) -> Vec<String> {
        self.select(true)
    }

    fn leftovers(&self) -> Vec<String> {
        [self.holder.db().prepared(), self.holder.db().staged()].concat()
    }
}

impl<D: Holder> States for Table<D> {
    type State = String;

    /// The state in the label's row; empty if no row is visible.
    fn state_of(&self, label: &str) -> String {
        self.holder
            .db()
            .admin(&format!(
                "select state from {} where label = '{label}'",
                D::Product::LABELS
            ))
            .concat()
    }
}

/// A project whose [`JSON_FILE`] has [`RECORDS`].
pub fn project() -> Project {
    let project = Project::default();
    project.write("input", RECORDS.join("\n") + "\n");
    project
}

/// Runs `weir check --connect`, and returns all that it prints.
pub async fn check(sink: &str, passes: bool) -> String {
    let project = project();
    let end = weir(
        &project.quick_config(JSON_FILE, sink, ""),
        &["check", "--connect"],
    )
    .await;
    assert_eq!(
        end.code,
        Some(if passes { 0 } else { 8 }),
        "{sink}: {end:?}"
    );
    end.stdout + &end.stderr
}
