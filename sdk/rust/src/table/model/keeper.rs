//! Keeps one table in step with the records' types. Design notes 35 and 42 have the protocol.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::screen::{Screen, Watch};
use super::{Answer, Comparison, Options, Table, Target, compare};
use crate::error::{Cause, refused, unavailable};
use crate::schema::table::{self as host, Fit};
use crate::schema::{self, Schema, Type};
use crate::{Batch, Error, ErrorKind, Rejection, Role, Setup, context};

pub(super) const DECLARE: &str =
    "give the pipeline a block `types`, for which `weir check --connect --columns` prints a guess";
/// With more, the keeper compares the schemas again.
const SCHEMAS_KEPT: usize = 256;

/// A statement that is due.
pub struct Statement {
    /// Its text. Several have semicolons between them.
    pub sql: String,
    /// What it does.
    pub answer: Answer,
    warnings: Vec<String>,
}

impl Statement {
    /// Logs a success. `outcome` is the server's answer.
    pub fn report(&self, outcome: Result<(), Error>) -> Result<(), Error> {
        let line = in_one_line(&self.sql);
        outcome.map_err(|error| match error.kind {
            ErrorKind::Unavailable => error
                .while_doing(&format!("{line:.200} must wait"))
                .with_cause(Cause::NewColumns),
            _ => error.with_advice(&format!("mend that, or have an administrator run: {line}")),
        })?;
        crate::info!("ran {line}");
        self.warn();
        Ok(())
    }

    /// Like [`Statement::report`]. The warnings come first, so that no crash can hide them.
    pub fn run(&self, send: impl FnOnce() -> Result<(), Error>) -> Result<(), Error> {
        self.warn();
        self.report(send())
    }

    /// Names what will differ from the source.
    pub fn warn(&self) {
        warn_once(&self.warnings);
    }
}

/// In `begin`, a sink runs the statement of [`Keeper::plan`] before it takes any lock. Each batch
/// goes through [`Keeper::pass`].
pub struct Keeper {
    /// A deferred sink sets the header of each part.
    pub options: Options,
    target: Box<dyn Target>,
    pipeline: String,
    has_types: bool,
    /// Without columns if it does not exist, or was not seen yet.
    table: Table,
    /// By the id of each schema that the table fits.
    screens: BTreeMap<u64, Screen>,
}

impl Keeper {
    /// Call it in `open`, in every role.
    pub fn new(options: Options, target: impl Target + 'static, setup: &Setup) -> Self {
        let wants_keys =
            (options.rules.is_keyed || options.sorts_by_key) && options.rules.key.is_empty();
        let has_types = options.follows() && schema::ask(wants_keys);
        Self::with_types(has_types, options, target, setup)
    }

    /// The same for a sink that asks for schemas itself.
    pub fn with_types(
        has_types: bool,
        options: Options,
        target: impl Target + 'static,
        setup: &Setup,
    ) -> Self {
        if options.follows() {
            host::follow();
        } else {
            host::ask_for_types();
        }
        Self {
            options,
            target: Box::new(target),
            pipeline: setup.pipeline.clone(),
            has_types,
            table: Table::default(),
            screens: BTreeMap::new(),
        }
    }

    /// Takes the table as it is now. In `begin`, the last call has that of the transaction.
    pub fn see(&mut self, table: Table) {
        if table != self.table {
            self.table = table;
            self.screens.clear();
        }
    }

    /// For `open`, after [`Keeper::see`]. It runs nothing. False if the table may still change, so
    /// that the sink cannot compare it with its input yet.
    pub fn open(&self, setup: &Setup, schemas: &[Rc<Schema>]) -> Result<bool, Error> {
        let exists = !self.table.columns.is_empty();
        let is_coming = !exists && self.options.ddl.create;
        if self.options.follows()
            && !self.has_types
            && !is_coming
            && setup.lane == 0
            && !context::is_replay()
        {
            crate::warn!(
                "`create` and `add_columns` have no effect, because the records have no types; \
                 {DECLARE}"
            );
        }
        self.check_not_gone(schemas)?;
        if self.has_types && schemas.is_empty() && self.options.follows() {
            // A CSV header may have more columns than the table.
            return Ok(!is_coming && (!exists || self.options.header.is_none()));
        }
        let due = self.plan(schemas)?;
        match &due {
            _ if setup.role != Role::Probe => {}
            Some(statement) => {
                schema::plan(&statement.sql);
                statement.warn();
                host::try_first_records(|schema, batch| {
                    self.check_declared(schema, batch, |_| false)
                })?;
            }
            None => schemas
                .iter()
                .for_each(|schema| warn_once(&self.compare(schema, &self.table).differences)),
        }
        Ok(due.is_none())
    }

    /// The answer to the host's look at a new schema.
    pub fn look(&self, schema: &Schema) -> Fit {
        let Comparison {
            answer, watches, ..
        } = self.compare(schema, &self.table);
        match answer {
            Answer::Stop(_) => Fit::Stops,
            // Earlier records must not wait for a statement that one of these values will ask for.
            Answer::Fits
                if self.screens.contains_key(&schema.id())
                    || !watches.iter().any(Watch::may_stop) =>
            {
                Fit::Fits
            }
            _ => Fit::Changes,
        }
    }

    /// Whether `begin` needs no new look at the table.
    pub fn is_ready(&self, schemas: &[Rc<Schema>]) -> bool {
        !self.options.follows()
            || !self.table.columns.is_empty() && matches!(self.plan(schemas), Ok(None))
    }

