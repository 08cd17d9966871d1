//! The top-level fields that a `map` may set, and those that it always removes. All others keep
//! their types.

use std::collections::{BTreeMap, BTreeSet};

use vrl::compiler::state::ExternalEnv;
use vrl::compiler::{CompileConfig, ProgramInfo, compile_with_external};
use vrl::path::{OwnedSegment, OwnedTargetPath, PathPrefix};
use vrl::value::Kind;
use vrl::value::kind::Collection;

use crate::bindings::schema::weir::schema::fields;
use crate::functions;

pub(crate) fn tell_host(source: &str, program: &ProgramInfo) {
    if let Some([written, removed]) = find(source, program).filter(|_| cfg!(target_family = "wasm"))
    {
        fields::keep(&written, &removed);
    }
}

/// `None` if it may replace the whole record.
fn find(source: &str, program: &ProgramInfo) -> Option<[Vec<String>; 2]> {
    let (mut written, mut removed) = (
        top_fields(&program.target_assignments).collect::<Option<Vec<_>>>()?,
        Vec::new(),
    );
    if !source.contains("del(") && !source.contains("del!(") {
        return Some([written, removed]);
    }
    // VRL counts `del` as a read. Its types tell what becomes of fields that were there.
    let read: BTreeSet<_> = top_fields(&program.target_queries).flatten().collect();
    let known: BTreeMap<_, _> = read
        .iter()
        .map(|name| (name.as_str().into(), Kind::any().without_undefined()))
        .collect();
    let before = ExternalEnv::new_with_kind(
        Kind::object(Collection::from(known).with_unknown(Kind::any())),
        Kind::object(Collection::any()),
    );
    let after = compile_with_external(source, &functions::all(), &before, CompileConfig::default())
        .ok()?
        .program
        .final_type_info();
    for name in read {
        match after
            .state
            .external
            .target_kind()
            .as_object()?
            .known()
            .get(&name.as_str().into())
        {
            None => removed.push(name),
            Some(kind) if kind.contains_undefined() => written.push(name),
            Some(_) => {}
        }
    }
    Some([written, removed])
}

/// `None` for the record itself.
fn top_fields(paths: &[OwnedTargetPath]) -> impl Iterator<Item = Option<String>> {
    paths
        .iter()
        .filter(|each| each.prefix == PathPrefix::Event)
        .map(|each| match each.path.segments.first()? {
            OwnedSegment::Field(name) => Some(name.to_string()),
            OwnedSegment::Index(_) => None,
        })
}
