//! The picture in ARCHITECTURE.md: which crate may depend on which, and what only one of them may
//! know.

use std::collections::{BTreeMap, BTreeSet};

/// Edges between our crates, as drawn.
const ALLOWED: &[(&str, &[&str])] = &[
    ("weir-protocol", &[]),
    (
        "weir-records",
        &["weir-protocol", "weir-formats", "weir-contract"],
    ),
    ("weir-contract", &["weir-formats"]),
    ("weir-table", &["weir-contract", "weir-formats"]),
    (
        "weir-rows",
        &["weir-contract", "weir-formats", "weir-table"],
    ),
    ("weir-tls", &[]),
    ("weir-formats", &[]),
    ("weir-oauth", &[]),
    ("weir-kafka", &["weir-formats", "weir-oauth", "weir-s3"]),
    ("weir-s3", &["weir-formats"]),
    ("weir-http", &["weir-s3", "weir-tls"]),
    (
        "weir-sources",
        &[
            "weir-protocol",
            "weir-records",
            "weir-tls",
            "weir-formats",
            "weir-kafka",
            "weir-http",
            "weir-s3",
        ],
    ),
    (
        "weir-steps",
        &["weir-protocol", "weir-records", "weir-formats"],
    ),
    ("weir-ledger", &["weir-protocol"]),
    (
        "weir-engine",
        &[
            "weir-protocol",
            "weir-records",
            "weir-tls",
            "weir-contract",
            "weir-rows",
        ],
    ),
    (
        "weir-pipeline",
        &["weir-protocol", "weir-records", "weir-steps", "weir-ledger"],
    ),
    (
        "weir-config",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-steps",
            "weir-ledger",
            "weir-engine",
            "weir-pipeline",
            "weir-formats",
            "weir-s3",
            "weir-http",
        ],
    ),
    (
        "weir-verify",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-ledger",
            "weir-engine",
            "weir-pipeline",
            "weir-formats",
            "weir-config",
        ],
    ),
    (
        "weir-service",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-steps",
            "weir-ledger",
            "weir-engine",
            "weir-pipeline",
            "weir-s3",
            "weir-http",
            "weir-config",
        ],
    ),
    (
        "weir",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-steps",
            "weir-ledger",
            "weir-engine",
            "weir-pipeline",
            "weir-http",
            "weir-config",
            "weir-verify",
            "weir-service",
            "weir-rows",
        ],
    ),
    ("doris-emulator", &[]),
    (
        "weir-instructions",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-ledger",
        ],
    ),
    (
        "weir-bench",
        &[
            "weir-protocol",
            "weir-records",
            "weir-engine",
            "weir",
            "doris-emulator",
            "weir-tests",
        ],
    ),
    (
        "weir-simulation",
        &[
            "weir-protocol",
            "weir-records",
            "weir-steps",
            "weir-ledger",
            "weir-pipeline",
        ],
    ),
    (
        "weir-tests",
        &[
            "weir-protocol",
            "weir-records",
            "weir-sources",
            "weir-ledger",
            "weir-engine",
            "weir-pipeline",
            "weir-kafka",
            "weir-s3",
            "weir-http",
            "doris-emulator",
        ],
    ),
];

/// What only one crate of the host may depend on.
const ONLY_HERE: &[(&str, &str)] = &[
    ("sqlx", "weir-ledger"),
    ("wasmtime", "weir-engine"),
    ("wasmtime-wasi", "weir-engine"),
    ("wasmtime-wasi-http", "weir-engine"),
];

