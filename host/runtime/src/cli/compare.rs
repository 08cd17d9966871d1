//! `weir compare PIPELINE` compares each copy with its source table, and records the result.
//!
//! `source` opens the source table, `scan` reads both tables until each row is judged, `catch_up` waits
//! for the pipeline in between, and `report` words the result.

mod catch_up;
mod report;
mod scan;
mod source;

use std::collections::{BTreeMap, BTreeSet};

use clap::Args;
use serde_json::json;
use weir_config::{Config, SinkConfig};
use weir_engine::{Plugin, TableReader};
use weir_ledger::LedgerReader;
use weir_pipeline::Endpoints as _;
use weir_pipeline::schema_history::SchemaHistory;
use weir_pipeline::stop::Stop;
use weir_protocol::{PipelineId, SinkId};
use weir_rows::compare::Plan;
use weir_service::clock;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::supervisor::RunError;

use super::Failure;
use super::ledger::{history, ledger_failure, open_read_only};
use super::load::load;
use super::migration::change_history;
use super::offsets::{KafkaPipeline, source_failure};
use super::output::Output;
use super::pause::PauseArgs;
use super::resync::checks::shared_table;
use super::resync::signal::prefix_and_table;
use crate::error::{Exit, code};
use catch_up::CatchUp;
use report::CopyReport;

#[derive(Debug, Args)]
pub(super) struct CompareArgs {
    /// The source database, as in postgres://reader:PASSWORD@db/shop or mysql://reader@db/shop. The
    /// account needs only SELECT
    #[arg(
        long,
        value_name = "URL",
        env = "WEIR_SOURCE_URL",
        hide_env_values = true
    )]
    source: String,
    /// In a pipeline with `route`, the only table to compare
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The source's table, as in public.orders. Default: the last two parts of the topic's name, or
    /// the name of the routed table
    #[arg(long, value_name = "SCHEMA.TABLE")]
    source_table: Option<String>,
    /// The longest time that a change needs from the source into Kafka
    #[arg(long, value_name = "TIME", default_value = "10s")]
    delay: humantime::Duration,
    #[command(flatten)]
    pub(super) pause: PauseArgs,
}

/// What all comparisons of one command share.
struct Comparer<'a> {
    args: &'a CompareArgs,
    config: &'a Config,
    plugins: &'a BTreeMap<String, Plugin>,
    reader: &'a dyn LedgerReader,
    output: Output,
}

pub(super) async fn compare(args: CompareArgs, output: Output) -> Result<Exit, Failure> {
    let name = &args.pause.pipeline;
    let (config, plugins) = load(&args.pause.config.config, &args.pause.engine).await?;
    let reader = open_read_only(&config.ledger).await?;
    let comparer = Comparer {
        args: &args,
        config: &config,
        plugins: &plugins,
        reader: &*reader,
        output,
    };
    let mut reports = Vec::new();
    let mut failures = Vec::new();
    let end = comparer
        .compare_pipeline(name, &mut reports, &mut failures)
        .await;
    failures.extend(end.err());
    let last_failure = failures.pop_if(|_| reports.is_empty());
    let mut exit = match reports.iter().all(CopyReport::is_equal) {
        true => Exit::Done,
        false => Exit::MayDiffer,
    };
    for failure in &failures {
        // Stdout has room for only one JSON object.
        exit = Output {
            json: false,
            ..output
        }
        .failure(failure);
    }
    last_failure.map_or(Ok(()), Err)?;
    if output.json {
        output.data(&json!({ "copies": reports }).to_string());
    }
    Ok(exit)
}

