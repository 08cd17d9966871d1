//! Plays many seeds on all cores, and says what happened in them.

use std::process::ExitCode;
use std::time::Instant;

use clap::Parser;
use weir_simulation::{Kind, Summary, run, run_many};

/// How many lines of a failed run's log are printed; the replay prints all.
const LOG_LINES: usize = 200;
/// Enough seeds to draw every kind of event.
const ENOUGH_SEEDS: u64 = 5_000;

/// Plays seeded runs of the protocol with everything that can go wrong. Fails if one breaks a
/// promise, and, with many seeds, if something that a run can draw was never drawn.
#[derive(Parser)]
struct Arguments {
    /// How many seeds to play.
    #[arg(long, default_value_t = 1_000)]
    seeds: u64,
    /// The first of them.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Play this one only.
    #[arg(long, conflicts_with_all = ["seeds", "from"])]
    seed: Option<u64>,
    /// Print everything that happens in it.
    #[arg(long, requires = "seed")]
    log: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match arguments.seed {
        Some(seed) => one(seed, arguments.log),
        None => many(arguments.from, arguments.seeds),
    }
}

fn one(seed: u64, log: bool) -> ExitCode {
    let report = run(seed, log, None);
    print!("{}", report.log);
    match &report.failure {
        Some(failure) => println!("seed {seed} fails after {} events: {failure}", report.steps),
        None => println!(
            "seed {seed} holds: {} events in {} simulated seconds",
            report.steps,
            report.took_ms / 1_000
        ),
    }
    if report.failure.is_none() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}

fn many(from: u64, seeds: u64) -> ExitCode {
    let began = Instant::now();
    let summary = run_many(from..from.saturating_add(seeds));
    print(&summary, began);
    if let Some((seed, _)) = summary.failed {
        replay(seed);
        return ExitCode::FAILURE;
    }
    let never = summary.tally.never();
    for kind in &never {
        println!("never happened: {kind}");
    }
    if never.is_empty() || seeds < ENOUGH_SEEDS {
        return ExitCode::SUCCESS;
    }
    println!(
        "{seeds} seeds draw everything, unless what draws it has changed: see \
         tests/simulation/src/plan.rs"
    );
    ExitCode::FAILURE
}

fn print(summary: &Summary, began: Instant) {
    for kind in Kind::ALL {
        println!("{kind:<48} {:>10}", summary.tally.of(*kind));
    }
    let hours = summary.simulated_ms / 3_600_000;
    println!(
        "{} runs, {} events, {hours} simulated hours, in {:.1} s",
        summary.runs,
        summary.steps,
        began.elapsed().as_secs_f64()
    );
}

/// Plays a failed seed again, and prints the end of what happened.
fn replay(seed: u64) {
    let report = run(seed, true, None);
    let lines: Vec<&str> = report.log.lines().collect();
    let left_out = lines.len().saturating_sub(LOG_LINES);
    println!("\n{left_out} lines, and then:");
    for line in lines.iter().skip(left_out) {
        println!("{line}");
    }
    if let Some(failure) = &report.failure {
        println!("\nseed {seed} fails: {failure}\nreplay it with: sim --seed {seed} --log");
    }
}
