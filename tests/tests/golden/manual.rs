//! The manual names only files that exist, and leaves out no sink and no key.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;
use weir_tests::languages;
use weir_tests::paths::{self, root};

/// Endings of the project's own files. Users' files, such as `weir.yaml` and `orders.csv`, have
/// others.
const SOURCES: [&str; 9] = [
    ".rs", ".sh", ".py", ".js", ".wit", ".toml", ".md", ".java", ".sql",
];

pub(super) fn files() -> Vec<PathBuf> {
    let git = Command::new("git")
        .args(["ls-files", "--cached", "--others", "--exclude-standard"])
        .current_dir(root())
        .output()
        .unwrap();
    assert!(
        git.status.success(),
        "{}",
        String::from_utf8_lossy(&git.stderr)
    );
    String::from_utf8(git.stdout)
        .unwrap()
        .lines()
        .map(|name| root().join(name))
        .filter(|path| path.exists())
        .collect()
}

/// The links and the names in backticks that lead to no file. A name is the end of a path. In a
/// crate's README, a bare name must be in that crate.
fn missing(page: &Path, text: &str, files: &[PathBuf]) -> Vec<String> {
    let folder = page.parent().unwrap();
    let prose: String = text.split("```").step_by(2).collect();
    let links = prose
        .split("](")
        .skip(1)
        .filter_map(|rest| rest.split([')', '#']).next());
    let broken_links = links.filter(|link| !link.contains("://") && !folder.join(link).exists());
    let is_path = |name: &&str| {
        name.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte))
            && !name.starts_with('.')
    };
    let names = prose
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(is_path)
        .filter(|name| SOURCES.iter().any(|ending| name.ends_with(ending)));
    let unknown_names = names.filter(|name| {
        let scope = if folder.join("Cargo.toml").exists() && !name.contains('/') {
            folder.to_owned()
        } else {
            root()
        };
        !files
            .iter()
            .any(|file| file.starts_with(&scope) && file.ends_with(name))
    });
    broken_links
        .chain(unknown_names)
        .map(|name| format!("{}: {name}", page.display()))
        .collect()
}

