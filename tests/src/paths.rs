//! Where the things under test are.

use std::path::{Path, PathBuf};

use crate::built::built;

/// The root of the checkout.
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .to_owned()
}

/// The folder of toolchains and servers, as in `scripts/common.sh`.
pub fn cache() -> PathBuf {
    std::env::var_os("WEIR_CACHE").map_or_else(user_cache, PathBuf::from)
}

/// Where a host keeps compiled plugins by default.
pub fn compiled() -> PathBuf {
    user_cache().join("compiled")
}

fn user_cache() -> PathBuf {
    let variable = |name| std::env::var_os(name).map(PathBuf::from);
    variable("XDG_CACHE_HOME")
        .unwrap_or_else(|| variable("HOME").unwrap().join(".cache"))
        .join("weir")
}

/// A binary of this workspace: from the folder `WEIR_TEST_BINARIES` if that has it, or else as
/// built beside the running one.
pub fn binary(name: &str) -> PathBuf {
    if let Some(chosen) = chosen(name) {
        return chosen;
    }
    let mut folder = std::env::current_exe().unwrap();
    while folder.pop() {
        let candidate = folder.join(name);
        if candidate.is_file() {
            return candidate;
        }
    }
    let how = if name == "weir-faults" {
        "make faults"
    } else {
        "make dev"
    };
    panic!("the binary {name} is not built; run `{how}` first")
}

/// The folder of the shipped plugins' components.
pub fn plugins() -> PathBuf {
    built("plugins", "make plugins")
}

/// The folder of the shipped steps' components.
pub fn steps() -> PathBuf {
    built("steps", "make steps")
}

/// The folder of the example guests' components.
pub fn guests() -> PathBuf {
    built("guests", "make guests")
}

/// The folder of the badly behaved components.
pub fn test_guests() -> PathBuf {
    built("test-guests", "make guests")
}

/// A file of the data that a released version wrote.
pub fn released(version: &str, name: &str) -> PathBuf {
    root().join(format!("tests/data/upgrade-{version}/{name}"))
}

/// The jar of the Flink connector.
pub fn connector() -> PathBuf {
    chosen("weir-flink.jar").unwrap_or_else(|| built("weir-flink.jar", "make flink"))
}

fn chosen(name: &str) -> Option<PathBuf> {
    std::env::var_os("WEIR_TEST_BINARIES")
        .map(|folder| Path::new(&folder).join(name))
        .filter(|path| path.is_file())
}
