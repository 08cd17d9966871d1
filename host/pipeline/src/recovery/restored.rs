//! Asks or warns if a ledger that was restored from a backup could go unnoticed.
//!
//! Targets normally reveal such a ledger, because they know labels that it never used. That check
//! fails once a target has forgotten those labels.

use std::sync::Arc;
use std::time::Duration;

use weir_ledger::{Ledger, LedgerError, Times, Written};
use weir_protocol::question::{ACCEPT, AnsweredEvents, Question};
use weir_protocol::{Epoch, Manifest, PipelineFacts, SinkManifest};

use crate::base::clock::whole_seconds;
use crate::base::codes;
use crate::base::stop::Stop;

/// The time since the ledger's last write, which bounds the age of a restored copy. Returns `None`
/// if the time is usual or unknown. Call it before this process raises a generation.
pub(crate) async fn unused_for(ledger: &Arc<dyn Ledger>) -> Result<Option<Duration>, LedgerError> {
    let mut ages = Vec::new();
    for summary in ledger.pipelines().await? {
        let Times {
            decided,
            replaced,
            raised,
        } = ledger.times(&summary.pipeline).await?;
        let written = decided
            .values()
            .chain(replaced.values())
            .chain(raised.values());
        ages.extend(written.map(|Written { age, .. }| *age));
    }
    Ok(unusual(ages))
}

/// Returns the age of the ledger's newest write, if it is more than 1.5 times the longest pause
/// between two writes. For example, a nightly job always pauses for a day, but a copy that lacks
/// one of its runs is two days old.
fn unusual(mut ages: Vec<Duration>) -> Option<Duration> {
    ages.sort_unstable();
    let pauses = ages
        .array_windows()
        .map(|[newer, older]| older.saturating_sub(*newer));
    let longest = pauses.max().unwrap_or_default();
    ages.first()
        .copied()
        .filter(|newest| *newest > longest.saturating_mul(3) / 2)
}

/// A warning for each sink whose target could not detect an older copy of the ledger. `decided` is
/// the newest epoch, `before` the previous manifest, and `unused` the time since the last write.
pub(crate) fn unnoticed(
    decided: Epoch,
    before: &Manifest,
    sinks: &[SinkManifest],
    unused: Duration,
) -> Vec<String> {
    let warning = |blindness| {
        format!(
            "nothing was written to this ledger for {}, and {blindness}. If this ledger was \
             restored from a backup, Weir cannot notice it, and writes every record after epoch \
             {decided} to that target a second time. In that case, stop this host now and restore \
             the newest ledger. If it was not restored, ignore this warning",
            whole_seconds(unused),
        )
    };
    blind_targets(decided, before, sinks, unused)
        .map(warning)
        .collect()
}

/// Fails with a question if a ledger whose witness file is missing could be an older copy that some
/// target cannot reveal.
pub(crate) fn check_without_witness(
    facts: &PipelineFacts,
    sinks: &[SinkManifest],
    times: &Times,
    answers: &AnsweredEvents,
) -> Result<(), Stop> {
    let epoch = facts.head.epoch;
    let unused = times.decided.get(&epoch).map_or(Duration::MAX, |it| it.age);
    let event = format!("no witness at epoch {epoch}");
    let blindness = blind_targets(epoch, &facts.manifest, sinks, unused).next();
    let Some(blindness) = blindness.filter(|_| !answers.covers(&event)) else {
        return Ok(());
    };
    let message = format!(
        "the ledger has no witness file, so it may be a backup or another older copy, and \
         {blindness}. If a newer ledger exists, stop this host and restore that one"
    );
    let effect = format!(
        "Weir continues after epoch {epoch}. If a newer ledger has delivered more records, they \
         are duplicated."
    );
    let stop = Stop::end_pipeline(codes::LEDGER_MAY_BE_OLDER, message);
    Err(stop.asking(Question::about([event]).choice(ACCEPT, effect)))
}

/// Says for each sink why its target could not reveal a ledger that is `unused` old.
fn blind_targets(
    decided: Epoch,
    before: &Manifest,
    sinks: &[SinkManifest],
    unused: Duration,
) -> impl Iterator<Item = String> {
    let known = sinks
        .iter()
        .filter(move |sink| decided > Epoch::GENESIS && before.sink(&sink.sink).is_some());
    known.filter_map(move |sink| {
        let blindness = match sink.labels_kept_s.map(Duration::from_secs) {
            _ if sink.is_deferred() => "cannot report which records it holds".to_owned(),
            Some(kept) if unused >= kept => {
                format!("forgets its loads after {}", whole_seconds(kept))
            }
            _ => return None,
        };
        Some(format!("the target of sink {} {blindness}", sink.sink))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test")]

    use serde_json::json;

    use super::*;

    /// A manifest with one sink, whose target remembers labels for `kept` seconds.
    fn manifest(sink: &str, kept: Option<u64>) -> Manifest {
        let sink = json!({
            "sink": sink, "plugin": "p", "version": "1", "digest": "0".repeat(64), "target": "t", "handle_formats": [], "settle_ms": 0, "labels_kept_s": kept,
        });
        serde_json::from_value(
            json!({ "lanes": 1, "source": "s", "delivery": "exactly-once", "sinks": [sink] }),
        )
        .unwrap()
    }

    #[test]
    fn a_nightly_job_is_not_warned_every_morning_and_a_copy_that_lacks_a_night_is() {
        let ages = |hours: &[u64]| {
            hours
                .iter()
                .map(|hours| Duration::from_secs(hours * 3600))
                .collect::<Vec<_>>()
        };
        assert_eq!(unusual(ages(&[24, 25, 49, 48, 72])), None);
        assert_eq!(
            unusual(ages(&[48, 49, 72, 73])),
            Some(Duration::from_secs(48 * 3600))
        );
        assert_eq!(unusual(ages(&[14])), Some(Duration::from_secs(14 * 3600)));
        assert_eq!(unusual(Vec::new()), None);
    }

    #[test]
    fn only_a_target_that_has_forgotten_by_now_is_named() {
        let hours = |hours: u64| Duration::from_secs(hours * 3600);
        let said = |decided, before: &Manifest, now: &Manifest, unused| {
            unnoticed(Epoch(decided), before, &now.sinks, unused)
        };
        let twelve = manifest("doris", Some(12 * 3600));
        let for_ever = manifest("doris", None);
        let warning = said(7, &twelve, &twelve, hours(14)).concat();
        for words in [
            "written to this ledger for 14h",
            "sink doris forgets its loads after 12h",
            "every record after epoch 7",
        ] {
            assert!(warning.contains(words), "{words:?} is not in {warning}");
        }
        assert_eq!(
            said(7, &twelve, &twelve, hours(11)),
            [""; 0],
            "the labels of everything since the copy are known there"
        );
        assert_eq!(said(7, &for_ever, &for_ever, hours(1000)), [""; 0]);
        assert_eq!(
            said(0, &twelve, &twelve, hours(14)),
            [""; 0],
            "nothing was decided that could be read again"
        );
        assert_eq!(
            said(7, &manifest("other", None), &twelve, hours(14)),
            [""; 0],
            "a new sink has got nothing"
        );
        let mut deferred = manifest("hook", Some(12 * 3600));
        deferred.sinks[0]
            .handle_formats
            .push(weir_records::sink::PARTS_FORMAT.to_owned());
        assert!(
            said(7, &deferred, &deferred, hours(1))
                .concat()
                .contains("sink hook cannot report which records")
        );
    }
}
