//! Reads the key `failures` in the file of `weir verify`.

use std::collections::BTreeMap;
use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;
use weir_engine::FakeResponse;

use crate::codes;
use crate::draft::{Draft, under};

/// A way in which the target reports that an item of a request has failed.
#[derive(Clone, Debug)]
pub struct TargetFailure {
    /// Whether a retry can succeed.
    pub kind: FailureKind,
    /// The only operation that fails in this way, or `None` for both.
    pub only: Option<Operation>,
    /// How the suite provokes the failure.
    pub trigger: FailureTrigger,
}

/// Whether a retry of the failed item can succeed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum FailureKind {
    /// The target is busy, so the sink must retry the item or fail with `unavailable`.
    Transient,
    /// The target rejects the item, so the sink may reject its record.
    Permanent,
}

/// The operation that fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(inline)]
pub enum Operation {
    /// Inserts and updates.
    Upserts,
    /// Deletes.
    Deletes,
}

/// How the suite provokes a [`TargetFailure`].
#[derive(Clone, Debug)]
pub enum FailureTrigger {
    /// The suite gives this response to a request with one item, in place of the target.
    Response(Arc<FakeResponse>),
    /// The target itself fails items between these two commands.
    Commands {
        /// The command that makes the target fail, with its arguments.
        start: Vec<String>,
        /// The command that makes the target healthy again, with its arguments.
        stop: Vec<String>,
    },
}

/// A way in which the target reports a failed item. Write either `response`, or `start` and `stop`.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct FailureKeys {
    /// Whether a retry of the failed item can succeed.
    kind: FailureKind,
    /// The only operation that fails in this way. By default, both do.
    only: Option<Operation>,
    /// The target's response to a request with one item, if that item fails.
    response: Option<ResponseKeys>,
    /// A command, with its arguments, after which the target fails some or all items. It runs in
    /// the folder of this file.
    #[schemars(length(min = 1))]
    start: Option<Vec<String>>,
    /// A command, with its arguments, that undoes `start`.
    #[schemars(length(min = 1))]
    stop: Option<Vec<String>>,
}

/// A response of the target.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ResponseKeys {
    /// The HTTP status. Leave it out if the target speaks another protocol.
    #[schemars(range(min = 200, max = 599))]
    status: Option<u16>,
    /// The HTTP headers that the sink's client needs, such as `content-type`.
    #[serde(default)]
    headers: BTreeMap<String, String>,
    /// The body of an HTTP response, or the whole response in another protocol.
    #[serde(default)]
    body: String,
}

/// Reads the failures. An entry with an error is reported to the draft, and left out.
pub(super) fn read(draft: &mut Draft) -> Vec<TargetFailure> {
    let mut failures = Vec::new();
    for at in draft.item_paths(&under(&[], "failures")) {
        let Some(keys) = draft.value_at::<FailureKeys>(&at) else {
            continue;
        };
        let trigger = match (keys.response, keys.start, keys.stop) {
            (Some(response), None, None) => FailureTrigger::Response(Arc::new(FakeResponse {
                status: response.status,
                headers: response.headers.into_iter().collect(),
                body: response.body,
            })),
            (None, Some(start), Some(stop)) => FailureTrigger::Commands { start, stop },
            _ => {
                draft.add_error(
                    &at,
                    codes::CONFIG_BAD_VALUE,
                    "this entry does not say how the suite provokes the failure",
                    "write either `response`, or both `start` and `stop`",
                );
                continue;
            }
        };
        failures.push(TargetFailure {
            kind: keys.kind,
            only: keys.only,
            trigger,
        });
    }
    failures
}
