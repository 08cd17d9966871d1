//! `weir new` copies the folder `weir`, whose manifests must say the same as the real ones.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

type Result<T = ()> = std::result::Result<T, Box<dyn Error>>;

const SDK: &str = env!("CARGO_MANIFEST_DIR");

/// Copies as `weir new` does, and returns the files: it follows links, and removes `.in` from
/// names.
fn copy(from: &Path, to: &Path) -> Result<Vec<PathBuf>> {
    if !from.is_dir() {
        fs::copy(from, to)?;
        return Ok(vec![to.to_owned()]);
    }
    fs::create_dir_all(to)?;
    let mut files = Vec::new();
    for entry in fs::read_dir(from)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        files.extend(copy(
            &from.join(&name),
            &to.join(name.strip_suffix(".in").unwrap_or(&name)),
        )?);
    }
    Ok(files)
}

/// What cargo reads in a crate's manifest. The dependencies leave out their paths, and those of
/// tests.
fn manifest(folder: &Path, with_features: bool) -> Result<Value> {
    let file = folder.join("Cargo.toml").canonicalize()?;
    let output = Command::new(env!("CARGO"))
        .args([
            "metadata",
            "--no-deps",
            "--offline",
            "--format-version=1",
            "--manifest-path",
        ])
        .arg(&file)
        .output()?;
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let list = |value: &Value, key: &str| {
        value
            .get(key)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    };
    let pick = |value: &Value, keys: &[&str]| {
        keys.iter()
            .map(|&key| (key, value[key].clone()))
            .collect::<Value>()
    };

    let package = list(&metadata, "packages")
        .into_iter()
        .find(|package| package["manifest_path"].as_str() == file.to_str());
    let package = package.ok_or("cargo does not list the crate")?;
    let used = list(&package, "dependencies")
        .into_iter()
        .filter(|each| each["kind"] != "dev" && (with_features || each["optional"] == false));
    let dependencies: Value = used
        .map(|each| {
            pick(
                &each,
                &[
                    "name",
                    "req",
                    "features",
                    "uses_default_features",
                    "optional",
                    "target",
                ],
            )
        })
        .collect();
    let about = pick(
        &package,
        &["name", "version", "edition", "rust_version", "license"],
    );
    Ok(json!([
        about,
        dependencies,
        package.get("features").filter(|_| with_features)
    ]))
}

#[test]
fn the_copied_manifests_match_the_real_ones() -> Result {
    let (root, weir) = (Path::new(SDK).join("../.."), tempfile::tempdir()?);
    copy(&Path::new(SDK).join("weir"), weir.path())?;
    // The copy of the formats lacks the feature that only the host uses.
    for (folder, with_features) in [
        ("sdk/rust", true),
        ("wire/contract", true),
        ("wire/formats", false),
        ("wire/table", true),
    ] {
        let (copied, real) = (
            manifest(&weir.path().join(folder), with_features)?,
            manifest(&root.join(folder), with_features)?,
        );
        assert_eq!(copied, real, "update sdk/rust/weir/{folder}/Cargo.toml.in");
    }
    Ok(())
}

#[test]
fn the_copy_has_each_wit_folder_that_the_sources_name() -> Result {
    let weir = tempfile::tempdir()?;
    let mut named = 0;
    for file in copy(&Path::new(SDK).join("weir"), weir.path())? {
        for folder in fs::read_to_string(file)?
            .split("\"../../wit/")
            .skip(1)
            .filter_map(|rest| rest.split('"').next())
        {
            assert!(
                weir.path().join("wit").join(folder).is_dir(),
                "add the link sdk/rust/weir/wit/{folder}"
            );
            named += 1;
        }
    }
    assert!(
        named > 0,
        "the sources name their WIT folders in another way"
    );
    Ok(())
}
