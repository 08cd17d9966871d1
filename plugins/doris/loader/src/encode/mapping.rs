//! Lists the columns that a load fills, so that the table layer can match the fields with them. Doris
//! itself accepts any name in a load, and drops the values of unknown ones.

use std::cell::Cell;

use weir_sdk::error::refused;
use weir_sdk::schema::table::has_first_rules;
use weir_sdk::{Error, Input};
use weir_table::model::OrdinaryValues;
use weir_table::{Column, Fill, Mapping};

use crate::config::checked::DorisConfig;
use crate::config::column_list::{computed_names, field_names};
use crate::table::changes::check_table;
use crate::table::definition::{
    DELETE_SIGN, DorisColumn, DorisTable, HIDDEN_COLUMNS, KeyModel, is_hidden,
};

/// A column that the load fills, or a field that an expression in the option `columns` reads.
#[derive(Clone)]
pub(crate) struct LoadColumn {
    /// The JSON key under which Doris expects the column's value.
    pub(super) name: String,
    /// The default definition if any value is allowed.
    pub(super) definition: DorisColumn,
    /// Whether the column is part of the key, or holds the version or the mark of a delete.
    pub(super) finds_row: bool,
    /// What the type of the column's field says, in the current batch.
    pub(super) field: Cell<FieldFacts>,
    /// The values that Doris gets as they are written, in the current batch.
    pub(super) ordinary: Cell<OrdinaryValues>,
}

#[derive(Clone, Copy, Default)]
pub(super) struct FieldFacts {
    pub(super) has_type: bool,
    /// Whether its times are wall-clock times.
    pub(super) is_local: bool,
    /// Whether it has the type `json`, so that a string is a JSON string and no document.
    pub(super) is_json: bool,
}

/// Matches the fields of `input` with the table. Fails if the table does not fit the options for a
/// change stream, or a CSV header does not fit the table.
pub(super) fn mapping(
    table: &DorisTable,
    config: &DorisConfig,
    input: &Input,
) -> Result<Mapping<LoadColumn>, Error> {
    let mut options = config.options.clone();
    let keys = &mut options.keys;
    if config.takes_changes() {
        keys.key = check_table(table, config)?;
        keys.omit.push(DELETE_SIGN.to_owned());
    }
    keys.unknown_fields = config.unknown_fields_by(has_first_rules());
    let mut columns = load_columns(table, config);
    // The options may spell a name in another case, as SQL does.
    let mut as_loaded = |name: &str| {
        let mut all = columns.iter_mut();
        let column = all.find(|column| column.name.eq_ignore_ascii_case(name))?;
        column.finds_row = true;
        Some(column.name.clone())
    };
    let unlisted = |name: &str| {
        refused(format!(
            "every change event needs the column {name}; add it to `columns` as a plain name, \
             without an expression"
        ))
    };
    for name in keys.key.iter_mut().chain(&mut keys.version) {
        *name = as_loaded(name).ok_or_else(|| unlisted(name))?;
    }
    if let Some(mark) = config.deleted().filter(|mark| table.column(mark).is_some()) {
        let column = as_loaded(mark).ok_or_else(|| unlisted(mark))?;
        keys.columns.insert(column, mark.to_owned());
    }
    let column = |kind: LoadColumn| Column {
        name: kind.name.clone(),
        fill: if kind.definition.has_default() {
            Fill::Default
        } else {
            Fill::Null
        },
        not_null: kind.definition.is_nullable == Some(false),
        is_primary: false,
        kind,
    };
    let columns = columns.into_iter().map(column).collect();
    let mut mapping = Mapping::by_name(columns, &options, &config.table, input)?;
    mapping.keeps_first_duplicate =
        has_first_rules() && !config.takes_changes() && !config.has_rules_for_values();
    Ok(mapping)
}

/// The names whose values Doris reads. With a list in `columns`, it reads only those, in the list's
/// spelling (FE `Load.java`, `initColumns`).
fn load_columns(table: &DorisTable, config: &DorisConfig) -> Vec<LoadColumn> {
    let list = config.columns.as_deref().unwrap_or_default();
    let computed = computed_names(list);
    let mut names = field_names(list);
    if names.is_empty() {
        names.extend(table.columns.iter().map(|column| &*column.name));
        names.extend(field_names(
            config.header("hidden_columns").unwrap_or_default(),
        ));
        if table.model == KeyModel::Unique && config.updates_flexible_columns() {
            names.extend(HIDDEN_COLUMNS);
        }
    }
    let mut columns: Vec<LoadColumn> = Vec::new();
    for name in names {
        let definition = table.column(name);
        // The sink writes the delete sign of a change stream itself.
        let is_mark =
            config.deleted() == Some(name) || (name == DELETE_SIGN && config.takes_changes());
        if (definition.is_none() && is_mark)
            || (is_hidden(name) && columns.iter().any(|it| it.name == name))
        {
            continue;
        }
        // Only an expression's result has to fit the column.
        let is_computed = computed.iter().any(|it| it.eq_ignore_ascii_case(name));
        columns.push(LoadColumn {
            name: name.to_owned(),
            definition: definition
                .filter(|_| !is_computed)
                .cloned()
                .unwrap_or_default(),
            finds_row: false,
            field: Cell::default(),
            ordinary: Cell::new(OrdinaryValues::NONE),
        });
    }
    columns
}
