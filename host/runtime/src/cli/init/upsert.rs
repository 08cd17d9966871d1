//! Adds `--key` to a pipeline that `weir init` has written before. All other lines of the
//! configuration stay, such as the types that the user has corrected.

use std::path::Path;

use serde_json::{Map, Value, json};
use weir_config::insert::{set_key, value_at};
use weir_steps::names::plain;

use super::argument;
use super::files::order_keys;
use super::source::{SourceArg, path_for_config};
use super::target::{KEY, UrlHint};
use super::yaml::YamlEntry;
use crate::cli::args::InitArgs;
use crate::cli::output::Output;

/// The sink's keys for upserts by the columns in `key`. There are none without a key.
pub(super) fn sink_keys(hint: &UrlHint, key: &[String]) -> Map<String, Value> {
    let keys = hint.upsert.iter().flatten().filter(|_| !key.is_empty());
    keys.map(|(name, value)| {
        (
            name.clone(),
            if value == KEY {
                json!(key)
            } else {
                value.clone()
            },
        )
    })
    .collect()
}

/// A configuration in which a pipeline has got a key.
pub(super) struct WithKey {
    pub(super) text: String,
    table: String,
    key: Vec<String>,
}

/// Adds the key to the pipeline `name` in `text`. Returns `None` unless the command has `--key`,
/// and that pipeline reads the same files into the same `sink`, and has the key's columns.
pub(super) fn add_key(
    text: &str,
    name: &str,
    args: &InitArgs,
    source: &SourceArg,
    sink: &str,
    hint: &UrlHint,
) -> Option<WithKey> {
    let pipeline = value_at(text, &["pipelines", name]).filter(|_| !args.key.is_empty())?;
    let (kind, place, written) = match source {
        SourceArg::Files(pattern) => (
            "file",
            "/source/file/path",
            path_for_config(args.config.path(), pattern),
        ),
        SourceArg::Objects(url) => (
            "s3",
            "/source/s3/url",
            super::bucket::split(url).0.to_owned(),
        ),
        SourceArg::Topic { .. } => return None,
    };
    if *pipeline.pointer(place)? != written || pipeline.pointer("/sinks/out/plugin")? != sink {
        return None;
    }
    let config = pipeline.pointer("/sinks/out/config")?;
    let renames = hint.renames.as_ref().and_then(|key| config.get(key));
    let column = |given: &String| {
        let simplified = plain(std::slice::from_ref(given)).concat();
        let lists = [renames, pipeline.get("types")].into_iter().flatten();
        let mut pairs = lists.flat_map(|list| [(list, given), (list, &simplified)]);
        pairs
            .find(|(list, name)| list.get(name).is_some())
            .map(|(_, name)| name.clone())
    };
    let key = args.key.iter().map(column).collect::<Option<Vec<_>>>()?;
    let source_path = ["pipelines", name, "source", kind];
    let sink_path = ["pipelines", name, "sinks", "out", "config"];
    let of_source = order_keys(true)
        .into_iter()
        .map(|entry| (source_path.as_slice(), entry));
    let of_sink = sink_keys(hint, &key).into_iter();
    let of_sink = of_sink.map(|(key, value)| (sink_path.as_slice(), YamlEntry::new(&key, value)));
    let mut text = text.to_owned();
    for (path, entry) in of_source.chain(of_sink) {
        text = set_key(&text, path, &entry.key, entry.yaml(0).trim_end())?;
    }
    let table = config.get("table")?.as_str()?.to_owned();
    Some(WithKey { text, table, key })
}

impl WithKey {
    pub(super) fn report(&self, file: &Path, name: &str, output: Output) {
        if output.json {
            return output
                .data(&json!({ "file": file, "pipeline": name, "key": self.key }).to_string());
        }
        let key = self.key.join(", ");
        output.tell(&format!(
            "The pipeline {name} in {} now upserts by {key}.\nIf its table exists, give it that key \
             first: `ALTER TABLE {} ADD PRIMARY KEY ({key})`. In Doris, drop the table and run \
             `weir reset {name}` instead.\nThen run `weir run{}`.",
            file.display(),
            self.table,
            argument(file)
        ));
    }
}
