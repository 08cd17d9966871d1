//! The table, and the same as JSON.

use std::fmt;
use std::path::Path;

use serde::Serialize;

use crate::arguments::Arguments;
use crate::series::{Figure, Runs, Spread};

/// Everything that was measured.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    version: &'static str,
    machine: Machine,
    runs: usize,
    records: u64,
    quick: bool,
    rows: Vec<Named>,
}

/// What it was measured on. A figure without it says nothing.
#[derive(Debug, Serialize)]
struct Machine {
    processor: String,
    cores: usize,
    memory_bytes: u64,
    system: String,
    /// How many processes wanted a core when it began, over the last minute.
    load: f64,
}

#[derive(Debug, Serialize)]
struct Named {
    case: String,
    #[serde(flatten)]
    row: Row,
}

/// One line.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Row {
    /// What it is about, for people.
    pub(crate) what: String,
    /// How often it was run.
    #[serde(skip_serializing_if = "is_zero")]
    pub(crate) runs: usize,
    /// How many records each run had.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) records: Option<u64>,
    /// Seconds on the clock.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) wall_s: Option<Spread>,
    /// Seconds of CPU time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) cpu_s: Option<Spread>,
    /// The most memory, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) peak_bytes: Option<Spread>,
    /// Any other figure.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value: Option<Value>,
    /// How a time is spread over many.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) percentiles: Option<Percentiles>,
    /// What that figure should be: of percentiles the 99th.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) goal: Option<Goal>,
    /// How it compares.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) ratios: Vec<Ratio>,
    /// Why there are no figures, or what to know about them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) note: Option<String>,
}

fn is_zero(runs: &usize) -> bool {
    *runs == 0
}

/// A time of many, in milliseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Percentiles {
    /// How many.
    pub(crate) count: usize,
    /// Half of them are at most this.
    pub(crate) p50: f64,
    /// All but a hundredth of them are at most this.
    pub(crate) p99: f64,
}

impl Percentiles {
    /// Of some times.
    pub(crate) fn of(mut milliseconds: Vec<f64>) -> Self {
        milliseconds.sort_by(f64::total_cmp);
        let count = milliseconds.len();
        let at = |percent: usize| {
            milliseconds
                .get((count * percent).div_ceil(100).saturating_sub(1))
                .copied()
                .unwrap_or_default()
        };
        Self {
            count,
            p50: at(50),
            p99: at(99),
        }
    }
}

/// A figure with its unit.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Value {
    /// The figure.
    pub(crate) spread: Spread,
    /// Its unit.
    pub(crate) unit: &'static str,
}

/// A figure held against another's.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Ratio {
    /// What the other is.
    pub(crate) to: String,
    /// Which figure.
    pub(crate) of: &'static str,
    /// How many times the other's it is.
    pub(crate) times: Spread,
    /// What it should be.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) goal: Option<Goal>,
}

/// What a figure should be.
#[derive(Clone, Copy, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Goal {
    /// At most this.
    AtMost(f64),
    /// At least this.
    AtLeast(f64),
}

impl Goal {
    fn verdict(self, found: f64) -> String {
        let (words, limit, met) = match self {
            Self::AtMost(limit) => ("at most", limit, found <= limit),
            Self::AtLeast(limit) => ("at least", limit, found >= limit),
        };
        format!(
            "; {words} {limit:.2}: {}",
            if met { "met" } else { "MISSED" }
        )
    }
}

impl Row {
    /// A process's figures.
    pub(crate) fn of(runs: &Runs) -> Self {
        Self {
            what: runs.what.clone(),
            runs: runs.usages.len(),
            records: (runs.records > 0).then_some(runs.records),
            wall_s: Some(runs.spread(Figure::Wall)),
            cpu_s: Some(runs.spread(Figure::Cpu)),
            peak_bytes: Some(runs.spread(Figure::Peak)),
            ..Self::default()
        }
    }

    /// Something else's.
    pub(crate) fn value(
        what: impl Into<String>,
        figures: impl IntoIterator<Item = f64>,
        unit: &'static str,
    ) -> Self {
        let figures: Vec<f64> = figures.into_iter().collect();
        let (runs, spread) = (figures.len(), Spread::of(figures));
        Self {
            what: what.into(),
            runs,
            value: Some(Value { spread, unit }),
            ..Self::default()
        }
    }

