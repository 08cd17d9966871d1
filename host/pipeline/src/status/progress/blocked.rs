//! Splits whose records wait for something outside of Weir, or for a migration.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use weir_protocol::SplitId;
use weir_records::source::{BlockCause, BlockedSplit, Source};

use super::Publisher;
use crate::base::clock;

/// The most log lines about blocked splits at a time. One broker can block hundreds of partitions.
const SPLITS_LOGGED: usize = 10;

/// A blocked split as operators see it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blocked {
    /// The split's readable name.
    pub split: String,
    /// Why the split is blocked, as a category for alert rules.
    pub cause: BlockCause,
    /// What the split waits for, and what the operator can do.
    pub message: String,
    /// When this host first saw the split blocked for this cause.
    #[serde(skip, default = "clock::now")]
    pub since: Instant,
}

impl Publisher {
    /// Publishes the source's blocked splits and those that wait for a migration, and logs the ones
    /// that begin or cease to be blocked.
    pub(crate) fn set_blocked(&self, source: &dyn Source, at_migration: Vec<SplitId>) {
        let mut found = source.blocked();
        found.extend(at_migration.into_iter().map(|split| BlockedSplit {
            cause: BlockCause::Migration,
            message: format!(
                "the next record of {} has a new schema, and waits for the older records of the \
                 other partitions",
                source.describe(&split, None)
            ),
            split,
        }));
        let before = self.blocked();
        if found.is_empty() && before.is_empty() {
            return;
        }
        let mut freed: BTreeMap<_, _> = before
            .into_iter()
            .map(|blocked| ((blocked.split, blocked.cause), blocked.since))
            .collect();
        let mut blocked = Vec::new();
        let mut new = Vec::new();
        for BlockedSplit {
            split,
            cause,
            message,
        } in found
        {
            let split = source.describe(&split, None);
            let since = freed.remove(&(split.clone(), cause));
            if since.is_none() {
                new.push(message.clone());
            }
            blocked.push(Blocked {
                split,
                cause,
                message,
                since: since.unwrap_or_else(clock::now),
            });
        }
        self.warn(first_few(new));
        freed.retain(|(split, _), _| blocked.iter().all(|still| still.split != *split));
        for line in first_few(
            freed
                .into_keys()
                .map(|(split, _)| format!("{split} is no longer blocked"))
                .collect(),
        ) {
            tracing::info!(pipeline = %self.pipeline(), "{line}");
        }
        self.update(|progress| progress.blocked = blocked);
    }

    /// Warns that a bounded run ends without having read the records of its blocked splits.
    pub(crate) fn warn_of_unread(&self) {
        let lines = self.blocked().into_iter().map(|blocked| {
            format!(
                "this run ends and leaves unread records for a later run: {}",
                blocked.message
            )
        });
        self.warn(first_few(lines.collect()));
    }

    fn blocked(&self) -> Vec<Blocked> {
        self.see(|progress| progress.blocked.clone())
    }
}

fn first_few(lines: Vec<String>) -> impl Iterator<Item = String> {
    let more = lines.len().saturating_sub(SPLITS_LOGGED);
    lines
        .into_iter()
        .take(SPLITS_LOGGED)
        .chain((more > 0).then(|| format!("the same applies to {more} more splits")))
}
