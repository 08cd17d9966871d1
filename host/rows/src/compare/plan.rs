//! Pairs the columns of a source table with those of its copy, as the sink pairs fields.

use weir_contract::stored::{StoredColumn, StoredTable};
use weir_formats::names::Matcher;
use weir_table::TableOptions;

use super::form::Form;

/// What a comparison reads from both tables.
pub struct Plan {
    /// The source table.
    pub source: Side,
    /// The copy.
    pub copy: Side,
    /// The source's columns that cannot be compared, each with the reason.
    pub not_compared: Vec<(String, String)>,
}

/// The columns to read from one table, and the form of each.
#[derive(Clone, Default)]
pub struct Side {
    /// The key's columns, then the others, and then the marker of soft deletes, if the table has one.
    pub columns: Vec<String>,
    pub(super) forms: Vec<Form>,
    pub(super) key_columns: usize,
}

impl Plan {
    /// `config` is the config of the sink that keeps the copy. The error says why the tables cannot be
    /// compared.
    pub fn new(source: &StoredTable, copy: &StoredTable, config: &str) -> Result<Self, String> {
        let options = serde_json::from_str::<TableOptions>(config);
        let options = options.map_err(|_| "the sink's `columns` has expressions".to_owned())?;
        let keys = &options.keys;
        let fields = copy
            .columns
            .iter()
            .map(|it| keys.columns.get(&it.name).unwrap_or(&it.name));
        let matcher = Matcher::new(fields.map(String::as_str)).with_renamed(&options.model.renamed);
        let names = Vec::from_iter(source.columns.iter().map(|it| &it.name));
        let mut pairs: Vec<(&StoredColumn, &StoredColumn, [Form; 2])> = Vec::new();
        let mut not_compared = Vec::new();
        for (own, index) in source.columns.iter().zip(matcher.pair(&names)) {
            let other = index.and_then(|index| copy.columns.get(index));
            if keys.omit.contains(&other.unwrap_or(own).name) {
                continue;
            }
            let Some(other) = other else {
                not_compared.push((own.name.clone(), "the copy has no such column".to_owned()));
                continue;
            };
            match Form::pair(own, other, keys.round.contains(&other.name)) {
                Some(forms) => pairs.push((own, other, forms)),
                None => not_compared.push((
                    own.name.clone(),
                    format!("Weir cannot compare {} with {}", own.sql, other.sql),
                )),
            }
        }
        let key = if keys.key.is_empty() {
            &copy.key
        } else {
            &keys.key
        };
        if key.is_empty() {
            return Err(format!("{} has no key", copy.name));
        }
        if let Some(name) = key
            .iter()
            .find(|name| pairs.iter().all(|it| it.1.name != **name))
        {
            return Err(format!(
                "the key column {name:?} of {} has no column of a comparable type in {}",
                copy.name, source.name
            ));
        }
        pairs.sort_by_key(|it| !key.contains(&it.1.name));
        let mut sides = [Side::default(), Side::default()];
        for (own, other, forms) in pairs {
            for ((side, column), form) in sides.iter_mut().zip([own, other]).zip(forms) {
                side.key_columns += usize::from(key.contains(&other.name));
                side.columns.push(column.name.clone());
                side.forms.push(form);
            }
        }
        let [source_side, mut copy_side] = sides;
        let mark = keys.deleted.field().and_then(|field| matcher.exact(field));
        let mark = mark.and_then(|index| copy.columns.get(index));
        copy_side
            .columns
            .extend(mark.map(|column| column.name.clone()));
        Ok(Self {
            source: source_side,
            copy: copy_side,
            not_compared,
        })
    }
}