#[test]
fn every_file_that_a_page_names_exists() {
    let files = files();
    // Markdown among the sources is a part of a generated page, and its links start from there.
    let is_source = |file: &Path| {
        file.strip_prefix(root())
            .unwrap()
            .iter()
            .any(|part| part == "src")
    };
    let pages = files.iter().filter(|file| {
        file.extension().is_some_and(|extension| extension == "md") && !is_source(file)
    });
    let missing: Vec<String> = pages
        .flat_map(|page| missing(page, &fs::read_to_string(page).unwrap(), &files))
        .collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// The fenced blocks of a page that are in a language, each with that language as its first line.
fn blocks(page: &str, language: &str) -> Vec<String> {
    let text = read(page);
    let blocks = text.split("```").skip(1).step_by(2);
    blocks
        .filter(|block| block.lines().next() == Some(language))
        .map(str::to_owned)
        .collect()
}

/// The SDK's README is a doctest, so the copy compiles too.
#[test]
fn the_small_sink_of_the_manual_is_the_one_that_the_sdk_tests() {
    let sink = &blocks("docs/write-a-sink/patterns.md", "rust")[0];
    assert!(read("sdk/rust/README.md").contains(sink), "{sink}");
}

/// A test follows the Doris guide, so the copies of its blocks work too.
#[test]
fn the_examples_of_both_readmes_are_those_of_the_doris_guide() {
    let guide = read("docs/guides/kafka-to-doris.md");
    let readme = read("README.md");
    assert!(guide.contains(&blocks("README.md", "yaml")[0]));
    for language in ["yaml", "sh", "sql", "text"] {
        let translated = blocks("README.zh-CN.md", language);
        for block in translated {
            assert!(guide.contains(&block) || readme.contains(&block), "{block}");
        }
    }
}

/// The Markdown pages directly in a folder, as paths from the root.
fn pages_in(folder: &str) -> Vec<String> {
    let entries = fs::read_dir(root().join(folder)).unwrap();
    entries
        .map(|entry| format!("{folder}/{}", entry.unwrap().file_name().display()))
        .filter(|page| page.ends_with(".md"))
        .collect()
}

#[test]
fn each_guide_has_a_whole_configuration_and_a_test_follows_each_page_with_commands() {
    let tests = read("tests/tests/guides/mod.rs");
    for page in pages_in("docs/guides") {
        assert!(read(&page).contains("```yaml\n# weir.yaml\n"), "{page}");
        assert!(tests.contains(&page), "no test follows {page}");
    }
    for page in [pages_in("docs/start"), pages_in("docs/operate")].concat() {
        // The scripts in tests/install run the commands of install.md on a fresh system.
        let is_followed = tests.contains(&page) || page == "docs/start/install.md";
        assert!(
            is_followed || blocks(&page, "sh").is_empty(),
            "no test follows {page}"
        );
    }
}

#[test]
fn the_page_of_each_sink_has_the_same_sections() {
    for sink in built_in_sinks() {
        let page = read(&format!("plugins/{}/README.md", target_of(&sink)));
        let headings = Vec::from_iter(page.lines().filter_map(|line| line.strip_prefix("## ")));
        assert_eq!(
            headings.join(", "),
            "Example, What the target needs, Options, Types, Guarantee, Limits, Rare cases",
            "{sink}"
        );
    }
}

#[test]
fn the_commands_for_a_new_sink_are_those_that_the_suites_run() {
    assert_eq!(languages::block_of_the_page("sh"), languages::COMMANDS);
}

#[test]
fn the_table_of_libraries_has_the_results_that_the_suite_checks() {
    let page = read("docs/reference/libraries.md");
    let rows = page.lines().filter_map(|line| line.strip_prefix("| "));
    let without_heading = rows.skip(2);
    let shown = without_heading.map(|row| Vec::from_iter(row.split(" | ").take(3)).join(" | "));
    let results = read("tests/sdk-guests/library-results.txt");
    let checked = results.lines().filter(|line| !line.starts_with('#'));
    assert_eq!(Vec::from_iter(shown), Vec::from_iter(checked));
}

#[test]
fn a_broken_link_and_a_file_of_another_crate_are_found() {
    let text = "[a](src/lib.rs#L1), [b](gone.md), `lib.rs`, `driver.rs` and \
                `pipeline/src/running/driver.rs`";
    let found = missing(&root().join("plugins/doris/README.md"), text, &files());
    assert_eq!(
        found
            .iter()
            .map(|line| line.rsplit(' ').next().unwrap())
            .collect::<Vec<_>>(),
        ["gone.md", "driver.rs"]
    );
}

fn read(page: &str) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// Reads the names from the build script, because the host of `make test` has only three sinks.
fn built_in_sinks() -> Vec<String> {
    let script = read("host/runtime/build.rs");
    let line = script
        .lines()
        .find(|line| line.starts_with("const SINKS:"))
        .unwrap();
    line.split('"')
        .nth(1)
        .unwrap()
        .split(' ')
        .map(str::to_owned)
        .collect()
}

/// It also names the folder with the sink's page.
fn target_of(sink: &str) -> &str {
    sink.trim_end_matches("-decoupled")
}

#[test]
fn each_list_of_the_built_in_sinks_is_whole() {
    for (page, beginning, end) in [
        ("README.md", "| [Sinks]", "\n"),
        ("docs/SUMMARY.md", "- [Sinks]", "\n- "),
        ("ARCHITECTURE.md", "| `plugins/` |", "|"),
        ("plugins/README.md", "| sink |", "\n\n"),
        (
            "docs/reference/configuration.md",
            "* `plugin`: The plugin:",
            " or ",
        ),
        ("docs/errors/README.md", "plugins are `", "."),
        ("host/runtime/Cargo.toml", "extended-description", "\n"),
        ("host/config/src/worker.rs", "The plugin:", " or "),
    ] {
        let text = read(page);
        assert!(text.contains(beginning), "{page} lacks {beginning:?}");
        for rest in text.split(beginning).skip(1) {
            let list = rest.split(end).next().unwrap().to_lowercase();
            // A list without code names targets, and two sinks share one.
            let is_named = |sink: &String| {
                list.contains(if list.contains('`') {
                    sink
                } else {
                    target_of(sink)
                })
            };
            let lacking =
                Vec::from_iter(built_in_sinks().into_iter().filter(|sink| !is_named(sink)));
            assert!(lacking.is_empty(), "{page} lacks {lacking:?} in: {list}");
        }
    }
}

/// The keys in a JSON Schema, at any depth.
fn keys(schema: &Value) -> Vec<&str> {
    let own = schema["properties"].as_object().into_iter().flatten();
    let mut found =
        Vec::from_iter(own.flat_map(|(key, inner)| [key.as_str()].into_iter().chain(keys(inner))));
    found.extend(
        ["anyOf", "oneOf", "allOf"]
            .iter()
            .filter_map(|list| schema[list].as_array())
            .flatten()
            .flat_map(keys),
    );
    found.extend(
        schema["$defs"]
            .as_object()
            .into_iter()
            .flatten()
            .flat_map(|(_, inner)| keys(inner)),
    );
    found
}

/// Checks that the manual names every configuration key of each sink that is built. Returns those
/// sinks' names.
fn check_keys_of_built_sinks() -> BTreeSet<String> {
    let listing = Command::new(paths::binary("weir"))
        .args(["plugins", "--json", "--folder"])
        .arg(paths::plugins())
        .output()
        .unwrap();
    let listing: Value = serde_json::from_slice(&listing.stdout).unwrap();
    let sinks = listing["plugins"].as_array().unwrap();
    let mut checked = BTreeSet::new();
    let mut lacking = Vec::new();
    for sink in sinks {
        let name = sink["name"].as_str().unwrap();
        let shared: &[&str] = match name {
            "clickhouse" | "doris" | "doris-decoupled" | "mysql" | "postgres" => {
                &["docs/reference/table-options.md"]
            }
            "file" => &["docs/reference/parquet.md"],
            "iceberg" => &["docs/reference/parquet.md", "docs/reference/s3.md"],
            "s3" => &[
                "plugins/file/README.md",
                "docs/reference/parquet.md",
                "docs/reference/s3.md",
            ],
            "kafka" => &["docs/reference/kafka-source.md", "docs/reference/s3.md"],
            _ => &[],
        };
        let pages = read(&format!("plugins/{}/README.md", target_of(name)))
            + &String::from_iter(shared.iter().map(|page| read(page)));
        let blocks = pages.split("```").skip(1).step_by(2);
        let code = pages.split('`').skip(1).step_by(2).chain(blocks);
        let words = Vec::from_iter(code.flat_map(|code| {
            code.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
        }));
        let keys = keys(&sink["description"]["config_schema"]);
        assert!(!keys.is_empty(), "{sink}");
        lacking.extend(
            keys.iter()
                .filter(|key| !words.contains(key))
                .map(|key| format!("{name}: {key}")),
        );
        checked.insert(name.to_owned());
    }
    assert!(lacking.is_empty(), "{lacking:#?}");
    checked
}

#[test]
fn the_pages_of_a_sink_have_each_of_its_keys() {
    assert!(check_keys_of_built_sinks().len() >= 3);
}

mod with_all_plugins {
    use super::*;

    #[test]
    fn the_pages_of_every_shipped_sink_have_each_of_its_keys() {
        assert_eq!(
            check_keys_of_built_sinks(),
            BTreeSet::from_iter(built_in_sinks())
        );
    }
}

#[test]
fn the_index_has_each_design_page() {
    let index = read("docs/internals/design/README.md");
    for page in pages_in("docs/internals/design") {
        let name = page.rsplit('/').next().unwrap();
        assert!(name == "README.md" || index.contains(name), "{name}");
    }
}

#[test]
fn the_sidebar_has_each_page_of_the_manual() {
    let sidebar = read("docs/SUMMARY.md");
    let folders = "start guides operate write-a-sink reference errors internals internals/design";
    for folder in folders.split(' ') {
        for page in pages_in(&format!("docs/{folder}")) {
            let link = format!("({})", page.strip_prefix("docs/").unwrap());
            assert!(sidebar.contains(&link), "docs/SUMMARY.md lacks {page}");
        }
    }
}
