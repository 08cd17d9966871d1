//! Reads a configuration, starts the engine, and finds and loads plugins.

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use weir_config::catalog::LoadedPlugins;
use weir_config::{Config, DEFAULT_PLUGINS, Draft, PipelineConfig, ProcessVariables};
use weir_engine::{AnyPlugin, Engine, EngineError, EngineOptions, Plugin};
use weir_protocol::{Hash, PipelineId};
use weir_records::codes;

use super::Failure;
use super::args::{DEFAULT_CONFIG, EngineArgs};
use super::ledger::unknown_pipeline;
use super::topics::{Discovery, routed_tables};
use crate::built_in;

/// Reads and checks a configuration, and loads the plugins that it names. Patterns and routes get
/// the pipelines and the tables that the ledger knows.
pub(super) async fn load(
    file: &Path,
    engine: &EngineArgs,
) -> Result<(Config, BTreeMap<String, Plugin>), Failure> {
    load_with(file, engine, Discovery::Ledger).await
}

/// Like [`load`], with another origin of the topics for patterns.
pub(super) async fn load_with(
    file: &Path,
    engine: &EngineArgs,
    discovery: Discovery,
) -> Result<(Config, BTreeMap<String, Plugin>), Failure> {
    let loaded = load_draft(Draft::read(file, &ProcessVariables)?, engine).await?;
    refuse_foreign_ledger(&loaded.config).await?;
    let LoadedConfig {
        mut config,
        plugins,
        ..
    } = loaded.with_copies(discovery).await?;
    if discovery != Discovery::Sample {
        for (id, tables) in routed_tables(&config).await? {
            let pipeline = config.pipelines.entry(id);
            pipeline.and_modify(|pipeline| pipeline.set_tables(&tables));
        }
    }
    Ok((config, plugins))
}

/// Fails if the default ledger belongs to another configuration file. Otherwise a copy of a
/// configuration would take the original's progress for its own, and skip records.
pub(super) async fn refuse_foreign_ledger(config: &Config) -> Result<(), Failure> {
    if !config.has_default_ledger {
        return Ok(());
    }
    let Some(reader) = weir_service::ledger::open_reader(&config.ledger).await? else {
        return Ok(());
    };
    for summary in reader.pipelines().await? {
        let owner = reader
            .peek(&summary.pipeline)
            .await?
            .and_then(|facts| facts.manifest.past.config);
        // Only the name counts, because the folder may have moved.
        if let Some(owner) =
            owner.filter(|owner| Path::new(owner).file_name() != config.file.file_name())
        {
            let message = format!(
                "the default ledger, weir.db, belongs to {owner}\n  help: add `ledger: \
                 sqlite://NAME.db` to give this configuration its own ledger. If you have only \
                 renamed the configuration file, add `ledger: sqlite://weir.db` to keep its \
                 progress"
            );
            return Err(Failure::config_refused(
                crate::error::code::CONFIG_BAD_VALUE,
                message,
            ));
        }
    }
    Ok(())
}

/// A checked configuration with its plugins.
#[derive(Clone)]
pub(super) struct LoadedConfig {
    pub(super) config: Config,
    /// The plugins of the configuration's sinks, by name.
    pub(super) plugins: BTreeMap<String, Plugin>,
    /// The SHA-256 of each sink and step plugin that the configuration uses, by name.
    pub(super) digests: BTreeMap<String, Hash>,
    /// The file's contents and its plugins, with which a host can read only the secrets again.
    pub(super) origin: (Arc<Draft>, Arc<LoadedPlugins>),
}

/// Checks a configuration that was already read, and loads its plugins. Unlike [`load`], it does
/// not check whom the ledger belongs to.
pub(super) async fn load_draft(draft: Draft, engine: &EngineArgs) -> Result<LoadedConfig, Failure> {
    let folder = draft.plugins_folder();
    load_draft_with(draft, folder.as_deref(), engine).await
}

