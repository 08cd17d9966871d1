//! Schema evolution: keeps one table in step with the types of the records.
//! docs/internals/design/schema-evolution.md describes the protocol.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::field_rule::FieldRule;
use super::migration::{self, MigrationPlan};
use super::validator::BatchValidator;
use super::{Answer, Comparison, Options, Table, Target, compare};
use crate::faults;
use weir_contract::error::{Cause, broken, refused, unavailable};
use weir_contract::host;
use weir_contract::migration::{Applied, Outcome, Request};
use weir_contract::schema::{self, Fit, Schema, Type};
use weir_contract::{Batch, Error, ErrorKind, Rejection, Role, Setup, context};

/// The advice in messages about records that have no types.
pub(super) const DECLARE: &str = "add a `types` block to the pipeline; `weir check --connect \
                                  --columns` prints a suggestion for it";
/// The maximum number of cached validators. A full cache is cleared, and each schema is then
/// compared with the table again.
const MAX_CACHED_VALIDATORS: usize = 256;

/// A DDL statement that the sink must run before it writes the records.
pub struct Statement {
    /// The SQL text. Several statements are separated by semicolons.
    pub sql: String,
    /// The change that the statement makes to the table.
    pub answer: Answer,
    warnings: Vec<String>,
}

impl Statement {
    /// Reports the result of running the statement. `outcome` is the server's answer. A success is
    /// logged with the statement's warnings. An error is returned with the statement added to it.
    pub fn report(&self, outcome: Result<(), Error>) -> Result<(), Error> {
        report(&self.sql, outcome)?;
        self.warn();
        Ok(())
    }

    /// Runs the statement through `send`, and [reports](Statement::report) the result. The warnings
    /// are logged first, so that a crash cannot hide them.
    pub fn run(&self, send: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
        self.warn();
        self.report(send())
    }

    /// Logs how the table will still differ from the source. An instance logs each warning once.
    pub fn warn(&self) {
        warn_once(&self.warnings);
    }
}

/// The schema manager of one table: it plans the DDL that the records need, and validates each
/// batch against the table.
///
/// In `begin`, a sink runs the statement from [`Keeper::plan`] before it takes any lock. It then
/// sends each batch through [`Keeper::pass`].
pub struct Keeper {
    /// The sink's table options. A deferred sink updates `header` here for each part that it sends.
    pub options: Options,
    target: Box<dyn Target>,
    has_types: bool,
    /// The table as the sink last saw it. It has no columns if it does not exist or was not read
    /// yet.
    table: Table,
    /// The validator for each schema that the table is known to fit, by the schema's id.
    validators: BTreeMap<u64, BatchValidator>,
}

impl Keeper {
    /// Creates the keeper, and asks the host for the records' schemas if the options need them.
    /// Call this in `open`, in every role.
    pub fn new(options: Options, target: impl Target + 'static, setup: &Setup) -> Self {
        let wants_keys =
            (options.rules.is_keyed || options.sorts_by_key) && options.rules.key.is_empty();
        let has_types = options.follows() && schema::ask(wants_keys);
        Self::with_types(has_types, options, target, setup)
    }

    /// Like [`Keeper::new`], for a sink that calls [`schema::ask`] itself. `has_types` is the
    /// result of that call.
    pub fn with_types(
        has_types: bool,
        mut options: Options,
        target: impl Target + 'static,
        setup: &Setup,
    ) -> Self {
        options.pipeline.clone_from(&setup.pipeline);
        if options.follows() {
            host::follow();
        } else {
            host::ask_for_types();
        }
        Self {
            options,
            target: Box::new(target),
            has_types,
            table: Table::default(),
            validators: BTreeMap::new(),
        }
    }

    /// Records the table's current definition. In `begin`, the last call must pass the definition
    /// that the transaction will write to.
    pub fn see(&mut self, table: Table) {
        if table != self.table {
            self.table = table;
            self.validators.clear();
        }
    }

