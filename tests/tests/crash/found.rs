//! The state of the ledger and the targets after a crash.

use std::collections::BTreeMap;
use std::fmt;

use serde_json::Value;
use weir_pipeline::window::FileName;

use crate::notes::Witness;
use crate::rig::{Ended, PIPELINE, Rig, Shown};
use crate::scenario::words;
use crate::window::LATE;

/// What is there before the restart.
#[derive(Debug)]
pub(crate) struct Found {
    /// What the ledger knows; nothing if the crash came before the pipeline was in it.
    pub(crate) ledger: Option<Ledger>,
    pub(crate) witness: Option<Witness>,
    pub(crate) shown: Shown,
    pub(crate) state_files: Vec<FileName>,
    /// Records that there are to show, and dead letters among them.
    pub(crate) records: u64,
    pub(crate) letters: usize,
}

/// What the ledger knows of the pipeline.
#[derive(Debug)]
pub(crate) struct Ledger {
    pub(crate) generation: u64,
    /// The newest decision.
    pub(crate) decided: u64,
    /// Records that it and those before it name.
    pub(crate) records: u64,
    /// Dead letters among them.
    pub(crate) letters: usize,
    /// The decided records or rows of each sink.
    by_sink: BTreeMap<String, u64>,
    /// Whether a person has set the pipeline back.
    pub(crate) rewound: bool,
    /// Sink and label of each decided transaction that is not known to be visible.
    pub(crate) open: Vec<(String, String)>,
    /// Handles that others stand in for.
    pub(crate) replaced: usize,
    pub(crate) debts: usize,
}

impl Found {
    /// Looks, without changing anything.
    pub(crate) async fn look(rig: &Rig) -> Result<Self, String> {
        Ok(Self {
            ledger: Ledger::look(rig).await?,
            witness: rig.notes.witness(),
            shown: rig.shown().await,
            state_files: rig.state_files(),
            records: rig.records(),
            letters: rig.letters(),
        })
    }

    /// The newest epoch that is decided; 0 if none is.
    pub(crate) fn decided(&self) -> u64 {
        self.ledger.as_ref().map_or(0, |ledger| ledger.decided)
    }

    /// Checks that the targets show only decided records, each at most once. A record that is both
    /// in a target and in that target's dead letters counts as a duplicate.
    pub(crate) fn check(&self) -> Result<(), String> {
        for (sink, comparison) in [
            ("doris", self.shown.doris),
            ("archive", self.shown.files),
            (LATE, self.shown.late),
        ] {
            let decided = self
                .ledger
                .as_ref()
                .and_then(|ledger| ledger.by_sink.get(sink))
                .copied()
                .unwrap_or_default();
            if comparison.duplicated > 0 {
                return Err(format!(
                    "{sink} shows records twice, or others than were read: {comparison:?}"
                ));
            }
            if comparison.found > decided {
                return Err(format!(
                    "{sink} shows {} records, and only {decided} are decided",
                    comparison.found
                ));
            }
        }
        // What the targets show together with them is right, so a record too many among them would
        // be one that its target misses.
        let dead = self.ledger.as_ref().map_or(0, |ledger| ledger.letters);
        if self.shown.letters.len() > dead {
            return Err(format!(
                "there are {:?}, and {dead} dead letters are decided",
                self.shown.letters
            ));
        }
        self.check_witness()
    }

    /// The witness is written right after the ledger. If it were ahead, the restart would take the
    /// ledger for an older copy.
    fn check_witness(&self) -> Result<(), String> {
        let Some(witness) = self.witness else {
            return Ok(());
        };
        let generation = self.ledger.as_ref().map_or(0, |ledger| ledger.generation);
        let follows = witness.generation <= generation
            && matches!(self.decided().checked_sub(witness.decided), Some(0 | 1));
        if follows {
            Ok(())
        } else {
            Err(format!("{witness:?} does not follow the ledger: {self}"))
        }
    }