fn dependencies() -> BTreeMap<String, BTreeSet<String>> {
    let output = std::process::Command::new(env!("CARGO"))
        .args([
            "metadata",
            "--no-deps",
            "--offline",
            "--format-version",
            "1",
        ])
        .current_dir(weir_tests::paths::root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let names = |package: &serde_json::Value| {
        let all = package["dependencies"].as_array().unwrap();
        // The tests of any crate may take their permits from the ledger.
        let drawn = all.iter().filter(|dependency| {
            dependency["kind"] != "dev" || dependency["name"] != "weir-ledger"
        });
        drawn
            .map(|dependency| dependency["name"].as_str().unwrap().to_owned())
            .collect()
    };
    let packages = metadata["packages"].as_array().unwrap();
    packages
        .iter()
        .map(|package| (package["name"].as_str().unwrap().to_owned(), names(package)))
        .collect()
}

#[test]
fn crates_depend_on_each_other_only_as_the_picture_says() {
    let found = dependencies();
    let ours: BTreeSet<&str> = found.keys().map(String::as_str).collect();
    assert_eq!(
        ours,
        ALLOWED.iter().map(|(name, _)| *name).collect(),
        "a crate is missing in the picture, or gone"
    );
    for (name, allowed) in ALLOWED {
        let edges: BTreeSet<&str> = found[*name]
            .iter()
            .map(String::as_str)
            .filter(|edge| ours.contains(edge))
            .collect();
        let unlisted: Vec<&&str> = edges
            .iter()
            .filter(|edge| !allowed.contains(*edge))
            .collect();
        assert!(
            unlisted.is_empty(),
            "{name} depends on {unlisted:?}; a new arrow needs its reason on a design page first"
        );
    }
}

/// A lock file lists every dependency, however deep.
#[test]
fn no_workspace_of_plugins_depends_on_the_host() {
    for workspace in ["plugins", "plugins/vrl"] {
        let lock =
            std::fs::read_to_string(weir_tests::paths::root().join(workspace).join("Cargo.lock"))
                .unwrap();
        for (name, _) in ALLOWED.iter().filter(|(name, _)| {
            ![
                "weir-contract",
                "weir-formats",
                "weir-kafka",
                "weir-oauth",
                "weir-s3",
                "weir-table",
            ]
            .contains(name)
        }) {
            assert!(
                !lock.contains(&format!("name = \"{name}\"")),
                "{workspace} depends on {name}; it may share only wit/ and wire/"
            );
        }
    }
}

#[test]
fn only_one_crate_knows_sql_and_only_one_knows_wasmtime() {
    for (name, dependencies) in dependencies() {
        for (what, only) in ONLY_HERE {
            assert!(
                name == *only || !dependencies.contains(*what),
                "{name} depends on {what}, which only {only} may"
            );
        }
    }
}

#[test]
fn the_host_and_its_tests_do_not_use_the_sdk() {
    let users: Vec<String> = dependencies()
        .into_iter()
        .filter(|(_, all)| all.contains("weir-sdk"))
        .map(|(name, _)| name)
        .collect();
    assert_eq!(users, [""; 0]);
}

/// The crates that a package needs, directly or through others, without those of its tests.
fn all_dependencies(package: &str) -> BTreeSet<String> {
    let output = std::process::Command::new(env!("CARGO"))
        .args(["tree", "--offline", "--package", package])
        .args(["--edges=normal", "--prefix=none", "--format={p}"])
        .current_dir(weir_tests::paths::root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let tree = String::from_utf8(output.stdout).unwrap();
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    names.map(str::to_owned).collect()
}

#[test]
fn the_crates_below_the_commands_keep_out_the_command_line_and_the_admin_server() {
    let commands = all_dependencies("weir");
    assert!(commands.contains("clap") && commands.contains("axum"));
    for (package, kept_out) in [
        ("weir-config", "clap"),
        ("weir-config", "axum"),
        ("weir-verify", "clap"),
        ("weir-verify", "axum"),
        ("weir-service", "clap"),
    ] {
        assert!(
            !all_dependencies(package).contains(kept_out),
            "{package} depends on {kept_out}"
        );
    }
}

/// Nothing below the pipelines, however deep, may bring in what they keep out: a simulation runs
/// them as they ship.
#[test]
fn the_pipelines_keep_out_wasmtime_sql_sockets_and_yaml() {
    let all = all_dependencies("weir-pipeline");
    assert!(all.contains("weir-ledger"), "{all:?}");
    let kept_out = [
        "wasmtime",
        "sqlx",
        "sqlx-core",
        "hyper",
        "miette",
        "granit-parser",
        "notify",
        "weir-sources",
        "weir-engine",
    ];
    assert!(kept_out.iter().all(|name| !all.contains(*name)), "{all:?}");
}

#[test]
fn the_protocol_depends_on_nothing_that_does_io_or_asks_the_time() {
    let found = dependencies();
    let allowed = [
        "serde",
        "serde_json",
        "sha2",
        "data-encoding",
        "thiserror",
        "proptest",
        "trybuild",
    ];
    let more: Vec<&String> = found["weir-protocol"]
        .iter()
        .filter(|name| !allowed.contains(&name.as_str()))
        .collect();
    assert!(more.is_empty(), "{more:?}");
}

/// Modules name another folder of that source only by its full path, or by `super` from the top
/// file of a folder.
#[test]
fn the_folders_of_the_kafka_source_form_no_circle() {
    let base = ["codes", "config", "position", "network"];
    let allowed: [(&str, &[&str]); 4] = [
        ("config", &[]),
        ("decode", &[]),
        ("partitions", &["brokers"]),
        ("read", &["brokers", "decode", "partitions"]),
    ];
    let files = super::manual::files();
    for (folder, more) in allowed {
        let mut used = BTreeSet::new();
        for file in files.iter().filter(|file| {
            file.to_str()
                .unwrap()
                .contains(&format!("host/sources/src/kafka/{folder}"))
        }) {
            let text = std::fs::read_to_string(file).unwrap();
            let text = if file.parent().unwrap().ends_with("kafka") {
                text.replace("super::", "crate::kafka::")
            } else {
                text
            };
            used.extend(
                text.split("crate::kafka::")
                    .skip(1)
                    .map(|rest| rest.split([':', ';']).next().unwrap().to_owned()),
            );
        }
        assert!(!used.is_empty(), "{folder} has moved");
        used.retain(|name| {
            name != folder && !base.contains(&name.as_str()) && !more.contains(&name.as_str())
        });
        assert_eq!(used, BTreeSet::new(), "{folder} uses a module above it");
    }
}
