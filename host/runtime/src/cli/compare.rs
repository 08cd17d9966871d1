//! `weir compare PIPELINE` compares each copy with its source table, and records the result.
//!
//! `source` opens the source table, `scan` reads both tables until each row is judged, `catch_up` waits
//! for the pipeline in between, `fix` corrects the rows that differ, and `report` words the result.

mod catch_up;
mod fix;
mod report;
mod scan;
pub(super) mod source;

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
use weir_rows::compare::{Events, Plan};
use weir_service::clock;
use weir_service::endpoints::ConfiguredPipeline;
use weir_service::supervisor::RunError;
use weir_sources::kafka::NewestEvents;

use super::Failure;
use super::ledger::{history, open_read_only};
use super::load::load;
use super::migration::change_history;
use super::offsets::KafkaPipeline;
use super::output::Output;
use super::pause::PauseArgs;
use super::resync::checks::shared_table;
use super::resync::signal::prefix_and_table;
use crate::error::{Exit, code};
use catch_up::CatchUp;
use fix::Fixer;
use report::CopyReport;
use scan::TablePair;
use source::SourceName;

#[derive(Debug, Args)]
pub(super) struct CompareArgs {
    /// The source database, as in postgres://reader:PASSWORD@db/shop or mysql://reader@db/shop. The
    /// account needs only SELECT. Default: the URL that `weir init` has stored
    #[arg(
        long,
        value_name = "URL",
        env = "WEIR_SOURCE_URL",
        hide_env_values = true
    )]
    source: Option<String>,
    /// Write the missing and the different rows to the copy, delete its surplus rows, and compare again
    #[arg(long)]
    fix: bool,
    /// With --fix: delete up to this many rows of a copy without asking
    #[arg(long, value_name = "ROWS", default_value_t = 0, requires = "fix")]
    max_deletes: usize,
    /// With --fix, for events without a schema: confirm that they have each column of the copy
    #[arg(long, requires = "fix")]
    all_columns: bool,
    /// In a pipeline with `route`, the only table to compare
    #[arg(long, value_name = "NAME")]
    table: Option<String>,
    /// The source's table, as in public.orders. Default: the table that the events name
    #[arg(long, value_name = "SCHEMA.TABLE")]
    source_table: Option<String>,
    /// How long to wait for a change on its way into Kafka, if no later event shows that it has arrived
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
    /// The URL of the source database.
    url: &'a str,
    output: Output,
}

/// A table of which a pipeline keeps copies.
struct CopiedTable {
    /// The table's name in a pipeline with `route`, or else empty.
    routed_name: String,
    source: SourceName,
    /// Whether further source tables may fill the copies, such as the shards of one table.
    may_have_other_sources: bool,
}

