//! Runs processes in turn (A A B C, A A B C), so that drift in the machine's speed affects them
//! equally. The first process runs twice, and the ratio of those runs shows the noise.

use crate::measure::Usage;

/// The median of some figures, and how far they reach.
#[derive(Clone, Copy, Debug, Default, serde::Serialize)]
pub(crate) struct Spread {
    /// Half of them are at most this.
    pub(crate) median: f64,
    /// The least.
    pub(crate) min: f64,
    /// The most.
    pub(crate) max: f64,
}

impl Spread {
    /// Of some figures; zeros without any.
    pub(crate) fn of(figures: impl IntoIterator<Item = f64>) -> Self {
        let mut sorted: Vec<f64> = figures.into_iter().collect();
        sorted.sort_by(f64::total_cmp);
        let at = |index: usize| sorted.get(index).copied().unwrap_or_default();
        let (low, high) = (sorted.len().saturating_sub(1) / 2, sorted.len() / 2);
        Self {
            median: f64::midpoint(at(low), at(high)),
            min: at(0),
            max: at(sorted.len().saturating_sub(1)),
        }
    }
}

/// The figure to compare.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Figure {
    /// Time on the clock.
    Wall,
    /// CPU time.
    Cpu,
    /// The most memory.
    Peak,
}

impl Figure {
    fn of(self, usage: &Usage) -> f64 {
        match self {
            Self::Wall => usage.wall,
            Self::Cpu => usage.cpu,
            Self::Peak => usage.peak as f64,
        }
    }
}

/// One of the processes of a series, with what its runs took.
#[derive(Debug)]
pub(crate) struct Runs {
    /// What it is, for people.
    pub(crate) what: String,
    /// How many records each run had.
    pub(crate) records: u64,
    /// One for each round.
    pub(crate) usages: Vec<Usage>,
}

impl Runs {
    /// The spread of one figure.
    pub(crate) fn spread(&self, figure: Figure) -> Spread {
        Spread::of(self.usages.iter().map(|usage| figure.of(usage)))
    }

    /// Subtracts the cost of startup and shutdown, measured by a run with almost no records.
    pub(crate) fn without(&self, idle: &Self) -> Self {
        let net = |usage: &Usage, idle: &Usage| Usage {
            wall: (usage.wall - idle.wall).max(0.0),
            cpu: (usage.cpu - idle.cpu).max(0.0),
            peak: usage.peak,
        };
        Self {
            what: format!("{}, start and end taken off", self.what),
            records: self.records.saturating_sub(idle.records),
            usages: self
                .usages
                .iter()
                .zip(&idle.usages)
                .map(|(usage, idle)| net(usage, idle))
                .collect(),
        }
    }

    /// The ratio to `other`, round by round. Time is compared per record, and memory in total.
    pub(crate) fn ratio_to(&self, other: &Self, figure: Figure) -> Spread {
        let a_record = |runs: &Self, usage: &Usage| match figure {
            Figure::Wall | Figure::Cpu => figure.of(usage) / runs.records.max(1) as f64,
            Figure::Peak => figure.of(usage),
        };
        Spread::of(
            self.usages
                .iter()
                .zip(&other.usages)
                .map(|(mine, its)| a_record(self, mine) / a_record(other, its)),
        )
    }
}

/// A process that can be run again and again.
pub(crate) struct Contestant<'a> {
    /// What it is, for people.
    pub(crate) what: String,
    /// How many records a run has.
    pub(crate) records: u64,
    /// Runs it, and checks what it did. Only the process counts, not the check.
    pub(crate) run: Box<dyn FnMut() -> anyhow::Result<Usage> + 'a>,
}

impl<'a> Contestant<'a> {
    /// A process by its name.
    pub(crate) fn new(
        what: impl Into<String>,
        records: u64,
        run: impl FnMut() -> anyhow::Result<Usage> + 'a,
    ) -> Self {
        Self {
            what: what.into(),
            records,
            run: Box::new(run),
        }
    }
}

