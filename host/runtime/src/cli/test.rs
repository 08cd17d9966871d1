//! `weir test` runs the `tests` of pipelines. It opens no source, sink or ledger.

mod records;

use serde::Serialize;
use serde_json::json;
use weir_config::{PipelineConfig, Test};
use weir_records::source::SourceError;
use weir_service::evaluate::{evaluate, text};
use weir_service::units::counted;
use weir_sources::Rehearsed;

use super::Failure;
use super::args::TestArgs;
use super::load::{load_with, selected};
use super::output::{Output, labelled};
use super::topics::Discovery;
use crate::error::{Exit, code};

const LABEL_WIDTH: usize = 10;

pub(super) async fn test(args: TestArgs, output: Output) -> Result<Exit, Failure> {
    let (config, _) = load_with(args.config.path(), &args.engine, Discovery::Sample).await?;
    let mut reports = Vec::new();
    let mut failed = 0;
    for (id, pipeline) in selected(&config, &args.pipeline)? {
        for (number, test) in (1..).zip(&pipeline.tests) {
            let differences = run(pipeline, test).await.unwrap_or_else(|error| {
                vec![TestDifference::new(
                    "error",
                    format!("{}: {error}", error.code),
                )]
            });
            let passed = differences.is_empty();
            failed += usize::from(!passed);
            reports.push(json!({
                "pipeline": id,
                "number": number,
                "name": test.name,
                "passed": passed,
                "differences": differences,
            }));
            if !output.json {
                let name = if test.name.is_empty() {
                    String::new()
                } else {
                    format!(" ({})", test.name)
                };
                output.data(&format!(
                    "{:<6}  {id}: test {number}{name}",
                    if passed { "ok" } else { "FAILED" }
                ));
                for one in &differences {
                    output.records(&labelled(one.kind, LABEL_WIDTH, one.text.as_deref()));
                }
            }
        }
    }
    if reports.is_empty() {
        let message = "there are no tests to run; add `tests: [{ input: …, output: … }]` to a \
                       pipeline"
            .to_owned();
        return Err(Failure::Coded {
            code: code::CONFIG_MISSING_KEY,
            message,
            exit: Exit::NotConformant,
        });
    }
    let passed = reports.len() - failed;
    output.records(&match output.json {
        true => json!({ "passed": passed, "failed": failed, "tests": reports }).to_string(),
        false => format!("{passed} passed, {failed} failed"),
    });
    Ok(if failed == 0 {
        Exit::Done
    } else {
        Exit::NotConformant
    })
}

/// One way in which the output of the steps differs from what a test expects.
#[derive(Serialize)]
struct TestDifference {
    kind: &'static str,
    /// The record or the message to show. `None` stands for a null record.
    text: Option<String>,
}

impl TestDifference {
    fn new(kind: &'static str, text: impl Into<Option<String>>) -> Self {
        Self {
            kind,
            text: text.into(),
        }
    }
}

/// Passes a test's input through the pipeline's steps, and returns the differences from the
/// expected output. The order of the output counts, unless the pipeline has a window.
async fn run(pipeline: &PipelineConfig, test: &Test) -> Result<Vec<TestDifference>, SourceError> {
    let input = records::shape(&test.input, pipeline.source.kind().format())?;
    let key = records::encode(&test.key, &input).await?.pop().flatten();
    let values = records::encode(&test.input, &input).await?;
    let Rehearsed {
        records: given,
        undecodable,
    } = pipeline.source.kind().rehearse(key.as_deref(), values)?;
    let evaluation = evaluate(
        &pipeline.settings.steps,
        &input,
        &given.iter().map(Option::as_deref).collect(),
    )
    .await?;
    let expected = records::encode(&test.output, &evaluation.format).await?;
    let same = |one, other| records::same(one, other, evaluation.format.format);

    let mut differences = Vec::new();
    let mut unexpected = evaluation.output().collect::<Vec<_>>();
    for record in &expected {
        match unexpected.iter().position(|found| same(record, *found)) {
            Some(index) => {
                unexpected.remove(index);
            }
            None => differences.push(TestDifference::new("missing", text(record))),
        }
    }
    differences.extend(
        unexpected
            .into_iter()
            .map(|record| TestDifference::new("unexpected", text(record))),
    );
    if differences.is_empty() && evaluation.rows.is_none() {
        let early = expected
            .iter()
            .zip(evaluation.output())
            .find(|(record, found)| !same(record, found));
        differences.extend(early.map(|(_, found)| TestDifference::new("too early", text(found))));
    }
    let all_rejected = || {
        undecodable
            .iter()
            .map(|(record, reason)| (record, reason))
            .chain(evaluation.rejected())
    };
    let rejected = all_rejected().count();
    if rejected != test.rejected {
        for (record, reason) in all_rejected() {
            differences.push(TestDifference::new(
                "rejected",
                format!("{}: {reason}", text(record).as_deref().unwrap_or("null")),
            ));
        }
        if test.rejected > 0 {
            differences.push(TestDifference::new(
                "expected",
                format!(
                    "{}, but found {rejected}",
                    counted(test.rejected as u64, "rejected record")
                ),
            ));
        }
    }
    Ok(differences)
}
