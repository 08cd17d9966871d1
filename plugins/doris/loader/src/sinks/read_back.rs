//! Reads the rows of a copy in the order of its key, for `weir compare`. A front end returns at most
//! 10,000 rows for one statement (FE `StmtExecutionAction.java`).

use serde_json::Value;
use weir_sdk::Error;
use weir_sdk::error::{broken, refused};
use weir_sdk::formats::Number;
use weir_sdk::http::Transport;
use weir_sdk::migration::stored::{KeyCursor, StoredColumn, StoredTable, push_value};
use weir_sdk::schema::{Clock, Type};

use crate::client::cluster::DorisClient;
use crate::client::reply::DorisReply;
use crate::client::statement::{MAX_RESULT_ROWS, failure, quote_literal, quote_name};
use crate::sinks::writer::TableWriter;

impl TableWriter {
    /// Fetches the table's definition.
    pub(crate) fn stored<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
    ) -> Result<StoredTable, Error> {
        let deadline = client.start_call();
        self.fetch_table(client, deadline)?;
        let config = &client.config;
        let zone = config
            .options
            .time_zone
            .at_server(self.catalogue.zone.as_deref());
        let name = format!(
            "{}.{}",
            quote_name(&config.database),
            quote_name(&config.table)
        );
        let mut table = self.catalogue.table.to_model().stored(name, zone.known());
        for StoredColumn { sql, kind, .. } in &mut table.columns {
            if sql.starts_with("DATETIME") {
                *kind = Some(Type::Time(Clock::Local, None));
            }
        }
        Ok(table)
    }

    pub(crate) fn read_page<T: Transport>(
        &mut self,
        client: &mut DorisClient<T>,
        columns: &[String],
        page: u32,
    ) -> Result<Vec<u8>, Error> {
        if page == 0 {
            self.scan = Some((self.stored(client)?, KeyCursor::default()));
        }
        let (table, cursor) = self
            .scan
            .as_mut()
            .ok_or_else(|| broken("no scan has begun"))?;
        if table.key.is_empty() {
            return Err(refused(format!(
                "Doris reports no unique key of {}",
                table.name
            )));
        }
        let key = Vec::from_iter(table.key.iter().map(|name| quote_name(name)));
        // Doris would compare a number with a string as two doubles.
        let after = cursor.condition(&key, |index, value| {
            let column = table.key.get(index).and_then(|name| table.column(name));
            let is_exact =
                |it: &StoredColumn| matches!(it.kind, Some(Type::AnyDecimal | Type::Boolean));
            match Number::parse(value.as_bytes()) {
                Some(_) if column.is_some_and(is_exact) => value.to_owned(),
                _ => quote_literal(value),
            }
        });
        let values = columns.iter().chain(&table.key);
        let values = Vec::from_iter(values.map(|name| {
            // A cast would remove the quotes of a JSON string.
            match table.column(name).and_then(|it| it.kind.as_ref()) {
                Some(Type::Json) => quote_name(name),
                _ => format!("CAST({} AS STRING)", quote_name(name)),
            }
        }));
        let sql = format!(
            "SELECT {} FROM {} {}{after} ORDER BY {} LIMIT {}",
            values.join(", "),
            table.name,
            if after.is_empty() { "" } else { "WHERE " },
            key.join(", "),
            cursor.limit().min(MAX_RESULT_ROWS)
        );
        let database = client.config.database.clone();
        let deadline = client.start_call();
        let reply = client.send_query(&database, &sql, deadline)?;
        let rows = match &reply {
            DorisReply::Entity { code: 0, data, .. } => data.get("data").and_then(Value::as_array),
            _ => None,
        };
        let rows = rows.ok_or_else(|| failure(&reply))?;
        let mut page = Vec::new();
        let mut last_key = [].as_slice();
        for row in rows {
            let cells = row.as_array().filter(|cells| cells.len() == values.len());
            let cells = cells.ok_or_else(|| broken("Doris has returned a row of another width"))?;
            let own;
            (own, last_key) = cells.split_at(columns.len());
            for cell in own {
                push_value(&mut page, cell.as_str().map(str::as_bytes));
            }
        }
        let last_key: Option<_> = last_key
            .iter()
            .map(|it| it.as_str().map(str::to_owned))
            .collect();
        let last_key =
            last_key.ok_or_else(|| refused(format!("a key in {} is NULL", table.name)))?;
        cursor.advance(last_key, rows.len(), page.len());
        Ok(page)
    }
}
