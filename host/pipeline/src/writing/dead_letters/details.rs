//! What a letter says about its value, so that `weir replay` can deliver it.

use serde::{Deserialize, Serialize};
use weir_protocol::Refusal;
use weir_steps::codes::STEP_REJECTED;

use crate::effects::context::Context;

/// How far a value had come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Stage {
    /// It is as the source has found it.
    Undecoded,
    /// The first step got it.
    BeforeSteps,
    /// The sinks got it.
    AfterSteps,
}

impl Stage {
    /// That of a letter with these refusals.
    pub fn of(refusals: &[Refusal]) -> Self {
        match refusals.iter().find(|refusal| refusal.sink.is_none()) {
            None => Self::AfterSteps,
            Some(Refusal { reason, .. }) if !reason.contains(STEP_REJECTED.text) => Self::Undecoded,
            Some(Refusal { reason, .. }) if reason.contains(weir_steps::output::TOO_LONG) => {
                Self::AfterSteps
            }
            Some(_) => Self::BeforeSteps,
        }
    }
}

/// The default adds no key to a line.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Details<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stage: Option<Stage>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub(crate) columns: &'a [String],
    /// For a part that is set aside.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) stored_nothing: bool,
}

impl<'a> Details<'a> {
    pub(super) fn of(
        Context {
            settings, inputs, ..
        }: &'a Context,
        refusals: &[Refusal],
    ) -> Self {
        let (stage, steps) = (Stage::of(refusals), &settings.steps);
        let input = match (stage, &steps.window) {
            // It may come from either side of the window.
            (Stage::BeforeSteps, Some(_)) => return Self::default(),
            (Stage::AfterSteps, Some(window))
                if refusals.iter().any(|refusal| refusal.sink == window.late) =>
            {
                &inputs.window
            }
            (Stage::AfterSteps, _) => &inputs.sinks,
            _ => &inputs.source,
        };
        Self {
            stage: (!steps.is_empty()).then_some(stage),
            columns: &input.columns,
            stored_nothing: false,
        }
    }
}