    /// Is everything there, once, with nothing left to do and nothing left behind?
    pub(crate) fn check_complete(&self) -> Result<(), String> {
        self.check()?;
        let complete = |comparison: weir_tests::compare::Comparison| {
            comparison.found == self.records && comparison.missing == 0
        };
        if !complete(self.shown.doris) || !complete(self.shown.files) || self.shown.late.missing > 0
        {
            return Err(format!("not every record is shown: {:?}", self.shown));
        }
        if self.shown.letters.len() != self.letters {
            return Err(format!(
                "{} dead letters are to be shown: {:?}",
                self.letters, self.shown
            ));
        }
        if self.shown.unfinished > 0 || self.shown.temporary > 0 {
            return Err(format!("something is left at a target: {:?}", self.shown));
        }
        match &self.ledger {
            Some(ledger) if ledger.open.is_empty() && ledger.debts == 0 => Ok(()),
            other => Err(format!("the ledger still owes something: {other:?}")),
        }
    }
}

impl Ledger {
    /// What the host's own commands say of the pipeline. `None`: they do not know it.
    pub(crate) async fn look(rig: &Rig) -> Result<Option<Self>, String> {
        let epochs = ask(rig, &["epochs", PIPELINE, "--last", "1000000", "--json"]).await?;
        let owed = ask(rig, &["transactions", PIPELINE, "--json"]).await?;
        let (Some(epochs), Some(owed)) = (epochs, owed) else {
            return Ok(None);
        };
        let decisions = list(&epochs, "decisions")?;
        let handles = decisions
            .iter()
            .flat_map(|decision| decision["handles"].as_array().into_iter().flatten());
        let open = list(&owed, "transactions")?
            .iter()
            .map(|open| Some((text(open, "sink")?, text(open, "label")?)));
        let mut by_sink = BTreeMap::new();
        for handle in handles.clone() {
            let records: u64 = list(handle, "slices")?
                .iter()
                .filter_map(|slice| slice["records"].as_u64())
                .sum();
            *by_sink
                .entry(text(handle, "sink").ok_or("a handle without a sink")?)
                .or_default() += records;
        }
        Ok(Some(Self {
            generation: epochs["generation"].as_u64().ok_or("no generation")?,
            decided: epochs["head"]["epoch"].as_u64().ok_or("no head")?,
            records: decisions
                .iter()
                .filter_map(|decision| decision["records"].as_u64())
                .sum(),
            letters: decisions
                .iter()
                .filter_map(|decision| usize::try_from(decision["dead_letters"].as_u64()?).ok())
                .sum(),
            by_sink,
            rewound: decisions
                .iter()
                .any(|decision| !decision["rewound_to"].is_null()),
            open: open
                .collect::<Option<_>>()
                .ok_or("an open transaction without sink or label")?,
            replaced: handles
                .filter(|handle| !handle["replaced_by"].is_null())
                .count(),
            debts: list(&owed, "sweeps")?.len(),
        }))
    }
}

/// The answer of a command that only looks.
async fn ask(rig: &Rig, arguments: &[&str]) -> Result<Option<Value>, String> {
    let Ended {
        code,
        stdout,
        stderr,
        ..
    } = rig.weir(&words(arguments)).await;
    if code == Some(0) {
        return serde_json::from_str(&stdout)
            .map(Some)
            .map_err(|error| format!("{error}: {stdout}"));
    }
    let said = format!("{stdout}{stderr}");
    let unknown = [
        "ledger-missing",
        "usage-unknown-pipeline",
        "the file is empty",
    ]
    .iter()
    .any(|what| said.contains(what));
    if unknown {
        Ok(None)
    } else {
        Err(format!("the ledger cannot be read: {said}"))
    }
}

fn list<'a>(value: &'a Value, key: &str) -> Result<&'a [Value], String> {
    value[key]
        .as_array()
        .map(Vec::as_slice)
        .ok_or_else(|| format!("no {key} in {value}"))
}

fn text(value: &Value, key: &str) -> Option<String> {
    value[key].as_str().map(str::to_owned)
}

impl fmt::Display for Found {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let left = format!(
            "left at doris {}, files {}",
            self.shown.unfinished, self.shown.temporary
        );
        match &self.ledger {
            None => write!(f, "nothing in the ledger; {left}"),
            Some(ledger) => write!(
                f,
                "generation {}, epoch {} decided, {} handles open, {} debts; {left}",
                ledger.generation,
                ledger.decided,
                ledger.open.len(),
                ledger.debts
            ),
        }
    }
}
