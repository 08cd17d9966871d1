//! Creates the table, and adds columns. It never drops, renames or retypes one.

use serde_json::{Value, json};
use weir_s3_link::Platform;
use weir_sdk::error::refused;
use weir_sdk::schema::Schema;
use weir_sdk::table::ddl::MAX_COLUMNS;
use weir_sdk::{Error, info, warn};

use crate::catalog::Catalog;
use crate::config::Config;
use crate::lake::Lake;
use crate::partition::Partitioning;
use crate::schema::{self, Growth};
use crate::table::Table;

/// The schema that the table should have.
pub(crate) struct Plan {
    pub(crate) schema: Value,
    pub(crate) growth: Growth,
}

impl Plan {
    /// A field without a type gets no column. It then counts as unknown.
    pub(crate) fn new(config: &Config, catalog: &Catalog, table: Option<&Table>, types: &Schema) -> Result<Self, Error> {
        let wanted: Vec<_> = types.columns().iter().filter_map(|column| Some((column.name.clone(), column.kind.clone()?))).collect();
        let (mut schema, last_id) = match table {
            Some(table) => (table.schema.clone(), table.last_column_id),
            None if config.create && !wanted.is_empty() => (json!({ "type": "struct", "schema-id": 0, "fields": [] }), 0),
            None => {
                return Err(refused(format!(
                    "{catalog} does not exist; check its name, or let Weir create it with `create: true`. Records without types also need \
                     `columns`, which `weir check --connect --columns` guesses"
                )));
            }
        };
        // The first record may have been a tombstone, which has only a key and metadata.
        let is_own =
            |field: &Value| field["name"].as_str().and_then(|name| types.get(name)).is_some_and(|column| column.key || column.metadata);
        let columns = |schema: &Value| schema["fields"].as_array().cloned().unwrap_or_default();
        let mut growth = Growth { last_id, added: Vec::new() };
        if config.add_columns || config.create && columns(&schema).iter().all(is_own) {
            growth.members(&mut schema, wanted.get(..=2 * MAX_COLUMNS).unwrap_or(&wanted), "")?;
        }
        if !growth.added.is_empty() && columns(&schema).len() > MAX_COLUMNS {
            return Err(refused(format!("{catalog} would get more than {MAX_COLUMNS} columns; gather fields in one of the type json")));
        }
        Ok(Self { schema, growth })
    }
}

/// Loads the table, once it has what the config allows for these types.
pub(crate) fn table_for(lake: &mut Lake<impl Platform>, config: &Config, types: &Schema, label: &str) -> Result<Table, Error> {
    lake.contend(|lake| {
        let table = lake.find(&[label])?;
        let plan = Plan::new(config, &lake.catalog, table.as_ref(), types)?;
        match table {
            Some(table) if plan.growth.added.is_empty() => Ok(Some(table)),
            Some(table) => add_columns(lake, &table, plan, types).map(|()| None),
            None => create(lake, config, &plan, types).map(|()| None),
        }
    })
}

fn create(lake: &mut Lake<impl Platform>, config: &Config, plan: &Plan, types: &Schema) -> Result<(), Error> {
    let (fields, mut properties) = (schema::fields(&plan.schema, types)?, config.properties.clone());
    // A mistake in the config must not leave a table behind.
    config.files.check_fields(&config.input, &fields, weir_sdk::Role::Writer)?;
    properties.entry("format-version".into()).or_insert_with(|| "2".into());
    properties.entry("write.metadata.delete-after-commit.enabled".into()).or_insert_with(|| "true".into());
    let spec = json!({ "spec-id": 0, "fields": Partitioning::declare(&config.partition_by, &fields)?.spec.fields });
    let request = json!({
        "name": lake.catalog.name, "location": config.location, "schema": plan.schema, "partition-spec": spec, "properties": properties,
        "stage-create": false,
    });
    match lake.catalog.create(&lake.link, &request) {
        Ok(true) => info!("created {} with {}", lake.catalog, plan.growth.added.join(", ")),
        // Some catalogs give the loser of a race another error than 409.
        Err(error) if lake.find(&[])?.is_none() => return Err(error),
        Ok(false) | Err(_) => {}
    }
    Ok(())
}

fn add_columns(lake: &mut Lake<impl Platform>, table: &Table, Plan { mut schema, growth }: Plan, types: &Schema) -> Result<(), Error> {
    let requirements = vec![
        json!({ "type": "assert-current-schema-id", "current-schema-id": table.schema_id }),
        json!({ "type": "assert-last-assigned-field-id", "last-assigned-field-id": table.last_column_id }),
    ];
    schema.get_mut("schema-id").into_iter().for_each(|id| *id = (table.schema_id + 1).into());
    let updates = json!([
        { "action": "add-schema", "schema": schema, "last-column-id": growth.last_id },
        { "action": "set-current-schema", "schema-id": -1 },
    ]);
    if lake.commit(table, requirements, updates)? {
        info!("added {} to {}", growth.added.join(", "), lake.catalog);
        let old = schema::fields(&table.schema, types)?;
        for new in types.columns().iter().filter(|column| column.has_default && old.iter().all(|field| field.name != column.name)) {
            warn!("the new column {:?} has a default at the source, but older rows of {} are null there", new.name, lake.catalog);
        }
    }
    Ok(())
}
