//! Finds the field names of the first JSON records that the sinks would get, so that a probe can
//! compare them with its target's columns.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::IgnoredAny;
use weir_records::Format;
use weir_records::source::Source;
use weir_steps::{Inputs, Steps};

use crate::evaluate::{Record, evaluate};
use crate::sample::{Sample, SampleSize};

/// Reads up to 100 records, and sets their field names as the columns of the JSON `inputs`. Returns
/// the steps' warnings about these records. Invalid records are left for `weir run` to report.
pub(super) async fn add(
    inputs: &mut Inputs,
    source: &mut dyn Source,
    steps: &Steps,
) -> Vec<String> {
    if !has_json(inputs, steps).await {
        return Vec::new();
    }
    let wanted = SampleSize {
        records: 1..=100,
        waits: false,
    };
    let sample = Sample::read(source, &wanted).await.unwrap_or_default();
    let Ok(evaluation) = evaluate(steps, &inputs.source, &sample.decoded()).await else {
        return Vec::new();
    };
    if inputs.window.format == Format::Json {
        inputs.window.columns = keys(evaluation.records.iter().flat_map(|trace| &trace.output));
    }
    if inputs.sinks.format == Format::Json {
        inputs.sinks.columns = keys(evaluation.output());
    }
    evaluation.warnings
}

/// Whether the records are JSON anywhere between source and sinks; a window's rows always are.
/// Other formats need no sample, because a header names their fields.
async fn has_json(inputs: &Inputs, steps: &Steps) -> bool {
    let mut input = inputs.source.clone();
    if steps.window.is_some()
        || [&input, &inputs.sinks]
            .iter()
            .any(|end| end.format == Format::Json)
    {
        return true;
    }
    // The last step is skipped: its output is what the sinks get, which was checked above.
    for step in steps
        .before
        .split_last()
        .map_or(&[][..], |(_, others)| others)
    {
        match step.open(&input).await {
            Ok(open) if open.output().format != Format::Json => input = open.output().clone(),
            _ => return true,
        }
    }
    false
}

/// The sorted names of all top-level fields of the records that are JSON objects.
fn keys<'a>(records: impl Iterator<Item = &'a Record>) -> Vec<String> {
    let objects = records
        .flatten()
        .filter_map(|record| serde_json::from_slice::<BTreeMap<String, IgnoredAny>>(record).ok());
    objects
        .flat_map(BTreeMap::into_keys)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect()
}
