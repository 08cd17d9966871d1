//! The conformance suite for steps. It does not know what a step should compute. It applies the
//! step to the same records in many ways, and requires the same result for each record.
//!
//! `cases` holds the tests, and `results` applies the step and compares its results.

mod cases;
mod results;

use bytes::Bytes;
use weir_config::verify::VerifyStepConfig;
use weir_engine::{OpenStep, StepPlugin, StepSetup};
use weir_pipeline::clock;
use weir_records::Input;

use crate::answer::{CaseExit, Checked};
use crate::codes;
use crate::{CaseReport, SuiteError, Unchecked, report, samples, unchecked};

pub use cases::{Case, all};

/// If there are fewer samples than this, they are repeated, so that there are batches to cut and to
/// reorder.
const MIN_SAMPLES: usize = 32;
/// The maximum number of samples that are used, because one case makes a call for each sample.
const MAX_SAMPLES: usize = 10_000;

/// A step plugin under one config, and the records to apply it to.
#[derive(Debug)]
pub struct Suite {
    plugin: StepPlugin,
    setup: StepSetup,
    input: Input,
    output: Input,
    samples: Vec<Bytes>,
}

impl Suite {
    /// Creates the suite, if the step opens with the config.
    pub async fn new(plugin: StepPlugin, config: VerifyStepConfig) -> Result<Self, SuiteError> {
        let (input, samples) = samples::or_generated(config.input, config.samples).await?;
        let samples = samples
            .iter()
            .cycle()
            .take(samples.len().clamp(MIN_SAMPLES, MAX_SAMPLES))
            .cloned()
            .collect();
        let setup = StepSetup {
            pipeline: "verify".to_owned(),
            name: plugin.name().to_owned(),
            is_filter: false,
            config_json: config.config_json,
            limits: config.limits,
        };
        let output = plugin
            .check(&setup, &input)
            .await
            .map_err(|error| SuiteError {
                code: codes::VERIFY_TARGET,
                message: format!(
                    "the step does not open: {error}\n  help: give it a `config` and an \
                     `input.format` that it accepts"
                ),
            })?;
        Ok(Self {
            plugin,
            setup,
            input,
            output,
            samples,
        })
    }

    /// What a step may still get wrong if it has passed every case.
    pub fn unchecked(&self) -> Vec<Unchecked> {
        vec![unchecked::other_formats(self.input.format)]
    }

    /// Runs a case, in instances of its own.
    pub async fn run(&self, case: &Case) -> Result<CaseReport, SuiteError> {
        let began = clock::now();
        report(&case.name, began, (case.run)(self).await, Vec::new())
    }

    async fn open(&self) -> Checked<OpenStep> {
        let opened = self.plugin.open(&self.setup, &self.input).await;
        opened.map_err(|failed| {
            CaseExit::failed(
                "open in a new instance".to_owned(),
                "success, as before",
                &failed.error,
            )
        })
    }
}