    /// Checks the table when the sink opens, and runs no statement. Call this after
    /// [`Keeper::see`]. Returns false if the table may still be created or altered, so that the
    /// sink cannot compare it with its input yet.
    pub fn open(&self, setup: &Setup, schemas: &[Rc<Schema>]) -> Result<bool, Error> {
        let exists = !self.table.columns.is_empty();
        let is_coming = !exists && self.options.ddl.create;
        // The rows with which `weir compare --fix` corrects a copy have no types either.
        if self.options.follows()
            && !self.has_types
            && !self.keeps_copy()
            && !is_coming
            && setup.lane == 0
            && !context::is_replay()
        {
            weir_contract::warn!(
                "`create` and `add_columns` have no effect, because the records have no types; \
                 {DECLARE}"
            );
        }
        self.check_not_gone(schemas)?;
        if self.has_types && schemas.is_empty() && self.options.follows() {
            // No schema is known yet. The table may still be created, or get more columns from a
            // CSV header.
            return Ok(!is_coming && (!exists || self.options.header.is_none()));
        }
        let due = self.plan(schemas)?;
        match &due {
            _ if setup.role != Role::Probe => {}
            Some(statement) => {
                schema::plan(&statement.sql);
                statement.warn();
                schema::try_first_records(|schema, batch| {
                    self.check_declared(schema, batch, |_| false)
                })?;
            }
            None => {
                for schema in schemas {
                    warn_once(&self.compare(schema, &self.table).differences);
                }
            }
        }
        Ok(due.is_none())
    }

    /// Tells the host whether the table fits a new schema, must change first, or stops the
    /// pipeline.
    pub fn look(&self, schema: &Schema) -> Fit {
        let Comparison {
            answer,
            field_rules,
            ..
        } = self.compare(schema, &self.table);
        match answer {
            Answer::Stop(_) => Fit::Stops,
            // A schema whose values may stop the pipeline counts as a change when it is new.
            // Earlier records then need not wait for the statement that such a value asks for.
            Answer::Fits
                if self.validators.contains_key(&schema.id())
                    || !field_rules.iter().any(FieldRule::may_stop) =>
            {
                Fit::Fits
            }
            _ => Fit::Changes,
        }
    }

    /// Whether the known table already fits these schemas, so that `begin` need not read the
    /// table's definition again.
    pub fn is_ready(&self, schemas: &[Rc<Schema>]) -> bool {
        !self.options.follows()
            || (!self.table.columns.is_empty() && matches!(self.plan(schemas), Ok(None)))
    }

    /// Returns the DDL statement that these schemas need, or `None` if the table fits them. Fails
    /// if the user must fix a mismatch, or if a table that the pipeline has filled is gone.
    pub fn plan(&self, schemas: &[Rc<Schema>]) -> Result<Option<Statement>, Error> {
        self.check_not_gone(schemas)?;
        let merged = self
            .table
            .columns
            .is_empty()
            .then(|| schema::merged(schemas));
        let unknown = schemas
            .iter()
            .map(Rc::as_ref)
            .filter(|schema| !self.validators.contains_key(&schema.id()));
        let mut table = self.table.clone();
        let mut all_added = Vec::new();
        let mut all_widened = Vec::new();
        let mut warnings = Vec::new();
        for schema in merged.iter().chain(unknown) {
            let Comparison {
                answer,
                differences,
                ..
            } = self.compare(schema, &table);
            warnings.extend(differences);
            match answer {
                Answer::Fits => {}
                Answer::Stop(why) => self.stop(why)?,
                Answer::Create(ref new) => {
                    return Ok(Some(Statement {
                        sql: self.target.create(new)?,
                        answer,
                        warnings,
                    }));
                }
                Answer::Change { add, widen } => {
                    for change in add.iter().chain(&widen) {
                        table.apply(change);
                    }
                    all_added.extend(add);
                    all_widened.extend(widen);
                }
            }
        }
        let mut statements = Vec::new();
        if !all_added.is_empty() {
            statements.push(self.target.add(&all_added));
        }
        for change in &all_widened {
            statements.push(self.target.alter(&table, change));
        }
        let sql = statements.join("; ");
        Ok((!sql.is_empty()).then_some(Statement {
            sql,
            answer: Answer::Change {
                add: all_added,
                widen: all_widened,
            },
            warnings,
        }))
    }