    /// What these schemas need.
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
            .filter(|schema| !self.screens.contains_key(&schema.id()));
        let mut table = self.table.clone();
        let (mut all_added, mut all_widened, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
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
                    add.iter()
                        .chain(&widen)
                        .for_each(|change| table.apply(change));
                    all_added.extend(add);
                    all_widened.extend(widen);
                }
            }
        }
        let addition = (!all_added.is_empty()).then(|| self.target.add(&all_added));
        let sql = Vec::from_iter(
            addition.into_iter().chain(
                all_widened
                    .iter()
                    .map(|change| self.target.alter(&table, change)),
            ),
        )
        .join("; ");
        Ok((!sql.is_empty()).then_some(Statement {
            sql,
            answer: Answer::Change {
                add: all_added,
                widen: all_widened,
            },
            warnings,
        }))
    }

    /// Lets `write` have the batch, in the spelling of the columns, and returns all rejections. The
    /// records that the keeper has rejected are null there. It fails if the table must change
    /// first.
    pub fn pass(
        &mut self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        write: impl FnOnce(Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<Vec<Rejection>, Error> {
        let Some(schema) = schema else {
            return write(batch);
        };
        if let Some(screen) = self.screens.get(&schema.id()) {
            return screen.pass(&self.options, batch, write);
        }
        let Comparison {
            answer,
            differences,
            watches,
        } = self.compare(schema, &self.table);
        match answer {
            Answer::Fits => {}
            Answer::Stop(why) => self.stop(why)?,
            Answer::Create(_) | Answer::Change { .. } => {
                let relation = &self.options.rules.relation;
                return Err(unavailable(format!(
                    "{relation} gets them before the next transaction"
                ))
                .with_cause(Cause::NewColumns));
            }
        }
        warn_once(&differences);
        if self.screens.len() >= SCHEMAS_KEPT {
            self.screens.clear();
        }
        self.screens
            .entry(schema.id())
            .or_insert(Screen::new(schema, watches))
            .pass(&self.options, batch, write)
    }

    /// For a probe's `open`, if the table is ready: passes the [first
    /// records](host::try_first_records) as a writer would.
    pub fn try_first_records(
        &mut self,
        write: impl FnOnce(Option<&Schema>, Batch<'_>) -> Result<Vec<Rejection>, Error>,
    ) -> Result<(), Error> {
        host::try_first_records(|schema, batch| {
            let mut rejections = self.pass(schema, batch, |batch| write(schema, batch))?;
            // A writer leaves these to the server.
            if self.target.enforces(&Type::Double) {
                rejections.extend(
                    Screen::against_words(&self.table.columns, &self.options).pass(
                        &self.options,
                        batch,
                        |_| Ok(Vec::new()),
                    )?,
                );
                rejections.extend(self.check_declared(schema, batch, |kind| {
                    !matches!(kind, Type::Int | Type::Long | Type::Decimal(..))
                })?);
            }
            Ok(rejections)
        })
    }

    /// Checks the values against their declared types, except for those that it `skips`.
    fn check_declared(
        &self,
        schema: Option<&Schema>,
        batch: Batch<'_>,
        skips: fn(&Type) -> bool,
    ) -> Result<Vec<Rejection>, Error> {
        let Some(schema) = schema else {
            return Ok(Vec::new());
        };
        Screen::without_table(schema, &self.options, skips)
            .pass(&self.options, batch, |_| Ok(Vec::new()))
    }

    fn compare(&self, schema: &Schema, table: &Table) -> Comparison {
        compare(schema, table, &self.options, &*self.target)
    }

    /// The records of a repair are decided, so it goes on.
    fn stop(&self, why: String) -> Result<(), Error> {
        if !context::is_repair() || self.table.columns.is_empty() {
            return Err(refused(why));
        }
        warn_once(&[format!(
            "a repair takes its records as its first attempt did, although {why}"
        )]);
        Ok(())
    }

    fn check_not_gone(&self, schemas: &[Rc<Schema>]) -> Result<(), Error> {
        if !self.table.columns.is_empty() || !self.options.ddl.create || !host::has_filled() {
            return Ok(());
        }
        let rewind = format!("run `weir rewind {} --to 0`", self.pipeline);
        let remedy = match self.compare(&schema::merged(schemas), &self.table).answer {
            // A rewind waits for decided records.
            Answer::Create(new) if self.options.is_deferred => format!(
                "let the waiting records into a new table, stop Weir, drop that table, and \
                 {rewind}. For a new table, run: {}",
                in_one_line(&self.target.create(&new)?)
            ),
            _ => format!("{rewind}. To go on without the earlier rows, create it yourself"),
        };
        let error = refused(format!(
            "{} is gone, and this pipeline has filled it. Restore it, or rename it back. To load \
             it again from the beginning, {remedy}",
            self.options.rules.relation
        ));
        Err(error.with_cause(Cause::DataLost))
    }
}

fn in_one_line(sql: &str) -> String {
    sql.replace("\n  ", " ").replace('\n', " ")
}

fn warn_once(warnings: &[String]) {
    thread_local!(static GIVEN: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) });
    for warning in warnings
        .iter()
        .filter(|warning| GIVEN.with_borrow_mut(|given| given.insert((*warning).clone())))
    {
        crate::warn!("{warning}");
    }
}
