//! The steps of one pipeline.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_protocol::SinkId;
use weir_records::schema::Schema;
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
    /// The pipeline's `types`.
    pub types: Schema,
    /// The types of the sinks whose routed table has its own.
    pub table_types: BTreeMap<SinkId, Schema>,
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
    /// What a source that ends does to windows before its end.
    pub before_end: BeforeEnd,
    /// What its end does to windows that the clock has not passed.
    pub at_end: AtEnd,
    /// The sink of late records. `None` drops them.
    pub late: Option<SinkId>,
    /// The stateless steps that its rows go through.
    pub after: Vec<Arc<dyn Step>>,
    /// The most bytes that open windows may take.
    pub memory: u64,
    /// For `weir close`: read nothing, close the open windows, and end.
    pub close_only: bool,
    /// The fields that no record has had. Generations share them, so that a warning comes once.
    pub missing: Arc<MissingFields>,
    /// Warnings about a configuration that is valid, but probably not meant.
    pub warnings: Vec<String>,
}

/// Whether windows close while a source that ends is still read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum BeforeEnd {
    /// Only if they need too much memory, so the order of the records does not matter.
    #[default]
    Keep,
    /// As soon as the time has passed them, as with a followed source.
    Close,
}

/// Whether the end of the input closes a window that the clock has not passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AtEnd {
    /// A later run adds to it.
    Keep,
    /// Its records in a later run are late.
    Close,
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
    /// Whether the sinks get the source's records as they are.
    pub fn is_empty(&self) -> bool {
        self.before.is_empty() && self.window.is_none()
    }

    /// The `types` of what a sink gets. They can name fields on both sides of a window.
    pub fn declared_for(&self, sink: &SinkId) -> Schema {
        let Some(WindowStep { window, late, .. }) = &self.window else {
            return self.table_types.get(sink).unwrap_or(&self.types).clone();
        };
        let rows = window.schema(&Schema::default());
        let is_late = late.as_ref() == Some(sink);
        self.types.filtered(
            |name| match (window.reads(name), rows.get(name).is_some()) {
                (true, false) => is_late,
                (false, true) => !is_late,
                _ => true,
            },
        )
    }

    /// Opens the steps before the window.
    pub async fn open_before(&self, source: &Input) -> Result<Chain, SourceError> {
        Chain::open(
            &self.before,
            source,
            self.window.as_ref().map(|step| &step.window.time),
        )
        .await
    }

    /// Whether a step other than a filter follows a filter. It may change the time that was read
    /// there.
    pub fn may_change_time(&self) -> bool {
        self.before
            .iter()
            .skip_while(|step| !step.is_filter())
            .any(|step| !step.is_filter())
    }

    /// See [`Step::missing_fields`].
    pub fn missing_fields(&self, min_records: u64) -> impl Iterator<Item = String> {
        let all = self
            .before
            .iter()
            .chain(self.window.iter().flat_map(|step| &step.after));
        all.flat_map(move |step| step.missing_fields(min_records))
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
        Ok(Inputs {
            source: source.clone(),
            window,
            sinks,
        })
    }
}

impl WindowStep {
    /// A window that waits for nothing, drops late records, and has no limit.
    pub fn new(window: Window) -> Self {
        Self {
            window: Arc::new(window),
            wait: Duration::ZERO,
            silence: Duration::ZERO,
            before_end: BeforeEnd::default(),
            at_end: AtEnd::Close,
            late: None,
            after: Vec::new(),
            memory: u64::MAX,
            close_only: false,
            missing: Arc::default(),
            warnings: Vec::new(),
        }
    }

    /// See [`Step::missing_fields`].
    pub fn missing_fields(&self, min_records: u64) -> impl Iterator<Item = String> {
        self.missing.describe("the window", min_records).into_iter()
    }

    /// Opens the steps after the window.
    pub async fn open_after(&self) -> Result<Chain, SourceError> {
        Chain::open(
            &self.after,
            &Input {
                format: Format::Json,
                columns: Vec::new(),
            },
            None,
        )
        .await
    }
}
