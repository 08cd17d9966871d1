//! Opens a source table for reading, through the sink that Weir has for its database.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::json;
use weir_config::{Config, Draft, Variables};
use weir_engine::TableReader;
use weir_protocol::PipelineId;
use weir_service::endpoints::ConfiguredPipeline;
use weir_sources::kafka::EventTable;

use super::{CompareArgs, not_possible, open_reader};
use crate::cli::Failure;
use crate::cli::args::EngineArgs;
use crate::cli::load::load_draft_with;

/// The values of the configuration below. As variables, they are never read as its syntax.
struct Values<'a>(BTreeMap<&'static str, &'a str>);

impl Variables for Values<'_> {
    fn get(&self, name: &str) -> Option<String> {
        self.0.get(name).map(|value| (*value).to_owned())
    }

    fn names(&self) -> Vec<String> {
        Vec::new()
    }
}

/// The name of a source table. A schema of MySQL is a database.
pub(super) struct SourceName {
    schema: Option<String>,
    table: String,
}

impl SourceName {
    /// Chooses the name that the user has given, or else that in the events, or else `guessed`.
    pub(super) fn choose(given: Option<&str>, named: &[&EventTable], guessed: &str) -> Self {
        let written = given.unwrap_or(guessed);
        let (schema, table) = match (given, named, written.split_once('.')) {
            (None, [only], _) => (Some(&*only.schema), &*only.name),
            (_, _, Some((schema, table))) => (Some(schema), table),
            (_, _, None) => (None, written),
        };
        Self {
            schema: schema.map(str::to_owned),
            table: table.to_owned(),
        }
    }
}

/// The name of the private file beside the configuration that has the URL of a pipeline's source.
pub(in crate::cli) fn url_file(pipeline: &str) -> String {
    format!("{pipeline}.source-url")
}

/// The plugin that reads from a source, and its option for the schema.
pub(in crate::cli) fn plugin_for(url: &str) -> Option<(&'static str, &'static str)> {
    match url.split_once("://")?.0 {
        "postgres" | "postgresql" => Some(("postgres", "schema")),
        "mysql" | "mariadb" => Some(("mysql", "database")),
        _ => None,
    }
}

/// The URL from the command, or else from the file of the pipeline or of its pattern.
pub(super) fn url(args: &CompareArgs, config: &Config) -> Result<String, Failure> {
    let id = &args.pause.pipeline;
    let pattern = config
        .pipelines
        .get(id)
        .and_then(|it| it.settings.template.as_ref());
    let file = url_file(pattern.unwrap_or(id).as_str());
    let stored = || std::fs::read_to_string(config.folder.join(&file)).ok();
    let url = args.source.clone().or_else(stored).ok_or_else(|| {
        let why = format!(
            "Weir does not know the source's URL. Pass it with `--source` or in WEIR_SOURCE_URL, or \
             write it into the file {file} beside the configuration"
        );
        not_possible(id, &why)
    })?;
    Ok(url.trim().to_owned())
}

pub(super) async fn open(
    url: &str,
    engine: &EngineArgs,
    id: &PipelineId,
    name: &SourceName,
) -> Result<TableReader, Failure> {
    let unknown = || {
        not_possible(
            id,
            "the source's URL must begin with postgres:// or mysql://",
        )
    };
    let (plugin, schema_option) = plugin_for(url).ok_or_else(unknown)?;
    let mut values = BTreeMap::from([("URL", url), ("TABLE", &name.table)]);
    let mut options = BTreeMap::from([("url", "${URL}"), ("table", "${TABLE}")]);
    if let Some(schema) = &name.schema {
        values.insert("SCHEMA", schema);
        options.insert(schema_option, "${SCHEMA}");
    }
    // This pipeline never runs. Its sink is only opened to read, and its paths are never used.
    let text = json!({ "pipelines": { "source": {
        "source": { "file": { "path": "unread.json", "format": "json" } },
        "sinks": { "source": { "plugin": plugin, "config": options } },
    } } });
    let draft = Draft::from_text(
        Path::new("--source"),
        PathBuf::from("/"),
        text.to_string(),
        &Values(values),
    )?;
    let loaded = load_draft_with(draft, None, engine).await?;
    for (name, pipeline) in &loaded.config.pipelines {
        let endpoints = ConfiguredPipeline::new(name, pipeline, &loaded.config, &loaded.plugins);
        for (sink, config) in &pipeline.sinks {
            if let Some(reader) = open_reader(&endpoints, sink, config).await? {
                return Ok(reader);
            }
        }
    }
    Err(not_possible(
        id,
        &format!("the sink {plugin} cannot read rows"),
    ))
}
