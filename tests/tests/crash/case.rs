//! One crash and what follows: the process is ended at a point, the restart is looked at, and the
//! pipeline runs to its end.

use std::collections::BTreeMap;

use crate::found::Found;
use crate::point::{Point, Step};
use crate::rig::{Database, Rig};
use crate::scenario::{RUN, Scenario, crash};
use crate::table::Row;

/// How often a scenario is played until it has come to a point.
const TRIES: u32 = 4;

/// A crash to try.
#[derive(Clone, Debug)]
pub(crate) struct Case {
    order: usize,
    database: Database,
    point: Point,
    scenario: Scenario,
    pass: u64,
    /// Whether the restart is ended, too, when it comes to the same point.
    again: bool,
    /// Whether CI runs it on every change.
    is_short: bool,
}

impl Case {
    /// All of them: every point of every step, in every scenario that passes it, at each of the
    /// passes; and once more with a second crash. The points of a ledger are passed with each kind
    /// of database, and so are those of a chain.
    pub(crate) fn all() -> Vec<Self> {
        let mut cases = Vec::new();
        for step in Step::all() {
            let databases = [Database::Sqlite, Database::Postgres];
            for (database, point) in databases
                .iter()
                .flat_map(|database| step.points().map(|point| (*database, point)))
            {
                let is_tried = |scenario| {
                    database == Database::Sqlite
                        || matches!(step, Step::Ledger(_))
                        || scenario == Scenario::Chain
                };
                for (scenario, passes) in step
                    .passed()
                    .iter()
                    .filter(|(scenario, _)| is_tried(*scenario))
                {
                    let last = passes.last().copied();
                    let once = passes.iter().map(|pass| (*pass, false));
                    for (pass, again) in once.chain(last.map(|pass| (pass, true))) {
                        cases.push(Self {
                            order: cases.len(),
                            database,
                            point,
                            scenario: *scenario,
                            pass,
                            again,
                            is_short: false,
                        });
                    }
                }
            }
        }
        Self::choose_short(&mut cases);
        cases
    }

    /// One case for each point and ledger, with the second crash. The points take turns at their
    /// scenarios.
    fn choose_short(cases: &mut [Self]) {
        let mut by_point = BTreeMap::<_, Vec<&mut Self>>::new();
        for case in cases.iter_mut().filter(|case| case.again) {
            by_point
                .entry((case.database.name(), case.point.name))
                .or_default()
                .push(case);
        }
        by_point
            .into_values()
            .enumerate()
            .for_each(|(turn, mut cases)| cases.swap_remove(turn % cases.len()).is_short = true);
    }

    /// The name as a test.
    pub(crate) fn name(&self) -> String {
        let again = if self.again { "+again" } else { "" };
        format!(
            "{}::{}::{}:{}{again}",
            crate::modules(self.is_short, self.database.name()),
            self.scenario.name(),
            self.point.name,
            self.pass
        )
    }

    /// Runs it. The row tells what happened, also if something is wrong.
    pub(crate) async fn run(self) -> (Row, Result<(), String>) {
        let mut row = Row {
            order: self.order,
            point: self.point.name,
            ledger: self.database.name(),
            pass: self.pass,
            scenario: self.scenario.name(),
            found: String::new(),
            again: "",
            outcome: if self.scenario.copies() == 1 {
                "exactly once"
            } else {
                "exactly twice"
            },
        };
        let result = self.crash_and_go_on(&mut row).await;
        if result.is_err() {
            row.outcome = "FAILED";
        }
        (row, result)
    }

    async fn crash_and_go_on(&self, row: &mut Row) -> Result<(), String> {
        let (rig, order) = self.crash().await?;
        let found = Found::look(&rig).await?;
        row.found = found.to_string();
        found.check()?;
        self.point
            .check(self.scenario, self.pass, &order, &found, &rig.notes)
            .await?;
        if self.again {
            let ended = rig
                .weir_until(
                    &format!("{}:1", self.point.name),
                    &self.scenario.next(&rig).await?,
                )
                .await;
            row.again = if ended.crashed() {
                "crashed"
            } else {
                "not passed"
            };
            if !ended.crashed() && ended.code != Some(0) {
                return Err(format!("the restart failed: {ended:?}"));
            }
            Found::look(&rig).await?.check()?;
        }
        loop {
            let arguments = self.scenario.next(&rig).await?;
            let ended = rig.weir(&arguments).await;
            if ended.code != Some(0) {
                return Err(format!("{arguments:?} did not come to its end: {ended:?}"));
            }
            if arguments == RUN {
                return Found::look(&rig).await?.check_complete();
            }
        }
    }

    /// Crashes a pipeline at the point, and returns it with the process's arguments. Epoch sizes
    /// depend on machine load, so a run can miss a later pass. That run must still be correct, and
    /// the scenario is retried.
    async fn crash(&self) -> Result<(Rig, Vec<String>), String> {
        let at = format!("{}:{}", self.point.name, self.pass);
        for _ in 0..TRIES {
            let rig = Rig::new(self.database, self.scenario.input(), self.scenario.copies()).await;
            if !self.scenario.lead_up(&rig).await? {
                continue;
            }
            let order = self.scenario.next(&rig).await?;
            if crash(&rig, &at, &order).await? {
                return Ok((rig, order));
            }
        }
        Err(format!("it did not get to {at} in {TRIES} runs"))
    }
}
