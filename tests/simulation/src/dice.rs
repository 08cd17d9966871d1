//! Everything that is left to chance, drawn from one seed.

use std::ops::RangeInclusive;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The denominator of all rates.
pub(crate) const RATE_BASE: u32 = 100_000;

/// Draws from a seed. The same draws in the same order give the same run.
#[derive(Debug)]
pub(crate) struct Dice(Mutex<fastrand::Rng>);

impl Dice {
    pub(crate) fn new(seed: u64) -> Self {
        Self(Mutex::new(fastrand::Rng::with_seed(seed)))
    }

    /// Other dice, whose draws leave these as they are.
    pub(crate) fn aside(&self) -> Self {
        Self::new(!self.lock().get_seed())
    }

    pub(crate) fn between(&self, range: RangeInclusive<u64>) -> u64 {
        self.lock().u64(range)
    }

    /// True with a probability of `rate` in [`RATE_BASE`].
    pub(crate) fn happens(&self, rate: u32) -> bool {
        rate > 0 && self.lock().u32(0..RATE_BASE) < rate
    }

    pub(crate) fn percent(&self, percent: u32) -> bool {
        self.happens(percent * (RATE_BASE / 100))
    }

    /// A random element, or `None` if the slice is empty.
    pub(crate) fn pick<'a, T>(&self, choices: &'a [T]) -> Option<&'a T> {
        if choices.is_empty() {
            None
        } else {
            choices.get(self.lock().usize(0..choices.len()))
        }
    }

    /// One of them by its number.
    pub(crate) fn one_of<T: Copy, const N: usize>(&self, choices: [T; N]) -> T {
        choices[self.lock().usize(0..N)]
    }

    pub(crate) fn bytes(&self) -> [u8; 8] {
        self.between(0..=u64::MAX).to_le_bytes()
    }

    fn lock(&self) -> MutexGuard<'_, fastrand::Rng> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
