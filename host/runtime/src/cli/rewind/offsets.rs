//! `weir rewind --to-time` and `--to-offset` move a Kafka source to other offsets, backwards or
//! forwards.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;
use weir_config::list;
use weir_ledger::Ledger;
use weir_pipeline::lease::Lease;
use weir_pipeline::rewind::set_positions;
use weir_protocol::decide::{CannotRewind, seek};
use weir_protocol::{Epoch, PipelineFacts, PipelineId, PipelineState, Positions, Seek, SplitId};
use weir_records::Guarantee;
use weir_service::endpoints::Plugins;
use weir_service::units::counted;
use weir_sources::kafka::{OffsetChoice, OffsetChoices, PartitionSeek, SeekPlan, parse_time};
use weir_steps::position::{after_skip, all_of_source, is_behind_steps};

use super::{cannot, not_done, not_possible, refuse_old_rows, reposition};
use crate::cli::Failure;
use crate::cli::access::PipelineAccess;
use crate::cli::args::RewindArgs;
use crate::cli::confirm::confirm;
use crate::cli::load::load;
use crate::cli::offsets::KafkaPipeline;
use crate::cli::output::{Output, table};

/// One value of `--to-offset`.
#[derive(Clone, Debug)]
pub(in crate::cli) struct OffsetArg {
    /// The topic and the partition's number. `None` stands for all partitions.
    partition: Option<(String, i32)>,
    choice: OffsetChoice,
}

impl OffsetArg {
    pub(in crate::cli) fn parse(text: &str) -> Result<Self, &'static str> {
        let word = |text: &str| match text {
            "earliest" => Some(OffsetChoice::Earliest),
            "latest" => Some(OffsetChoice::Latest),
            _ => None,
        };
        let of_partition = || {
            let (partition, offset) = text.split_once('=')?;
            let (topic, index) = partition.split_once('/')?;
            let number = offset.parse().ok().map(OffsetChoice::Offset);
            Some(Self {
                partition: Some((topic.to_owned(), index.parse().ok()?)),
                choice: number.or(word(offset))?,
            })
        };
        let of_all = word(text).map(|choice| Self {
            partition: None,
            choice,
        });
        of_all
            .or_else(of_partition)
            .ok_or("write TOPIC/PARTITION=OFFSET, such as orders/0=1200, or `earliest` or `latest`")
    }
}

/// Parses the value of `--to-time` into milliseconds since 1970.
pub(in crate::cli) fn time(text: &str) -> Result<i64, &'static str> {
    parse_time(text).ok_or("write a time in UTC, such as 2026-03-01T08:00:00Z")
}

pub(super) async fn rewind(
    args: &RewindArgs,
    access: &PipelineAccess,
    output: Output,
) -> Result<(), Failure> {
    let id = &args.pipeline;
    let (config, plugins) = load(&args.config.config, &args.engine).await?;
    let kafka = KafkaPipeline::of(&config, id)?;
    let (epoch, partitions) = reposition(access, id, async |ledger, lease, facts| {
        move_partitions(args, (&kafka, &plugins), &facts, ledger, lease).await
    })
    .await?;
    if output.json {
        let as_json = |one: &PartitionSeek| json!({ "topic": one.topic, "partition": one.index, "from": one.from, "to": one.to });
        let partitions = Vec::from_iter(partitions.iter().map(as_json));
        let data = json!({ "pipeline": id, "epoch": epoch, "partitions": partitions });
        output.value(&data);
    } else if partitions.is_empty() {
        output.tell(&format!(
            "{id}: the pipeline is already at those offsets, so nothing has changed"
        ));
    } else {
        output.data(&offset_table(&partitions));
        output.tell(&format!(
            "{id}: the ledger records these offsets as epoch {epoch}; the pipeline continues there \
             {}",
            access.next_start(id)
        ));
    }
    Ok(())
}

