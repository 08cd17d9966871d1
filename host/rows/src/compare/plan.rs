//! Pairs the columns of a source table with those of its copy, as the sink pairs fields.

use weir_contract::stored::{StoredColumn, StoredTable};
use weir_formats::names::Matcher;
use weir_table::TableOptions;

use super::form::Form;
use super::record::Field;

/// What the pipeline's events hold of the source's rows.
#[derive(Default)]
pub struct Events {
    /// The names of their fields, if they have a schema.
    pub fields: Option<Vec<String>>,
    /// The source's columns that the pipeline removes from them.
    pub omitted: Vec<String>,
    /// Whether they have bytes as hexadecimal text, and not in base64.
    pub has_hex: bool,
}

impl Events {
    fn may_have(&self, column: &str) -> bool {
        let is_column = |field: &String| field.to_lowercase() == column.to_lowercase();
        self.fields
            .as_ref()
            .is_none_or(|all| all.iter().any(is_column))
    }
}

/// What a comparison reads from both tables.
pub struct Plan {
    /// The source table.
    pub source: Side,
    /// The copy.
    pub copy: Side,
    /// The source's columns that cannot be compared, each with the reason.
    pub not_compared: Vec<(String, String)>,
    /// The first of those that the events fill in the copy. A fix could not write its value.
    pub unwritable: Option<String>,
}

/// The columns to read from one table, and the form of each.
#[derive(Clone, Default)]
pub struct Side {
    /// The key's columns, then the others, and then the marker of soft deletes, if the table has one.
    pub columns: Vec<String>,
    pub(super) forms: Vec<Form>,
    pub(super) fields: Vec<Field>,
    pub(super) key_columns: usize,
}

impl Plan {
    /// `config` is the config of the sink that keeps the copy. The error says why the tables cannot be
    /// compared.
    pub fn new(
        source: &StoredTable,
        copy: &StoredTable,
        config: &str,
        events: &Events,
    ) -> Result<Self, String> {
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
        let mut unwritable = None;
        for (own, index) in source.columns.iter().zip(matcher.pair(&names)) {
            let other = index.and_then(|index| copy.columns.get(index));
            if keys.omit.contains(&other.unwrap_or(own).name) || events.omitted.contains(&own.name)
            {
                continue;
            }
            let Some(other) = other else {
                not_compared.push((own.name.clone(), "the copy has no such column".to_owned()));
                continue;
            };
            if !events.may_have(&own.name) {
                not_compared.push((own.name.clone(), "the events lack it".to_owned()));
                continue;
            }
            let Some(forms) = Form::pair(
                own,
                other,
                (keys.round.contains(&other.name), events.has_hex),
            ) else {
                let why = format!("Weir cannot compare {} with {}", own.sql, other.sql);
                not_compared.push((own.name.clone(), why));
                unwritable.get_or_insert_with(|| own.name.clone());
                continue;
            };
            pairs.push((own, other, forms));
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
                side.fields.push(Field {
                    name: keys.columns.get(&other.name).unwrap_or(&other.name).clone(),
                    kind: other.kind.clone(),
                    has_hex: events.has_hex,
                });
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
            unwritable,
        })
    }
}
