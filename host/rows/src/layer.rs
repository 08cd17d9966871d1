//! The table layer of one sink instance.

use std::rc::Rc;

use weir_contract::error::{broken, refused};
use weir_contract::migration::{Outcome, Request};
use weir_contract::schema::{self, Fit};
use weir_contract::{Batch, Error, Rejection, Role, Setup};
use weir_table::Mapping;
use weir_table::bytes::Spelling;
use weir_table::changes::Part;
use weir_table::model::{Answer, Keeper, Scalar, Statement};

use crate::column_rule::ColumnRule;
use crate::rows::{self, RowGroup};
use crate::statements::{Statements, planned};
use crate::{TableDefinition, TableOptions, TableSink};

/// Stands between the records and one instance of a table sink. Each method must run within
/// [`weir_contract::host::call`], which gives it the schemas and the other facts of the call.
pub struct TableLayer {
    sink: Rc<dyn TableSink>,
    options: TableOptions,
    setup: Setup,
    has_types: bool,
    /// Absent until the table is first read. A committer never reads it to commit.
    known: Option<KnownTable>,
}

/// The table as the sink has last reported it.
struct KnownTable {
    definition: TableDefinition,
    statements: Statements,
    keeper: Keeper,
    /// Absent until the table is ready for records.
    mapping: Option<Mapping<ColumnRule>>,
}

impl TableLayer {
    /// `setup` has the whole config. `has_types` says whether the records can have types.
    pub fn new(
        sink: Rc<dyn TableSink>,
        mut options: TableOptions,
        setup: Setup,
        has_types: bool,
    ) -> Self {
        options.shared.model.adapt(&setup);
        Self {
            sink,
            options,
            setup,
            has_types,
            known: None,
        }
    }

    /// Takes the version field that the source offers if the table has its column, or will be created
    /// with it. Returns whether it does. Call this first, if at all.
    pub fn take_version(&mut self, field: &str) -> Result<bool, Error> {
        let is_wanted = self.options.keeps_copy()
            && self
                .sink
                .read_table()?
                .model()
                .wants_version(field, self.options.shared.ddl.create);
        if is_wanted {
            self.options.shared.keys.version = Some(field.to_owned());
        }
        Ok(is_wanted)
    }

    /// Checks the options and the input against the table, in a writer or a probe. A probe also tries
    /// the source's first records.
    pub fn check(&mut self) -> Result<(), Error> {
        let setup = self.setup.clone();
        let keys = self.options.shared.keys.clone();
        let known = self.read_table()?;
        if keys.is_keyed && !known.definition.upserts {
            return Err(refused(
                "this sink can only append rows; remove `mode: upsert`. Behind a change stream, \
                 set `deleted: false` to keep every change as a row",
            ));
        }
        keys.warn_if_unordered(&known.definition.name);
        if !known.keeper.open(&setup, &schema::all_in_hand())? {
            return Ok(());
        }
        self.map_fields()?;
        if let Some(KnownTable {
            keeper,
            mapping: Some(mapping),
            ..
        }) = &mut self.known
            && setup.role == Role::Probe
        {
            mapping.warn_of_misfit(&setup.input.columns);
            keeper.try_first_records(|schema, batch| {
                Ok(rows::convert(mapping, false, schema, batch)?.1)
            })?;
        }
        Ok(())
    }

    /// Says whether the table takes records of the schema in hand as it is.
    pub fn look(&self) -> Fit {
        let known = self.known.as_ref().zip(schema::of_batch());
        known.map_or(Fit::Fits, |(known, schema)| known.keeper.look(&schema))
    }

    /// Reads the table, and changes it for the schemas in hand. Call this before each transaction.
    pub fn prepare(&mut self) -> Result<(), Error> {
        while let Some(statement) = self.read_table()?.keeper.plan(&schema::all_in_hand())? {
            let known = self.known()?;
            let before = known.definition.clone();
            let outcome = statement.run(|| known.execute(&statement));
            // Another process may have made the change first, so only a table that has not changed
            // makes a failure final.
            if self.sink.read_table()? == before {
                outcome?;
                return Err(broken(format!(
                    "the table is unchanged after the sink has run {}",
                    statement.sql
                )));
            }
        }
        self.map_fields()
    }

