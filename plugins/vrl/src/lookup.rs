//! Shows a JSON record to a filter. A value is decoded only when the filter reads it, so no other
//! value can reject the record.

use std::borrow::Cow;
use std::cell::OnceCell;

use vrl::compiler::{ProgramInfo, SecretTarget, Target};
use vrl::path::{OwnedSegment, OwnedTargetPath, OwnedValuePath, PathPrefix};
use vrl::value::{ObjectMap, Value};
use weir_formats::short::Interner;
use weir_formats::{Field, Picked, Picker, Slot, Value as Written, json};

use crate::decode::{self, Text, in_field};
use crate::length;
use crate::paths::is_same_path;
use crate::record::{not_announced, without_secrets};
use crate::verdicts::{self, Verdicts};

const READ_ONLY: &str = "a filter cannot change the record";

pub(crate) struct Lookup {
    picker: Picker,
    queries: Queries,
    verdicts: Verdicts,
    /// It stays empty.
    metadata: Value,
    placeholder: Value,
}

#[derive(Debug, Default)]
struct Queries {
    /// Sorted by path.
    all: Vec<Query>,
    /// The names that the paths begin with, and the first query with each.
    names: Interner,
    firsts: Vec<usize>,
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
        let mut paths: Vec<_> = program
            .target_queries
            .iter()
            .filter(|each| each.prefix == PathPrefix::Event)
            .map(|each| &each.path)
            .collect();
        paths.sort();
        paths.dedup();
        let (mut picker, mut queries) = (Picker::json(), Queries::default());
        for path in paths {
            if queries.names.get(first_name(path)).is_none() {
                queries.names.add(first_name(path));
                queries.firsts.push(queries.all.len());
            }
            queries.all.push(Query::new(path, &mut picker)?);
        }
        Ok(Self {
            picker,
            queries,
            verdicts: Verdicts::new(),
            metadata: Value::Object(ObjectMap::new()),
            placeholder: Value::Null,
        })
    }

    /// Checks the record's syntax, and runs the filter unless its result is known.
    pub(crate) fn passes(
        &mut self,
        record: &[u8],
        filter: impl FnOnce(&mut View) -> Result<bool, String>,
    ) -> Result<bool, String> {
        let picked = self.picker.pick(record)?;
        let values = self
            .queries
            .all
            .iter()
            .map(|query| picked.get(query.slot.as_ref()?).ok());
        let key = if self.verdicts.is_resting() {
            None
        } else {
            verdicts::key(values)
        };
        if let Some(passes) = key.and_then(|key| self.verdicts.get(&key)) {
            return Ok(passes);
        }
        self.verdicts.count_miss();
        self.queries
            .all
            .iter_mut()
            .for_each(|query| drop(query.value.take()));
        let Self {
            queries,
            metadata,
            placeholder,
            ..
        } = self;
        let mut view = View {
            record,
            picked,
            queries,
            metadata,
            failure: OnceCell::new(),
            placeholder,
        };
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
        let names = path.segments.iter().map_while(|each| {
            if let OwnedSegment::Field(name) = each {
                Some(name.as_str())
            } else {
                None
            }
        });
        let quoted: Vec<_> = names
            .take(json::MAX_DEPTH)
            .map(|name| serde_json::Value::from(name).to_string())
            .collect();
        let slot = if quoted.is_empty() {
            None
        } else {
            Some(picker.want(&Field::path(&quoted.join("."))?)?)
        };
        Ok(Self {
            path: path.clone(),
            slot,
            picked_segments: quoted.len(),
            value: OnceCell::new(),
        })
    }
}

#[inline(always)]
fn first_name(path: &OwnedValuePath) -> &[u8] {
    if let Some(OwnedSegment::Field(name)) = path.segments.first() {
        name.as_bytes()
    } else {
        &[]
    }
}

#[derive(Debug)]
pub(crate) struct View<'a> {
    record: &'a [u8],
    picked: Picked<'a>,
    queries: &'a Queries,
    metadata: &'a mut Value,
    /// VRL ignores the errors of a target, so the first one waits here.
    failure: OnceCell<String>,
    placeholder: &'a mut Value,
}

impl<'a> View<'a> {
    fn query(&self, path: &OwnedValuePath) -> Option<&'a Query> {
        let Queries { all, names, firsts } = self.queries;
        let find = |first: usize| {
            all.get(first..)?
                .iter()
                .find(|query| is_same_path(&query.path.segments, &path.segments))
        };
        // An interner may miss a name, or give it two numbers.
        names
            .get(first_name(path))
            .and_then(|number| find(*firsts.get(number)?))
            .or_else(|| find(0))
    }

    fn read(&self, query: &Query) -> Result<Option<Value>, String> {
        if query.path.is_root() {
            let field = |(name, written): (Cow<str>, _)| {
                Ok((
                    name.as_ref().into(),
                    Text::default()
                        .value(json::value(written))
                        .map_err(in_field(&name))?,
                ))
            };
            return decode::members(json::utf8(self.record)?)?
                .into_iter()
                .map(field)
                .collect::<Result<_, String>>()
                .map(|all| Some(Value::Object(all)));
        }
        match self.find(query) {
            Some(Written::Missing) => Ok(None),
            found => Text::default()
                .value(found)
                .map(Some)
                .map_err(|reason| in_field(&query.path.to_string())(reason)),
        }
    }

    /// The length of a list or an object, unless reading it would reject the record.
    fn count(&self, path: &OwnedValuePath) -> Option<Value> {
        match self.find(self.query(path)?)? {
            Written::Nested(written) if decode::is_readable(written) => length::of_json(written),
            _ => None,
        }
    }

    /// `None` for text that is not Unicode.
    fn find(&self, query: &Query) -> Option<Written<'a>> {
        let start = match &query.slot {
            Some(slot) => self.picked.get(slot).ok(),
            None => json::utf8(self.record).ok().map(Written::Nested),
        };
        match (
            start,
            query
                .path
                .segments
                .get(query.picked_segments..)
                .unwrap_or_default(),
        ) {
            (found, []) => found,
            (Some(Written::Nested(outer)), inside) => {
                json::value(decode::find(outer, inside).unwrap_or_default())
            }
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
            Some(query) => query
                .value
                .get_or_init(|| self.read(query).unwrap_or_else(fail))
                .as_ref(),
            None => self.failure.set(not_announced(at)).ok().and(None),
        })
    }

    /// Only [`length`] and [`crate::exists`] call this. The latter ignores the value.
    fn target_get_mut(&mut self, at: &OwnedTargetPath) -> Result<Option<&mut Value>, String> {
        if length::is_counting() {
            return Ok(self.count(&at.path).map(|count| {
                *self.placeholder = count;
                &mut *self.placeholder
            }));
        }
        if at.prefix == PathPrefix::Metadata {
            return Ok(self.metadata.get_mut(&at.path));
        }
        let exists = self
            .query(&at.path)
            .is_some_and(|query| self.find(query) != Some(Written::Missing));
        Ok(exists.then_some(self.placeholder))
    }

    fn target_insert(&mut self, _: &OwnedTargetPath, _: Value) -> Result<(), String> {
        Err(READ_ONLY.to_owned())
    }

    fn target_remove(&mut self, _: &OwnedTargetPath, _: bool) -> Result<Option<Value>, String> {
        Err(READ_ONLY.to_owned())
    }
}

without_secrets!(View<'_>);
