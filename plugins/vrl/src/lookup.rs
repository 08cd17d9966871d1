//! Shows a JSON record to a filter. A value is decoded only when the filter reads it, so no other
//! value can reject the record.

use std::borrow::Cow;
use std::cell::OnceCell;

use vrl::compiler::{ProgramInfo, SecretTarget, Target};
use vrl::path::{OwnedSegment, OwnedTargetPath, OwnedValuePath, PathPrefix};
use vrl::value::{ObjectMap, Value};
use weir_formats::{Field, Picked, Picker, Slot, Value as Written, json};

use crate::decode::{self, Text, in_field};
use crate::record::{not_announced, without_secrets};
use crate::verdicts::{self, Verdicts};

const READ_ONLY: &str = "a filter cannot change the record";

pub(crate) struct Lookup {
    picker: Picker,
    /// Sorted by path.
    queries: Vec<Query>,
    verdicts: Verdicts,
}

/// A path in the program.
#[derive(Debug)]
struct Query {
    path: OwnedValuePath,
    /// The picker finds the fields before the first index. `None` if there are none.
    slot: Option<Slot>,
    picked_segments: usize,
    /// For the current record. `None` is a missing value.
    value: OnceCell<Option<Value>>,
}

impl Lookup {
    pub(crate) fn new(program: &ProgramInfo) -> Result<Self, String> {
        let mut paths: Vec<_> =
            program.target_queries.iter().filter(|each| each.prefix == PathPrefix::Event).map(|each| &each.path).collect();
        paths.sort();
        paths.dedup();
        let mut picker = Picker::json();
        let queries = paths.into_iter().map(|path| Query::new(path, &mut picker)).collect::<Result<_, _>>()?;
        Ok(Self { picker, queries, verdicts: Verdicts::new() })
    }

    /// Checks the record's syntax, and runs the filter unless its result is known.
    pub(crate) fn passes(&mut self, record: &[u8], filter: impl FnOnce(&mut View) -> Result<bool, String>) -> Result<bool, String> {
        let picked = self.picker.pick(record)?;
        let key = verdicts::key(self.queries.iter().map(|query| picked.get(query.slot.as_ref()?).ok()));
        if let Some(passes) = key.and_then(|key| self.verdicts.get(&key)) {
            return Ok(passes);
        }
        self.queries.iter_mut().for_each(|query| drop(query.value.take()));
        let metadata = Value::Object(ObjectMap::new());
        let mut view = View { record, picked, queries: &self.queries, metadata, failure: OnceCell::new(), placeholder: Value::Null };
        let result = filter(&mut view);
        let passes = view.failure.into_inner().map_or(result, Err)?;
        if let Some(key) = key {
            self.verdicts.set(key, passes);
        }
        Ok(passes)
    }
}

impl Query {
    fn new(path: &OwnedValuePath, picker: &mut Picker) -> Result<Self, String> {
        let names = path.segments.iter().map_while(|each| if let OwnedSegment::Field(name) = each { Some(name.as_str()) } else { None });
        let quoted: Vec<_> = names.take(json::MAX_DEPTH).map(|name| serde_json::Value::from(name).to_string()).collect();
        let slot = if quoted.is_empty() { None } else { Some(picker.want(&Field::path(&quoted.join("."))?)?) };
        Ok(Self { path: path.clone(), slot, picked_segments: quoted.len(), value: OnceCell::new() })
    }
}

#[derive(Debug)]
pub(crate) struct View<'a> {
    record: &'a [u8],
    picked: Picked<'a>,
    queries: &'a [Query],
    metadata: Value,
    /// VRL ignores the errors of a target, so the first one waits here.
    failure: OnceCell<String>,
    placeholder: Value,
}

impl<'a> View<'a> {
    fn query(&self, path: &OwnedValuePath) -> Option<&'a Query> {
        self.queries.get(self.queries.binary_search_by(|each| each.path.cmp(path)).ok()?)
    }

    fn read(&self, query: &Query) -> Result<Option<Value>, String> {
        if query.path.is_root() {
            let field = |(name, written): (Cow<str>, _)| {
                Ok((name.as_ref().into(), Text::default().value(json::value(written)).map_err(in_field(&name))?))
            };
            return decode::members(json::utf8(self.record)?)?
                .into_iter()
                .map(field)
                .collect::<Result<_, String>>()
                .map(|all| Some(Value::Object(all)));
        }
        match self.find(query) {
            Some(Written::Missing) => Ok(None),
            found => Text::default().value(found).map(Some).map_err(|reason| in_field(&query.path.to_string())(reason)),
        }
    }

    /// `None` for text that is not Unicode.
    fn find(&self, query: &Query) -> Option<Written<'a>> {
        let start = match &query.slot {
            Some(slot) => self.picked.get(slot).ok(),
            None => json::utf8(self.record).ok().map(Written::Nested),
        };
        match (start, query.path.segments.get(query.picked_segments..).unwrap_or_default()) {
            (found, []) => found,
            (Some(Written::Nested(outer)), inside) => json::value(decode::find(outer, inside).unwrap_or_default()),
            _ => Some(Written::Missing),
        }
    }
}

impl Target for View<'_> {
    fn target_get(&self, at: &OwnedTargetPath) -> Result<Option<&Value>, String> {
        if at.prefix == PathPrefix::Metadata {
            return Ok(self.metadata.get(&at.path));
        }
        let fail = |reason| self.failure.set(reason).ok().and(None);
        Ok(match self.query(&at.path) {
            Some(query) => query.value.get_or_init(|| self.read(query).unwrap_or_else(fail)).as_ref(),
            None => self.failure.set(not_announced(at)).ok().and(None),
        })
    }

    /// Only [`crate::exists`] calls this, and it ignores the value.
    fn target_get_mut(&mut self, at: &OwnedTargetPath) -> Result<Option<&mut Value>, String> {
        if at.prefix == PathPrefix::Metadata {
            return Ok(self.metadata.get_mut(&at.path));
        }
        let exists = self.query(&at.path).is_some_and(|query| self.find(query) != Some(Written::Missing));
        Ok(exists.then_some(&mut self.placeholder))
    }

    fn target_insert(&mut self, _: &OwnedTargetPath, _: Value) -> Result<(), String> {
        Err(READ_ONLY.to_owned())
    }

    fn target_remove(&mut self, _: &OwnedTargetPath, _: bool) -> Result<Option<Value>, String> {
        Err(READ_ONLY.to_owned())
    }
}

without_secrets!(View<'_>);
