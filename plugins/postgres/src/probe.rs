//! The checks of `open`. They change nothing.

use std::time::Duration;

use weir_sdk::error::{refused, unavailable};
use weir_sdk::{Error, Role, Setup, schema, warn};
use weir_table::Converter;
use weir_table::changes::{Deletes, warn_of_text_mark};
use weir_table::model::Keeper;

use crate::config::Config;
use crate::connection::Connection;
use crate::rows::CopyText;
use crate::stage::{refused as stage_refused, sequences};
use crate::{ddl, labels, locks, table};

/// The prepared transactions that a lane needs, because two epochs can be in flight.
const SLOTS_PER_LANE: u32 = 2;
const READ_ONLY: &str = "the user's transactions are read-only; turn off \
                         default_transaction_read_only for its role, its database and the server. \
                         A managed server may turn it on when its disk is full";

pub(crate) fn check(
    db: &mut Connection,
    config: &Config,
    keeper: &mut Keeper,
    setup: &Setup,
    patience: Duration,
) -> Result<(), Error> {
    let slots = db.value::<u32>("current_setting('max_prepared_transactions')::int")?;
    let needed = SLOTS_PER_LANE * setup.lanes;
    let stages = config.stages();
    let is_probe = setup.role == Role::Probe;
    if !stages && slots < needed {
        return Err(refused(format!(
            "the server's max_prepared_transactions is {slots}, and this sink needs {needed}; \
             raise it and restart the server, or set `mode: staged`"
        )));
    }
    if db.value("current_setting('transaction_read_only')::bool")? {
        // A running pipeline waits, because the cause may pass.
        return Err(if is_probe {
            refused(READ_ONLY)
        } else {
            unavailable(READ_ONLY)
        }
        .with_code("25006"));
    }
    db.run("begin")?;
    keeper.see(locks::behind_migration(db, config, patience, |db| {
        ddl::read(db, config)
    })?);
    if !keeper.open(setup, &schema::all_in_hand())? {
        db.run("rollback")?;
        return check_server(db, config, setup);
    }
    table::check_name(db, config)?;
    let table = locks::behind_migration(db, config, patience, |db| {
        table::inspect(db, config, &setup.input)
    })?;
    if stages && is_probe {
        sequences::check(db, config, &table, 1)?;
    }
    if let Some(Deletes::Soft(column)) = &table.mapping.deletes
        && setup.lane == 0
        && table
            .kinds
            .get(column)
            .is_some_and(|kind| ["text", "varchar", "bpchar"].contains(&&*kind.base))
    {
        warn_of_text_mark(column);
    }
    db.run("rollback")?;
    check_server(db, config, setup)?;
    if is_probe {
        stage_refused::warn_of_kept_rows(db, config)?;
        table.mapping.warn_of_misfit(&setup.input.columns);
        keeper.try_first_records(|schema, batch| {
            Converter::new(CopyText, &table.mapping)
                .with_schema(schema)
                .rejections(batch)
        })?;
    }
    Ok(())
}

/// The checks that need no table.
fn check_server(db: &mut Connection, config: &Config, setup: &Setup) -> Result<(), Error> {
    let stages = config.stages();
    let is_probe = setup.role == Role::Probe;
    labels::check_rights(db, config)?;
    config.options.keys.warn_if_unordered(&config.relation());
    if setup.lane == 0 && labels::are_beside_a_ledger(db)? {
        warn!(
            "the schema weir holds both a ledger and the sink's labels. If you restore that \
             schema from a backup, Weir cannot notice it, and writes the later records twice. \
             Give the ledger its own schema, as docs/reference/ledger.md shows"
        );
    }
    if is_probe || (stages && setup.lane == 0) {
        warn_of_publications(db, stages)?;
    }
    if is_probe {
        warn_of_server(db, config)?;
    }
    Ok(())
}

pub(crate) fn can_only_stage(db: &mut Connection) -> Result<bool, Error> {
    Ok(
        db.value("current_setting('max_prepared_transactions') = '0'")?
            && publications(db)?.is_empty(),
    )
}

/// Returns the publications that cover the schema `weir`.
fn publications(db: &mut Connection) -> Result<Vec<String>, Error> {
    let mut query = "select pubname from pg_publication p where puballtables".to_owned();
    // A publication can cover a schema only since PostgreSQL 15.
    if db.value("to_regclass('pg_publication_namespace') is not null")? {
        query += " or exists (select from pg_publication_namespace where pnpubid = p.oid and \
                  pnnspid = to_regnamespace('weir'))";
    }
    Ok(db.run(&query)?.values)
}

/// A logical subscriber stops for all tables when it gets a row of a table that it lacks.
fn warn_of_publications(db: &mut Connection, stages: bool) -> Result<(), Error> {
    for publication in publications(db)? {
        let remedy = match stages {
            true => {
                "Each transaction creates a new staging table in that schema. Let the publication \
                 list its tables, or use `mode: prepared`"
            }
            false => {
                "Create weir.labels at each subscriber, or let the publication list its tables"
            }
        };
        warn!(
            "the publication {publication} covers the schema weir, and a logical subscriber stops \
             at a table that it lacks. {remedy}"
        );
    }
    Ok(())
}

fn warn_of_server(db: &mut Connection, config: &Config) -> Result<(), Error> {
    if db.value("current_setting('fsync') = 'off'")? {
        warn!("the server's fsync is off, so a power failure can lose committed records");
    }
    let is_hiding = "current_user = 'weir' and (select reset_val from pg_settings where name = \
                     'search_path') like '\"$user\",%'";
    if config.schema() != "weir" && db.value(is_hiding)? {
        warn!(
            "the role weir has the name of the sink's schema, so its other sessions look for \
             tables and create them there; run ALTER ROLE weir SET search_path = public"
        );
    }
    let others = db.run(
        "select rolname from pg_roles where rolcanlogin and not rolsuper and pg_has_role(oid, \
         current_user, 'member')
         and not pg_has_role(session_user, oid, 'usage') and not pg_has_role(session_user, \
         'pg_signal_backend', 'usage')",
    )?;
    if !others.values.is_empty() {
        let user = &config.server.user;
        let others = others.values.join(", ");
        warn!(
            "{user} cannot terminate a frozen session of {others}; if you rotate database users, \
             make the new user a member of the old user's role or of pg_signal_backend"
        );
    }
    Ok(())
}