impl Comparer<'_> {
    /// Compares each copy of a pipeline, and records the results. A copy that cannot be compared adds
    /// to `failures`, and does not keep the others from it.
    async fn compare_pipeline(
        &self,
        id: &PipelineId,
        reports: &mut Vec<CopyReport>,
        failures: &mut Vec<Failure>,
    ) -> Result<(), Failure> {
        let kafka = KafkaPipeline::of(self.config, id)?;
        let endpoints = ConfiguredPipeline::new(id, kafka.pipeline, self.config, self.plugins);
        let steps = &kafka.pipeline.settings.steps;
        if !endpoints.gives_changes() {
            return Err(not_possible(id, "its source has no option `changes`"));
        }
        if !steps.before.is_empty() || steps.window.is_some() {
            return Err(not_possible(
                id,
                "it has steps, which may change or drop rows",
            ));
        }
        let facts = history(self.reader, id).await?;
        if let Some((other, table)) = shared_table(self.reader, self.config, &facts).await? {
            return Err(not_possible(
                id,
                &format!("pipeline {other} also writes to {table}"),
            ));
        }
        let before = SchemaHistory::read(self.reader, id)
            .await
            .map_err(ledger_failure)?;
        let catch_up = CatchUp {
            id,
            kafka: &kafka,
            reader: self.reader,
            delay: *self.args.delay,
            timeout: *self.args.pause.timeout,
        };
        let mut found = Vec::new();
        let mut has_copy = false;
        for (table, source_table) in self.tables(&catch_up, &before).await? {
            let sinks = match table.as_str() {
                "" => kafka.pipeline.sinks.clone(),
                table => kafka.pipeline.sinks_of_table(table).collect(),
            };
            for sink in &sinks {
                match self
                    .compare_copy(&endpoints, sink, &source_table, &catch_up)
                    .await
                {
                    Ok(None) => continue,
                    Ok(Some(report)) => {
                        if !self.output.json {
                            self.output.data(&report.to_string());
                        }
                        found.extend(report.comparison().map(|it| (table.clone(), it)));
                        reports.push(report);
                    }
                    Err(failure) => failures.push(failure),
                }
                has_copy = true;
            }
        }
        if !has_copy {
            return Err(not_possible(
                id,
                "no sink keeps a copy that it can read back",
            ));
        }
        if found.is_empty() {
            return Ok(());
        }
        let mut pause = self.args.pause.clone();
        pause.pipeline = id.clone();
        let record = |history: &mut SchemaHistory| {
            for (table, comparison) in found {
                let before = before.of_table(&table).cloned().unwrap_or_default();
                history
                    .of_table_mut(&table)
                    .record_comparison(&before, comparison);
            }
            Ok(())
        };
        change_history(&pause, &self.config.ledger, record)
            .await
            .map(drop)
    }

    /// Returns each routed table, or the empty name, with the name of its source table.
    async fn tables(
        &self,
        catch_up: &CatchUp<'_>,
        history: &SchemaHistory,
    ) -> Result<Vec<(String, String)>, Failure> {
        let CompareArgs {
            table,
            source_table,
            ..
        } = self.args;
        let id = catch_up.id;
        if catch_up.kafka.pipeline.settings.route.is_some() {
            let names = history.all_tables().map(|(name, _)| name);
            let names =
                names.filter(|name| !name.is_empty() && table.as_ref().is_none_or(|it| it == name));
            let source = source_table.as_deref().filter(|_| table.is_some());
            return Ok(names
                .map(|name| (name.to_owned(), source.unwrap_or(name).to_owned()))
                .collect());
        }
        if table.is_some() {
            return Err(not_possible(id, "it has no `route`; remove `--table`"));
        }
        let topics = BTreeSet::from_iter(
            catch_up
                .partitions()
                .await?
                .0
                .into_iter()
                .map(|it| it.topic),
        );
        let of_topic = topics
            .first()
            .and_then(|topic| Some(prefix_and_table(topic)?.1));
        match source_table.as_deref().or(of_topic) {
            _ if topics.len() > 1 => {
                Err(not_possible(id, "it merges several topics into one table"))
            }
            Some(name) => Ok(vec![(String::new(), name.to_owned())]),
            None => Err(not_possible(
                id,
                "its topic does not show the source's table; name that table with `--source-table \
                 SCHEMA.TABLE`",
            )),
        }
    }

    /// Returns `None` for a sink that keeps no copy, or cannot read it back.
    async fn compare_copy(
        &self,
        endpoints: &ConfiguredPipeline,
        (sink, config): (&SinkId, &SinkConfig),
        source_table: &str,
        catch_up: &CatchUp<'_>,
    ) -> Result<Option<CopyReport>, Failure> {
        let id = &endpoints.id;
        let began_at = clock::now_ms();
        let copy = open_reader(endpoints, sink, config).await?;
        let Some(copy) = copy.filter(|reader| reader.keeps_copy) else {
            return Ok(None);
        };
        let source = source::open(self.args, id, source_table).await?;
        if source.table.columns.is_empty() {
            let why = format!(
                "the account sees no table {} at the source; grant it SELECT, or correct `--source` \
                 or `--source-table`",
                source.table.name
            );
            return Err(not_possible(id, &why));
        }
        if copy.table.columns.is_empty() {
            return Err(not_possible(
                id,
                &format!("the table of sink {sink} does not exist"),
            ));
        }
        let plan = Plan::new(&source.table, &copy.table, &config.config_json);
        let plan = plan.map_err(|why| not_possible(id, &why))?;
        let names = [source.table.name.clone(), copy.table.name.clone()];
        let found = scan::compare(&plan, (source, copy), sink, catch_up, self.output).await?;
        Ok(Some(CopyReport::new(
            (id, sink),
            names,
            began_at,
            plan,
            found,
        )))
    }
}

async fn open_reader(
    endpoints: &ConfiguredPipeline,
    id: &SinkId,
    config: &SinkConfig,
) -> Result<Option<TableReader>, Failure> {
    let steps = &endpoints.config.settings.steps;
    let inputs = steps
        .inputs(&endpoints.input())
        .await
        .map_err(source_failure)?;
    let Some(sink) = endpoints.sink(id.clone(), config, &inputs) else {
        return Ok(None);
    };
    sink.open_reader()
        .await
        .map_err(|error| plugin_failure(id, error))
}

fn plugin_failure(sink: &SinkId, error: weir_records::PluginError) -> Failure {
    RunError::from(Stop::from_plugin(sink, error)).into()
}

fn not_possible(id: &PipelineId, why: &str) -> Failure {
    Failure::Coded {
        code: code::COMPARE_NOT_POSSIBLE,
        message: format!("pipeline {id} cannot be compared with its source: {why}"),
        exit: Exit::NotPossible,
    }
}
