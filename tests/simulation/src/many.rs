//! Many seeds on all cores. Each run keeps to its thread, so what comes of a seed does not depend
//! on the others.

use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crate::{Failure, Report, Tally, run};

/// The combined results of many seeds.
#[derive(Clone, Debug, Default)]
pub struct Summary {
    /// How many were played.
    pub runs: u64,
    /// Their events.
    pub steps: u64,
    /// Total simulated time, in milliseconds.
    pub simulated_ms: u64,
    /// What happened in them.
    pub tally: Tally,
    /// The lowest seed that failed, and how. Nothing is begun after a failure.
    pub failed: Option<(u64, Failure)>,
}

impl Summary {
    fn add(&mut self, seed: u64, report: Report) {
        self.runs += 1;
        self.steps += report.steps;
        self.simulated_ms += report.took_ms;
        self.tally.add(&report.tally);
        if let Some(failure) = report.failure
            && self
                .failed
                .as_ref()
                .is_none_or(|(lowest, _)| seed < *lowest)
        {
            self.failed = Some((seed, failure));
        }
    }
}

/// Plays all seeds of a range, or as many as it takes until one fails.
pub fn run_many(seeds: Range<u64>) -> Summary {
    let summary = Mutex::new(Summary::default());
    let (next, failed) = (AtomicU64::new(seeds.start), AtomicBool::new(false));
    let cores = std::thread::available_parallelism().map_or(1, |cores| cores.get());
    std::thread::scope(|scope| {
        for _ in 0..cores {
            scope.spawn(|| {
                while !failed.load(Ordering::Relaxed) {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if !seeds.contains(&seed) {
                        break;
                    }
                    let report = run(seed, false, None);
                    failed.fetch_or(report.failure.is_some(), Ordering::Relaxed);
                    summary.lock().unwrap().add(seed, report);
                }
            });
        }
    });
    summary.into_inner().unwrap()
}
