//! Removes passwords from the names of targets that the ledger or the operator supplies. Weir 0.3.0
//! stored each name as its plugin gave it.

use std::collections::BTreeMap;

use weir_protocol::{PipelineFacts, SinkManifest};
use weir_records::secrets::hide_in_name;

/// Returns a target's name without its password, as the ledger stores and compares it. If one of
/// the open `sinks` has the same name, its spelling is used, because those names hold no passwords.
pub(crate) fn clean(name: &str, sinks: &[SinkManifest]) -> String {
    let current = || sinks.iter().flat_map(SinkManifest::names);
    let hidden = hide_in_name(name);
    let same = current()
        .find(|current| *current == name)
        .or_else(|| current().find(|current| hide_in_name(current) == hidden));
    same.map_or(hidden, str::to_owned)
}

/// Removes the passwords from all target names in the facts. Returns the old names that have
/// changed, each with its new one.
pub fn clean_facts(facts: &mut PipelineFacts, sinks: &[SinkManifest]) -> BTreeMap<String, String> {
    let mut changed = BTreeMap::new();
    let manifests = facts
        .debts
        .iter_mut()
        .map(|debt| &mut debt.manifest)
        .chain([&mut facts.manifest]);
    for name in manifests.flat_map(|manifest| manifest.target_names()) {
        let new = clean(name, sinks);
        if new != *name {
            changed.insert(std::mem::replace(name, new.clone()), new);
        }
    }
    changed
}
