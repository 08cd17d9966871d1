//! The Valkey example in each language, on a real server. Only host and plugin count.

use anyhow::bail;
use weir_tests::paths;
use weir_tests::valkey::Valkey;

use super::Bench;
use crate::content::Content;
use crate::data::Input;
use crate::host::{Host, Runner};
use crate::measure::Usage;
use crate::report::{Goal, Row};
use crate::series::{Contestant, Figure, Runs, rehearse, rounds};

/// The least share of C's records a CPU-second.
const SHARES: [(&str, f64); 4] = [
    ("rust", 0.9),
    ("go", 0.45),
    ("python", 0.13),
    ("typescript", 0.08),
];
/// Ten times the records may take this many times the memory.
const FLAT: Goal = Goal::AtMost(1.1);

pub(super) fn measure(bench: &Bench) -> anyhow::Result<Vec<Row>> {
    let records = (bench.arguments.records() / 20).max(1);
    let short = &Input::make(bench.join("languages-short"), records, 1)?;
    let long = &Input::make(bench.join("languages-long"), 10 * records, 1)?;
    let (valkey, project) = (&Valkey::start(), &bench.project("languages"));
    let languages = || {
        ["c"]
            .into_iter()
            .chain(SHARES.map(|(language, _)| language))
    };
    let contestant = |language| {
        Contestant::new(language, records, move || {
            fill(valkey, project, language, short)
        })
    };
    let mut contestants: Vec<Contestant<'_>> = languages().map(contestant).collect();
    rehearse(&mut contestants)?;
    let series = rounds(bench.arguments.runs, contestants)?;
    let [c, again, others @ ..] = series.as_slice() else {
        bail!("two series of C were expected")
    };
    let mut rows = vec![
        Row::of(c),
        Row::of(again).against(again, c, Figure::Cpu, None),
    ];
    let against_c = |(runs, (_, share)): (&Runs, (&str, f64))| {
        Row::of(runs).against(runs, c, Figure::Cpu, Some(Goal::AtMost(1.0 / share)))
    };
    rows.extend(others.iter().zip(SHARES).map(against_c));
    for (language, base) in languages().zip([c].into_iter().chain(others)) {
        let usages = vec![fill(valkey, project, language, long)?];
        let runs = Runs {
            what: format!("{language}, ten times the records"),
            records: long.records,
            usages,
        };
        rows.push(Row::of(&runs).against(&runs, base, Figure::Peak, Some(FLAT)));
    }
    [short, long]
        .into_iter()
        .try_for_each(|input| std::fs::remove_dir_all(&input.folder))?;
    Ok(rows)
}

/// Empties the server, runs a sink, and compares the list with the input.
fn fill(valkey: &Valkey, project: &Runner, language: &str, input: &Input) -> anyhow::Result<Usage> {
    valkey.call(&["FLUSHALL"], |_| {});
    let source = format!(
        "source: {{ file: {{ path: '{}', format: lines }} }}",
        input.pattern()
    );
    let sinks = format!(
        "sinks: {{ out: {{ plugin: valkey-{language}, {} }} }}",
        valkey.sink()
    );
    // A commit blocks the server while it moves the epoch's records.
    let pipeline =
        format!("orders: {{ {source}, lanes: 1, checkpoint: {{ records: 100000 }}, {sinks} }}");
    project.write("ledger: sqlite://weir.db", &paths::guests(), &pipeline, &[])?;
    let usage = project.run(Host::Weir)?;
    let mut shown = Content::default();
    valkey.each(|record| shown.add(record));
    shown.expect(&input.content)?;
    Ok(usage)
}
