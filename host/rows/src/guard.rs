//! Guards a sink of the pattern `changes`. Such a sink stores whole records by their key, and has no
//! table that the host could read or alter. So the records' own types stand in for that table.

use std::collections::BTreeMap;

use weir_contract::error::broken;
use weir_contract::migration::{Outcome, Request};
use weir_contract::schema::{self, Schema, Type};
use weir_contract::{Batch, Error, Rejection, Setup};
use weir_table::Unknown;
use weir_table::changes::Deleted;
use weir_table::ddl::{self, Rules};
use weir_table::model::{BatchValidator, Change, Column, Keeper, Options, Table, Target};

/// The most cached validators. A full cache is cleared.
const MAX_VALIDATORS: usize = 256;
const ADVICE: &str = "convert the value in a `map` step, or give the field another type in `types`";

/// Checks the values and the migrations for one instance. Each method must run within
/// [`weir_contract::host::call`].
pub struct ChangeGuard {
    setup: Setup,
    /// The field that marks a delete.
    deleted: Option<String>,
    /// The validator of each schema, by its id.
    validators: BTreeMap<u64, BatchValidator>,
}

impl ChangeGuard {
    /// Creates the guard for a sink with the option `deleted`.
    pub fn new(setup: Setup) -> Self {
        #[derive(Default, serde::Deserialize)]
        struct Config {
            deleted: Deleted,
        }
        let config: Config = serde_json::from_str(&setup.config).unwrap_or_default();
        let deleted = config.deleted.field().map(str::to_owned);
        Self {
            setup,
            deleted,
            validators: BTreeMap::new(),
        }
    }

    /// Whether the sink applies deletes, so that it keeps a copy of a table.
    pub fn keeps_copy(&self) -> bool {
        self.deleted.is_some()
    }

    /// Returns the records with a value that does not fit its declared type, in their order.
    pub fn check(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let Some(schema) = schema::of_batch() else {
            return Ok(Vec::new());
        };
        let options = self.options();
        if self.validators.len() >= MAX_VALIDATORS {
            self.validators.clear();
        }
        let validator = self.validators.entry(schema.id());
        let validator = validator
            .or_insert_with(|| BatchValidator::without_table(&schema, &options, |_| false));
        validator.pass(&options, batch, |_| Ok(Vec::new()))
    }

    /// Compares the schemas in hand. Any change of the stored rows is left to the operator.
    pub fn migrate(&self, request: &Request) -> Result<Outcome, Error> {
        let mut keeper = Keeper::with_types(true, self.options(), NoStatements, &self.setup);
        if let Some(previous) = schema::all_in_hand().first() {
            keeper.see(table_of(previous));
        }
        let mut outcome = keeper.migrate(request, |_| Ok(()))?;
        if let Outcome::Applied(applied) = &mut outcome {
            for name in &applied.replaced {
                if applied.renamed.iter().all(|(_, new)| new != name) {
                    let reason =
                        "the older rows may have the values of an earlier column of this name";
                    applied.doubts.push((name.clone(), reason.to_owned()));
                }
            }
        }
        Ok(outcome)
    }

    fn options(&self) -> Options {
        let rules = Rules {
            relation: format!("the target of sink {}", self.setup.sink),
            is_keyed: true,
            deleted: self.deleted.clone(),
            unknown_fields: Unknown::Ignore,
            ..Rules::default()
        };
        let mut options = Options::new(
            ddl::Keys::new(false, true),
            Default::default(),
            rules,
            &self.setup,
        );
        options.is_changed_by_hand = true;
        options.advice_for_values = Some(ADVICE);
        options
    }
}

/// The table whose columns are exactly the fields of a schema.
fn table_of(schema: &Schema) -> Table {
    let column = |field: &schema::Column| {
        Column::of(&field.name, field.kind.as_ref().unwrap_or(&Type::Json))
    };
    Table {
        columns: schema.columns().iter().map(column).collect(),
        key: schema.key(),
        ..Table::default()
    }
}

/// A target without DDL. It plans only renames, which the operator has made before confirming them.
struct NoStatements;

impl Target for NoStatements {
    fn column(&self, name: &str, kind: &Type, _: &[&Type]) -> Column {
        Column::of(name, kind)
    }

    fn create(&self, _: &Table) -> Result<String, Error> {
        Err(broken("the sink has no table"))
    }

    fn truncate(&self, _: &str) -> Option<String> {
        None
    }

    fn add(&self, _: &[Change]) -> String {
        String::new()
    }

    fn alter(&self, _: &Table, _: &Change) -> String {
        String::new()
    }

    fn keeps_values(&self, _: &Change) -> bool {
        false
    }

    fn rename_column(&self, _: &Table, old: &str, new: &str) -> Option<String> {
        Some(format!(
            "no statement, because an operator has renamed {old:?} to {new:?}"
        ))
    }
}
