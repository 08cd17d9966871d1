//! Reads the table's rows, for `weir compare`. One query streams all of them, so they come from one
//! snapshot, and no row is locked.

use weir_sdk::Error;
use weir_sdk::migration::stored::{PAGE_BYTES, StoredColumn, StoredTable, push_value};
use weir_sdk::schema::{Clock, Type};

use crate::config::Config;
use crate::connection::foreign;
use crate::ddl;
use crate::session::Session;
use crate::sql::{list, name};

pub(crate) fn definition(db: &mut Session, config: &Config) -> Result<StoredTable, Error> {
    let mut table = ddl::read(db, config)?.stored(config.relation(), config.zone.known());
    table.now_ms = Some(db.value("select (unix_timestamp() + 1) * 1000")?);
    table.is_replica = db.exists("dual where @@read_only not in ('0', 'OFF')")?;
    for StoredColumn { sql, kind, .. } in &mut table.columns {
        *kind = Some(match sql.split(['(', ' ']).next().unwrap_or_default() {
            "datetime" => Type::Time(Clock::Local, None),
            "enum" | "set" => Type::String,
            "year" => Type::AnyDecimal,
            "float" => Type::Float,
            "double" => Type::Double,
            "bit" if sql == "bit(1)" => Type::Boolean,
            "bit" => Type::HexBytes,
            _ => continue,
        });
    }
    Ok(table)
}

/// A query whose rows are still arriving. Its session has another zone, and must serve nothing else.
pub(crate) struct Scan(Option<Session>);

impl Scan {
    pub(crate) fn start(
        mut db: Session,
        config: &Config,
        columns: &[String],
    ) -> Result<Self, Error> {
        let table = definition(&mut db, config)?;
        let values = list(columns, ", ", |column| {
            let quoted = name(column);
            match table.column(column).and_then(|it| it.kind.as_ref()) {
                Some(Type::HexBytes) | None => format!("hex(cast({quoted} as binary))"),
                Some(Type::Boolean) => format!("{quoted} + 0"),
                // The server prints a FLOAT with only six digits.
                Some(Type::Float) => format!("{quoted} + 0e0"),
                Some(Type::Time(Clock::Utc, _)) => format!("concat({quoted}, 'Z')"),
                _ => quoted,
            }
        });
        db.run("set time_zone = '+00:00'; set session transaction read only")?;
        db.start_rows(&format!("select {values} from {}", config.relation()))?;
        Ok(Self(Some(db)))
    }

    pub(crate) fn next_page(&mut self) -> Result<Vec<u8>, Error> {
        let mut page = Vec::with_capacity(PAGE_BYTES + PAGE_BYTES / 8);
        while let Some(db) = self.0.as_mut().filter(|_| page.len() < PAGE_BYTES) {
            let Some(row) = db.next_row()? else {
                self.0 = None;
                break;
            };
            let mut fields = crate::connection::Fields(&row);
            while !fields.0.is_empty() {
                push_value(&mut page, fields.value().ok_or_else(foreign)?);
            }
        }
        Ok(page)
    }
}