    /// How a time is spread over many.
    pub(crate) fn percentiles(what: impl Into<String>, percentiles: Percentiles) -> Self {
        Self {
            what: what.into(),
            percentiles: Some(percentiles),
            ..Self::default()
        }
    }

    /// What could not be measured, and why.
    pub(crate) fn left_out(what: impl Into<String>, why: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            note: Some(format!("left out: {}", why.into())),
            ..Self::default()
        }
    }

    /// With the ratio of a figure to another's.
    #[must_use]
    pub(crate) fn against(
        mut self,
        runs: &Runs,
        other: &Runs,
        figure: Figure,
        goal: Option<Goal>,
    ) -> Self {
        let of = match figure {
            Figure::Wall => "time",
            Figure::Cpu => "CPU",
            Figure::Peak => "memory",
        };
        self.ratios.push(Ratio {
            to: other.what.clone(),
            of,
            times: runs.ratio_to(other, figure),
            goal,
        });
        self
    }

    /// With what its value should be.
    #[must_use]
    pub(crate) fn held_to(mut self, goal: Goal) -> Self {
        self.goal = Some(goal);
        self
    }

    /// With a remark.
    #[must_use]
    pub(crate) fn noting(mut self, note: impl Into<String>) -> Self {
        self.note = Some(note.into());
        self
    }
}

impl Report {
    /// An empty one, of this machine.
    pub(crate) fn new(arguments: &Arguments) -> Self {
        let (runs, records, quick) = (arguments.runs, arguments.records(), arguments.quick);
        Self {
            version: env!("CARGO_PKG_VERSION"),
            machine: Machine::this(),
            runs,
            records,
            quick,
            rows: Vec::new(),
        }
    }

    /// Adds a case's lines.
    pub(crate) fn add(&mut self, case: &str, rows: Vec<Row>) {
        self.rows.extend(rows.into_iter().map(|row| Named {
            case: case.to_owned(),
            row,
        }));
    }

    /// Writes it as JSON.
    pub(crate) fn write(&self, path: &Path) -> anyhow::Result<()> {
        if let Some(folder) = path.parent() {
            std::fs::create_dir_all(folder)?;
        }
        let mut text = serde_json::to_string_pretty(self)?;
        text.push('\n');
        Ok(std::fs::write(path, text)?)
    }
}

impl Machine {
    fn this() -> Self {
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default();
        let value = |text: &str, key: &str| {
            let line = text
                .lines()
                .find(|line| line.starts_with(key))
                .unwrap_or_default();
            line.split_once(':')
                .map(|(_, value)| value.trim().to_owned())
                .unwrap_or_default()
        };
        let memory = value(&read("/proc/meminfo"), "MemTotal");
        let first = |text: &str| {
            text.split_whitespace()
                .next()
                .map(str::to_owned)
                .unwrap_or_default()
        };
        Self {
            processor: value(&read("/proc/cpuinfo"), "model name"),
            cores: std::thread::available_parallelism().map_or(0, usize::from),
            memory_bytes: first(&memory).parse::<u64>().unwrap_or_default() * 1024,
            system: read("/proc/version")
                .split_whitespace()
                .take(3)
                .collect::<Vec<_>>()
                .join(" "),
            load: first(&read("/proc/loadavg")).parse().unwrap_or_default(),
        }
    }
}

/// The columns: what is right of the first two is numbers, and is set flush right.
const HEADINGS: [&str; 8] = [
    "case",
    "what",
    "runs",
    "time s",
    "CPU s",
    "M rec/CPU-s",
    "peak MB",
    "compared, and what it should be",
];

