//! `make build` and `make test` must share their objects. One different feature makes cargo compile
//! every crate above it again, which can take ten minutes.

use std::collections::BTreeSet;
use std::process::Command;

fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.current_dir(weir_tests::paths::root()).args(["tree", "--offline", "--prefix=none", "--format={p} {f}"]).args(selection);
    let output = cargo.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect()
}

#[test]
fn the_host_has_the_same_features_alone_as_in_the_workspace() {
    let alone = crates_with_features(&["-p", "weir", "-p", "doris-emulator", "--edges=normal,build"]);
    assert_eq!(&alone - &crates_with_features(&["--workspace"]), BTreeSet::new());
}