/// Like [`load_draft`], with the plugins of another folder.
pub(super) async fn load_draft_with(
    draft: Draft,
    plugins: Option<&Path>,
    engine: &EngineArgs,
) -> Result<LoadedConfig, Failure> {
    let catalog = catalog(
        plugins,
        (draft.plugins_used(), draft.step_plugins_used()),
        engine,
    )
    .await?;
    check_draft(draft, catalog).await
}

/// Checks a configuration against plugins that are already loaded.
pub(super) async fn check_draft(
    draft: Draft,
    catalog: LoadedPlugins,
) -> Result<LoadedConfig, Failure> {
    let config = draft.clone().check(&catalog).await?;
    Ok(LoadedConfig {
        config,
        digests: catalog.digests(),
        plugins: catalog.sink_plugins(),
        origin: (Arc::new(draft), Arc::new(catalog)),
    })
}

/// Lists the names of all available plugins, and loads the named sinks and steps. Unknown names are
/// skipped here; the check of the configuration reports them.
pub(super) async fn catalog(
    folder: Option<&Path>,
    (sinks, steps): (BTreeSet<String>, BTreeSet<String>),
    engine: &EngineArgs,
) -> Result<LoadedPlugins, Failure> {
    let files = folder.map(names).unwrap_or_default();
    let mut catalog = LoadedPlugins::default();
    catalog.sinks.names = built_in::names()
        .map(str::to_owned)
        .chain(files.clone())
        .collect();
    catalog.steps.names = packaged_folder()
        .iter()
        .flat_map(|folder| names(folder))
        .chain(files)
        .collect();
    let known = &catalog.sinks.names | &catalog.steps.names;
    let sinks = &sinks & &known;
    let steps = &steps & &known;
    if !sinks.is_empty() || !steps.is_empty() {
        let engine = start_engine(engine)?;
        for name in sinks {
            let plugin = by_name(&engine, folder, &name).await;
            catalog
                .sinks
                .used
                .extend(plugin.map(|plugin| (name, plugin.and_then(AnyPlugin::into_sink))));
        }
        for name in steps {
            let plugin = by_name(&engine, folder, &name).await;
            catalog
                .steps
                .used
                .extend(plugin.map(|plugin| (name, plugin.and_then(AnyPlugin::into_step))));
        }
    }
    Ok(catalog)
}

/// The pipelines that the command line names, or all if it names none. The name of a pattern
/// stands for its copies.
pub(super) fn selected<'a>(
    config: &'a Config,
    names: &[PipelineId],
) -> Result<BTreeMap<&'a PipelineId, &'a PipelineConfig>, Failure> {
    match names
        .iter()
        .find(|name| !config.pipelines.contains_key(name) && !config.patterns.contains_key(name))
    {
        Some(unknown) => Err(unknown_pipeline(
            unknown,
            &config.file.display().to_string(),
            config.pipelines.keys().map(PipelineId::as_str),
        )),
        None => Ok(config
            .pipelines
            .iter()
            .filter(|(id, it)| is_selected(names, id, it.settings.template.as_ref()))
            .collect()),
    }
}

/// Whether `names` selects the pipeline `id`, which `pattern` may have made.
pub(super) fn is_selected(
    names: &[PipelineId],
    id: &PipelineId,
    pattern: Option<&PipelineId>,
) -> bool {
    names.is_empty() || names.iter().any(|name| name == id || Some(name) == pattern)
}

/// Loads the plugin called `name`. A file in `folder` takes precedence over a built-in sink, and
/// that over a plugin that was installed with Weir's package.
async fn by_name(
    engine: &Engine,
    folder: Option<&Path>,
    name: &str,
) -> Option<Result<AnyPlugin, EngineError>> {
    match plugin_file(folder, name) {
        Some(file) => Some(engine.load_any(&file).await),
        None => Some(built_in::load(engine, name).await?.map(AnyPlugin::Sink)),
    }
}

