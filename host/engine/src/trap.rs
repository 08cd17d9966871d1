//! Turns a trap into an error code and a message.

use wasmtime::{GcHeapOutOfMemory, ThrownException, Trap, WasmBacktrace};
use wasmtime_wasi::I32Exit;
use weir_protocol::Code;
use weir_records::{Call, codes};

use crate::crash::Crash;
use crate::exception;
use crate::kind::Kind;
use crate::limits::{MAX_MESSAGE_BYTES, address_space_limit};
use crate::store::{GrowthRefused, PluginStore};
use weir_records::text::clean_line;

/// How many functions of a crash are named, innermost first.
const FRAMES: usize = 4;
/// wasmtime has no public type for this error, so its text identifies it. A test fails if the text
/// changes.
const TRANSFER_TEXT: &str = "fuel allocated for hostcalls has been exhausted";

/// How the text of ENOMEM ends, whichever library reports it.
const NO_MEMORY_TEXT: &str = "(os error 12)";

/// Ends an [offline](crate::Grants::is_offline) instance.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("it was stopped, because it has no network access in this check")]
pub(crate) struct Offline;

/// The kind of a failure that is not the plugin's own answer, and a message. `crash` is what the
/// plugin logged about it.
pub(crate) fn explain(
    error: &wasmtime::Error,
    call: Call,
    kind: Kind,
    store: &mut PluginStore,
    crash: Option<Crash>,
) -> (Code, String) {
    let lacks_memory = |what: String| {
        (
            codes::PLUGIN_MEMORY,
            format!("{what}; raise `limits: {{ memory: ... }}` of the {kind} if it needs more"),
        )
    };
    if let Some(refused) = error.downcast_ref::<GrowthRefused>() {
        return match refused {
            GrowthRefused::Memory { .. } => lacks_memory(refused.to_string()),
            GrowthRefused::Table { .. } => (codes::PLUGIN_TABLE, refused.to_string()),
        };
    }
    // The collector drops the limiter's refusal, tries a collection, and then reports this.
    if error.is::<GcHeapOutOfMemory<()>>() {
        return lacks_memory(format!(
            "its garbage-collected objects do not fit into its {} MiB of memory",
            store.data().memory_limit() >> 20
        ));
    }
    if error.is::<Offline>() {
        return (codes::PLUGIN_UNAVAILABLE, Offline.to_string());
    }
    // There are frames if the plugin was running, and none if reading its result failed.
    let backtrace = error
        .downcast_ref::<WasmBacktrace>()
        .filter(|backtrace| !backtrace.frames().is_empty());
    let cause = clean_line(&error.root_cause().to_string(), MAX_MESSAGE_BYTES / 2);
    if cause.contains(TRANSFER_TEXT) {
        let limit_mib = kind.transfer_bytes() >> 20;
        return match (call, backtrace) {
            (Call::Precommit, None) => {
                let limit_kib = weir_protocol::MAX_HANDLE_BYTES >> 10;
                (
                    codes::PLUGIN_HANDLE_SIZE,
                    format!(
                        "the handle is larger than {limit_mib} MiB; a handle has at most \
                         {limit_kib} KiB"
                    ),
                )
            }
            _ => (
                codes::PLUGIN_TRANSFER,
                format!("it passed more than {limit_mib} MiB to Weir in one call"),
            ),
        };
    }
    if cause.ends_with(NO_MEMORY_TEXT) {
        let limit = match address_space_limit() {
            Some(bytes) => format!(
                "raise the limit on address space of {} MiB (`ulimit -v`, or `LimitAS` of systemd)",
                bytes >> 20
            ),
            None => {
                "check its free memory, `vm.overcommit_memory` and `vm.max_map_count`".to_owned()
            }
        };
        return (
            codes::PLUGIN_START,
            format!("the operating system cannot allocate more memory for it; {limit}"),
        );
    }
    // A language's runtime ends in one of these two ways after it has written its report.
    let gave_up = error.is::<I32Exit>()
        || matches!(
            error.downcast_ref::<Trap>(),
            Some(Trap::UnreachableCodeReached)
        );
    if let Some(crash) = crash.filter(|_| gave_up) {
        let words = clean_line(&crash.words, MAX_MESSAGE_BYTES / 2);
        let frames = at(backtrace);
        return match crash.place {
            Some(place) => (
                codes::PLUGIN_TRAP,
                format!(
                    "it crashed at {}: {words}",
                    clean_line(&place, MAX_MESSAGE_BYTES / 4)
                ),
            ),
            None => (codes::PLUGIN_TRAP, format!("it crashed: {words}{frames}")),
        };
    }
    if let Some(exit) = error.downcast_ref::<I32Exit>() {
        return (
            codes::PLUGIN_TRAP,
            format!("it ended with exit code {}{}", exit.0, at(backtrace)),
        );
    }
    if error.is::<ThrownException>()
        || matches!(error.downcast_ref::<Trap>(), Some(Trap::UncaughtException))
    {
        let mut message = format!("it crashed: it did not catch an exception{}", at(backtrace));
        if let Some(words) = exception::take_message(store) {
            message = format!("{message}: {}", clean_line(&words, MAX_MESSAGE_BYTES / 2));
        }
        return (codes::PLUGIN_TRAP, message);
    }
    let code = match (call, backtrace) {
        (Call::Start, None) => codes::PLUGIN_START,
        (_, None) if !error.is::<Trap>() => codes::PLUGIN_ANSWER,
        _ => codes::PLUGIN_TRAP,
    };
    match error.downcast_ref::<Trap>() {
        Some(Trap::UnreachableCodeReached) => (
            code,
            format!(
                "it crashed: it aborted (a panic or an uncaught exception; see its log){}",
                at(backtrace)
            ),
        ),
        Some(Trap::StackOverflow) => (
            code,
            format!("it crashed: its stack overflowed{}", at(backtrace)),
        ),
        Some(Trap::MemoryOutOfBounds) => (
            code,
            format!(
                "it crashed: it accessed memory out of bounds (a stack overflow or an invalid \
                 pointer){}",
                at(backtrace)
            ),
        ),
        _ if code == codes::PLUGIN_ANSWER => (
            code,
            format!("it returned a value that the plugin interface does not allow: {cause}"),
        ),
        _ => (code, format!("it crashed: {cause}{}", at(backtrace))),
    }
}

/// The innermost functions by name, where the component still has names.
fn at(backtrace: Option<&WasmBacktrace>) -> String {
    let frames = backtrace.map(WasmBacktrace::frames).unwrap_or_default();
    let names: Vec<String> = frames
        .iter()
        .filter_map(|frame| frame.func_name())
        .take(FRAMES)
        .map(|name| clean_line(&format!("{:#}", rustc_demangle::demangle(name)), 120))
        .collect();
    if names.is_empty() {
        String::new()
    } else {
        format!(", in {}", names.join(" < "))
    }
}
