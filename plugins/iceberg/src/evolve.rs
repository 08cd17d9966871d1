//! Creates the table, and adds and widens columns.

mod new_schema;

use std::rc::Rc;

use serde_json::{Value, json};
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::files::table::Field;
use weir_sdk::schema::Schema;
use weir_sdk::{Error, info};
use weir_table::model::{Answer, Keeper, Statement};

use crate::catalog::Catalog;
use crate::config::Config;
use crate::lake::Lake;
use crate::partition::Partitioning;
use crate::table::Table;
use crate::{model, schema};
use new_schema::NewSchema;

/// The schema that the table should have.
pub(crate) struct Plan {
    /// `None` if it has that.
    statement: Option<Statement>,
    schema: NewSchema,
    pub(crate) types: Schema,
    pub(crate) fields: Vec<Field>,
}

impl Plan {
    /// A field without a type gets no column. It then counts as unknown.
    pub(crate) fn new(
        keeper: &mut Keeper,
        catalog: &Catalog,
        table: Option<&Table>,
        schemas: &[Rc<Schema>],
    ) -> Result<Self, Error> {
        let types = weir_sdk::schema::merged(schemas);
        if table.is_none()
            && !(keeper.options.ddl.create
                && types.columns().iter().any(|column| column.kind.is_some()))
        {
            return Err(refused(format!(
                "{catalog} does not exist; check its name, or let Weir create it with `create: \
                 true`. Records without types also need `columns`, which `weir check --connect \
                 --columns` guesses"
            )));
        }
        keeper.see(model::of(table));
        let statement = keeper.plan(schemas)?;
        let mut schema = NewSchema::of(table);
        match statement.as_ref().map(|statement| &statement.answer) {
            Some(Answer::Create(new)) => new
                .columns
                .iter()
                .try_for_each(|column| schema.add(&[], column))?,
            Some(Answer::Change { add, widen }) => {
                add.iter()
                    .try_for_each(|change| schema.add(&change.outer, &change.new))?;
                widen.iter().try_for_each(|change| schema.widen(change))?;
            }
            _ => {}
        }
        Ok(Self {
            fields: schema::fields(&schema.json, &types)?,
            statement,
            schema,
            types,
        })
    }

    /// That of `partition_by`. A tombstone has only a key and metadata, so a table may have to
    /// begin without.
    pub(crate) fn partitioning(&self, config: &Config) -> Result<Partitioning, Error> {
        let declared = Partitioning::declare(&config.partition_by, &self.fields);
        if self.types.has_values() {
            declared
        } else {
            declared.or_else(|_| Partitioning::declare(&[], &self.fields))
        }
    }
}

/// Loads the table, once it has what the config allows for these schemas.
pub(crate) fn table_for(
    lake: &mut Lake<impl Platform>,
    config: &Config,
    keeper: &mut Keeper,
    schemas: &[Rc<Schema>],
    label: &str,
) -> Result<Table, Error> {
    lake.contend(|lake| {
        let table = lake.find(&[label])?;
        let plan = Plan::new(keeper, &lake.catalog, table.as_ref(), schemas)?;
        let Some(statement) = &plan.statement else {
            return Ok(table);
        };
        statement.warn();
        let is_done = match &table {
            Some(table) => change(lake, config, table, &plan)?,
            None => create(lake, config, &plan)?,
        };
        if is_done {
            info!("ran {}", statement.sql);
        }
        Ok(None)
    })
}

/// False if another writer was faster.
fn create(lake: &mut Lake<impl Platform>, config: &Config, plan: &Plan) -> Result<bool, Error> {
    // A mistake in the config must not leave a table behind.
    config
        .files
        .check_fields(&config.input, &plan.fields, weir_sdk::Role::Writer)?;
    let mut properties = config.properties.clone();
    properties
        .entry("format-version".into())
        .or_insert_with(|| "2".into());
    properties
        .entry("write.metadata.delete-after-commit.enabled".into())
        .or_insert_with(|| "true".into());
    let spec = json!({ "spec-id": 0, "fields": plan.partitioning(config)?.spec.fields });
    let request = json!({
        "name": lake.catalog.name, "location": config.location, "schema": plan.schema.json, "partition-spec": spec, "properties": properties,
        "stage-create": false,
    });
    // Some catalogs give the loser of a race another error than 409.
    lake.catalog
        .create(&lake.link, &request)
        .or_else(|error| lake.find(&[])?.map(|_| false).ok_or(error))
}

fn change(
    lake: &mut Lake<impl Platform>,
    config: &Config,
    table: &Table,
    plan: &Plan,
) -> Result<bool, Error> {
    let mut requirements = vec![
        json!({ "type": "assert-current-schema-id", "current-schema-id": table.schema_id }),
        json!({ "type": "assert-last-assigned-field-id", "last-assigned-field-id": table.last_column_id }),
    ];
    let mut schema = plan.schema.json.clone();
    if let Some(id) = schema.get_mut("schema-id") {
        *id = (table.schema_id + 1).into();
    }
    let mut updates = vec![
        json!({ "action": "add-schema", "schema": schema, "last-column-id": plan.schema.last_id }),
        json!({ "action": "set-current-schema", "schema-id": -1 }),
    ];
    if !config.partition_by.is_empty()
        && plan.types.has_values()
        && began_with_tombstones(table, &plan.types)
    {
        let spec = json!({ "spec-id": table.spec_id + 1, "fields": plan.partitioning(config)?.spec.fields });
        requirements
            .push(json!({ "type": "assert-default-spec-id", "default-spec-id": table.spec_id }));
        updates.extend([
            json!({ "action": "add-spec", "spec": spec }),
            json!({ "action": "set-default-spec", "spec-id": -1 }),
        ]);
    }
    lake.commit(table, requirements, updates.into())
}

fn began_with_tombstones(table: &Table, types: &Schema) -> bool {
    let is_own = |field: &Value| {
        field["name"]
            .as_str()
            .and_then(|name| types.get(name))
            .is_some_and(|column| column.key || column.metadata)
    };
    table.specs.iter().all(|spec| spec.fields == json!([]))
        && model::fields(&table.schema).all(is_own)
}
