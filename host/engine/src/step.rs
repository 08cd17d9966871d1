//! A loaded step plugin and its instances. `answers` validates everything that they return.

mod answers;

use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use async_trait::async_trait;
use serde::Serialize;
use wasmtime::component::InstancePre;
use weir_protocol::{Hash, Retry};
use weir_records::schema::Touched;
use weir_records::source::SourceError;
use weir_records::step::{Passed, Step, StepInstance};
use weir_records::{Call, Column, Input, PluginError, codes};

use crate::bindings::step::StepGuest;
use crate::imports::log::Origin;
use crate::instance::Instance;
use crate::plugin::start_to_describe;
use crate::store::State;
use crate::{EngineError, Grants, Inspection, Limits};

/// A loaded step plugin with its description. Cheap to clone.
#[derive(Clone)]
pub struct StepPlugin {
    shared: Arc<Shared>,
}

struct Shared {
    inspection: Inspection,
    description: StepDescription,
    maker: InstancePre<State>,
}

/// The validated result of a step's `describe`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct StepDescription {
    /// The name that its author gave it. A configuration uses the file's name.
    pub name: String,
    /// The plugin's own version.
    pub version: String,
    /// One line.
    pub summary: String,
    /// Markdown.
    pub documentation: String,
    /// The JSON Schema of its config.
    pub config_schema: serde_json::Value,
}

/// One entry of a pipeline's `steps`.
#[derive(Clone, Debug)]
pub struct StepSetup {
    /// For the log.
    pub pipeline: String,
    /// See [`Step::name`].
    pub name: String,
    /// See [`Step::is_filter`].
    pub is_filter: bool,
    /// One JSON object that the plugin's schema accepts.
    pub config_json: String,
    /// They apply to each instance.
    pub limits: Limits,
}

/// A step that does not open.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{error}")]
pub struct StepError {
    /// Its code is `step-refused` if the plugin refuses the config or the input.
    pub error: PluginError,
    /// The place of the mistake, if the plugin names one that exists.
    pub span: Option<ConfigSpan>,
}

/// A place in a step's config.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConfigSpan {
    /// The JSON Pointer of a value.
    pub pointer: String,
    /// Bytes of whole characters in that string. `0..0` if the value is not a string.
    pub range: Range<usize>,
}

impl fmt::Debug for StepPlugin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StepPlugin")
            .field("inspection", &self.shared.inspection)
            .finish_non_exhaustive()
    }
}

impl StepPlugin {
    /// Calls `describe` in a temporary instance.
    pub(crate) async fn describe(
        inspection: Inspection,
        maker: InstancePre<State>,
    ) -> Result<Self, EngineError> {
        let description =
            described(&mut start_to_describe(&maker, &inspection.name).await?).await?;
        Ok(Self {
            shared: Arc::new(Shared {
                inspection,
                description,
                maker,
            }),
        })
    }

    /// Calls `describe` twice in a new instance.
    pub async fn describe_again(&self) -> Result<[StepDescription; 2], PluginError> {
        let mut instance = start_to_describe(&self.shared.maker, self.name()).await?;
        Ok([
            described(&mut instance).await?,
            described(&mut instance).await?,
        ])
    }

    /// Its name: the stem of its file.
    pub fn name(&self) -> &str {
        &self.shared.inspection.name
    }

    /// The validated result of `describe`.
    pub fn description(&self) -> &StepDescription {
        &self.shared.description
    }

    /// The facts read from its file.
    pub fn inspection(&self) -> &Inspection {
        &self.shared.inspection
    }

    /// The SHA-256 of its file.
    pub fn digest(&self) -> Hash {
        self.shared.inspection.digest
    }

    /// The step for a pipeline. No instance is made yet.
    pub fn step(&self, setup: StepSetup) -> Arc<dyn Step> {
        Arc::new(Configured {
            plugin: self.clone(),
            setup,
        })
    }

    /// Checks a config in a temporary instance, and returns the shape of the output.
    pub async fn check(&self, setup: &StepSetup, input: &Input) -> Result<Input, StepError> {
        Ok(self.open(setup, input).await?.output)
    }

    /// Opens an instance.
    pub async fn open(&self, setup: &StepSetup, input: &Input) -> Result<OpenStep, StepError> {
        let mut span = None;
        let opening = async {
            let origin = Origin::step(self.name(), &setup.pipeline, &setup.name);
            let mut instance = Instance::<StepGuest>::start(
                &self.shared.maker,
                origin,
                &Grants::default(),
                &setup.limits,
            )
            .await?;
            let output = instance.open(input, &setup.config_json, &mut span).await?;
            answers::shape(&output, input)
                .map_err(|what| instance.end(Call::Open, codes::PLUGIN_ANSWER, what))?;
            let touched = instance
                .schemas()
                .and_then(|own| own.touched.take())
                .or(setup.is_filter.then(Touched::default));
            Ok(OpenStep {
                instance,
                output,
                touched,
            })
        };
        let opened = opening.await;
        opened.map_err(|error| StepError {
            error,
            span: span.and_then(|span| answers::span(span, &setup.config_json)),
        })
    }
}

async fn described(instance: &mut Instance<StepGuest>) -> Result<StepDescription, PluginError> {
    let raw = instance.describe().await?;
    answers::description(raw)
        .map_err(|what| instance.end(Call::Describe, codes::PLUGIN_DESCRIPTION, what))
}

/// An open instance of a step plugin. It has no I/O under way, so dropping it ends it.
pub struct OpenStep {
    instance: Instance<StepGuest>,
    output: Input,
    touched: Option<Touched>,
}

impl OpenStep {
    /// Like [`StepInstance::apply`], with the details of an error.
    pub async fn call(&mut self, records: &Column) -> Result<Passed, PluginError> {
        let passed = self.instance.apply(records).await?;
        answers::passed(passed, records, self.output.format)
            .map_err(|(code, what)| self.instance.end(Call::Apply, code, what))
    }
}

#[async_trait]
impl StepInstance for OpenStep {
    fn output(&self) -> &Input {
        &self.output
    }

    fn touched(&self) -> Option<Touched> {
        self.touched.clone()
    }

    async fn apply(&mut self, records: &Column) -> Result<Passed, SourceError> {
        self.call(records).await.map_err(|error| of_source(&error))
    }
}

#[derive(Debug)]
struct Configured {
    plugin: StepPlugin,
    setup: StepSetup,
}

#[async_trait]
impl Step for Configured {
    fn name(&self) -> &str {
        &self.setup.name
    }

    fn definition(&self) -> String {
        format!("{} {}", self.plugin.digest(), self.setup.config_json)
    }

    fn is_filter(&self) -> bool {
        self.setup.is_filter
    }

    async fn open(&self, input: &Input) -> Result<Box<dyn StepInstance>, SourceError> {
        Ok(Box::new(
            self.plugin
                .open(&self.setup, input)
                .await
                .map_err(|failed| of_source(&failed.error))?,
        ))
    }
}

fn of_source(error: &PluginError) -> SourceError {
    let retry = error.retry() != Retry::Never;
    SourceError::new(error.code(), error.to_string(), retry)
}
