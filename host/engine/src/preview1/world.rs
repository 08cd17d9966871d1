//! The types of a module's imports and exports. `build.rs` collects them from `wit/` and
//! `sdk/wit/`.

use weir_protocol::Hash;
use wit_parser::{Resolve, SourceMap, UnresolvedPackageGroup, WorldId};

use crate::version::{JOINT, LOOK, MIGRATION, TABLE_TARGET, TIMER};

/// The interfaces that a module may export beside its contract.
pub(super) const OPTIONAL_EXPORTS: [&str; 5] = [TIMER, JOINT, LOOK, TABLE_TARGET, MIGRATION];

/// The files of each package.
static PACKAGES: &[&[&str]] = include!(concat!(env!("OUT_DIR"), "/wit.rs"));

pub(super) fn digest() -> Hash {
    Hash::of(PACKAGES.concat().concat().as_bytes())
}

/// A world with these exports, which may import all that the host serves. A component keeps only
/// the imports that its code uses.
pub(super) fn exporting(exports: &[&str]) -> Result<(Resolve, WorldId), String> {
    let packages = PACKAGES
        .iter()
        .copied()
        .map(parse)
        .collect::<Result<Vec<_>, _>>()?;
    let mut resolve = Resolve::default();
    resolve
        .push_groups(parse(&["package weir:empty;"])?, packages)
        .map_err(|error| error.to_string())?;
    let interfaces = resolve
        .interfaces
        .iter()
        .filter_map(|(id, _)| resolve.id_of(id));
    let imports = interfaces
        .filter(|name| {
            [
                "wasi:",
                "weir:net/",
                "weir:schema/",
                "weir:table/",
                "weir:trust/",
            ]
            .iter()
            .any(|package| name.starts_with(package))
        })
        .filter(|name| !OPTIONAL_EXPORTS.contains(&name.as_str()))
        .map(|name| format!("import {name};"));
    let items: String = imports
        .chain(exports.iter().map(|name| format!("export {name};")))
        .collect();
    let package = resolve
        .push_group(parse(&[&format!(
            "package weir:module; world plugin {{ {items} }}"
        )])?)
        .map_err(|error| error.to_string())?;
    let world = resolve
        .select_world(&[package], None)
        .map_err(|error| error.to_string())?;
    Ok((resolve, world))
}

fn parse(files: &[&str]) -> Result<UnresolvedPackageGroup, String> {
    let mut sources = SourceMap::new();
    for (number, text) in files.iter().enumerate() {
        sources.push_str(&format!("{number}.wit"), *text);
    }
    sources.parse().map_err(|(_, error)| error.to_string())
}