    /// Writes a batch into the open transaction, and returns the records that the layer or the sink
    /// rejects.
    pub fn write(&mut self, batch: Batch<'_>) -> Result<Vec<Rejection>, Error> {
        let Some(KnownTable {
            definition,
            keeper,
            mapping: Some(mapping),
            ..
        }) = &mut self.known
        else {
            return Err(broken("no transaction is open"));
        };
        let schema = schema::of_batch();
        let mut groups = Vec::new();
        let mut rejections = keeper.pass(schema.as_deref(), batch, |batch| {
            let rejections;
            (groups, rejections) =
                rows::convert(mapping, definition.takes_json, schema.as_deref(), batch)?;
            Ok(rejections)
        })?;
        for RowGroup { rows, records, .. } in groups {
            for Rejection { index, reason } in self.sink.write(rows)? {
                let index = *records
                    .get(index as usize)
                    .ok_or_else(|| broken("no such row"))?;
                rejections.push(Rejection { index, reason });
            }
        }
        Ok(rejections)
    }

    /// Follows the migration between the schemas in hand.
    pub fn migrate(&mut self, request: &Request) -> Result<Outcome, Error> {
        let sink = self.sink.clone();
        self.read_table()?
            .keeper
            .migrate(request, |sql| sink.execute(sql))
    }

    /// Returns the statement that adds `suffix` to the table's name, or `None` without a table.
    pub fn move_aside(&mut self, suffix: &str) -> Result<Option<String>, Error> {
        let known = self.read_table()?;
        Ok((!known.definition.columns.is_empty()).then(|| known.statements.move_aside(suffix)))
    }

    fn known(&mut self) -> Result<&mut KnownTable, Error> {
        self.known
            .as_mut()
            .ok_or_else(|| broken("the table has not been read"))
    }

    fn read_table(&mut self) -> Result<&mut KnownTable, Error> {
        let definition = self.sink.read_table()?;
        if self
            .known
            .as_ref()
            .is_none_or(|known| known.definition != definition)
        {
            let statements = Statements {
                sink: self.sink.clone(),
                table_name: definition.name.clone(),
                max_name_bytes: definition.max_name_bytes.unwrap_or(usize::MAX),
            };
            let binary = Some(self.options.binary.unwrap_or(Spelling::Base64));
            let shared = &self.options.shared;
            let options = shared.for_keeper(definition.name.clone(), binary, &self.setup);
            let mut keeper =
                Keeper::with_types(self.has_types, options, statements.clone(), &self.setup);
            keeper.see(definition.model());
            self.known = Some(KnownTable {
                definition,
                statements,
                keeper,
                mapping: None,
            });
        }
        self.known()
    }

    /// Decides which field fills which column of the known table.
    fn map_fields(&mut self) -> Result<(), Error> {
        let options = &self.options;
        let Some(KnownTable {
            definition,
            mapping: mapping @ None,
            ..
        }) = &mut self.known
        else {
            return Ok(());
        };
        if definition.columns.is_empty() {
            return Err(refused(format!(
                "the table {} does not exist; create it or set `create: true`, or correct its name",
                definition.name
            )));
        }
        let zone = options
            .shared
            .time_zone
            .at_server(definition.time_zone.as_deref());
        let new = Mapping::new(
            definition.columns.clone(),
            |column| Ok(ColumnRule::new(column, options, &zone)),
            &options.shared,
            &definition.name,
            &self.setup.input,
        )?;
        for written in new.written.iter().filter(|it| it.part == Part::Version) {
            let kind = &written.kind.column.kind;
            if !kind.scalar.is_number() && !matches!(kind.scalar, Scalar::Time(..)) {
                return Err(refused(format!(
                    "column {:?} is the `version`, so it must be a number or a timestamp, and not {}",
                    written.column, kind.sql
                )));
            }
        }
        *mapping = Some(new);
        Ok(())
    }
}

impl KnownTable {
    /// Runs a planned statement, with one call of the sink for each column.
    fn execute(&self, statement: &Statement) -> Result<(), Error> {
        let sink = &self.statements.sink;
        let Answer::Change { add, widen } = &statement.answer else {
            return sink.execute(&statement.sql);
        };
        let mut changes = add.iter().chain(widen);
        changes.try_for_each(|change| sink.execute(&self.statements.require(planned(change))?))
    }
}
