//! Recognises the artifacts that builds leave inside an SDK's folder. `build.rs` uses this module,
//! too.

/// Whether a file or folder of this name comes from a compiler, a linter or a package manager.
pub(crate) fn is_artifact(name: &str) -> bool {
    ["__pycache__", "node_modules", "target", ".tools"].contains(&name)
        || (name.starts_with('.') && name.ends_with("_cache"))
}
