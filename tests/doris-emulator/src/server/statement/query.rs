//! Reads and copies whole tables. Each value keeps the text that it was stored with.

use std::collections::BTreeMap;

use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

use super::parse::{Page, Selected};
use super::{Outcome, Session, show};
use crate::rows::{RowsAs, View, value_of};
use crate::server::request::random_label;
use crate::table::{Column, ColumnType, TableSpec};
use crate::transactions::{self, Begin};
use crate::types::RowFormat;

type Row = BTreeMap<String, Box<RawValue>>;

impl Session<'_> {
    /// Keys are ordered as text. The order differs from Doris's, but a client may rely on none.
    pub(super) fn select(
        &mut self,
        spec: &TableSpec,
        selected: &[Selected],
        page: &Page,
    ) -> Outcome {
        let columns = &Vec::from_iter(selected.iter().map(|it| it.name.clone()));
        let shown = |row: &Row, Selected { name, is_cast }: &Selected| {
            let written = row.get(name)?;
            let text = value_of(written).text()?.to_owned();
            let is_json = spec
                .columns
                .iter()
                .any(|it| it.name == *name && it.kind == ColumnType::Json);
            Some(if is_json && !is_cast {
                written.get().to_owned()
            } else {
                text
            })
        };
        let cells = |row: &Row, names: &[String]| {
            let text = |name| Some(value_of(row.get(name)?).text()?.to_owned());
            Vec::from_iter(names.iter().map(text))
        };
        let after = Vec::from_iter(page.after.iter().cloned().map(Some));
        let mut rows = self.rows(&spec.table, columns)?;
        rows.retain(|row| after.is_empty() || cells(row, &page.key) > after);
        rows.sort_by_cached_key(|row| cells(row, &page.key));
        rows.truncate(page.limit.unwrap_or(usize::MAX));
        Ok(show::result(
            columns.iter().map(String::as_str),
            "VARCHAR",
            rows.iter()
                .map(|row| Value::from_iter(selected.iter().map(|it| shown(row, it)))),
        ))
    }

    pub(super) fn any_row(&mut self, spec: &TableSpec) -> Outcome {
        let rows = self.rows(&spec.table, &[])?;
        let first = rows.iter().take(1).map(|_| serde_json::json!([1]));
        Ok(show::result(["1"], "TINYINT", first))
    }

    pub(super) fn insert(
        &mut self,
        spec: &TableSpec,
        columns: &[String],
        from: &str,
    ) -> Outcome<()> {
        let rows = self.rows(from, columns)?;
        let label = random_label();
        let begin = Begin {
            db: self.db,
            table: &spec.table,
            label: &label,
            timeout_s: None,
            two_phase: false,
            backend: 0,
            format: RowFormat::Json,
        };
        let (id, _) = self
            .manager
            .begin(begin, self.at)
            .map_err(|it| self.text(&it))?;
        let count = rows.len() as u64;
        let stored = self.state.store.create(id).and_then(|mut file| {
            rows.into_iter()
                .try_for_each(|row| file.append(&serde_json::to_vec(&with_defaults(row, spec))?))?;
            file.finish()
        });
        let outcome = transactions::Outcome {
            rows: count,
            stored_bytes: stored.map_err(|error| error.to_string())?,
            ..Default::default()
        };
        self.manager
            .finish(self.db, id, &outcome, self.at)
            .map(drop)
            .map_err(|it| self.text(&it))
    }

    fn rows(&mut self, table: &str, columns: &[String]) -> Outcome<Vec<Row>> {
        let (spec, loads) = self
            .manager
            .visible(self.db, table, self.at)
            .ok_or_else(|| format!("Unknown table '{table}'"))?;
        if let Some(name) = columns.iter().find(|name| spec.find(name).is_none()) {
            return Err(format!("Unknown column '{name}'"));
        }
        let (reorders_loads, forgets_deletes) = (
            self.at.settings.reorders_loads,
            self.at.settings.forgets_deletes,
        );
        let view = View {
            store: self.state.store.clone(),
            spec,
            loads,
            rows_as: RowsAs::Objects,
            reorders_loads,
            forgets_deletes,
        };
        let mut rows = Vec::new();
        let read = view.write(&mut |line| {
            rows.push(
                with_defaults(serde_json::from_slice(line)?, &view.spec)
                    .into_iter()
                    .filter(|(name, _)| columns.contains(name))
                    .collect(),
            );
            Ok(())
        });
        read.map(|()| rows).map_err(|error| error.to_string())
    }
}

fn with_defaults(row: Row, spec: &TableSpec) -> Row {
    let default = |column: &Column| {
        Some((
            column.name.clone(),
            to_raw_value(column.default.as_ref()?).ok()?,
        ))
    };
    spec.columns.iter().filter_map(default).chain(row).collect()
}
