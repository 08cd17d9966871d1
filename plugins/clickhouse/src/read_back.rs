//! Reads the rows of a copy in the order of its key, for `weir compare`.

use weir_sdk::Error;
use weir_sdk::error::{broken, refused};
use weir_sdk::migration::stored::{KeyCursor, StoredColumn, StoredTable, push_value};
use weir_sdk::schema::{Clock, Type};

use crate::ClickHouse;
use crate::catalogue::{name, text};

impl ClickHouse {
    pub(crate) fn definition(&mut self) -> Result<StoredTable, Error> {
        let config = &self.config;
        let Some(table) = self
            .catalogue
            .look_up(config.database.as_deref(), &config.table)?
        else {
            return Ok(StoredTable::default());
        };
        let server_zone = self.catalogue.time_ranges()?.server_zone;
        let mut stored = self.model(&table)?.stored(table.relation(), None);
        for StoredColumn { sql, zone, .. } in &mut stored.columns {
            // The only quoted text in the type of a timestamp is its zone.
            *zone = Some(sql.split('\'').nth(1).unwrap_or(&server_zone).to_owned());
        }
        Ok(stored)
    }

    pub(crate) fn next_page(
        &mut self,
        columns: &[String],
        is_first: bool,
    ) -> Result<Vec<u8>, Error> {
        if is_first {
            self.scan = Some((self.definition()?, KeyCursor::default()));
        }
        let (table, cursor) = self
            .scan
            .as_mut()
            .ok_or_else(|| broken("no scan has begun"))?;
        let key: Option<Vec<_>> = table.key.iter().map(|it| table.column(it)).collect();
        let key = key.filter(|key| !key.is_empty()).ok_or_else(|| {
            refused(format!(
                "the sorting key of {} must consist of columns",
                table.name
            ))
        })?;
        let names = Vec::from_iter(key.iter().map(|column| name(&column.name)));
        let after = cursor.condition(&names, |index, value| {
            let sql = key.get(index).map_or("", |column| &column.sql);
            format!("CAST({}, {})", text(value), text(sql))
        });
        let values = columns.iter().map(|column| as_text(table, column));
        let values = values.chain(names.iter().map(|name| format!("toString({name})")));
        let values = Vec::from_iter(values.map(|it| format!("CAST({it}, 'Nullable(String)')")));
        let body = self.catalogue.run(&format!(
            "SELECT {} FROM {} FINAL WHERE {} ORDER BY {} LIMIT {} FORMAT RowBinary",
            values.join(", "),
            table.name,
            if after.is_empty() { "1" } else { &after },
            names.join(", "),
            cursor.limit(),
        ))?;
        let mut rest = body.as_slice();
        let mut page = Vec::with_capacity(body.len() * 2);
        let mut last_key = Vec::new();
        let mut rows = 0;
        while !rest.is_empty() {
            let mut next = || take_nullable(&mut rest).ok_or_else(|| broken("a row is cut off"));
            for _ in columns {
                push_value(&mut page, next()?);
            }
            last_key.clear();
            for _ in &names {
                last_key.push(next()?.unwrap_or_default());
            }
            rows += 1;
        }
        let last_key = last_key
            .iter()
            .map(|it| String::from_utf8_lossy(it).into_owned());
        cursor.advance(last_key.collect(), rows, page.len());
        Ok(page)
    }
}

/// The expression for the text of a column.
fn as_text(table: &StoredTable, column: &str) -> String {
    let quoted = name(column);
    match table.column(column).and_then(|it| it.kind.as_ref()) {
        Some(Type::Time(Clock::Utc, _)) => format!("concat(toString({quoted}, 'UTC'), 'Z')"),
        Some(Type::List(_) | Type::Json) => format!("toJSONString({quoted})"),
        _ => format!("toString({quoted})"),
    }
}

/// Removes a `Nullable(String)` from the start of RowBinary. The inner `None` is NULL.
fn take_nullable<'a>(rest: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    if *rest.split_off_first()? != 0 {
        return Some(None);
    }
    let mut length = 0;
    for shift in (0..28).step_by(7) {
        let byte = *rest.split_off_first()?;
        length |= usize::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            return rest.split_off(..length).map(Some);
        }
    }
    None
}
