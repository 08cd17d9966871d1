//! `weir plugins` lists the available plugins, and `weir plugins inspect PLUGIN` describes one. The
//! module `add` installs one.

mod add;

use std::path::Path;

use serde_json::{Value, json};
use weir_engine::{AnyPlugin, Compiler, EngineError, StepDescription};
use weir_records::Description;
use weir_service::units::size;

use super::Failure;
use super::args::{EngineArgs, InspectArgs, PluginsArgs, PluginsCommand};
use super::check::class;
use super::load::{load_plugin, packaged_folder, plugin_folder, refused, start_engine};
use super::output::{Output, table};
use crate::built_in::{self, BuiltInSink};
use crate::error::Exit;

pub(super) use add::AddArgs;

/// The origin of a sink that is inside the binary.
const BUILT_IN: &str = "built-in";

/// Lists the built-in and packaged plugins and those of the folder, or runs a subcommand.
pub(super) async fn plugins(args: PluginsArgs, output: Output) -> Result<Exit, Failure> {
    match args.command {
        Some(PluginsCommand::Inspect(args)) => return inspect(args, output).await,
        Some(PluginsCommand::Add(add)) => return add::add(*add, args.folder, output).await,
        None => {}
    }
    let (folder, must_exist) = match args.folder {
        Some(folder) => (folder, true),
        None => plugin_folder(&args.config.config)?,
    };
    let found = discover(&folder, must_exist, &args.engine, output.json).await?;
    let bad = found.loaded.iter().filter(|(_, it)| it.is_err()).count();
    if output.json {
        let all: Vec<Value> = found.loaded.iter().map(list_entry).collect();
        output.value(&json!({ "folder": folder, "plugins": all }));
    } else {
        print_table(&found, output);
    }
    Ok(if bad == 0 {
        Exit::Done
    } else {
        Exit::ConfigRefused
    })
}

/// A plugin's name, and the result of loading it.
type NamedPlugin = (String, Result<AnyPlugin, EngineError>);

/// The available plugins.
#[derive(Default)]
struct AvailablePlugins {
    /// Sorted by name.
    loaded: Vec<NamedPlugin>,
    not_loaded: Vec<BuiltInSink>,
}

/// Finds all available plugins. A plugin in `folder` hides a built-in sink of the same name, and
/// that hides a plugin that was installed with Weir's package. The built-in sinks are loaded only
/// with `needs_descriptions`.
async fn discover(
    folder: &Path,
    must_exist: bool,
    args: &EngineArgs,
    needs_descriptions: bool,
) -> Result<AvailablePlugins, Failure> {
    let mut found = AvailablePlugins::default();
    if must_exist || folder.is_dir() {
        let own = start_engine(args)?.discover(folder).await;
        found.loaded = own.map_err(|error| refused(&error))?;
    }
    // A user runs few of the shipped plugins, so the quick compiler is enough to describe them.
    let quick = start_engine(&EngineArgs {
        compiler: Compiler::Quick,
        ..args.clone()
    })?;
    for name in built_in::names() {
        if found.loaded.iter().any(|(file, _)| file == name) {
            continue;
        }
        if let Some(sink) = built_in::summary(name).filter(|_| !needs_descriptions) {
            found.not_loaded.push(sink);
        } else if let Some(sink) = built_in::load(&quick, name).await {
            found
                .loaded
                .push((name.to_owned(), sink.map(AnyPlugin::Sink)));
        }
    }
    if let Some(packaged) = packaged_folder().filter(|packaged| packaged.is_dir()) {
        let packaged = quick.discover(&packaged).await;
        let mut packaged = packaged.map_err(|error| refused(&error))?;
        packaged.retain(|(name, _)| built_in::names().all(|built_in| built_in != name));
        found.loaded.extend(packaged);
    }
    // The sort is stable, so the first plugin of each name stays.
    found.loaded.sort_by(|(one, _), (other, _)| one.cmp(other));
    found.loaded.dedup_by(|(one, _), (other, _)| one == other);
    Ok(found)
}

/// Describes a plugin as JSON, or else the error that kept it from loading.
fn list_entry((name, plugin): &NamedPlugin) -> Value {
    match plugin {
        Ok(plugin) => as_json(plugin),
        Err(error) => {
            json!({ "name": name, "error": { "code": error.code(), "message": error.to_string() } })
        }
    }
}

