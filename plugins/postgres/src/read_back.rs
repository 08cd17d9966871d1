//! Reads the table's rows, for `weir compare`. One query streams all of them, so they come from one
//! snapshot, and no row is locked.

use postgres_protocol::message::backend::Message;
use weir_sdk::Error;
use weir_sdk::error::broken;
use weir_sdk::migration::stored::{PAGE_BYTES, StoredTable};
use weir_sdk::schema::Type;

use crate::config::Config;
use crate::connection::Connection;
use crate::error::ServerError;
use crate::sql::{list, name};
use crate::{ddl, table};

/// With `row_security` off, a policy that would hide rows is an error.
const SETTINGS: &str = "set default_transaction_read_only = on; set row_security = off; set \
                        TimeZone = 'UTC'; set bytea_output = hex";

pub(crate) fn definition(db: &mut Connection, config: &Config) -> Result<StoredTable, Error> {
    let columns = match table::exists(db, config)? {
        true => table::columns(db, config)?,
        false => Vec::new(),
    };
    let mut table = ddl::model(&columns).stored(config.relation(), config.zone.known());
    table.now_ms = db.value("ceil(extract(epoch from clock_timestamp()) * 1000)::bigint")?;
    table.is_replica = db.value("pg_is_in_recovery()")?;
    for (stored, table::Column { kind, .. }) in table.columns.iter_mut().zip(&columns) {
        let is_text = kind.first_label.is_some() || matches!(&*kind.base, "citext" | "xml");
        if is_text && !kind.is_range {
            stored.kind = Some(match kind.is_array {
                true => Type::List(Type::String.into()),
                false => Type::String,
            });
        }
    }
    Ok(table)
}

/// A query whose rows are still arriving. Its session has other settings, and must serve nothing else.
pub(crate) struct Scan(Option<Connection>);

impl Scan {
    pub(crate) fn start(
        mut db: Connection,
        config: &Config,
        columns: &[String],
    ) -> Result<Self, Error> {
        let table = definition(&mut db, config)?;
        let value = |column: &String| match table.column(column).and_then(|it| it.kind.as_ref()) {
            Some(Type::List(_)) => format!("to_json({})", name(column)),
            _ => name(column),
        };
        let values = list(columns, ", ", value);
        db.run(SETTINGS)?;
        db.queue_query(&format!("select {values} from {}", config.relation()))?;
        Ok(Self(Some(db)))
    }

    /// The server's rows already have the layout of a page.
    pub(crate) fn next_page(&mut self) -> Result<Vec<u8>, Error> {
        let mut page = Vec::with_capacity(PAGE_BYTES + PAGE_BYTES / 8);
        while let Some(db) = self.0.as_mut().filter(|_| page.len() < PAGE_BYTES) {
            match db.receive()? {
                Message::DataRow(row) => page.extend_from_slice(row.buffer()),
                Message::ErrorResponse(body) => return Err(ServerError::new(body.fields()).into()),
                Message::CommandComplete(_) => self.0 = None,
                Message::ReadyForQuery(_) => return Err(broken("the query has already failed")),
                _ => {}
            }
        }
        Ok(page)
    }
}