    /// Whether the table is a copy, whose migrations the keeper can follow.
    pub fn keeps_copy(&self) -> bool {
        self.options.keeps_copy()
    }

    /// Follows the migration between the schemas in hand. Call [`Keeper::see`] with the
    /// table's current definition first. `run` must run one SQL statement.
    pub fn migrate(
        &self,
        request: &Request,
        run: impl FnMut(&str) -> Result<(), Error>,
    ) -> Result<Outcome, Error> {
        let run = RefCell::new(run);
        let run = |sql: &str| run.borrow_mut()(sql);
        if request.truncates {
            return self.truncate(run);
        }
        let schemas = schema::all_in_hand();
        let (previous, new) = match schemas.as_slice() {
            [previous, new] => (Some(&**previous), new),
            [new] => (None, new),
            _ => return Err(broken("a migration needs one or two schemas")),
        };
        let plan = migration::plan(
            request,
            (previous, new),
            &self.table,
            &self.options,
            &*self.target,
            &|query| run(query).is_ok(),
        );
        let MigrationPlan {
            statements,
            applied,
        } = match plan {
            Ok(plan) => plan,
            Err(message) => {
                let columns = self.table.columns.iter();
                let columns = columns
                    .map(|it| (it.name.clone(), it.sql.clone()))
                    .collect();
                return Ok(Outcome::Stop { message, columns });
            }
        };
        for sql in statements {
            report(&sql, run(&sql))?;
        }
        Ok(Outcome::Applied(applied))
    }

    fn truncate(&self, run: impl Fn(&str) -> Result<(), Error>) -> Result<Outcome, Error> {
        let Some(sql) = self.target.truncate(&self.options.rules.relation) else {
            return Ok(Outcome::Stop {
                message: "the sink has no statement for that".to_owned(),
                columns: Vec::new(),
            });
        };
        if !self.table.columns.is_empty() {
            report(&sql, run(&sql))?;
        }
        Ok(Outcome::Applied(Applied::default()))
    }

    /// Validates a batch, rewrites its values as the columns need them, and passes it to `write`.
    /// Records that the keeper rejects are null in that batch, so the others keep their indexes.
    /// Returns the rejections of both the keeper and `write`. Fails if the table must change first,
    /// or if a time needs a zone.
    pub fn pass(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let round = self.options.rules.round.clone();
        faults::conclude(&round, || self.validate(schema, batch, write))
    }

    fn validate(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let Some(schema) = schema else {
            return write(batch);
        };
        if let Some(validator) = self.validators.get(&schema.id()) {
            return validator.pass(&self.options, batch, write);
        }
        let Comparison {
            answer,
            differences,
            field_rules,
        } = self.compare(schema, &self.table);
        match answer {
            Answer::Fits => {}
            Answer::Stop(why) => self.stop(why)?,
            Answer::Create(_) | Answer::Change { .. } => {
                let relation = &self.options.rules.relation;
                return Err(unavailable(format!(
                    "{relation} needs a schema change for these records, which the sink makes \
                     before the next transaction"
                ))
                .with_cause(Cause::NewColumns));
            }
        }
        warn_once(&differences);
        if self.validators.len() >= MAX_CACHED_VALIDATORS {
            self.validators.clear();
        }
        self.validators
            .entry(schema.id())
            .or_insert(BatchValidator::new(schema, field_rules))
            .pass(&self.options, batch, write)
    }

