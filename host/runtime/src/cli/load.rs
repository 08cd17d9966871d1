//! A configuration with the plugins that it names, ready to run.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use weir_engine::{Engine, EngineError, EngineOptions, Plugin};
use weir_records::codes;

use super::Failure;
use super::args::{DEFAULT_CONFIG, EngineArgs};
use crate::built_in;
use crate::config::catalog::LoadedPlugins;
use crate::config::{Config, DEFAULT_PLUGINS, Draft, ProcessVariables};
use crate::error::Exit;

/// Reads and checks a configuration, and loads the plugins that it names. Opens nothing else.
pub(super) async fn load(file: &Path, engine: &EngineArgs) -> Result<(Config, BTreeMap<String, Plugin>), Failure> {
    let draft = Draft::read(file, &ProcessVariables)?;
    let folder = draft.plugins_folder();
    let files = folder.as_deref().map(names).unwrap_or_default();
    let known: BTreeSet<String> = built_in::names().map(str::to_owned).chain(files).collect();
    let used = &draft.plugins_used() & &known;
    let mut loaded = BTreeMap::new();
    if !used.is_empty() {
        let engine = start(engine)?;
        for name in used {
            let plugin = by_name(&engine, folder.as_deref(), &name).await;
            loaded.extend(plugin.map(|plugin| (name, plugin)));
        }
    }
    let catalog = LoadedPlugins::new(known.into_iter().collect(), loaded);
    let config = draft.check(&catalog)?;
    Ok((config, catalog.into_plugins()))
}

/// Loads the folder's plugin of that name, or else the built-in one.
async fn by_name(engine: &Engine, folder: Option<&Path>, name: &str) -> Option<Result<Plugin, EngineError>> {
    match folder.map(|folder| folder.join(format!("{name}.wasm"))).filter(|file| may_exist(file)) {
        Some(file) => Some(engine.load(&file).await),
        None => built_in::load(engine, name).await,
    }
}

/// A dangling link or an unreadable folder counts, so that a built-in sink never runs in the place
/// of the user's own.
fn may_exist(file: &Path) -> bool {
    !file.symlink_metadata().is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

/// Loads the plugin that an argument names: a `.wasm` file, or a name that `weir plugins` lists.
pub(super) async fn load_plugin(argument: &Path, engine: &EngineArgs) -> Result<Plugin, Failure> {
    let engine = start(engine)?;
    let named = match argument.to_str().filter(|name| !name.contains(['.', '/'])) {
        Some(name) => by_name(&engine, Some(&plugin_folder(Path::new(DEFAULT_CONFIG))?.0), name).await,
        None => None,
    };
    let plugin = match named {
        Some(plugin) => plugin,
        None => engine.load(argument).await,
    };
    plugin.map_err(|error| refused(&error))
}

/// The plugin folder of a configuration that may be missing, and whether the user named it.
pub(super) fn plugin_folder(config: &Path) -> Result<(PathBuf, bool), Failure> {
    if !config.exists() {
        if config != Path::new(DEFAULT_CONFIG) {
            tracing::warn!("{} does not exist; using the default plugin folder", config.display());
        }
        return Ok((PathBuf::from(DEFAULT_PLUGINS), false));
    }
    let draft = Draft::read(config, &ProcessVariables)?;
    match draft.plugins_folder() {
        Some(folder) => Ok((folder, draft.names_plugins_folder())),
        None => Err(draft.report().into()),
    }
}

/// Starts the engine with its cache of compiled plugins. A service may have no writable home, so an
/// unusable default cache only causes a warning.
pub(super) fn start(args: &EngineArgs) -> Result<Engine, Failure> {
    let cache = if args.no_cache { None } else { args.cache.clone().or_else(default_cache) };
    let start = |cache| Engine::new(EngineOptions { cache, natives: args.natives.clone() });
    let engine = match start(cache) {
        Err(error) if error.code() == codes::PLUGIN_CACHE && args.cache.is_none() => {
            tracing::warn!(%error, "plugins are compiled at each start; name a folder for them with --cache");
            start(None)
        }
        started => started,
    };
    engine.map_err(|error| refused(&error))
}

/// An engine or a plugin that cannot be used.
pub(super) fn refused(error: &EngineError) -> Failure {
    let message = format!("{error}\n  help: {}", error.code().remedy);
    Failure::Coded { code: error.code(), message, exit: Exit::ConfigRefused }
}

/// The stems of the plugin files in a folder.
fn names(folder: &Path) -> Vec<String> {
    let files = std::fs::read_dir(folder).into_iter().flatten().filter_map(Result::ok).map(|entry| entry.path());
    let plugins = files.filter(|path| path.extension().is_some_and(|extension| extension == "wasm"));
    plugins.filter_map(|path| path.file_stem().and_then(|stem| stem.to_str()).map(str::to_owned)).collect()
}

/// The user's cache folder, by the XDG base directory specification; none where there is no home.
fn default_cache() -> Option<PathBuf> {
    let absolute = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    let base = absolute("XDG_CACHE_HOME").or_else(|| absolute("HOME").map(|home| home.join(".cache")))?;
    Some(base.join("weir").join("compiled"))
}
