//! `weir check` validates a configuration and its plugins. With `--connect`, it also contacts the
//! targets and the ledger.

use serde_json::{Value, json};
use weir_config::Config;
use weir_records::{Guarantee, Profile};
use weir_service::connect::{Findings, configs, connect, stay_offline};
use weir_service::endpoints::{ConfiguredPipeline, Plugins};
use weir_service::units::time;

use super::Failure;
use super::args::CheckArgs;
use super::columns::guess_columns;
use super::load::load_with;
use super::output::{Output, table};
use super::topics::Discovery;
use crate::error::Exit;

/// Reports all errors, and lists the sinks of a valid configuration.
pub(super) async fn check(args: CheckArgs, output: Output) -> Result<Exit, Failure> {
    let discovery = if args.connect || args.columns {
        Discovery::Brokers
    } else {
        Discovery::Sample
    };
    let (config, plugins) = load_with(args.config.path(), &args.engine, discovery).await?;
    if args.columns {
        return Ok(guess_columns(&config, args.all, output).await);
    }
    let mut found = if args.connect {
        connect(&config, &plugins, args.ddl).await
    } else {
        stay_offline(&config, &plugins).await
    };
    let without_topic = config
        .patterns
        .iter()
        .filter(|(_, it)| args.connect && it.copies.is_empty());
    found.notes.extend(without_topic.map(|(id, _)| {
        format!("pipeline {id}: no topic matches its pattern yet, so its targets were not checked")
    }));
    for (id, pipeline) in &config.pipelines {
        // If connecting has found a problem, checking the sinks' configs would report it again.
        let has_problem = found
            .problems
            .iter()
            .any(|problem| problem.pipeline.as_ref() == Some(id));
        let is_reported = args.connect && has_problem;
        if !is_reported {
            found.problems.extend(
                configs::mistakes(&ConfiguredPipeline::new(id, pipeline, &config, &plugins)).await,
            );
        }
    }
    let exit = if found.problems.is_empty() {
        Exit::Done
    } else {
        Exit::NotPossible
    };
    if output.json {
        output.value(&as_json(&config, &plugins, &found, args.connect));
        return Ok(exit);
    }
    output.data(&if args.ddl {
        script(&found)
    } else {
        sink_table(&config, &plugins, &found, args.connect)
    });
    for note in &found.notes {
        output.tell(&format!("note: {note}"));
    }
    for problem in &found.problems {
        let about = problem
            .pipeline
            .as_ref()
            .map(|id| format!("pipeline {id}: "))
            .unwrap_or_default();
        output.tell(&format!(
            "error[{}]: {about}{}",
            problem.code, problem.message
        ));
    }
    if found.problems.is_empty() {
        let pipelines = config.pipelines.len();
        let pipelines = if pipelines == 1 {
            "1 pipeline".to_owned()
        } else {
            format!("{pipelines} pipelines")
        };
        output.tell(&match args.connect {
            true => "every checked target accepts its sink's configuration, and the pipelines can \
                     commit or abort all their pending transactions"
                .to_owned(),
            false => format!("{}: no errors in {pipelines}", config.file.display()),
        });
    }
    Ok(exit)
}

/// A table with one row for each sink. If the check has `connected`, it also shows the targets.
fn sink_table(config: &Config, plugins: &Plugins, found: &Findings, connected: bool) -> String {
    let mut rows = Vec::new();
    for (id, pipeline) in &config.pipelines {
        for (sink, sink_config) in pipeline.all_sinks() {
            let plugin = plugins.get(&sink_config.plugin);
            let version = plugin
                .map(|plugin| plugin.description().version.clone())
                .unwrap_or_default();
            let class = plugin
                .map(|plugin| class(plugin.description().guarantee))
                .unwrap_or_default();
            let mut row = vec![
                id.to_string(),
                pipeline.source.name().to_owned(),
                sink.to_string(),
                format!("{} {version}", sink_config.plugin),
                class.to_owned(),
            ];
            if connected {
                row.extend(target(
                    found.profiles.get(&(id.clone(), sink.clone())),
                    plugin.is_some_and(|plugin| plugin.is_deferred()),
                ));
            }
            rows.push(row);
        }
    }
    let mut columns = vec!["PIPELINE", "SOURCE", "SINK", "PLUGIN", "CLASS"];
    if connected {
        columns.extend(["KEEPS", "TARGET"]);
    }
    table(&columns, &rows)
}

/// The output of `--ddl`: the statements that each sink would run, below an SQL comment that names
/// the sink.
fn script(found: &Findings) -> String {
    let sections = found
        .statements
        .iter()
        .map(
            |((pipeline, sink), statements)| match statements.join(";\n") {
                none if none.is_empty() => format!(
                    "-- pipeline {pipeline}, sink {sink}: the unread records need no statements"
                ),
                all => format!("-- pipeline {pipeline}, sink {sink}\n{all};"),
            },
        );
    sections.collect::<Vec<_>>().join("\n")
}

/// A sink's cells in the columns KEEPS and TARGET. KEEPS is how long the target keeps a prepared
/// transaction or, for a deferred sink, an idempotency key.
fn target(profile: Option<&Profile>, is_deferred: bool) -> [String; 2] {
    let Some(profile) = profile else {
        return ["-".to_owned(), "did not respond".to_owned()];
    };
    let (keeps, otherwise) = if is_deferred {
        (profile.labels_kept, "not stated")
    } else {
        (profile.prepared_lifetime, "no limit")
    };
    [
        keeps.map_or_else(|| otherwise.to_owned(), time),
        profile.shown_as.as_ref().unwrap_or(&profile.target).clone(),
    ]
}

fn as_json(config: &Config, plugins: &Plugins, found: &Findings, connected: bool) -> Value {
    let mut pipelines = serde_json::Map::new();
    for (id, pipeline) in &config.pipelines {
        let mut sinks = serde_json::Map::new();
        for (sink, sink_config) in pipeline.all_sinks() {
            let description = plugins
                .get(&sink_config.plugin)
                .map(|plugin| plugin.description());
            let mut shown = json!({
                "plugin": sink_config.plugin,
                "version": description.map(|d| &d.version),
                "class": description.map(|d| class(d.guarantee)),
            });
            if connected && let Some(shown) = shown.as_object_mut() {
                shown.insert(
                    "profile".to_owned(),
                    json!(found.profiles.get(&(id.clone(), sink.clone()))),
                );
                let statements = found
                    .statements
                    .get(&(id.clone(), sink.clone()))
                    .filter(|all| !all.is_empty());
                shown.extend(statements.map(|all| ("statements".to_owned(), json!(all))));
            }
            sinks.insert(sink.to_string(), shown);
        }
        pipelines.insert(
            id.to_string(),
            json!({
                "source": pipeline.source.name(),
                "lanes": pipeline.settings.lanes,
                "delivery": pipeline.settings.delivery,
                "sinks": sinks,
            }),
        );
    }
    let mut data = json!({
        "file": config.file,
        "ledger": config.ledger.to_string(),
        "plugins": config.plugins,
        "pipelines": pipelines,
        "errors": found.problems,
    });
    if connected && let Some(data) = data.as_object_mut() {
        data.insert("notes".to_owned(), json!(found.notes));
    }
    data
}

/// The class that users see for a plugin's best guarantee.
pub(super) fn class(guarantee: Guarantee) -> &'static str {
    match guarantee {
        Guarantee::ExactlyOnce => "transactional",
        Guarantee::Idempotent => "idempotent",
        Guarantee::AtLeastOnce => "at-least-once",
        Guarantee::Deferred => "deferred",
    }
}