/// The file of the plugin with that name. `None` if the plugin is built in, or missing.
pub(super) fn plugin_file(folder: Option<&Path>, name: &str) -> Option<PathBuf> {
    let file_in =
        |folder: &Path| Some(folder.join(format!("{name}.wasm"))).filter(|file| may_exist(file));
    if let Some(file) = folder.and_then(file_in) {
        return Some(file);
    }
    if built_in::names().any(|built_in| built_in == name) {
        return None;
    }
    file_in(&packaged_folder()?)
}

/// The folder in which Weir's package installs the plugins that are not built in:
/// `../lib/weir/plugins`, seen from the binary's folder.
pub(super) fn packaged_folder() -> Option<PathBuf> {
    Some(
        std::env::current_exe()
            .ok()?
            .parent()?
            .parent()?
            .join("lib/weir/plugins"),
    )
}

/// Whether a plugin file may exist. A dangling link or an unreadable folder counts as existing, so
/// that a built-in sink never runs in place of the user's own.
fn may_exist(file: &Path) -> bool {
    !file
        .symlink_metadata()
        .is_err_and(|error| matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

/// Loads the plugin that an argument names: a `.wasm` file, or a name that `weir plugins` lists.
pub(super) async fn load_plugin(
    argument: &Path,
    engine: &EngineArgs,
) -> Result<AnyPlugin, Failure> {
    let engine = start_engine(engine)?;
    let named = match argument.to_str().filter(|name| !name.contains(['.', '/'])) {
        Some(name) => {
            by_name(
                &engine,
                Some(&plugin_folder(Path::new(DEFAULT_CONFIG))?.0),
                name,
            )
            .await
        }
        None => None,
    };
    let plugin = match named {
        Some(plugin) => plugin,
        None => engine.load_any(argument).await,
    };
    plugin.map_err(|error| refused(&error))
}

/// The plugin folder of a configuration that may be missing, and whether the user named it.
pub(super) fn plugin_folder(config: &Path) -> Result<(PathBuf, bool), Failure> {
    if !config.exists() {
        if config != Path::new(DEFAULT_CONFIG) {
            tracing::warn!(
                "{} does not exist; using the default plugin folder",
                config.display()
            );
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
pub(super) fn start_engine(args: &EngineArgs) -> Result<Engine, Failure> {
    let cache = if args.no_cache {
        None
    } else {
        args.cache.clone().or_else(default_cache)
    };
    let with_cache = |cache| {
        Engine::new(EngineOptions {
            cache,
            natives: args.natives.clone(),
            compiler: args.compiler,
        })
    };
    let engine = match with_cache(cache) {
        Err(error) if error.code() == codes::PLUGIN_CACHE && args.cache.is_none() => {
            tracing::warn!(
                %error,
                "Weir cannot use its default cache, so it compiles the plugins at each start; \
                 specify a cache folder with --cache"
            );
            with_cache(None)
        }
        started => started,
    };
    engine.map_err(|error| refused(&error))
}

/// Converts an error of the engine or of a plugin into the failure of a command, with its remedy.
pub(super) fn refused(error: &EngineError) -> Failure {
    let message = format!("{error}\n  help: {}", error.code().remedy);
    Failure::config_refused(error.code(), message)
}

/// The names of the `.wasm` files in a folder, without that extension.
fn names(folder: &Path) -> Vec<String> {
    let files = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .filter_map(Result::ok)
        .map(|entry| entry.path());
    let plugins = files.filter(|path| {
        path.extension()
            .is_some_and(|extension| extension == "wasm")
    });
    plugins
        .filter_map(|path| {
            path.file_stem()
                .and_then(|stem| stem.to_str())
                .map(str::to_owned)
        })
        .collect()
}

/// The default folder for compiled plugins, by the XDG base directory specification. Returns `None`
/// if the user has no home folder.
fn default_cache() -> Option<PathBuf> {
    let absolute = |name: &str| {
        std::env::var_os(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let base =
        absolute("XDG_CACHE_HOME").or_else(|| absolute("HOME").map(|home| home.join(".cache")))?;
    Some(base.join("weir").join("compiled"))
}
