//! The commands of one profile must share their objects. One different feature makes cargo compile
//! every crate above it again, which can take ten minutes.

use std::collections::BTreeSet;
use std::process::Command;

fn crates_with_features(selection: &[&str]) -> BTreeSet<String> {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .current_dir(weir_tests::paths::root())
        .args(["tree", "--locked", "--prefix=none", "--format={p} {f}"])
        .args(selection);
    let output = cargo.output().unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(|line| line.trim_end_matches(" (*)").to_owned())
        .collect()
}

#[test]
fn the_demo_has_the_same_features_as_the_tests() {
    let demo = crates_with_features(&["--workspace", "--edges=normal,build"]);
    assert_eq!(
        &demo - &crates_with_features(&["--workspace"]),
        BTreeSet::new()
    );
}

#[test]
fn the_host_has_the_same_features_alone_as_beside_the_benchmark() {
    let alone = crates_with_features(&["-p", "weir", "--edges=normal,build"]);
    let beside = crates_with_features(&[
        "-p",
        "weir",
        "-p",
        "doris-emulator",
        "-p",
        "weir-tests",
        "-p",
        "weir-bench",
        "-p",
        "weir-instructions",
        "--edges=normal,build",
    ]);
    assert_eq!(&alone - &beside, BTreeSet::new());
}

#[test]
fn the_clock_of_tests_does_not_ship() {
    let shipped = crates_with_features(&["-p", "weir", "-p", "doris-emulator", "--edges=normal"]);
    let tokio = shipped
        .iter()
        .find(|line| line.starts_with("tokio v"))
        .unwrap();
    assert!(!tokio.contains("test-util"), "{tokio}");
}

/// `plugins/features` must ask for all that a sink or a guest adds to a shared crate, and for
/// nothing else.
#[test]
fn each_selection_of_plugins_has_the_same_features() {
    let of_plugins = |packages: &str| {
        let flags =
            "--manifest-path=plugins/Cargo.toml --target=wasm32-wasip2 --edges=normal,build";
        crates_with_features(&Vec::from_iter(flags.split(' ').chain(packages.split(' '))))
    };
    let all = of_plugins("--workspace");
    for packages in [
        "-p weir-plugin-*",
        "-p weir-features -p weir-plugin-doris -p weir-plugin-file -p weir-plugin-http",
        "-p weir-features -p count-rust -p words-rust",
        "-p weir-features -p faithless*",
    ] {
        assert_eq!(&of_plugins(packages) - &all, BTreeSet::new(), "{packages}");
    }
}
