//! Random times for faults, drawn from a printed seed. The seed does not control the host's state
//! at those times.

use std::time::Duration;

/// Repeats the moments of an earlier run.
pub const SEED_VARIABLE: &str = "WEIR_TEST_SEED";

/// Draws moments and chances.
#[derive(Debug)]
pub struct Moments {
    draw: fastrand::Rng,
    seed: u64,
}

impl Moments {
    /// Uses the seed from the environment, or a new one, and prints it.
    pub fn new(who: &str) -> Self {
        let given = std::env::var(SEED_VARIABLE)
            .ok()
            .map(|seed| seed.parse().expect("a seed is a whole number"));
        let seed = given.unwrap_or_else(|| fastrand::u64(..));
        eprintln!(
            "{who}: the moments are drawn from seed {seed}; {SEED_VARIABLE}={seed} draws the same"
        );
        Self {
            draw: fastrand::Rng::with_seed(seed),
            seed,
        }
    }

    /// What it draws from.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// A random duration below `most`, to the microsecond.
    pub fn within(&mut self, most: Duration) -> Duration {
        Duration::from_micros(self.draw.u64(0..u64::try_from(most.as_micros()).unwrap()))
    }

    /// True with a probability of one in `times`.
    pub fn once_in(&mut self, times: u32) -> bool {
        self.draw.u32(0..times) == 0
    }
}