/// Runs each once, and does not count it: memory is touched, and a virtual machine's code is
/// compiled.
pub(crate) fn rehearse(contestants: &mut [Contestant<'_>]) -> anyhow::Result<()> {
    contestants
        .iter_mut()
        .try_for_each(|contestant| crate::against::rehearse(contestant))
}

/// Runs the contestants in turn. The first runs twice in each round, and its repeats form the
/// second series.
pub(crate) fn rounds(
    rounds: usize,
    mut contestants: Vec<Contestant<'_>>,
) -> anyhow::Result<Vec<Runs>> {
    let empty = |contestant: &Contestant<'_>, again: &str| Runs {
        what: format!("{}{again}", contestant.what),
        records: contestant.records,
        usages: Vec::new(),
    };
    let mut series: Vec<Runs> = contestants
        .iter()
        .map(|contestant| empty(contestant, ""))
        .collect();
    let mut again = contestants.first().map(|first| empty(first, ", again"));
    for round in 0..rounds {
        for (index, contestant) in contestants.iter_mut().enumerate() {
            let times = if index == 0 { 2 } else { 1 };
            for time in 0..times {
                let usage = crate::against::run(contestant)?;
                eprintln!(
                    "  round {}: {}: {:.2} s, {:.2} s of CPU time",
                    round + 1,
                    contestant.what,
                    usage.wall,
                    usage.cpu
                );
                let runs = if time == 0 {
                    series.get_mut(index)
                } else {
                    again.as_mut()
                };
                runs.into_iter().for_each(|runs| runs.usages.push(usage));
            }
        }
    }
    if let Some(again) = again {
        series.insert(1, again);
    }
    Ok(series)
}

#[cfg(test)]
mod tests {
    #![allow(
        clippy::unwrap_used,
        reason = "a test that cannot go on must say so and end"
    )]

    use super::*;

    #[test]
    fn a_spread_has_the_median_of_odd_and_even_numbers_of_figures() {
        let of = |figures: &[f64]| Spread::of(figures.iter().copied());
        assert_eq!(
            (
                of(&[3.0, 1.0, 2.0]).median,
                of(&[4.0, 1.0, 2.0, 3.0]).median
            ),
            (2.0, 2.5)
        );
        assert_eq!(
            (of(&[5.0]).min, of(&[5.0, 7.0]).max, of(&[]).median),
            (5.0, 7.0, 0.0)
        );
    }

    #[test]
    fn start_and_end_are_taken_off_of_runs_of_the_same_round() {
        let runs = |records, walls: &[f64]| Runs {
            what: "a".to_owned(),
            records,
            usages: walls
                .iter()
                .map(|&wall| Usage {
                    wall,
                    cpu: 2.0 * wall,
                    peak: 1,
                })
                .collect(),
        };
        let net = runs(9, &[3.0, 5.0, 1.0]).without(&runs(1, &[1.0, 2.0, 4.0]));
        assert_eq!(
            (
                net.records,
                net.spread(Figure::Wall).median,
                net.spread(Figure::Cpu).max
            ),
            (8, 2.0, 6.0)
        );
        assert_eq!(net.spread(Figure::Wall).min, 0.0);
    }

    #[test]
    fn processes_run_in_turn_and_the_first_against_itself() {
        let order = std::cell::RefCell::new(String::new());
        let contestant = |name: &'static str, wall| {
            let order = &order;
            Contestant::new(name, 8, move || {
                order.borrow_mut().push_str(name);
                Ok(Usage {
                    wall,
                    cpu: 1.0,
                    peak: 1,
                })
            })
        };
        let series = rounds(2, vec![contestant("a", 2.0), contestant("b", 3.0)]).unwrap();
        assert_eq!(order.into_inner(), "aabaab");
        let names: Vec<&str> = series.iter().map(|runs| runs.what.as_str()).collect();
        assert_eq!(names, ["a", "a, again", "b"]);
        assert!(series.iter().all(|runs| runs.usages.len() == 2));
        let ratio = |index: usize| series[index].ratio_to(&series[0], Figure::Wall).median;
        assert_eq!((ratio(1), ratio(2)), (1.0, 1.5));
    }
}
