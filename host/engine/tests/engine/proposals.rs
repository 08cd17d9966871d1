//! What current compilers emit: exceptions, collected objects, and WASI 0.3.

use serde_json::json;
use weir_engine::{Compiler, EngineOptions, Grants, Limits, Plugin};
use weir_records::{PluginError, codes};

use crate::preview1::{load, load_with, module, sink};
use crate::support::request;

/// `$keep` adds so many KiB to a list, or goes on without end for -1. `$waste` keeps none.
const OBJECTS: &str = r"
    (type $bytes (array (mut i8)))
    (type $node (struct (field (ref $bytes)) (field (ref null $node))))
    (global $list (mut (ref null $node)) (ref.null $node))
    (func $keep (param $kib i64)
      (loop $again
        (global.set $list (struct.new $node (array.new_default $bytes (i32.const 1024)) (global.get $list)))
        (br_if $again (i64.ne (local.tee $kib (i64.sub (local.get $kib) (i64.const 1))) (i64.const 0)))))
    (func $waste (param $kib i32)
      (loop $again
        (global.set $list (struct.new $node (array.new_default $bytes (i32.const 1024)) (ref.null $node)))
        (br_if $again (local.tee $kib (i32.sub (local.get $kib) (i32.const 1))))))";
const TAG: &str = "(tag $failure (param i32))";
const CATCH: &str = "(drop (block $caught (result i32) (try_table (catch $failure $caught) (throw \
                     $failure (i32.const 1))) unreachable))";

/// A sink whose `open` runs this code first.
pub(crate) fn opening_with(imports: &str, definitions: &str, code: &str) -> Vec<u8> {
    module(&[
        (";; IMPORTS", imports),
        (";; EXPORTS", definitions),
        (
            "(drop (call $fd_write",
            &format!("{code} (drop (call $fd_write"),
        ),
    ])
}

/// Opens it with 16 MiB. `None` if the code has run to its end, where the module's assertion fails.
async fn failure(plugin: &Plugin) -> Option<PluginError> {
    let limits = Limits {
        memory_bytes: 16 << 20,
        ..Limits::default()
    };
    let error = plugin
        .probe(&request(json!({})), &Grants::default(), &limits)
        .await
        .unwrap_err();
    (!error.message().contains("Assertion failed")).then_some(error)
}

#[tokio::test]
async fn an_exception_can_be_caught_and_is_a_crash_otherwise() {
    assert!(
        failure(&sink(&opening_with("", TAG, CATCH)).await)
            .await
            .is_none()
    );
    let error = failure(&sink(&opening_with("", TAG, "(throw $failure (i32.const 1))")).await)
        .await
        .unwrap();
    assert_eq!(
        (error.code(), error.message()),
        (
            codes::PLUGIN_TRAP,
            "it crashed: it did not catch an exception"
        )
    );
}

/// An exception as Kotlin lays it out. A string is its last characters, after an optional prefix.
const THROWABLE: &str = r"
    (type $units (array (mut i16)))
    (type $string (struct (field (mut (ref null $string))) (field (ref null $units))))
    (type $throwable (struct (field i32) (field anyref) (field anyref) (field anyref)))
    (tag $thrown (param anyref))
    (global $cycle (mut (ref null $string)) (ref.null $string))
    (func $letters (param $prefix (ref null $string)) (param $letter i32) (param $count i32) (result (ref $string))
      (struct.new $string (local.get $prefix) (array.new $units (local.get $letter) (local.get $count))))
    (func $throw (param $message anyref)
      (throw $thrown (struct.new $throwable (i32.const 7)
        (struct.new_default $string) (local.get $message) (call $letters (ref.null $string) (i32.const 122) (i32.const 1)))))";