pub(super) async fn compare(args: CompareArgs, output: Output) -> Result<Exit, Failure> {
    let name = &args.pause.pipeline;
    let (config, plugins) = load(&args.pause.config.config, &args.pause.engine).await?;
    let reader = open_read_only(&config.ledger).await?;
    let url = source::url(&args, &config)?;
    let comparer = Comparer {
        args: &args,
        config: &config,
        plugins: &plugins,
        reader: &*reader,
        url: &url,
        output,
    };
    let mut reports = Vec::new();
    let mut failures = Vec::new();
    let end = tokio::select! {
        end = Box::pin(comparer.compare_pipeline(name, &mut reports, &mut failures)) => end,
        failure = fix::interruption(name), if args.fix => return Err(failure),
    };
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
        output.value(&json!({ "copies": reports }));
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
        if self.args.fix {
            fix::discard_leftovers(self, id).await?;
        }
        let before = SchemaHistory::read(self.reader, id).await?;
        let catch_up = CatchUp {
            id,
            kafka: &kafka,
            reader: self.reader,
            delay: *self.args.delay,
            timeout: *self.args.pause.timeout,
        };
        let newest = catch_up.newest_events().await?;
        let mut found = Vec::new();
        let mut has_copy = false;
        for table in self.tables(&catch_up, &before, &newest).await? {
            let sinks = match table.routed_name.as_str() {
                "" => kafka.pipeline.sinks.clone(),
                table => kafka.pipeline.sinks_of_table(table).collect(),
            };
            for sink in &sinks {
                match self
                    .compare_copy(&endpoints, sink, (&table, &before), &catch_up)
                    .await
                {
                    Ok(None) => continue,
                    Ok(Some(report)) => {
                        if !self.output.json {
                            self.output.data(&report.to_string());
                        }
                        found.extend(
                            report
                                .comparison()
                                .map(|it| (table.routed_name.clone(), it)),
                        );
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

    /// Finds the source of each routed table, or of the pipeline's only table.
    async fn tables(
        &self,
        catch_up: &CatchUp<'_>,
        history: &SchemaHistory,
        newest: &NewestEvents,
    ) -> Result<Vec<CopiedTable>, Failure> {
        let CompareArgs {
            table,
            source_table,
            ..
        } = self.args;
        let CatchUp { id, kafka, .. } = catch_up;
        if kafka.pipeline.settings.route.is_some() {
            let mut names = BTreeSet::from_iter(history.all_tables().map(|(name, _)| name));
            names.retain(|name| !name.is_empty() && table.as_ref().is_none_or(|it| it == name));
            let given = source_table.as_deref().filter(|_| table.is_some());
            let of_name = |name: &str| {
                let named = Vec::from_iter(newest.tables.iter().filter(|it| it.name == name));
                CopiedTable {
                    routed_name: name.to_owned(),
                    source: SourceName::choose(given, &named, name),
                    may_have_other_sources: named.len() > 1 || kafka.source.merges_tables(),
                }
            };
            return Ok(names.into_iter().map(of_name).collect());
        }
        if table.is_some() {
            return Err(not_possible(id, "it has no `route`; remove `--table`"));
        }
        let (partitions, _) = catch_up.partitions().await?;
        let topics = BTreeSet::from_iter(partitions.into_iter().map(|it| it.topic));
        let named = Vec::from_iter(&newest.tables);
        if topics.len() > 1 || named.len() > 1 {
            return Err(not_possible(id, "it merges several source tables into one"));
        }
        let of_topic = topics
            .first()
            .and_then(|topic| Some(prefix_and_table(topic)?.1));
        if source_table.is_none() && named.is_empty() && of_topic.is_none() {
            let why = "neither its events nor its topic show the source's table; name that table with \
                       `--source-table SCHEMA.TABLE`";
            return Err(not_possible(id, why));
        }
        Ok(vec![CopiedTable {
            routed_name: String::new(),
            source: SourceName::choose(
                source_table.as_deref(),
                &named,
                of_topic.unwrap_or_default(),
            ),
            may_have_other_sources: named.iter().any(|it| it.is_rerouted)
                || kafka.source.merges_tables(),
        }])
    }

    /// Returns `None` for a sink that keeps no copy, or cannot read it back.
    async fn compare_copy(
        &self,
        endpoints: &ConfiguredPipeline,
        (sink, config): (&SinkId, &SinkConfig),
        (table, history): (&CopiedTable, &SchemaHistory),
        catch_up: &CatchUp<'_>,
    ) -> Result<Option<CopyReport>, Failure> {
        let id = &endpoints.id;
        let copy = open_reader(endpoints, sink, config).await?;
        let Some(copy) = copy.filter(|reader| reader.keeps_copy) else {
            return Ok(None);
        };
        let opened_at = clock::now_ms();
        let source = source::open(self.url, &self.args.pause.engine, id, &table.source).await?;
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
        let names = source.table.columns.iter().map(|it| it.name.clone());
        let events = Events {
            fields: history
                .of_table(&table.routed_name)
                .and_then(|it| it.event_fields(sink)),
            omitted: names
                .filter(|name| catch_up.kafka.source.omits(name))
                .collect(),
            has_hex: catch_up.kafka.source.has_hex_bytes(),
        };
        let plan = Plan::new(&source.table, &copy.table, &config.config_json, &events);
        let plan = plan.map_err(|why| not_possible(id, &why))?;
        let names = [source.table.name.clone(), copy.table.name.clone()];
        let mut fixer = None;
        if self.args.fix {
            fixer = Some(Fixer::new(
                self,
                catch_up.kafka,
                (table, sink),
                (&source, &events),
            )?);
        }
        let mut tables = TablePair::new(&plan, (source, copy), opened_at, catch_up, self.output);
        let mut found = tables.compare(fixer.as_mut()).await?;
        let fixed = fixer.map(|it| it.fixed);
        if fixed.is_some() && found.differences.rows() > 0 {
            found = tables.compare(None).await?;
        }
        tables.close(sink).await?;
        Ok(Some(CopyReport::new((id, sink), names, plan, found, fixed)))
    }
}

async fn open_reader(
    endpoints: &ConfiguredPipeline,
    id: &SinkId,
    config: &SinkConfig,
) -> Result<Option<TableReader>, Failure> {
    let steps = &endpoints.config.settings.steps;
    let inputs = steps.inputs(&endpoints.input()).await?;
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
    Failure::not_possible(
        code::COMPARE_NOT_POSSIBLE,
        format!("pipeline {id} cannot be compared with its source: {why}"),
    )
}
