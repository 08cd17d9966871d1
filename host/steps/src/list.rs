//! The steps of one pipeline.

use std::sync::Arc;
use std::time::Duration;

use weir_protocol::SinkId;
use weir_records::source::SourceError;
use weir_records::step::Step;
use weir_records::{Format, Input};

use crate::MissingFields;
use crate::chain::Chain;
use crate::window::{Adder, Window};

/// A pipeline's `steps`, already validated.
#[derive(Clone, Debug, Default)]
pub struct Steps {
    /// The stateless steps before the window; all steps if there is none.
    pub before: Vec<Arc<dyn Step>>,
    /// The window, with the steps after it.
    pub window: Option<WindowStep>,
}

/// A window, and the settings that may change while its windows are open.
#[derive(Clone, Debug)]
pub struct WindowStep {
    /// What it computes.
    pub window: Arc<Window>,
    /// How far records may be out of order.
    pub wait: Duration,
    /// How long an empty split holds back the others.
    pub silence: Duration,
    /// The sink of late records. `None` drops them.
    pub late: Option<SinkId>,
    /// The stateless steps that its rows go through.
    pub after: Vec<Arc<dyn Step>>,
    /// The most bytes that open windows may take.
    pub memory: u64,
    /// The name of a state file whose windows the operator gives up.
    pub abandon: Option<String>,
    /// For `weir close`: read nothing, close the open windows, and end.
    pub close_only: bool,
    /// The fields that no record has had. Generations share them, so that a warning comes once.
    pub missing: Arc<MissingFields>,
}

/// The formats of a pipeline's records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inputs {
    /// As the source gives them.
    pub source: Input,
    /// After the steps before the window. The sink of late records gets this format.
    pub window: Input,
    /// As the other sinks get them.
    pub sinks: Input,
}

impl Steps {
    /// Opens the steps before the window.
    pub async fn open_before(&self, source: &Input) -> Result<Chain, SourceError> {
        Chain::open(&self.before, source, self.window.as_ref().map(|step| &step.window.time)).await
    }

    /// See [`Step::take_warnings`].
    pub fn take_warnings(&self, min_records: u64) -> impl Iterator<Item = String> {
        let all = self.before.iter().chain(self.window.iter().flat_map(|step| &step.after));
        all.flat_map(move |step| step.take_warnings(min_records))
    }

    /// Opens every step once, to check it and to learn the formats.
    pub async fn inputs(&self, source: &Input) -> Result<Inputs, SourceError> {
        let before = self.open_before(source).await?;
        let window = before.output().clone();
        let sinks = match &self.window {
            Some(step) => {
                Adder::new(step.window.clone(), &window, before.reads_times())?;
                step.open_after().await?.output().clone()
            }
            None => window.clone(),
        };
        Ok(Inputs { source: source.clone(), window, sinks })
    }
}

impl WindowStep {
    /// See [`Step::take_warnings`].
    pub fn take_warnings(&self, min_records: u64) -> impl Iterator<Item = String> {
        self.missing.take("the window", min_records)
    }

    /// Opens the steps after the window.
    pub async fn open_after(&self) -> Result<Chain, SourceError> {
        Chain::open(&self.after, &Input { format: Format::Json, columns: Vec::new() }, None).await
    }
}