#[tokio::test]
async fn an_uncaught_exception_shows_the_first_text_of_the_thrown_object() {
    let message = async |code: &str| {
        let plugin = sink(&opening_with("", THROWABLE, code)).await;
        failure(&plugin).await.unwrap().message().to_owned()
    };
    let concatenated = "(call $throw (call $letters
        (call $letters (ref.null $string) (i32.const 97) (i32.const 2)) (i32.const 0x20ac) \
                        (i32.const 1)))";
    assert_eq!(
        message(concatenated).await,
        "it crashed: it did not catch an exception, in throw: aa€"
    );

    let huge =
        "(call $throw (call $letters (ref.null $string) (i32.const 97) (i32.const 1000000)))";
    assert!(message(huge).await.ends_with("aaa [cut]"));

    let cycle = "(global.set $cycle (struct.new_default $string))
        (struct.set $string 0 (global.get $cycle) (global.get $cycle))
        (call $throw (global.get $cycle))";
    assert!(message(cycle).await.ends_with("in throw: z"));
}

#[tokio::test]
async fn collected_objects_without_end_meet_the_memory_limit() {
    let plugin = sink(&opening_with("", OBJECTS, "(call $keep (i64.const -1))")).await;
    for _ in 0..2 {
        let error = failure(&plugin).await.unwrap();
        assert!(
            error.code() == codes::PLUGIN_MEMORY && error.message().contains("its 16 MiB"),
            "{error}"
        );
    }
    assert_eq!(plugin.describe_again().await.unwrap()[0].name, "tiny");
}

#[tokio::test]
async fn collected_objects_and_linear_memory_share_the_limit() {
    let keep = "(call $keep (i64.const 3000))";
    let grow = "(drop (memory.grow (i32.const 192)))";
    let huge = "(drop (array.new_default $bytes (i32.const 0x7000_0000)))";
    for (code, fits) in [
        (keep, true),
        (grow, true),
        ("(call $waste (i32.const 50000))", true),
        (&format!("{keep} {grow}"), false),
        (&format!("{grow} {keep}"), false),
        (huge, false),
    ] {
        let error = failure(&sink(&opening_with("", OBJECTS, code)).await).await;
        assert_eq!(
            error.as_ref().map(PluginError::code),
            (!fits).then_some(codes::PLUGIN_MEMORY),
            "{code}: {error:?}"
        );
    }
}

#[tokio::test]
async fn each_compiler_has_its_own_cache_entries_and_the_quick_one_passes_exceptions_on() {
    let folder = tempfile::tempdir().unwrap();
    let cache = folder.path().join("cache");
    let plain = module(&[]);
    let catching = opening_with("", TAG, CATCH);
    for (bytes, compiler, entries) in [
        (&plain, Compiler::Quick, 1),
        (&plain, Compiler::Optimizing, 2),
        (&plain, Compiler::Quick, 2),
        (&catching, Compiler::Quick, 3),
        (&catching, Compiler::Optimizing, 3),
    ] {
        let options = EngineOptions {
            cache: Some(cache.clone()),
            compiler,
            ..EngineOptions::default()
        };
        assert!(
            failure(
                &load_with(options, bytes)
                    .await
                    .unwrap()
                    .into_sink()
                    .unwrap()
            )
            .await
            .is_none()
        );
        assert_eq!(
            std::fs::read_dir(&cache).unwrap().count(),
            entries,
            "{compiler:?}"
        );
    }
}

#[tokio::test]
async fn a_plugin_for_wasi_0_3_is_told_so() {
    let component = |definitions: &str| {
        wat::parse_str(format!(r#"(component {definitions} (instance $sink) (export "weir:sink/sink@0.3.0" (instance $sink)))"#)).unwrap()
    };
    for bytes in [
        component(r#"(import "wasi:clocks/monotonic-clock@0.3.0" (instance))"#),
        component("(core func (canon waitable-set.new))"),
        component("(type (func async))"),
        module(&[(
            ";; IMPORTS",
            r#"(import "wasi:random/random@0.3.0-rc-2026-03-15" "get-random-u64" (func (result i64)))"#,
        )]),
        module(&[(
            "weir:sink/sink@0.3.0#open",
            "[async-lift]weir:sink/sink@0.3.0#open",
        )]),
    ] {
        let error = load(&bytes).await.unwrap_err();
        assert!(
            error.code() == codes::PLUGIN_ASYNC && error.to_string().contains("WASI 0.3"),
            "{error}"
        );
    }
    let error = load(&component("(core module (memory 1 1 shared))"))
        .await
        .unwrap_err();
    assert_eq!(error.code(), codes::PLUGIN_COMPILE, "{error}");
}