/// Prints a row for each plugin that has loaded, and an error for each other one.
fn print_table(found: &AvailablePlugins, output: Output) {
    let mut rows = Vec::new();
    for sink in &found.not_loaded {
        rows.push(vec![
            sink.name.to_owned(),
            env!("CARGO_PKG_VERSION").to_owned(),
            class(sink.guarantee).to_owned(),
            format!("{:.12}", sink.digest.to_string()),
            BUILT_IN.to_owned(),
            sink.summary.to_owned(),
        ]);
    }
    for (name, plugin) in &found.loaded {
        match plugin {
            Ok(plugin) => {
                let about = PluginSummary::of(plugin);
                rows.push(vec![
                    name.clone(),
                    about.version.to_owned(),
                    about.class.to_owned(),
                    format!("{:.12}", plugin.inspection().digest.to_string()),
                    origin(plugin),
                    about.summary.to_owned(),
                ]);
            }
            Err(error) => output.tell(&format!(
                "error[{}]: {error}\n  help: {}",
                error.code(),
                error.code().remedy
            )),
        }
    }
    rows.sort();
    output.data(&table(
        &["NAME", "VERSION", "CLASS", "SHA-256", "FROM", "SUMMARY"],
        &rows,
    ));
}

async fn inspect(args: InspectArgs, output: Output) -> Result<Exit, Failure> {
    let plugin = load_plugin(&args.file, &args.engine).await?;
    output.data(&if output.json {
        as_json(&plugin).to_string()
    } else {
        as_text(&plugin)
    });
    Ok(Exit::Done)
}

/// The part of a description that sinks and steps share.
struct PluginSummary<'a> {
    name: &'a str,
    version: &'a str,
    summary: &'a str,
    documentation: &'a str,
    config_schema: &'a Value,
    class: &'a str,
}

impl<'a> PluginSummary<'a> {
    fn of(plugin: &'a AnyPlugin) -> Self {
        match plugin {
            AnyPlugin::Sink(sink) => {
                let Description {
                    name,
                    version,
                    summary,
                    documentation,
                    config_schema,
                    guarantee,
                    ..
                } = sink.description();
                Self {
                    name,
                    version,
                    summary,
                    documentation,
                    config_schema,
                    class: class(*guarantee),
                }
            }
            AnyPlugin::Step(step) => {
                let StepDescription {
                    name,
                    version,
                    summary,
                    documentation,
                    config_schema,
                } = step.description();
                Self {
                    name,
                    version,
                    summary,
                    documentation,
                    config_schema,
                    class: "step",
                }
            }
        }
    }
}

fn origin(plugin: &AnyPlugin) -> String {
    let file = plugin.inspection();
    if file.built_in {
        BUILT_IN.to_owned()
    } else {
        file.path.display().to_string()
    }
}

fn description(plugin: &AnyPlugin) -> Value {
    match plugin {
        AnyPlugin::Sink(sink) => json!(sink.description()),
        AnyPlugin::Step(step) => json!(step.description()),
    }
}

/// One line of output for each capability that a sink says it needs, with its reason.
fn needs(plugin: &AnyPlugin) -> Vec<String> {
    let AnyPlugin::Sink(sink) = plugin else {
        return Vec::new();
    };
    sink.description()
        .needs
        .iter()
        .map(|need| format!("needs      {}: {}", need.name, need.why))
        .collect()
}

fn as_json(plugin: &AnyPlugin) -> Value {
    json!({
        "name": plugin.inspection().name,
        "file": plugin.inspection(),
        "description": description(plugin),
    })
}

fn as_text(plugin: &AnyPlugin) -> String {
    let file = plugin.inspection();
    let about = PluginSummary::of(plugin);
    let mut lines = vec![
        format!("{} {}: {}", about.name, about.version, about.summary),
        String::new(),
        format!("file       {} ({})", origin(plugin), size(file.bytes)),
        format!("sha-256    {}", file.digest),
        format!("contract   {}", file.contract),
        format!("class      {}", about.class),
    ];
    if let AnyPlugin::Sink(sink) = plugin {
        lines.push(format!(
            "handles    {}",
            sink.description().handle_formats.join(", ")
        ));
    }
    lines.extend(needs(plugin));
    lines.push(format!("imports    {}", file.imports.join("\n           ")));
    lines.push(format!(
        "\nConfig, as a JSON Schema:\n{:#}",
        about.config_schema
    ));
    if !about.documentation.trim().is_empty() {
        lines.push(format!("\n{}", about.documentation.trim_end()));
    }
    lines.join("\n")
}
