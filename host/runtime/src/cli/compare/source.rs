//! Opens a source table for reading, through the sink that Weir has for its database.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::json;
use weir_config::{Draft, Variables};
use weir_engine::TableReader;
use weir_protocol::PipelineId;
use weir_service::endpoints::ConfiguredPipeline;

use super::{CompareArgs, not_possible, open_reader};
use crate::cli::Failure;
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

/// `name` is `TABLE` or `SCHEMA.TABLE`. A schema of MySQL is a database.
pub(super) async fn open(
    args: &CompareArgs,
    id: &PipelineId,
    name: &str,
) -> Result<TableReader, Failure> {
    let (plugin, schema_option) = match args.source.split_once("://") {
        Some(("postgres" | "postgresql", _)) => ("postgres", "schema"),
        Some(("mysql" | "mariadb", _)) => ("mysql", "database"),
        _ => {
            return Err(not_possible(
                id,
                "`--source` must begin with postgres:// or mysql://",
            ));
        }
    };
    let mut values = BTreeMap::from([("URL", args.source.as_str()), ("TABLE", name)]);
    let mut options = BTreeMap::from([("url", "${URL}"), ("table", "${TABLE}")]);
    if let Some((schema, table)) = name.split_once('.') {
        values.extend([("SCHEMA", schema), ("TABLE", table)]);
        options.insert(schema_option, "${SCHEMA}");
    }
    // This pipeline never runs. Its sink is only opened to read.
    let text = json!({ "pipelines": { "source": {
        "source": { "file": { "path": "unread.json", "format": "json" } },
        "sinks": { "source": { "plugin": plugin, "config": options } },
    } } });
    let draft = Draft::from_text(
        Path::new("--source"),
        PathBuf::new(),
        text.to_string(),
        &Values(values),
    )?;
    let loaded = load_draft_with(draft, None, &args.pause.engine).await?;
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
