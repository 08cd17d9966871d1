//! `weir:table/versions`. The source adds a version to each change if any sink may want it. An
//! instance that does not take the field gets its records and schemas without it.

use std::sync::Arc;

use weir_records::Batch;
use weir_records::migration::{NewNames, record_with_new_names, without_field};
use weir_records::schema::Schema;

use super::generated::weir::table::versions;
use super::schema::Schemas;
use crate::store::State;

pub(crate) const INTERFACE: &str = "weir:table/versions@0.2.0";

/// The field in which the source gives each change its version.
#[derive(Clone, Debug)]
pub struct VersionField {
    /// The field's name.
    pub name: String,
    /// Whether no option has asked for the field, so that only an instance that takes it gets it.
    pub is_automatic: bool,
    /// Whether the sink may use this version field. It is false if the sink's option `version` names
    /// another field.
    pub is_available: bool,
    /// Whether `offered` returns the field, upon which a sink reads its table to decide about it. It is
    /// also false for an instance that gets no records, because a commit must not depend on that read.
    pub is_offered: bool,
}

impl versions::Host for State {
    fn offered(&mut self) -> Option<String> {
        let field = self.schemas.table.facts.version.as_ref()?;
        field.is_offered.then(|| field.name.clone())
    }

    fn take(&mut self) -> Option<String> {
        let table = &mut self.schemas.table;
        let field = table.facts.version.as_ref()?;
        table.takes_version = field.is_available;
        field.is_available.then(|| field.name.clone())
    }
}

impl Schemas {
    /// The field that this instance must not see.
    fn hidden_field(&self) -> Option<&str> {
        let field = self.table.facts.version.as_ref()?;
        (field.is_automatic && !self.table.takes_version).then_some(&field.name)
    }

    /// The schema at a place in the running call, as this instance sees it.
    pub(crate) fn visible(&mut self, index: usize) -> Option<Arc<Schema>> {
        let schema = self.in_hand.get(index)?.clone()?;
        let Some(hidden) = self.hidden_field().map(str::to_owned) else {
            return Some(schema);
        };
        let filter = |schema: &Schema| Some(schema.filtered(|name| name != hidden));
        self.without_version.get(&schema, filter)
    }

    /// The batches as this instance gets them, or `None` if it gets them as they are.
    pub(crate) fn visible_batches(&self, batches: &[Batch]) -> Option<Vec<Batch>> {
        let hidden = self.hidden_field()?;
        // A hidden version is always one that the source has appended, and Weir adds it only if no
        // step rewrites the records.
        let strip = |batch| without_field(batch, hidden, true);
        batches.iter().map(strip).collect()
    }

    /// The records that a probe may try, as this instance gets them.
    pub(crate) fn visible_first_records(&self) -> Vec<Vec<u8>> {
        let names = (self.hidden_field()).map(|it| NewNames::from([(it.to_owned(), None)]));
        let records = self.table.facts.first_records.iter();
        Vec::from_iter(records.map(|record| {
            let mut out = Vec::new();
            record_with_new_names(record, names.as_ref(), &mut out);
            out
        }))
    }
}
