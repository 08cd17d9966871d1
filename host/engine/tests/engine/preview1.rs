//! WASI preview 1 modules, which the engine wraps when it loads them.

use std::fs;
use std::path::Path;

use serde_json::json;
use weir_engine::{
    AnyPlugin, Contract, Engine, EngineError, EngineOptions, Grants, Kind, Limits, Plugin,
};
use weir_protocol::Hash;
use weir_records::codes;
use wit_component::StringEncoding;

use crate::support::request;

const SINK: &str = include_str!("preview1.wat");

const TIMER: &str =
    r#"(func (export "weir:timer/timer@0.1.0#tick") (param i32) (result i32) unreachable)"#;

const STEP: &str = r#"
    (func (export "weir:step/each@0.1.0#describe") (result i32) (i32.const 64))
    (func (export "weir:step/each@0.1.0#open") (param i32 i32 i32 i32 i32) (result i32) unreachable)
    (func (export "weir:step/each@0.1.0#apply") (param i32 i32 i32 i32 i32 i32) (result i32) unreachable)"#;

/// The sink with some of its text replaced.
pub(crate) fn module(changes: &[(&str, &str)]) -> Vec<u8> {
    let text = changes.iter().fold(SINK.to_owned(), |text, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replace(old, new)
    });
    wat::parse_str(text).unwrap()
}

pub(crate) async fn load_with(
    options: EngineOptions,
    bytes: &[u8],
) -> Result<AnyPlugin, EngineError> {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("tiny.wasm");
    fs::write(&path, bytes).unwrap();
    Engine::new(options).unwrap().load_any(&path).await
}

pub(crate) async fn load(bytes: &[u8]) -> Result<AnyPlugin, EngineError> {
    load_with(EngineOptions::default(), bytes).await
}

pub(crate) async fn sink(bytes: &[u8]) -> Plugin {
    load(bytes).await.unwrap().into_sink().unwrap()
}

#[tokio::test]
async fn the_names_of_the_exports_choose_the_contract() {
    let plugin = sink(&module(&[])).await;
    assert_eq!(plugin.description().name, "tiny");
    assert_eq!(plugin.inspection().contract, Contract::Sink);
    assert!(!plugin.exports_timer());
    assert!(
        sink(&module(&[(";; EXPORTS", TIMER)]))
            .await
            .exports_timer()
    );
    let step = load(&module(&[
        ("weir:sink/sink", "unused"),
        (";; EXPORTS", STEP),
    ]))
    .await
    .unwrap();
    assert_eq!(
        (step.inspection().kind, step.inspection().contract),
        (Kind::Step, Contract::Step)
    );
}

#[tokio::test]
async fn a_module_that_initialises_itself_may_also_export_start() {
    // `describe` returns a valid description only after `$initialise` has run.
    let uninitialised = (
        "(result i32) (i32.const 64)",
        "(result i32) (global.get $description)",
    );
    for hook in [
        "(start $initialise)",
        r#"(export "_initialize" (func $initialise))"#,
    ] {
        let definitions = format!(
            r#"(global $description (mut i32) (i32.const -1))
            (func $initialise (global.set $description (i32.const 64)))
            (func (export "_start") unreachable)
            {hook}"#
        );
        let plugin = sink(&module(&[uninitialised, (";; EXPORTS", &definitions)])).await;
        assert_eq!(plugin.description().name, "tiny", "{hook}");
    }
}

#[tokio::test]
async fn function_names_may_be_out_of_order_as_in_a_module_from_java() {
    // The section names function 1 before function 0.
    let names = r#"(@custom "name" (before first) "\01\07\02\01\01b\00\01a")"#;
    let plugin = sink(&module(&[(";; EXPORTS", names)])).await;
    assert_eq!(plugin.description().name, "tiny");
}

#[tokio::test]
async fn only_its_own_imports_count_as_needs() {
    let files =
        r#"(import "wasi_snapshot_preview1" "fd_prestat_get" (func (param i32 i32) (result i32)))"#;
    let plain = sink(&module(&[(";; IMPORTS", files)])).await;
    assert_eq!(plain.inspection().imports, ["wasi_snapshot_preview1"]);
    assert_eq!(plain.missing_grants(&Grants::default()), []);

    let sockets = r#"(import "wasi:sockets/tcp-create-socket@0.2.12" "create-tcp-socket" (func (param i32 i32)))"#;
    let missing = sink(&module(&[(";; IMPORTS", sockets)]))
        .await
        .missing_grants(&Grants::default());
    assert_eq!(
        missing
            .iter()
            .map(|missing| missing.interface.as_str())
            .collect::<Vec<_>>(),
        ["wasi:sockets/tcp-create-socket"]
    );
}

#[tokio::test]
async fn a_module_without_types_may_use_every_interface_for_tables() {
    let import = r#"(import "weir:table/versions@0.2.0" "take" (func (param i32)))"#;
    assert!(
        sink(&module(&[(";; IMPORTS", import)]))
            .await
            .may_take_version()
    );
    // Were the export ignored, the sink would load, and its copy would miss each migration.
    let part = r#"(func (export "weir:table/copy@0.2.0#keeps-copy") (result i32) unreachable)"#;
    let error = load(&module(&[(";; EXPORTS", part)])).await.err().unwrap();
    assert_eq!(error.code(), codes::CONTRACT_SHAPE, "{error}");
}

