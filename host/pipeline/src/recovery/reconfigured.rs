//! Compares a changed configuration with the ledger. Finds obligations that it cannot settle, and
//! records that a sink will miss. Both `weir check --connect` and the start report them.

use weir_ledger::Times;
use weir_protocol::decide::{Obligation, unsettled};
use weir_protocol::past::{Gap, Missed};
use weir_protocol::question::{ACCEPT, AnsweredEvents, Question, SKIP};
use weir_protocol::window::WindowManifest;
use weir_protocol::{
    Hash, Manifest, Past, PipelineFacts, ProtocolError, SinkId, SinkManifest, Slice,
};
use weir_records::source::{Source, describe_slices};

use crate::base::clock::whole_seconds;
use crate::base::codes;
use crate::base::settings::{DEAD_LETTER_SINK, Settings};
use crate::base::stop::Stop;
use crate::base::target_names::clean;
use crate::recovery::ids::conflicts::has_own_ids;

/// The effects of a configuration change on the next start.
#[derive(Debug, Default)]
pub struct Changes {
    /// Obligations that the configuration cannot settle. They prevent the start.
    pub open: Vec<Obligation>,
    /// Such obligations that an operator has given up.
    pub given_up: Vec<Obligation>,
    /// The ranges of epochs that a sink would miss, and that no operator has accepted. Each has
    /// the records that the ledger still lists for it.
    gaps: Vec<(Gap, MissedRecords)>,
    /// The stop for open windows that hold the output of steps that have changed since.
    mixed_windows: Option<Stop>,
    /// The error that refuses the start, if the pipeline has moved to a Flink cluster.
    moved: Option<Stop>,
}

/// The records that were read in the epochs which a sink misses.
#[derive(Debug)]
struct MissedRecords {
    /// One slice for each split, summed over all missed epochs.
    slices: Vec<Slice>,
    /// Whether the ledger still lists all missed epochs, so that `slices` is complete.
    all: bool,
}

/// The manifest of a generation that would run a configuration.
pub fn manifest(settings: &Settings, source: String, sinks: Vec<SinkManifest>) -> Manifest {
    let past = Past {
        config: Some(settings.file.clone()),
        ..Past::default()
    };
    let steps = settings
        .steps
        .before
        .iter()
        .map(|step| Hash::of(step.definition().as_bytes()));
    let window = settings.steps.window.as_ref().map(|window| WindowManifest {
        late: window.late.clone(),
        steps: steps.collect(),
    });
    let same: Vec<_> = settings
        .same_target
        .iter()
        .map(|(was, now)| (clean(was, &sinks), clean(now, &sinks)))
        .collect();
    let mut manifest = Manifest {
        lanes: settings.all_lanes(),
        source,
        delivery: settings.delivery,
        sinks,
        after_silence: false,
        window,
        past,
    };
    manifest.rename_targets(&same);
    manifest
}

impl Changes {
    /// Compares the new manifest with the ledger, and adds the history that it inherits. `facts` is
    /// `None` for a new pipeline.
    pub fn find(
        facts: Option<&PipelineFacts>,
        manifest: &mut Manifest,
        settings: &Settings,
        answers: &AnsweredEvents,
    ) -> Result<Self, ProtocolError> {
        manifest.past.own_ids = has_own_ids(settings, facts);
        let Some(facts) = facts else {
            return Ok(Self::default());
        };
        if facts.manifest.past.moved {
            return Ok(Self {
                moved: Some(Stop::moved(&facts.pipeline)),
                ..Self::default()
            });
        }
        let mut gaps = manifest.succeed(facts)?;
        gaps.retain(|gap| !answers.covers(&gap.event()));
        let with_records = gaps.into_iter().map(|gap| {
            let missing = MissedRecords::of(&gap, facts);
            (gap, missing)
        });
        let (given_up, open) = unsettled(facts, manifest)?
            .into_iter()
            .partition(|obligation| obligation.event().is_some_and(|it| answers.covers(&it)));
        Ok(Self {
            open,
            given_up,
            gaps: with_records.collect(),
            mixed_windows: mixed_windows(facts, manifest, answers),
            moved: None,
        })
    }

    /// The reason why no generation may start, not even one that only commits and aborts.
    pub fn refusal(&self) -> Option<Stop> {
        let unsettled = || (!self.open.is_empty()).then(|| Stop::unsettled(&self.open));
        self.moved.clone().or_else(unsettled)
    }

