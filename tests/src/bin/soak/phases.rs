//! The phase in which each host was killed, inferred from the ledger and from Doris's state just
//! before the kill.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use serde_json::Value;
use weir_tests::emulator::Emulator;
use weir_tests::host::weir;
use weir_tests::pipeline::PIPELINE;

/// How often hosts were killed in which phase. One host can be in several at a time: the next epoch
/// fills while the last one is committed.
#[derive(Debug)]
pub(crate) struct Phases {
    /// How many of those killed this knows about.
    known: u64,
    /// It had not raised its generation.
    starting: u64,
    /// It had, and written nothing: it swept what earlier hosts had left, or waited for its source.
    before_writing: u64,
    filling: u64,
    /// A transaction was prepared, and the other sink's was not, or both were not decided.
    undecided: u64,
    /// A transaction was decided, and not visible.
    committing: u64,
    /// It had written, and still owed sweeps.
    settling: u64,
    /// It had written, and paid at least one.
    paid: u64,
    most_debts: usize,
    /// The previous host's generation and debts, unless a standby took over before they could be
    /// read.
    before: Option<(u64, usize)>,
    /// Loads that had begun when the host was started.
    loads: u64,
}

impl Default for Phases {
    fn default() -> Self {
        Self {
            known: 0,
            starting: 0,
            before_writing: 0,
            filling: 0,
            undecided: 0,
            committing: 0,
            settling: 0,
            paid: 0,
            most_debts: 0,
            before: Some((0, 0)),
            loads: 0,
        }
    }
}

impl Phases {
    /// A host is started.
    pub(crate) async fn started(&mut self, emulator: &Emulator) {
        self.loads = emulator.loads_begun().await;
    }

    /// A host was killed, and a standby takes over before its state can be read.
    pub(crate) async fn taken_over(&mut self, emulator: &Emulator) {
        self.before = None;
        self.started(emulator).await;
    }

    /// It was killed right after these labels were open at Doris. What is prepared there stays.
    pub(crate) async fn killed(&mut self, config: &Path, emulator: &Emulator, open: &[String]) {
        let owed = weir(config, &["transactions", PIPELINE, "--json"]).await;
        // Without an answer there is no ledger yet, or no pipeline in it.
        let owed = (owed.code == Some(0)).then(|| owed.json());
        let generation = owed
            .as_ref()
            .map_or(0, |owed| owed["generation"].as_u64().unwrap());
        let debts = list(owed.as_ref(), "sweeps").len();
        if let Some((generation_before, debts_before)) = self.before.replace((generation, debts)) {
            self.known += 1;
            self.most_debts = self.most_debts.max(debts);
            if generation == generation_before {
                self.starting += 1;
            } else if emulator.loads_begun().await == self.loads {
                self.before_writing += 1;
            } else {
                let prepared = emulator.prepared_labels().await;
                self.wrote(
                    generation,
                    list(owed.as_ref(), "transactions"),
                    open,
                    &prepared,
                );
                self.settling += u64::from(debts > 0);
                // The host before left one more than it owed itself.
                self.paid += u64::from(generation_before > 0 && debts <= debts_before);
            }
        }
    }

    /// What Doris had of a host that had written, given what it has decided and does not know to be
    /// visible.
    fn wrote(&mut self, generation: u64, decided: &[Value], open: &[String], prepared: &[String]) {
        let decided: BTreeSet<&str> = decided
            .iter()
            .filter_map(|transaction| transaction["label"].as_str())
            .collect();
        let its = |label: &&String| label.contains(&format!("-g{generation}-"));
        let (committing, undecided): (Vec<&String>, Vec<&String>) = prepared
            .iter()
            .filter(its)
            .partition(|label| decided.contains(label.as_str()));
        self.filling += u64::from(open.iter().any(|label| its(&label)));
        self.undecided += u64::from(!undecided.is_empty());
        self.committing += u64::from(!committing.is_empty());
    }

    /// The phases that no kill has hit.
    pub(crate) fn missed(&self) -> Vec<&'static str> {
        self.all()
            .into_iter()
            .filter(|(_, kills)| *kills == 0)
            .map(|(phase, _)| phase)
            .collect()
    }

    fn all(&self) -> [(&'static str, u64); 7] {
        [
            ("before it had the ledger", self.starting),
            ("before it wrote anything", self.before_writing),
            ("while an epoch filled", self.filling),
            ("between prepare and decision", self.undecided),
            ("between decision and commit", self.committing),
            ("with sweeps still owed", self.settling),
            ("after it had paid some", self.paid),
        ]
    }
}

impl fmt::Display for Phases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "of {} kills ", self.known)?;
        for (phase, kills) in self.all() {
            write!(f, "{kills} {phase}, ")?;
        }
        write!(f, "at most {} sweeps owed at a time", self.most_debts)
    }
}

fn list<'a>(owed: Option<&'a Value>, key: &str) -> &'a [Value] {
    owed.map_or(&[], |owed| owed[key].as_array().unwrap())
}
