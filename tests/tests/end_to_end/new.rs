//! The files that `weir new` writes, and those that it leaves alone.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use weir_tests::host::says;
use weir_tests::languages::PATTERNS;
use weir_tests::paths;
use weir_tests::project::Project;

/// Runs a command that must end with that exit code, and returns its output.
fn weir(folder: &Path, arguments: &str, code: i32) -> String {
    let output = Command::new(paths::binary("weir"))
        .args(arguments.split(' '))
        .current_dir(folder)
        .output()
        .unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(code), "weir {arguments}: {text}");
    text
}

/// Each file below a folder, with its text.
fn contents(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        let name = PathBuf::from(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            files.extend(
                contents(&entry.path())
                    .into_iter()
                    .map(|(path, text)| (name.join(path), text)),
            );
        } else {
            files.insert(name, fs::read_to_string(entry.path()).unwrap());
        }
    }
    files
}

#[test]
fn every_language_and_pattern_gives_a_project_under_its_own_name() {
    for language in ["rust", "python", "go", "typescript", "c"] {
        let [staged, keyed, deferred, changes, two_phase, table] = PATTERNS.map(|pattern| {
            let project = Project::default();
            says(
                &weir(
                    project.path(),
                    &format!("new shop-orders --lang {language} --pattern {pattern}"),
                    0,
                ),
                &["cd shop-orders", "make verify"],
            );
            contents(&project.join("shop-orders"))
        });
        assert!(
            staged != keyed && keyed != deferred && deferred != staged && two_phase != staged,
            "{language}"
        );
        says(
            &changes[Path::new("weir.yaml")],
            &["long key", "deleted: __deleted"],
        );
        // Only Rust chooses its exports in the code.
        let is_sender = [&staged, &keyed, &deferred, &changes, &two_phase]
            .map(|files| files[Path::new("Makefile")].contains("\nPATTERN := deferred\n"));
        assert_eq!(
            is_sender,
            [false, false, language != "rust", false, false],
            "{language}"
        );
        let is_table = table[Path::new("Makefile")].contains("\nPATTERN := table\n");
        assert_eq!(is_table, language != "rust", "{language}");
        for files in [staged, keyed, deferred, changes, two_phase, table] {
            says(
                &files[Path::new("Makefile")],
                &["shop-orders", "weir/build.mk"],
            );
            says(
                &files[Path::new("weir.yaml")],
                &[r#"plugin: "shop-orders""#],
            );
            for needed in [
                "weir/build.mk",
                "verify.yaml",
                "README.md",
                ".gitignore",
                "in/orders.jsonl",
                "out/.gitignore",
            ] {
                assert!(
                    files.contains_key(Path::new(needed)),
                    "{language} has no {needed}"
                );
            }
            for (path, text) in &files {
                let is_of_a_pattern = PATTERNS.iter().any(|pattern| path.starts_with(pattern));
                assert!(
                    !is_of_a_pattern && path.extension().is_none_or(|ending| ending != "in"),
                    "{language}: {path:?}"
                );
                assert!(
                    path.starts_with("weir") || !text.contains("my-sink"),
                    "{language}: {path:?}"
                );
            }
        }
    }
}

#[test]
fn a_bad_name_or_a_file_in_the_way_writes_nothing() {
    let project = Project::default();
    for name in ["Orders", "1st", "my_sink", "weir", "..", &"n".repeat(65)] {
        says(
            &weir(project.path(), &format!("new {name} --lang c"), 2),
            &["error[usage-bad-name]"],
        );
    }
    let folder = project.folder("orders");
    project.write("orders/Makefile", "mine");
    says(
        &weir(project.path(), "new orders --lang c", 8),
        &["error[new-not-written]", "`Makefile`"],
    );
    // This file stops the command halfway.
    fs::rename(folder.join("Makefile"), folder.join("verify-out")).unwrap();
    says(
        &weir(project.path(), "new orders --lang c", 8),
        &["error[new-not-written]", "verify-out"],
    );
    assert_eq!(
        [project.path(), folder.as_path()].map(|folder| fs::read_dir(folder).unwrap().count()),
        [1, 1]
    );

    fs::rename(folder.join("verify-out"), folder.join("notes")).unwrap();
    says(&weir(&folder, "new . --lang c", 0), &["Wrote orders"]);
    assert_eq!(fs::read_to_string(folder.join("notes")).unwrap(), "mine");
}

#[test]
fn an_update_replaces_the_sdk_and_loses_no_work() {
    let project = Project::default();
    weir(project.path(), "new orders --lang python", 0);
    let folder = project.join("orders");
    project.write("orders/weir.yaml", "mine");
    let whole = contents(&folder);

    project.write("orders/weir/build.mk", "mine");
    project.write("orders/weir/notes", "mine");
    let edited = contents(&folder);
    says(
        &weir(&folder, "new --update", 8),
        &["error[new-not-updated]", "`build.mk` and `notes`"],
    );
    says(
        &weir(&folder, "new --update --lang go", 8),
        &["holds the python SDK"],
    );
    assert!(contents(&folder) == edited);

    for name in ["build.mk", "notes"] {
        fs::remove_file(folder.join("weir").join(name)).unwrap();
    }
    fs::write(
        project.folder("orders/weir/__pycache__").join("old.pyc"),
        "built",
    )
    .unwrap();
    says(
        &weir(project.path(), "new orders --update", 0),
        &["python SDK"],
    );
    assert!(contents(&folder) == whole);

    // An update was killed between its two renames.
    fs::rename(folder.join("weir"), folder.join(".weir-sdk-old")).unwrap();
    fs::write(
        project.folder("orders/.weir-sdk-new").join("build.mk"),
        "half",
    )
    .unwrap();
    weir(&folder, "new --update", 0);
    assert!(contents(&folder) == whole);

    fs::remove_dir_all(folder.join("weir")).unwrap();
    says(&weir(&folder, "new --update", 8), &["add --lang"]);
    weir(&folder, "new --update --lang python", 0);
    assert!(contents(&folder) == whole);
}

#[test]
fn an_update_leaves_another_folder_named_weir_alone() {
    let project = Project::default();
    let mine = project.folder("weir").join("notes");
    fs::write(&mine, "mine").unwrap();
    says(
        &weir(project.path(), "new --update --lang c", 8),
        &["error[new-not-updated]", "not an SDK"],
    );
    assert_eq!(fs::read_to_string(mine).unwrap(), "mine");
}
