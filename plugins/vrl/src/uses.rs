//! The parts of a record that a program can read or change.

use vrl::compiler::ProgramInfo;
use vrl::path::{OwnedSegment, OwnedTargetPath, PathPrefix};
use weir_formats::short::Interner;

use crate::output;
use crate::paths::Paths;

#[derive(Debug)]
pub(crate) enum Uses {
    All,
    /// Only these fields, if the value is an object.
    Fields(Vec<(String, Uses)>),
}

/// The top-level fields that a program names.
#[derive(Debug, Default)]
pub(crate) struct Named {
    /// Sorted by name. It is empty if the program uses the whole record.
    pub(crate) fields: Vec<Field>,
    pub(crate) uses_all: bool,
    /// How many the [`Paths`] of all fields set.
    pub(crate) spans: usize,
    names: Interner,
}

#[derive(Debug)]
pub(crate) struct Field {
    pub(crate) name: String,
    /// See [`output::write_label`].
    pub(crate) label: Vec<u8>,
    pub(crate) uses: Uses,
    /// The paths that the program reads inside it. An empty one is the field itself.
    pub(crate) reads: Vec<Read>,
    pub(crate) paths: Paths,
}

#[derive(Debug)]
pub(crate) struct Read {
    pub(crate) path: Vec<OwnedSegment>,
    /// The index of the span that the first `segments` lead to.
    pub(crate) span: usize,
    pub(crate) segments: usize,
}

impl Named {
    /// An assignment to `.` needs nothing of the old record.
    pub(crate) fn of(program: &ProgramInfo) -> Self {
        let of_event = |each: &&OwnedTargetPath| each.prefix == PathPrefix::Event;
        let assignments = program
            .target_assignments
            .iter()
            .filter(|each| !each.path.is_root());
        let mut uses = Uses::Fields(Vec::new());
        program
            .target_queries
            .iter()
            .chain(assignments)
            .filter(of_event)
            .for_each(|each| uses.add(&each.path.segments));
        let Uses::Fields(mut used) = uses else {
            return Self::all();
        };
        used.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut named = Self::default();
        for (name, uses) in used {
            let mut label = Vec::new();
            output::write_label(&name, &mut label);
            named.names.add(name.as_bytes());
            named.fields.push(Field {
                name,
                label,
                uses,
                reads: Vec::new(),
                paths: Paths::default(),
            });
        }
        for query in program.target_queries.iter().filter(of_event) {
            let Some((place, inside)) = named.find(&query.path.segments) else {
                continue;
            };
            let Some(field) = named
                .fields
                .get_mut(place)
                .filter(|field| field.reads.iter().all(|read| read.path != inside))
            else {
                continue;
            };
            let (span, segments) = field.paths.add(inside, &mut named.spans);
            field.reads.push(Read {
                path: inside.to_vec(),
                span,
                segments,
            });
        }
        named
    }

    pub(crate) fn all() -> Self {
        Self {
            uses_all: true,
            ..Self::default()
        }
    }

    /// The place of a path's first field, and the rest of the path.
    #[inline(always)]
    pub(crate) fn find<'a>(&self, path: &'a [OwnedSegment]) -> Option<(usize, &'a [OwnedSegment])> {
        let [OwnedSegment::Field(name), inside @ ..] = path else {
            return None;
        };
        match self.names.get(name.as_bytes()) {
            Some(place) => Some((place, inside)),
            None => Some((self.search(name)?, inside)),
        }
    }

    /// An interner may miss a name.
    #[cold]
    fn search(&self, name: &str) -> Option<usize> {
        self.fields.iter().position(|field| field.name == name)
    }
}

impl Uses {
    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        match self {
            Self::All => Some(self),
            Self::Fields(fields) => fields
                .iter()
                .find(|(each, _)| each == name)
                .map(|(_, uses)| uses),
        }
    }

    /// A path with an index uses the whole array, because a change can move the other elements.
    fn add(&mut self, path: &[OwnedSegment]) {
        let Self::Fields(fields) = self else { return };
        let [OwnedSegment::Field(name), rest @ ..] = path else {
            return *self = Self::All;
        };
        match fields.iter_mut().find(|(each, _)| each == name.as_str()) {
            Some((_, uses)) => uses.add(rest),
            None => {
                fields.push((name.to_string(), Self::Fields(Vec::new())));
                self.add(path);
            }
        }
    }
}
