//! Plugin discovery, refused files, and the cache of compiled plugins.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use crate::support::component;
use weir_engine::{Engine, EngineOptions};
use weir_protocol::Fault;
use weir_records::codes;

const RUST: &str = "guests/count-rust.wasm";

fn without_cache() -> Engine {
    Engine::new(EngineOptions::default()).unwrap()
}

fn write(folder: &Path, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
    let path = folder.join(name);
    fs::write(&path, bytes).unwrap();
    path
}

/// A component in text.
fn text(source: &str) -> Vec<u8> {
    wat::parse_str(source).unwrap()
}

#[tokio::test]
async fn what_is_no_plugin_is_said_to_be_what_it_is() {
    let folder = tempfile::tempdir().unwrap();
    let sink = |import: &str, export: &str| {
        let import = if import.is_empty() {
            String::new()
        } else {
            format!("(import \"{import}\" (instance))")
        };
        text(&format!(
            "(component {import} (instance $sink) (export \"{export}\" (instance $sink)))"
        ))
    };
    let mut damaged = fs::read(component(RUST)).unwrap();
    damaged.truncate(damaged.len() / 2);
    for (name, bytes, code, words) in [
        (
            "text.wasm",
            b"hello".to_vec(),
            codes::PLUGIN_NOT_WASM,
            "not a WebAssembly file",
        ),
        (
            "empty.wasm",
            Vec::new(),
            codes::PLUGIN_NOT_WASM,
            "not a WebAssembly file",
        ),
        ("half.wasm", damaged, codes::PLUGIN_NOT_WASM, "damaged"),
        (
            "core.wasm",
            text("(module)"),
            codes::CONTRACT_MISSING,
            "weir:sink/sink",
        ),
        (
            "other.wasm",
            text("(component)"),
            codes::CONTRACT_MISSING,
            "weir:sink/sink",
        ),
        (
            "newer.wasm",
            sink("", "weir:sink/sink@0.9.0"),
            codes::CONTRACT_VERSION,
            "newer than the version that this Weir supports: 0.3.0",
        ),
        (
            "older.wasm",
            sink("", "weir:sink/sink@0.2.0"),
            codes::CONTRACT_VERSION,
            "older than the version that this Weir supports: 0.3.0",
        ),
        (
            "old-table.wasm",
            sink("weir:table/facts@0.1.0", "weir:sink/sink@0.3.0"),
            codes::CONTRACT_VERSION,
            "`weir:table@0.2.0` has replaced",
        ),
        (
            "wants.wasm",
            sink("wasi:keyvalue/store@0.2.0", "weir:sink/sink@0.3.0"),
            codes::PLUGIN_IMPORT,
            "`wasi:keyvalue/store@0.2.0`",
        ),
        (
            "later.wasm",
            sink("wasi:http/types@0.3.0", "weir:sink/sink@0.3.0"),
            codes::PLUGIN_ASYNC,
            "`wasi:http/types@0.3.0`",
        ),
        (
            "hollow.wasm",
            sink("", "weir:sink/sink@0.3.0"),
            codes::CONTRACT_SHAPE,
            "do not match Weir's plugin interface",
        ),
        (
            "Upper.wasm",
            text("(component)"),
            codes::PLUGIN_FILE,
            "lower-case",
        ),
    ] {
        let path = write(folder.path(), name, bytes);
        let error = without_cache().load(&path).await.err().unwrap();
        assert_eq!(error.code(), code, "{name}: {error}");
        assert!(error.to_string().contains(words), "{name}: {error}");
    }
    let error = without_cache()
        .load(&folder.path().join("absent.wasm"))
        .await
        .err()
        .unwrap();
    assert_eq!(
        (error.code(), error.fault()),
        (codes::PLUGIN_FILE, Fault::User)
    );
}

