//! The optional keys of a dead letter that describe its value, so that `weir replay` can deliver
//! it.

use serde::Serialize;
use weir_protocol::{Refusal, SinkId};
use weir_records::source::Stage;
use weir_steps::codes::STEP_REJECTED;

use crate::effects::context::GenerationContext;

/// The stage of a dead letter with these refusals. The ledgers and the dead letters of Weir 0.6.0
/// and earlier do not store it, so for them it is derived from the text of the reason.
pub fn stage_of(refusals: &[Refusal]) -> Stage {
    let Some(Refusal { reason, stage, .. }) = refusals.iter().find(|it| it.sink.is_none()) else {
        return Stage::AfterSteps;
    };
    if let Some(stage) = stage {
        *stage
    } else if !reason.contains(STEP_REJECTED.text) {
        Stage::Undecoded
    } else if reason.contains(weir_steps::output::TOO_LONG) {
        Stage::AfterSteps
    } else {
        Stage::BeforeSteps
    }
}

/// The value of a line's key `stage`. The key is left out only if sinks have refused a record in a
/// pipeline without steps. That tells `weir replay` that no step has changed the value.
fn stage_to_show(stage: Stage, refusals: &[Refusal], has_steps: bool) -> Option<Stage> {
    (has_steps || refusals.iter().any(|it| it.sink.is_none())).then_some(stage)
}

/// The optional keys of a dead letter's JSON line. The default value adds no key.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct LetterDetails<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) stage: Option<Stage>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    pub(crate) columns: &'a [String],
    /// Whether the record is from a refused part of which the target has stored nothing. The line
    /// shows this in its refusal, because a table of dead letters has no column for it.
    #[serde(skip)]
    pub(crate) stored_nothing: bool,
}

impl<'a> LetterDetails<'a> {
    /// The details of a record that this sink has refused.
    pub(crate) fn of_sink(context: &'a GenerationContext, sink: &SinkId) -> Self {
        let refusal = Refusal::new(Some(sink), Stage::AfterSteps, "");
        Self::of(context, Stage::AfterSteps, &[refusal])
    }

    pub(super) fn of(
        GenerationContext {
            settings, inputs, ..
        }: &'a GenerationContext,
        stage: Stage,
        refusals: &[Refusal],
    ) -> Self {
        let steps = &settings.steps;
        let input = match (stage, &steps.window) {
            // The value may be the input of a step before the window or after it, so neither its
            // stage nor its columns are certain.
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
            stage: stage_to_show(stage, refusals, !steps.is_empty()),
            columns: &input.columns,
            stored_nothing: false,
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn refusals(sink: Option<&str>, reason: &str) -> [Refusal; 1] {
        [Refusal {
            sink: sink.map(|name| name.parse().unwrap()),
            reason: reason.to_owned(),
            stage: None,
        }]
    }

    #[test]
    fn a_line_without_a_stage_gets_the_stage_of_its_message() {
        for (sink, reason, stage) in [
            (Some("doris"), "no [step-rejected]", Stage::AfterSteps),
            (None, "not JSON [source-bad-record]", Stage::Undecoded),
            (
                None,
                "record 1 of a: map: no [step-rejected]",
                Stage::BeforeSteps,
            ),
            (None, "window: no time [step-rejected]", Stage::BeforeSteps),
            (
                None,
                "a: the steps made a record of 9 bytes [step-rejected]",
                Stage::AfterSteps,
            ),
        ] {
            let refusals = refusals(sink, reason);
            assert_eq!(stage_of(&refusals), stage, "{reason}");
            let shown = stage_to_show(stage, &refusals, false);
            assert_eq!(shown, sink.is_none().then_some(stage), "{reason}");
            assert_eq!(
                stage_to_show(stage, &refusals, true),
                Some(stage),
                "{reason}"
            );
        }
    }

    #[test]
    fn a_misleading_message_does_not_change_the_stage_of_a_line() {
        for (reason, stage) in [
            (
                "record 1 of step-rejected.jsonl: not JSON",
                Stage::Undecoded,
            ),
            (
                "map: the steps made a record of it [step-rejected]",
                Stage::BeforeSteps,
            ),
            (
                "map: a reason so long that its code was cut off",
                Stage::BeforeSteps,
            ),
        ] {
            assert_ne!(stage_of(&refusals(None, reason)), stage, "{reason}");
            let refusals = [Refusal::new(None, stage, reason)];
            assert_eq!(stage_of(&refusals), stage, "{reason}");
            for has_steps in [false, true] {
                assert_eq!(
                    stage_to_show(stage, &refusals, has_steps),
                    Some(stage),
                    "{reason}"
                );
            }
        }
    }
}