impl fmt::Display for Report {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let machine = &self.machine;
        let gib = machine.memory_bytes as f64 / f64::from(1 << 30);
        writeln!(
            out,
            "{}, {} cores, {gib:.0} GiB, {}; load {:.1} at the start",
            machine.processor, machine.cores, machine.system, machine.load
        )?;
        writeln!(
            out,
            "medians, in brackets least and most; ratios are of the same round\n"
        )?;
        let lines: Vec<[String; 8]> = self.rows.iter().flat_map(lines).collect();
        let width = |column: usize| {
            let cells = lines
                .iter()
                .filter_map(|line| line.get(column))
                .map(|cell| cell.chars().count());
            cells
                .chain(HEADINGS.get(column).map(|heading| heading.len()))
                .max()
                .unwrap_or_default()
        };
        let widths: Vec<usize> = (0..HEADINGS.len()).map(width).collect();
        let mut write = |cells: &[String]| {
            let mut line = String::new();
            for (column, (cell, width)) in cells.iter().zip(&widths).enumerate() {
                match column {
                    0 | 1 | 7 => line += &format!("{cell:width$}  "),
                    _ => line += &format!("{cell:>width$}  "),
                }
            }
            writeln!(out, "{}", line.trim_end())
        };
        write(&HEADINGS.map(str::to_owned))?;
        lines.iter().try_for_each(|line| write(line))
    }
}

/// A row, and a line more for each further ratio and for its remark.
fn lines(named: &Named) -> Vec<[String; 8]> {
    let row = &named.row;
    let spread = |spread: Option<Spread>, scale: f64| {
        spread.map_or_else(String::new, |spread| bracketed(spread, scale, 2))
    };
    let rate = match (row.records, row.cpu_s) {
        (Some(records), Some(cpu)) if cpu.median > 0.0 => {
            format!("{:.2}", records as f64 / cpu.median / 1e6)
        }
        _ => String::new(),
    };
    let runs = if row.runs > 0 {
        row.runs.to_string()
    } else {
        String::new()
    };
    let peak = row
        .peak_bytes
        .filter(|peak| peak.max > 0.0)
        .map_or_else(String::new, |peak| bracketed(peak, 1e-6, 0));
    let mut remarks: Vec<String> = Vec::new();
    let judged =
        |goal: Option<Goal>, found: f64| goal.map_or_else(String::new, |goal| goal.verdict(found));
    remarks.extend(row.value.map(|value| {
        let Value { spread, unit } = value;
        format!(
            "{} {unit}{}",
            bracketed(spread, 1.0, 2),
            judged(row.goal, spread.median)
        )
    }));
    remarks.extend(row.percentiles.map(|times| {
        let Percentiles { count, p50, p99 } = times;
        format!(
            "p50 {p50:.2} ms, p99 {p99:.2} ms of {count}{}",
            judged(row.goal, p99)
        )
    }));
    remarks.extend(row.ratios.iter().map(compared));
    remarks.extend(row.note.clone());
    let mut remarks = remarks.into_iter();
    let first = remarks.next().unwrap_or_default();
    let mut lines = vec![[
        named.case.to_owned(),
        row.what.clone(),
        runs,
        spread(row.wall_s, 1.0),
        spread(row.cpu_s, 1.0),
        rate,
        peak,
        first,
    ]];
    lines.extend(remarks.map(|remark| {
        let mut line = [const { String::new() }; 8];
        if let Some(last) = line.last_mut() {
            *last = remark;
        }
        line
    }));
    lines
}

fn bracketed(spread: Spread, scale: f64, digits: usize) -> String {
    let Spread { median, min, max } = spread;
    format!(
        "{:.digits$} [{:.digits$}-{:.digits$}]",
        median * scale,
        min * scale,
        max * scale
    )
}

fn compared(ratio: &Ratio) -> String {
    let verdict = ratio
        .goal
        .map_or_else(String::new, |goal| goal.verdict(ratio.times.median));
    format!(
        "{}: {} times {}{verdict}",
        ratio.of,
        bracketed(ratio.times, 1.0, 2),
        ratio.to
    )
}

#[cfg(test)]
mod tests {
    use super::Percentiles;

    #[test]
    fn percentiles_are_of_the_sorted_times() {
        let of = |times: &[f64]| {
            let Percentiles { count, p50, p99 } = Percentiles::of(times.to_vec());
            (count, p50, p99)
        };
        assert_eq!(of(&[3.0, 1.0, 2.0]), (3, 2.0, 3.0));
        let hundred: Vec<f64> = (1..=100).map(f64::from).collect();
        assert_eq!(of(&hundred), (100, 50.0, 99.0));
        assert_eq!(of(&[]), (0, 0.0, 0.0));
    }
}
