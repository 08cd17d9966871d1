//! The manual names only files that exist.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use weir_tests::paths::root;

/// Endings of the project's own files. Users' files, such as `weir.yaml` and `orders.csv`, have others.
const SOURCES: [&str; 9] = [".rs", ".sh", ".py", ".js", ".wit", ".toml", ".md", ".java", ".sql"];

pub(super) fn files() -> Vec<PathBuf> {
    let git = Command::new("git").args(["ls-files", "--cached", "--others", "--exclude-standard"]).current_dir(root()).output().unwrap();
    assert!(git.status.success(), "{}", String::from_utf8_lossy(&git.stderr));
    String::from_utf8(git.stdout).unwrap().lines().map(|name| root().join(name)).filter(|path| path.exists()).collect()
}

/// The links and the names in backticks that lead to no file. A name is the end of a path. In a
/// crate's README, a bare name must be in that crate.
fn missing(page: &Path, text: &str, files: &[PathBuf]) -> Vec<String> {
    let folder = page.parent().unwrap();
    let prose: String = text.split("```").step_by(2).collect();
    let links = prose.split("](").skip(1).filter_map(|rest| rest.split([')', '#']).next());
    let broken_links = links.filter(|link| !link.contains("://") && !folder.join(link).exists());
    let is_path = |name: &&str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/._-".contains(&byte)) && !name.starts_with('.');
    let names = prose.split('`').skip(1).step_by(2).filter(is_path).filter(|name| SOURCES.iter().any(|ending| name.ends_with(ending)));
    let unknown_names = names.filter(|name| {
        let scope = if folder.join("Cargo.toml").exists() && !name.contains('/') { folder.to_owned() } else { root() };
        !files.iter().any(|file| file.starts_with(&scope) && file.ends_with(name))
    });
    broken_links.chain(unknown_names).map(|name| format!("{}: {name}", page.display())).collect()
}

#[test]
fn every_file_that_a_page_names_exists() {
    let files = files();
    // Markdown among the sources is a part of a generated page, and its links start from there.
    let is_source = |file: &Path| file.strip_prefix(root()).unwrap().iter().any(|part| part == "src");
    let pages = files.iter().filter(|file| file.extension().is_some_and(|extension| extension == "md") && !is_source(file));
    let missing: Vec<String> = pages.flat_map(|page| missing(page, &fs::read_to_string(page).unwrap(), &files)).collect();
    assert!(missing.is_empty(), "{missing:#?}");
}

/// The SDK's README is a doctest, so the copy compiles too.
#[test]
fn the_sink_of_the_readme_is_the_one_that_the_sdk_tests() {
    let [readme, sdk] = ["README.md", "sdk/rust/README.md"].map(|page| fs::read_to_string(root().join(page)).unwrap());
    let sink = readme.split("```").find(|block| block.starts_with("rust\n")).unwrap();
    assert!(sdk.contains(sink), "{sink}");
}

#[test]
fn a_broken_link_and_a_file_of_another_crate_are_found() {
    let text = "[a](src/lib.rs#L1), [b](gone.md), `lib.rs`, `driver.rs` and `pipeline/src/running/driver.rs`";
    let found = missing(&root().join("plugins/doris/README.md"), text, &files());
    assert_eq!(found.iter().map(|line| line.rsplit(' ').next().unwrap()).collect::<Vec<_>>(), ["gone.md", "driver.rs"]);
}