    /// Sends the [first records](schema::try_first_records) of the source through [`Keeper::pass`]
    /// and `write`, as a writer would. Call this in a probe's `open`, if the table is ready.
    pub fn try_first_records(
        &mut self,
        write: impl FnOnce(Option<&Schema>, Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<(), Error> {
        schema::try_first_records(|schema, batch| {
            let mut rejections = self.pass(schema, batch, |batch| write(schema, batch))?;
            // A writer leaves the following checks to the server. A probe sends nothing, so it
            // makes them itself.
            if self.target.enforces(&Type::Double) {
                let validator = BatchValidator::rejecting_words(&self.table.columns, &self.options);
                rejections.extend(validator.pass(&self.options, batch, |_| Ok(Vec::new()))?);
                rejections.extend(self.check_declared(schema, batch, |kind| {
                    !matches!(kind, Type::Int | Type::Long | Type::Decimal(..))
                })?);
            }
            Ok(rejections)
        })
    }

    /// Checks a batch's values against their declared types, except the types for which `skips` is
    /// true.
    fn check_declared(
        &self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        skips: fn(&Type) -> bool,
    ) -> Result<Vec<Rejection>, Error> {
        let Some(schema) = schema else {
            return Ok(Vec::new());
        };
        BatchValidator::without_table(schema, &self.options, skips).pass(
            &self.options,
            batch,
            |_| Ok(Vec::new()),
        )
    }

    fn compare(&self, schema: &Schema, table: &Table) -> Comparison {
        compare(schema, table, &self.options, &*self.target)
    }

    /// Returns the error that stops the pipeline for a mismatch. A repair only logs a warning if
    /// the table exists, because its records are already decided.
    fn stop(&self, why: String) -> Result<(), Error> {
        if !context::is_repair() || self.table.columns.is_empty() {
            return Err(refused(why));
        }
        warn_once(&[format!(
            "Weir is writing a lost transaction again, and accepts its records as the first \
             attempt did, although {why}"
        )]);
        Ok(())
    }

    /// Fails if the table is missing although this pipeline has written to it. Creating it again
    /// would hide the loss of its rows.
    fn check_not_gone(&self, schemas: &[Rc<Schema>]) -> Result<(), Error> {
        if !self.table.columns.is_empty() || !self.options.ddl.create || !host::has_filled() {
            return Ok(());
        }
        let rewind = format!("run `weir rewind {} --to 0`", self.options.pipeline);
        let or_resync = if self.keeps_copy() {
            format!("{}. ", self.options.resync_advice())
        } else {
            String::new()
        };
        let remedy = match self.compare(&schema::merged(schemas), &self.table).answer {
            // A rewind waits until the decided records are delivered, so these need a table first.
            Answer::Create(new) if self.options.is_deferred => format!(
                "create a new table to receive the pending records, stop Weir, drop that table, \
                 and {rewind}. For a new table, run: {}",
                in_one_line(&self.target.create(&new)?)
            ),
            _ => {
                format!("{rewind}. To continue without the earlier rows, create the table yourself")
            }
        };
        let error = refused(format!(
            "{} no longer exists, but this pipeline has already written to it. Restore it, or \
             rename it back. {or_resync}To load it again from the beginning, {remedy}",
            self.options.rules.relation
        ));
        Err(error.with_cause(Cause::DataLost))
    }
}

/// Logs a statement that has run, or adds the statement to its error.
fn report(sql: &str, outcome: Result<(), Error>) -> Result<(), Error> {
    let line = in_one_line(sql);
    outcome.map_err(|error| match error.kind {
        ErrorKind::Unavailable => error
            .while_doing(&format!("{line:.200} must wait"))
            .with_cause(Cause::NewColumns),
        _ => error.with_advice(&format!("fix that, or have an administrator run: {line}")),
    })?;
    weir_contract::info!("ran {line}");
    Ok(())
}

fn in_one_line(sql: &str) -> String {
    sql.replace("\n  ", " ").replace('\n', " ")
}

/// Logs each warning that this instance has not logged before.
fn warn_once(warnings: &[String]) {
    thread_local!(static LOGGED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) });
    for warning in warnings {
        let is_new = LOGGED.with_borrow_mut(|given| given.insert(warning.clone()));
        if is_new {
            weir_contract::warn!("{warning}");
        }
    }
}