    /// The stop that asks an operator before the pipeline reads on. `source` locates the records
    /// of a gap.
    pub fn question(&self, times: &Times, source: &dyn Source) -> Option<Stop> {
        if self.gaps.is_empty() {
            return self.mixed_windows.clone();
        }
        let gaps = self.gaps.iter();
        let lines = Vec::from_iter(gaps.map(|(gap, missed)| misses(gap, missed, times, source)));
        let message = format!(
            "{}. How to fill a gap: docs/reference/operations.md, \"Add a sink, or bring one back\"",
            lines.join("; ")
        );
        let question = Question::about(self.gaps.iter().map(|(gap, _)| gap.event())).choice(
            SKIP,
            "Weir continues with the next records. The earlier records that the message names stay \
             missing in that target.",
        );
        Some(Stop::end_pipeline(codes::SINK_GAP, message).asking(question))
    }

    /// The sinks that would miss records.
    pub(crate) fn sinks_with_gaps(&self) -> impl Iterator<Item = &SinkId> {
        self.gaps.iter().map(|(gap, _)| &gap.sink)
    }
}

fn mixed_windows(
    facts: &PipelineFacts,
    manifest: &Manifest,
    answers: &AnsweredEvents,
) -> Option<Stop> {
    let open = facts.decisions.last()?.state.as_ref()?.windows;
    let steps = &manifest.window.as_ref()?.steps;
    let event = format!(
        "steps {} after epoch {}",
        serde_json::json!(steps),
        facts.head.epoch
    );
    if open == 0 || facts.manifest.window.as_ref()?.steps == *steps || answers.covers(&event) {
        return None;
    }
    let message = format!(
        "a step before the window, or its plugin, has changed while windows are open ({open}). To \
         write their rows first, run `weir close {}`",
        facts.pipeline
    );
    let effect = "Weir continues, and the rows of the open windows mix old and new values.";
    let question = Question::about([event]).choice(ACCEPT, effect);
    Some(Stop::end_pipeline(codes::WINDOW_CHANGED, message).asking(question))
}

impl MissedRecords {
    fn of(gap: &Gap, facts: &PipelineFacts) -> Self {
        let mut slices: Vec<Slice> = Vec::new();
        let epochs = gap.first..=gap.last;
        for decision in facts
            .decisions
            .iter()
            .filter(|decision| epochs.contains(&decision.epoch))
        {
            // Every sink gets the same records, so one sink is enough.
            let sink = decision
                .prepared()
                .map(|handle| &handle.transaction.sink)
                .find(|sink| sink.as_str() != DEAD_LETTER_SINK);
            let read = decision
                .prepared()
                .filter(|handle| Some(&handle.transaction.sink) == sink)
                .flat_map(|handle| &handle.slices);
            for slice in read {
                match slices.iter_mut().find(|known| known.split == slice.split) {
                    Some(known) => known.records = known.records.saturating_add(slice.records),
                    None => slices.push(Slice {
                        from: slice.from.as_ref().map(weir_steps::position::of_source),
                        ..slice.clone()
                    }),
                }
            }
        }
        Self {
            slices,
            all: facts
                .decisions
                .first()
                .is_some_and(|oldest| oldest.epoch <= gap.first),
        }
    }
}

/// Says which records a sink does not get.
fn misses(gap: &Gap, missing: &MissedRecords, times: &Times, source: &dyn Source) -> String {
    let Gap {
        sink,
        first,
        last,
        from,
        why,
    } = gap;
    let until = times
        .decided
        .get(last)
        .map(|decided| format!(", read until {} ago", whole_seconds(decided.age)));
    let epochs = if first == last {
        format!("epoch {last}")
    } else {
        format!("epochs {first} to {last}")
    };
    let records = match (missing.slices.is_empty(), missing.all) {
        (true, _) => String::new(),
        (false, all) => format!(
            "{} {}",
            if all { ":" } else { ", which end with" },
            describe_slices(source, &missing.slices)
        ),
    };
    let missed = format!("{epochs}{}{records}", until.unwrap_or_default());
    let what = match why {
        Missed::New => format!(
            "is new in this pipeline and gets records from epoch {from} on. It does not get \
             {missed}"
        ),
        Missed::Away => format!(
            "was out of this pipeline for a while and gets records from epoch {from} on. It never \
             gets {missed}"
        ),
        Missed::Moved { from: target } => {
            format!(
                "writes to another target from epoch {from} on. Its records up to epoch {last} \
                 are at {target}"
            )
        }
    };
    format!("sink {sink} {what}")
}
