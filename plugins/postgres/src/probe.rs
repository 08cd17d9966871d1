//! The checks of `open`. They change nothing.

use weir_sdk::error::refused;
use weir_sdk::{Error, Role, Setup, warn};

use crate::config::{Config, Mode};
use crate::connection::Connection;
use crate::{labels, table};

/// Two epochs can be in flight.
const SLOTS_PER_LANE: u32 = 2;

pub(crate) fn check(db: &mut Connection, config: &Config, setup: &Setup) -> Result<(), Error> {
    let (slots, needed) = (db.value::<u32>("current_setting('max_prepared_transactions')::int")?, SLOTS_PER_LANE * setup.lanes);
    if config.mode == Mode::Prepared && slots < needed {
        return Err(refused(format!(
            "the server's max_prepared_transactions is {slots}, and this sink needs {needed}; raise it and restart the server, \
             or set `mode: staged`"
        )));
    }
    let mapping = table::inspect(db, config, &setup.input)?;
    labels::check_rights(db, config)?;
    if setup.lane == 0 && labels::are_beside_a_ledger(db)? {
        warn!(
            "the schema weir holds both a ledger and the sink's labels. If you restore that schema from a backup, Weir cannot notice \
             it, and writes the later records twice. Give the ledger its own schema, as docs/ledger.md shows"
        );
    }
    if setup.role != Role::Probe {
        return Ok(());
    }
    mapping.warn_of_misfit(&setup.input.columns);
    if db.value("current_setting('fsync') = 'off'")? {
        warn!("the server's fsync is off, so a power failure can lose committed records");
    }
    let others = db.run(
        "select rolname from pg_roles where rolcanlogin and not rolsuper and pg_has_role(oid, current_user, 'member')
         and not pg_has_role(session_user, oid, 'usage') and not pg_has_role(session_user, 'pg_signal_backend', 'usage')",
    )?;
    if !others.values.is_empty() {
        let (user, others) = (&config.user, others.values.join(", "));
        warn!(
            "{user} cannot end a frozen session of {others}; if logins rotate, make it a member of the old login or of pg_signal_backend"
        );
    }
    Ok(())
}
