//! Checkouts that share a target folder compile only the crates that differ, and never use
//! another's.

use std::fs;
use std::process::Command;

use weir_tests::paths::root;
use weir_tests::project::Project;

const SCRIPT: &str = "scripts/claim-objects.py";

/// A workspace of the crates `a` and `b`.
fn checkout(source_of_b: &str) -> Project {
    let project = Project::default();
    project.write(SCRIPT, fs::read(root().join(SCRIPT)).unwrap());
    project.write(
        "Cargo.toml",
        "[workspace]\nresolver = '3'\nmembers = ['a', 'b']",
    );
    for (name, source) in [("a", ""), ("b", source_of_b)] {
        project.write(
            &format!("{name}/Cargo.toml"),
            format!("[package]\nname = '{name}'\nedition = '2024'"),
        );
        project.write(&format!("{name}/src/lib.rs"), source);
    }
    project
}

/// The crates that cargo compiles.
fn cargo(checkout: &Project, target: &Project) -> String {
    let mut cargo = Command::new(env!("CARGO"));
    cargo
        .args(["check", "--offline", "--color=never", "--target-dir"])
        .arg(target.path())
        .current_dir(checkout.path());
    let messages = String::from_utf8(cargo.output().unwrap().stderr).unwrap();
    assert!(messages.contains("Finished"), "{messages}");
    ["a", "b"]
        .into_iter()
        .filter(|name| messages.contains(&format!("Checking {name} ")))
        .collect()
}

fn make(checkout: &Project, target: &Project) -> String {
    assert!(
        Command::new("python3")
            .arg(checkout.join(SCRIPT))
            .arg(target.path())
            .status()
            .unwrap()
            .success()
    );
    cargo(checkout, target)
}

#[test]
fn only_the_crates_that_differ_from_the_last_build_are_compiled() {
    let target = Project::default();
    let older = checkout("// older");
    assert_eq!(make(&checkout(""), &target), "ab");
    assert_eq!(make(&checkout(""), &target), "");
    assert_eq!(make(&older, &target), "b");

    older.write("a/src/lib.rs", "// built without make");
    assert_eq!(cargo(&older, &target), "a");
    assert_eq!(make(&checkout("// older"), &target), "a");
}