#[tokio::test]
async fn the_good_ones_of_a_folder_are_used_and_the_others_are_named() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(component(RUST), folder.path().join("count.wasm")).unwrap();
    write(folder.path(), "broken.wasm", "hello");
    write(
        folder.path(),
        "README.md",
        "not a plugin, and not named like one",
    );
    fs::create_dir(folder.path().join("folder.wasm")).unwrap();
    let found = without_cache().discover(folder.path()).await.unwrap();
    let names: Vec<_> = found
        .iter()
        .map(|(name, plugin)| {
            (
                name.as_str(),
                plugin.as_ref().err().map(|error| error.code()),
            )
        })
        .collect();
    assert_eq!(
        names,
        [
            ("broken", Some(codes::PLUGIN_NOT_WASM)),
            ("count", None),
            ("folder", Some(codes::PLUGIN_FILE))
        ]
    );

    let error = without_cache()
        .discover(&folder.path().join("absent"))
        .await
        .err()
        .unwrap();
    assert_eq!(error.code(), codes::PLUGIN_FOLDER);
}

#[tokio::test]
async fn a_plugin_says_what_it_is() {
    let plugin = without_cache().load(&component(RUST)).await.unwrap();
    assert_eq!(
        (plugin.name(), plugin.description().name.as_str()),
        ("count-rust", "count-rust")
    );
    assert_eq!(plugin.inspection().contract.to_string(), "0.3.0");
    assert!(
        plugin
            .inspection()
            .imports
            .iter()
            .any(|import| import.starts_with("wasi:filesystem/preopens@0.2."))
    );
    assert!(plugin.description().config_schema.is_object());
    assert_eq!(
        plugin.digest(),
        weir_protocol::Hash::of(&fs::read(component(RUST)).unwrap())
    );
    let json = serde_json::to_value((plugin.description(), plugin.inspection())).unwrap();
    assert_eq!(json[0]["guarantee"], "exactly-once");
}

fn entries(cache: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> = fs::read_dir(cache)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    paths.sort();
    paths
}

#[tokio::test]
async fn a_compiled_plugin_is_kept_and_a_damaged_one_is_compiled_again() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("a/cache");
    let engine = Engine::new(EngineOptions {
        cache: Some(cache.clone()),
        ..EngineOptions::default()
    })
    .unwrap();
    assert_eq!(
        fs::metadata(&cache).unwrap().permissions().mode() & 0o777,
        0o700
    );
    assert_eq!(entries(&cache), Vec::<PathBuf>::new());
    engine.load(&component(RUST)).await.unwrap();
    let [entry] = entries(&cache).try_into().unwrap();
    let good = fs::read(&entry).unwrap();

    // An unchanged entry is not rewritten.
    let written = fs::metadata(&entry).unwrap().modified().unwrap();
    engine.load(&component(RUST)).await.unwrap();
    assert_eq!(fs::metadata(&entry).unwrap().modified().unwrap(), written);

    // Damage anywhere in an entry is detected and repaired.
    for place in [0, 10, 45, good.len() / 2, good.len() - 1] {
        let mut damaged = good.clone();
        damaged[place] ^= 1;
        fs::write(&entry, damaged).unwrap();
        engine.load(&component(RUST)).await.unwrap();
        assert_eq!(fs::read(&entry).unwrap(), good, "damage at {place}");
    }
    fs::write(&entry, &good[..good.len() / 2]).unwrap();
    engine.load(&component(RUST)).await.unwrap();
    assert_eq!(entries(&cache), [entry]);
}

#[test]
fn a_cache_that_others_can_write_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o770)).unwrap();
    let error = Engine::new(EngineOptions {
        cache: Some(folder.path().to_owned()),
        ..EngineOptions::default()
    })
    .err()
    .unwrap();
    assert_eq!(error.code(), codes::PLUGIN_CACHE);
    assert!(
        error.to_string().contains("0770") && error.to_string().contains("0700"),
        "{error}"
    );
    let file = write(folder.path(), "file", "");
    assert_eq!(
        Engine::new(EngineOptions {
            cache: Some(file),
            ..EngineOptions::default()
        })
        .err()
        .unwrap()
        .code(),
        codes::PLUGIN_CACHE
    );
}
