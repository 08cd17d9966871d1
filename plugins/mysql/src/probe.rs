//! The checks that run when a writer or a probe opens. They change nothing in the database.

use weir_sdk::{Error, Role, Setup, schema, warn};
use weir_table::changes::{Deletes, warn_of_text_mark};
use weir_table::model::Keeper;

use crate::config::Config;
use crate::rows::Rows;
use crate::session::Session;
use crate::table::catalogue::Definition;
use crate::table::{self, Table, hazards};
use crate::{ddl, labels, rights, stage};

/// Returns the GRANT statement for reusable staging tables, if the user lacks those privileges.
pub(crate) fn check(
    db: &mut Session,
    config: &Config,
    keeper: &mut Keeper,
    setup: &Setup,
) -> Result<Option<String>, Error> {
    db.server.check(config)?;
    let grant = rights::check(db, config)?;
    config.options.keys.warn_if_unordered(&config.relation());
    if setup.lane == 0 {
        db.server.warn(config);
    }
    keeper.see(ddl::read(db, config)?);
    if !keeper.open(setup, &schema::all_in_hand())? {
        return Ok(grant);
    }
    table::check_name(db, config)?;
    if labels::is_visible(db)? {
        Definition::read(db, labels::TABLE)?;
    }
    let definition = Definition::read(db, &config.sql.table)?;
    let table = Table::inspect(db, config, &setup.input, definition, grant.as_deref())?;
    hazards::check_triggers(db, config, &table)?;
    if let Some(counter) = &table.counter {
        counter.check(&table.definition, 0)?;
    }
    if setup.lane == 0 {
        if let Some(Deletes::Soft(mark)) = &table.mapping.deletes
            && table
                .column(mark)
                .is_some_and(|column| !column.kind.collation.is_empty())
        {
            warn_of_text_mark(mark);
        }
        table.warnings.iter().for_each(|warning| warn!("{warning}"));
    }
    if setup.role == Role::Probe {
        stage::refused::warn_of_kept_rows(db, config)?;
        table.mapping.warn_of_misfit(&setup.input.columns);
        keeper.try_first_records(|schema, batch| {
            Rows::default().add(&table, batch, schema, usize::MAX)
        })?;
    }
    Ok(grant)
}
