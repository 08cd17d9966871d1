//! `weir plugins` and `weir plugins inspect PLUGIN`.

use serde_json::{Value, json};
use weir_engine::Plugin;

use super::Failure;
use super::args::{InspectArgs, PluginsArgs, PluginsCommand};
use super::check::class;
use super::load::{load_plugin, plugin_folder, refused, start};
use super::output::{Output, table};
use crate::built_in;
use crate::error::Exit;
use crate::units::size;

/// Lists the built-in plugins and those of the folder, or inspects one.
pub(super) async fn plugins(args: PluginsArgs, output: Output) -> Result<Exit, Failure> {
    if let Some(PluginsCommand::Inspect(args)) = args.command {
        return inspect(args, output).await;
    }
    let (folder, must_exist) = match args.folder {
        Some(folder) => (folder, true),
        None => plugin_folder(&args.config.config)?,
    };
    let engine = start(&args.engine)?;
    let mut found =
        if must_exist || folder.is_dir() { engine.discover(&folder).await.map_err(|error| refused(&error))? } else { Vec::new() };
    for name in built_in::names() {
        if found.iter().all(|(file, _)| file != name) {
            found.extend(built_in::load(&engine, name).await.map(|plugin| (name.to_owned(), plugin)));
        }
    }
    found.sort_by(|(one, _), (other, _)| one.cmp(other));
    let bad = found.iter().filter(|(_, plugin)| plugin.is_err()).count();
    if output.json {
        let all: Vec<Value> = found
            .iter()
            .map(|(name, plugin)| match plugin {
                Ok(plugin) => as_json(plugin),
                Err(error) => json!({ "name": name, "error": { "code": error.code(), "message": error.to_string() } }),
            })
            .collect();
        output.data(&json!({ "folder": folder, "plugins": all }).to_string());
    } else {
        let mut rows = Vec::new();
        for (name, plugin) in &found {
            match plugin {
                Ok(plugin) => {
                    let description = plugin.description();
                    let class = class(description.guarantee).to_owned();
                    rows.push(vec![
                        name.clone(),
                        description.version.clone(),
                        class,
                        format!("{:.12}", plugin.digest().to_string()),
                        origin(plugin),
                        description.summary.clone(),
                    ]);
                }
                Err(error) => output.tell(&format!("error[{}]: {error}\n  help: {}", error.code(), error.code().remedy)),
            }
        }
        output.data(&table(&["NAME", "VERSION", "CLASS", "SHA-256", "FROM", "SUMMARY"], &rows));
    }
    Ok(if bad == 0 { Exit::Done } else { Exit::ConfigRefused })
}

async fn inspect(args: InspectArgs, output: Output) -> Result<Exit, Failure> {
    let plugin = load_plugin(&args.file, &args.engine).await?;
    output.data(&if output.json { as_json(&plugin).to_string() } else { as_text(&plugin) });
    Ok(Exit::Done)
}

fn origin(plugin: &Plugin) -> String {
    let file = plugin.inspection();
    if file.built_in { "built-in".to_owned() } else { file.path.display().to_string() }
}

fn as_json(plugin: &Plugin) -> Value {
    json!({ "name": plugin.name(), "file": plugin.inspection(), "description": plugin.description() })
}

fn as_text(plugin: &Plugin) -> String {
    let (file, about) = (plugin.inspection(), plugin.description());
    let mut lines = vec![
        format!("{} {}: {}", about.name, about.version, about.summary),
        String::new(),
        format!("file       {} ({})", origin(plugin), size(file.bytes)),
        format!("sha-256    {}", file.digest),
        format!("contract   {}", file.contract),
        format!("class      {}", class(about.guarantee)),
        format!("handles    {}", about.handle_formats.join(", ")),
    ];
    for need in &about.needs {
        lines.push(format!("needs      {}: {}", need.name, need.why));
    }
    lines.push(format!("imports    {}", file.imports.join("\n           ")));
    lines.push(format!("\nConfig, as a JSON Schema:\n{:#}", about.config_schema));
    if !about.documentation.trim().is_empty() {
        lines.push(format!("\n{}", about.documentation.trim_end()));
    }
    lines.join("\n")
}
