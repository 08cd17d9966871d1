//! Finds the plugins and other files that a target of the Makefile has built for the tests.
//!
//! The tests of `host/engine` and `host/runtime` include this file too.

use std::path::{Path, PathBuf};

/// Returns the path of a file or folder in the checkout's `build`, or in the folder that
/// `WEIR_BUILD` names instead. Panics if the path does not exist, and names `make_command` as the
/// way to build it.
pub(crate) fn built(name: &str, make_command: &str) -> PathBuf {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let checkout = folders
        .find(|folder| folder.join("Cargo.lock").is_file())
        .unwrap();
    let build_folder = std::env::var_os("WEIR_BUILD").unwrap_or_else(|| "build".into());
    let path = checkout.join(build_folder).join(name);
    assert!(
        path.exists(),
        "{} does not exist. Run `{make_command}` first. If `make test` runs this test, move it \
         into a suite of tests/suites.txt.",
        path.display()
    );
    path
}