#[tokio::test]
async fn a_module_may_bring_its_own_types() {
    // Only its own section can say that its strings are UTF-16.
    let mut bytes = module(&[
        ("tiny{}", r"t\00i\00n\00y\00{\00}\00"),
        (r"\14\00", r"\18\00"),
    ]);
    assert_eq!(
        load(&bytes).await.unwrap_err().code(),
        codes::PLUGIN_DESCRIPTION
    );

    let mut resolve = wit_parser::Resolve::default();
    let (package, _) = resolve
        .push_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../wit/sink/since-v0.3.0"))
        .unwrap();
    let world = resolve.select_world(&[package], Some("plugin")).unwrap();
    wit_component::embed_component_metadata(
        &mut bytes,
        &resolve,
        world,
        StringEncoding::UTF16,
        false,
    )
    .unwrap();
    assert_eq!(sink(&bytes).await.description().name, "tiny");
}

#[tokio::test]
async fn a_failed_assertion_names_its_file_and_line() {
    let plugin = sink(&module(&[])).await;
    let error = plugin
        .probe(&request(json!({})), &Grants::default(), &Limits::default())
        .await
        .unwrap_err();
    assert_eq!(
        (error.code(), error.message()),
        (
            codes::PLUGIN_TRAP,
            "it crashed at sink.c:42: Assertion failed: is_open"
        )
    );
}

#[tokio::test]
async fn a_module_that_is_no_plugin_is_told_why() {
    for (change, code, words) in [
        (
            (";; EXPORTS", r#"(func (export "_start"))"#),
            codes::PLUGIN_CORE_MODULE,
            "it is a program",
        ),
        (
            ("weir:sink/sink", "unused"),
            codes::CONTRACT_MISSING,
            "does not export `weir:sink/sink`",
        ),
        (("0.3.0", "0.9.0"), codes::CONTRACT_VERSION, "newer than"),
        (("0.3.0", "0.2.0"), codes::CONTRACT_VERSION, "older than"),
        (
            ("#abort", "#abrot"),
            codes::CONTRACT_SHAPE,
            "function `abort`",
        ),
        (
            ("#invoke\") (param i32)", "#invoke\") (param i64)"),
            codes::CONTRACT_SHAPE,
            "function `invoke`",
        ),
        (
            ("cabi_realloc", "allocate"),
            codes::CONTRACT_SHAPE,
            "does not export `cabi_realloc`",
        ),
        (
            ("(export \"memory\")", ""),
            codes::CONTRACT_SHAPE,
            "does not export `memory`",
        ),
        (
            (";; IMPORTS", r#"(import "env" "connect" (func))"#),
            codes::PLUGIN_IMPORT,
            "`env::connect`",
        ),
        (
            (
                ";; IMPORTS",
                r#"(import "wasi_snapshot_preview1" "sock_open" (func))"#,
            ),
            codes::PLUGIN_IMPORT,
            "::sock_open`",
        ),
        (
            (
                ";; IMPORTS",
                r#"(import "wasi:io/poll@0.2.12" "sleep" (func))"#,
            ),
            codes::PLUGIN_IMPORT,
            "sleep",
        ),
        (
            ("(result i32) (i32.const 64)", "(result i32) (i64.const 64)"),
            codes::PLUGIN_COMPILE,
            "cannot be compiled",
        ),
    ] {
        let error = load(&module(&[change])).await.unwrap_err();
        assert_eq!(error.code(), code, "{change:?}: {error}");
        assert!(error.to_string().contains(words), "{change:?}: {error}");
    }
}

#[tokio::test]
async fn no_beginning_of_a_module_loads() {
    // Only the names of functions follow the last data.
    let bytes = module(&[]);
    let end = bytes
        .windows(4)
        .position(|window| window == b"42)\n")
        .unwrap()
        + 4;
    for length in (0..end).step_by(31) {
        assert!(
            load(&bytes[..length]).await.is_err(),
            "{length} of {end} bytes"
        );
    }
}

#[tokio::test]
async fn the_cache_keeps_a_module_under_another_name_than_its_digest() {
    let folder = tempfile::tempdir().unwrap();
    let bytes = module(&[]);
    let cache = folder.path().join("cache");
    let mut seen = Vec::new();
    for _ in 0..2 {
        let plugin = load_with(
            EngineOptions {
                cache: Some(cache.clone()),
                ..EngineOptions::default()
            },
            &bytes,
        )
        .await
        .unwrap();
        assert_eq!(plugin.inspection().digest, Hash::of(&bytes));
        let [entry] = fs::read_dir(&cache)
            .unwrap()
            .map(|entry| entry.unwrap().path())
            .collect::<Vec<_>>()
            .try_into()
            .unwrap();
        assert!(
            !entry
                .to_str()
                .unwrap()
                .contains(&Hash::of(&bytes).to_string()),
            "the name does not depend on the adapter"
        );
        seen.push(fs::metadata(entry).unwrap().modified().unwrap());
    }
    assert_eq!(seen[0], seen[1], "the second load compiled again");
}
