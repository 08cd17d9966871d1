//! The checks of `open`. A writer reaches the catalog and the store, so that a mistake shows before
//! the ledger owes an abort. A probe also tries the rights, with requests that cannot take effect.

use serde_json::json;
use weir_s3::{Bytes, Call, Upload};
use weir_s3_link::Platform;
use weir_sdk::files::Writer;
use weir_sdk::{Error, Format, Role, Setup, warn};
use weir_table::model::Keeper;

use crate::config::Config;
use crate::evolve::Plan;
use crate::lake::Lake;
use crate::partition::Partitioning;
use crate::table::Table;
use crate::{manifest, model, warnings};

/// No label has a dot.
const NO_LABEL: &str = "probe.absent";

pub(crate) fn run(
    lake: &mut Lake<impl Platform>,
    config: &Config,
    keeper: &mut Keeper,
    setup: &Setup,
    has_types: bool,
) -> Result<(), Error> {
    let role = setup.role;
    let ddl = keeper.options.ddl;
    if lake.catalog.is_exposed() {
        warn!(
            "the catalog's credentials or the store's access keys are sent unencrypted; use \
             `https` in `catalog`"
        );
    }
    let table = lake.find(&[])?;
    match &table {
        Some(table) => reach(lake, table, role)?,
        None if role == Role::Probe && ddl.create => {
            warn!(
                "{} does not exist yet, so Weir did not check its store or the permissions",
                lake.catalog
            )
        }
        None => {}
    }
    let schemas = config.in_hand();
    keeper.see(model::of(table.as_ref()));
    // The types may come only with the first records.
    if has_types && schemas.is_empty() && (ddl.create || ddl.add_columns && table.is_some()) {
        return keeper.open(setup, &schemas).map(drop);
    }
    let plan = Plan::new(keeper, &lake.catalog, table.as_ref(), &schemas)?;
    let is_ready = keeper.open(setup, &schemas)?;
    warnings::of_order(&plan.fields, &plan.types);
    let files = table
        .as_ref()
        .map_or_else(|| Ok(config.files.clone()), |table| config.files_of(table))?;
    let declared = plan.partitioning(config);
    match table
        .map(|table| Partitioning::of(&table, table.spec_id))
        .transpose()?
    {
        None => drop(declared?),
        Some(own)
            if config.partition_by.is_empty()
                || declared.is_ok_and(|declared| declared.is_like(&own)) => {}
        Some(_) => warn!(
            "the partition spec of {} differs from `partition_by`, and the sink does not change \
             it; change the table, or remove the option",
            lake.catalog
        ),
    }
    // An empty source has no CSV header yet.
    if config.input.format == Format::Csv && config.input.columns.is_empty() {
        return Ok(());
    }
    files.check_fields(&config.input, &plan.fields, role)?;
    if is_ready && role == Role::Probe {
        keeper.try_first_records(|_, batch| {
            Writer::for_table(&files, &config.input, &plan.fields, None)?.write(batch, 0)
        })?;
    }
    Ok(())
}

fn reach(lake: &mut Lake<impl Platform>, table: &Table, role: Role) -> Result<(), Error> {
    let absent = [
        manifest::location(table, NO_LABEL),
        format!("{}/{NO_LABEL}.parquet", table.data_folder),
    ];
    for location in &absent {
        lake.one(location, Call::exists)?;
        let client = &lake.store.access(location)?.client;
        client
            .bucket()
            .warnings()
            .iter()
            .map(String::as_str)
            .chain(client.store_warning())
            .for_each(|warning| warn!("{warning}"));
    }
    if role != Role::Probe {
        return Ok(());
    }
    warnings::of_size(lake, table, 0);
    warnings::of_settings(lake, table);
    // Servers differ in their answers to these, so only a denial counts.
    let [_, file] = &absent;
    let upload = lake.one(file, |name| {
        Call::upload_part(Upload { name, id: "absent" }, 1, Bytes::new()).once()
    });
    upload
        .err()
        .iter()
        .filter(|error| error.code == "AccessDenied")
        .for_each(|error| warn!("the sink may be unable to write: {}", error.message));
    let never = json!({ "type": "assert-current-schema-id", "current-schema-id": i32::MAX });
    let commit = lake.commit(
        table,
        vec![never],
        json!([{ "action": "set-properties", "updates": {} }]),
    );
    commit
        .err()
        .filter(|error| matches!(&*error.code, "401" | "403" | "405" | "406"))
        .map_or(Ok(()), Err)
}
