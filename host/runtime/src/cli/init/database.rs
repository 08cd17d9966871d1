//! The parts of a pipeline that copies all tables behind a Debezium connector, for `weir init --from
//! 'kafka://HOST:PORT/PREFIX.*'`.

use std::collections::BTreeSet;
use std::io::{self, Write as _};
use std::path::Path;

use serde_json::{Map, Value, json};
use weir_records::source::SourceError;
use weir_sources::{DELETED, SourceConfig};

use super::inference::{no_table, parse};
use super::questions::has_terminal;
use super::target::{KEY, UrlHint, unusable};
use super::yaml::YamlEntry;
use crate::cli::Failure;
use crate::cli::compare::source::plugin_for;

/// The field that gets each change's version.
const VERSION: &str = "__version";

/// The pipeline's key `each` for the topics that `url` describes, and its key `source`.
pub(super) async fn source(url: &str, folder: &Path) -> Result<[YamlEntry; 2], SourceError> {
    let mut keys = weir_config::short_source::parse(url)
        .and_then(|source| source.get("kafka")?.as_object().cloned())
        .ok_or_else(|| no_table("write the topics as kafka://HOST:PORT/PREFIX.*"))?;
    let topics = keys.shift_remove("topics").unwrap_or_default();
    let pattern = topics.get(0).and_then(Value::as_str).unwrap_or_default();
    let Some(prefix) = pattern.strip_suffix(".*").filter(|it| !it.contains('*')) else {
        return Err(no_table(
            "write `*` as the last part of the topics' names, as in shop.*",
        ));
    };
    keys.entry("format").or_insert("connect-json".into());
    keys.entry("changes").or_insert("debezium".into());
    keys.insert("metadata".to_owned(), json!({ "version": VERSION }));
    let SourceConfig::Kafka(source) = parse(json!({ "kafka": keys }))? else {
        return Err(no_table("the source is no Kafka source"));
    };
    let (topics, _) = source.list_topics(folder).await?;
    let pattern = pattern_of_tables(prefix, &topics).map_err(no_table)?;
    let keys = keys
        .into_iter()
        .map(|(key, value)| YamlEntry::new(&key, value));
    Ok([
        YamlEntry::new("each", pattern)
            .with_note("each matching topic gets its own table, also if it appears later"),
        YamlEntry::block("source", vec![YamlEntry::block("kafka", keys.collect())]),
    ])
}

/// The URL of the source database, from the flag or from the terminal. The user may leave it out.
pub(super) fn source_url(given: Option<&str>) -> Result<Option<String>, Failure> {
    let ask = || {
        let prompt = "`weir compare` proves a copy equal to its source. Type the source's URL with a \
                      read-only account,\nsuch as mysql://reader:PASSWORD@db/shop, or nothing to skip: ";
        write!(io::stderr(), "{prompt}").ok()?;
        io::stdin().lines().next()?.ok()
    };
    let url = given
        .map(str::to_owned)
        .or_else(|| has_terminal().then(ask)?);
    match url.as_deref().map(str::trim) {
        None | Some("") => Ok(None),
        Some(url) if plugin_for(url).is_some() => Ok(Some(url.to_owned())),
        Some(_) => Err(unusable(
            "the source's URL must begin with postgres:// or mysql://",
        )),
    }
}

/// The pattern in which `*` is a table's name. Debezium names its topics `PREFIX.SCHEMA.TABLE`, and
/// `prefix` may or may not include the schema.
fn pattern_of_tables(prefix: &str, topics: &[String]) -> Result<String, String> {
    let below = topics
        .iter()
        .filter(|it| it.starts_with(&format!("{prefix}.")));
    let mut schemas =
        BTreeSet::from_iter(below.filter_map(|topic| Some(topic.rsplit_once('.')?.0)));
    // Beside the schemas, a connector has topics such as `PREFIX.transaction`.
    if schemas.len() > 1 {
        schemas.remove(prefix);
    }
    match *Vec::from_iter(schemas) {
        [schema] => Ok(format!("{schema}.*")),
        [] => Err(format!(
            "no topic begins with `{prefix}.`; check the connector's `topic.prefix`, and wait until \
             it has written a row"
        )),
        ref several => Err(format!(
            "the topics belong to several schemas; run `weir init` once for each of {}.*",
            several.join(".*, ")
        )),
    }
}

/// The keys with which a sink keeps a copy, or `None` if it cannot. The primary key comes from the
/// events.
pub(super) fn sink_keys(hint: &UrlHint, schema: &Value) -> Option<Map<String, Value>> {
    let mut keys = hint.upsert.clone()?;
    keys.retain(|_, value| value != KEY);
    let for_copies = [
        ("deleted", json!(DELETED)),
        ("version", json!(VERSION)),
        ("add_columns", json!(true)),
        ("widen", json!(true)),
    ];
    for (key, value) in for_copies {
        if schema.pointer(&format!("/properties/{key}")).is_some() {
            keys.insert(key.to_owned(), value);
        }
    }
    Some(keys)
}
