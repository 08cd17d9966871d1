//! The sinks inside the binary. `build.rs` compiles them from `plugins/`.

use weir_engine::{Engine, EngineError, Plugin};

/// The name and the WebAssembly component of each built-in sink.
static SINKS: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/sinks.rs"));

pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    SINKS.iter().map(|(name, _)| *name)
}

/// Loads the built-in sink called `name`. Returns `None` if there is no such sink.
pub(crate) async fn load(engine: &Engine, name: &str) -> Option<Result<Plugin, EngineError>> {
    let (_, component) = SINKS.iter().find(|(sink, _)| *sink == name)?;
    Some(engine.load_built_in(name, component).await)
}