/// Finds the new offsets, asks for confirmation, and writes them to the ledger. Returns the newest
/// epoch, and the partitions that have moved.
async fn move_partitions(
    args: &RewindArgs,
    (kafka, plugins): (&KafkaPipeline<'_>, &Plugins),
    facts: &PipelineFacts,
    ledger: &Arc<dyn Ledger>,
    lease: &Lease,
) -> Result<(Epoch, Vec<PartitionSeek>), Failure> {
    let id = &args.pipeline;
    if kafka.pipeline.settings.steps.window.is_some() {
        return Err(cannot(facts, &CannotRewind::HasWindow));
    }
    // Any other refusal also comes before the question.
    seek(facts, &Positions::new(), &BTreeMap::new()).map_err(|why| cannot(facts, &why))?;
    let state = PipelineState::from_facts(facts)?;
    let decided = state.positions();
    let scan_state = ledger.scan_state(id).await?;
    let stored = (&all_of_source(decided), scan_state.as_deref());
    let choices = choices(args);
    let plan = kafka
        .source
        .plan_seek(kafka.folder, stored, &choices)
        .await?;
    if plan.partitions.is_empty() {
        return Ok((facts.head.epoch, plan.partitions));
    }
    if plan.partitions.iter().any(|one| one.numbers.goes_back()) {
        refuse_new_ids(id, kafka, plugins, decided)?;
    }
    for one in plan.partitions.iter().filter(|one| one.may_lack_records) {
        tracing::warn!(
            "Kafka has deleted the records before offset {} of topic {}, partition {}, and some \
             of them may be from that time on",
            one.to,
            one.topic,
            one.index
        );
    }
    let (positions, seeks) = new_positions(decided, &plan);
    let planned = seek(facts, &positions, &seeks).map_err(|why| cannot(facts, &why))?;
    refuse_old_rows(args, ledger, &planned).await?;
    confirm(&consequences(id, kafka, &plan.partitions), args.yes)?;
    let epoch = set_positions(ledger, lease, facts, &positions, &seeks).await;
    Ok((epoch.map_err(|why| not_done(facts, why))?, plan.partitions))
}

/// The positions that a decision must list for `plan`, and how far each split moves.
pub(in crate::cli) fn new_positions(
    decided: &Positions,
    plan: &SeekPlan,
) -> (Positions, BTreeMap<SplitId, Seek>) {
    let mut positions = plan.beginnings.clone();
    let mut seeks = BTreeMap::new();
    for one in &plan.partitions {
        let position = after_skip(
            decided.get(&one.split),
            one.position.clone(),
            one.numbers.to,
        );
        positions.insert(one.split.clone(), position);
        seeks.insert(one.split.clone(), one.numbers);
    }
    (positions, seeks)
}

fn choices(args: &RewindArgs) -> OffsetChoices {
    let mut choices = OffsetChoices {
        others: args.to_time.map(OffsetChoice::Time),
        ..OffsetChoices::default()
    };
    for OffsetArg { partition, choice } in &args.to_offset {
        match partition {
            Some(partition) => drop(choices.named.insert(partition.clone(), *choice)),
            None => choices.others = Some(*choice),
        }
    }
    choices
}

/// Fails if an idempotent sink would get the records under other ids than the first time. Steps
/// number their output, and the ledger knows those numbers only for the ends of epochs.
fn refuse_new_ids(
    id: &PipelineId,
    kafka: &KafkaPipeline<'_>,
    plugins: &Plugins,
    decided: &Positions,
) -> Result<(), Failure> {
    let has_steps =
        !kafka.pipeline.settings.steps.before.is_empty() || decided.values().any(is_behind_steps);
    for (name, sink) in &kafka.pipeline.sinks {
        let plugin = plugins.get(&sink.plugin);
        if has_steps && plugin.is_some_and(|it| it.description().guarantee == Guarantee::Idempotent)
        {
            return Err(not_possible(format!(
                "pipeline {id} cannot be rewound: sink {name} stores records under their ids, and \
                 behind steps Weir knows those ids only at the end of an epoch. Rewind to an \
                 epoch with `--to` instead"
            )));
        }
    }
    Ok(())
}

/// The text of the confirmation prompt. Offsets have gaps, so the counts are upper limits.
fn consequences(id: &PipelineId, kafka: &KafkaPipeline<'_>, moved: &[PartitionSeek]) -> String {
    let mut text = format!(
        "Pipeline {id} will continue at these offsets:\n{}",
        offset_table(moved)
    );
    let sinks = list(kafka.pipeline.sinks.keys().map(|sink| sink.as_str()));
    let repeated: u64 = moved.iter().map(repeated).sum();
    if repeated > 0 {
        text += &format!(
            "\nWeir reads up to {} again, and writes them to {sinks} a second time. To avoid \
             duplicates, delete these records from the targets first.",
            counted(repeated, "record")
        );
    }
    let skipped: u64 = moved.iter().map(skipped).sum();
    if skipped > 0 {
        text += &format!(
            "\nWeir skips up to {}, which will never reach {sinks}.",
            counted(skipped, "record")
        );
    }
    text
}

fn repeated(one: &PartitionSeek) -> u64 {
    u64::try_from(one.from - one.to).unwrap_or(0)
}

fn skipped(one: &PartitionSeek) -> u64 {
    u64::try_from(one.to - one.from).unwrap_or(0)
}

fn offset_table(moved: &[PartitionSeek]) -> String {
    let row = |one: &PartitionSeek| {
        vec![
            one.topic.clone(),
            one.index.to_string(),
            one.from.to_string(),
            one.to.to_string(),
            repeated(one).to_string(),
            skipped(one).to_string(),
        ]
    };
    table(
        &["TOPIC", "PARTITION", "FROM", "TO", "READ AGAIN", "SKIPPED"],
        &Vec::from_iter(moved.iter().map(row)),
    )
}
