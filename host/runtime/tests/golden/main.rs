//! Compares user-facing text with the files under `tests/golden`. `BLESS=1` updates them.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test that cannot go on fails"
)]

#[path = "../../../../tests/src/built.rs"]
mod built;
mod cli;
mod codes;
mod config;
mod docs;
mod epochs;
mod features;
mod ledger;
mod plugins;
mod state;

use std::path::{Path, PathBuf};

/// The root of the checkout.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .unwrap()
        .to_owned()
}

/// Compares a text with its golden file, or updates the file if `BLESS` is set.
fn compare(path: &Path, found: &str) {
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(path, found).unwrap();
        return;
    }
    let kept = std::fs::read_to_string(path).unwrap_or_default();
    if kept == found {
        return;
    }
    let first = kept
        .lines()
        .zip(found.lines())
        .position(|(kept, found)| kept != found)
        .unwrap_or(kept.lines().count().min(found.lines().count()));
    panic!(
        "{} differs from line {}; if it should, run with BLESS=1\n--- found\n{found}",
        path.display(),
        first + 1
    );
}
