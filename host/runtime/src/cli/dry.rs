//! `weir run --dry` shows what the first records become. It opens no ledger and no sink.

use std::path::Path;

use serde_json::{Map, Value, json};
use weir_config::PipelineConfig;
use weir_protocol::PipelineId;
use weir_records::secrets::hide;
use weir_records::source::SourceError;
use weir_service::evaluate::{Trace, evaluate, text};
use weir_service::sample::{self, Sample, SampleSize};
use weir_service::units::counted;

use super::Failure;
use super::args::RunArgs;
use super::load::{load_with, selected};
use super::output::{Output, labelled};
use super::topics::Discovery;
use crate::error::Exit;

/// How many records of each source are shown.
const RECORDS: usize = 10;
const LABEL_WIDTH: usize = 8;

pub(super) async fn dry_run(args: RunArgs, output: Output) -> Result<Exit, Failure> {
    let (config, _) = load_with(args.config.path(), &args.engine, Discovery::Brokers).await?;
    let mut exit = Exit::Done;
    let mut pipelines = Map::new();
    for (id, pipeline) in selected(&config, &args.pipeline)? {
        let preview = DryRunPreview::of(pipeline, &config.folder).await;
        if preview.is_err() {
            exit = Exit::PipelineStopped;
        }
        match preview {
            _ if output.json => {
                let data = preview.map_or_else(
                    |error| json!({ "code": error.code, "message": hide(&error.message) }),
                    |preview| preview.json(),
                );
                pipelines.insert(id.to_string(), data);
            }
            Ok(preview) => output.records(&preview.text(id)),
            Err(error) => output.tell(&format!("error[{}]: pipeline {id}: {error}", error.code)),
        }
    }
    if output.json {
        output.records(&json!({ "pipelines": pipelines }).to_string());
    } else {
        output.tell("dry run: nothing was written");
    }
    Ok(exit)
}

/// What a pipeline's steps make of the first records of its source.
#[derive(Default)]
struct DryRunPreview {
    /// One trace for each source record, in order, including records that cannot be decoded.
    records: Vec<Trace>,
    /// One trace for each row of the window, if the pipeline has a window.
    rows: Option<Vec<Trace>>,
}

impl DryRunPreview {
    async fn of(pipeline: &PipelineConfig, folder: &Path) -> Result<Self, SourceError> {
        let mut source = pipeline
            .source
            .kind()
            .open(folder, 1, &Default::default())?;
        let Some(input) = sample::prepare(source.as_mut()).await? else {
            return Ok(Self::default());
        };
        let sample = Sample::read(
            source.as_mut(),
            &SampleSize {
                records: RECORDS..=RECORDS,
                waits: true,
            },
        )
        .await?;
        let evaluation = evaluate(&pipeline.settings.steps, &input, &sample.decoded()).await?;
        let mut decoded = evaluation.records.into_iter();
        let records = sample.0.into_iter().filter_map(|record| match record {
            Ok(_) => decoded.next(),
            Err(bad) => Some(Trace {
                input: Some(bad.bytes.into()),
                output: Vec::new(),
                rejected: vec![bad.error.message],
            }),
        });
        Ok(Self {
            records: records.collect(),
            rows: evaluation.rows,
        })
    }

    fn text(&self, id: &PipelineId) -> String {
        let line = |label, record| labelled(label, LABEL_WIDTH, text(record).as_deref());
        let result = |label, trace: &Trace| {
            let output = trace
                .output
                .iter()
                .map(|record| labelled(label, LABEL_WIDTH, text(record).as_deref()));
            output
                .chain(
                    trace
                        .rejected
                        .iter()
                        .map(|reason| labelled("rejected", LABEL_WIDTH, Some(reason))),
                )
                .collect::<Vec<_>>()
        };
        let mut lines = vec![format!(
            "{id}: {}",
            counted(self.records.len() as u64, "record")
        )];
        if self.records.is_empty() {
            lines.push(
                "  the source has no records now, or did not respond in time; run `weir check \
                 --connect` to test it"
                    .to_owned(),
            );
        }
        for trace in &self.records {
            lines.push(line("in", &trace.input));
            let result = result(if self.rows.is_some() { "window" } else { "out" }, trace);
            lines.extend(if result.is_empty() {
                vec!["  dropped".to_owned()]
            } else {
                result
            });
        }
        for trace in self.rows.iter().flatten() {
            if trace.output.is_empty() {
                lines.push(line("no row", &trace.input));
            }
            lines.extend(result("row", trace));
        }
        lines.join("\n")
    }

    fn json(&self) -> Value {
        let one = |trace: &Trace| {
            json!({
                "input": text(&trace.input),
                "output": trace.output.iter().map(text).collect::<Value>(),
                "rejected": trace.rejected,
            })
        };
        let all = |traces: &Vec<Trace>| traces.iter().map(one).collect::<Value>();
        json!({ "records": all(&self.records), "rows": self.rows.as_ref().map(all) })
    }
}
