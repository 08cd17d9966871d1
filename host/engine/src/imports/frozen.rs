//! The clocks and random numbers of steps. They are the same in every instance, so that a hash
//! map's order, for example, is the same when the host applies a step again.

use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::Xoshiro256PlusPlus;
use wasmtime_wasi::{HostMonotonicClock, HostWallClock, WasiCtxBuilder};

/// Keep the seed and the generator: a repair after an upgrade of the host needs the same output.
const SEED: u64 = 0;

pub(crate) fn lend(wasi: &mut WasiCtxBuilder) {
    let random = || Xoshiro256PlusPlus::seed_from_u64(SEED);
    wasi.secure_random(random())
        .insecure_random(random())
        .insecure_random_seed(SEED.into());
    wasi.wall_clock(Stopped).monotonic_clock(Stopped);
    // A socket's port would differ between instances.
    wasi.allow_tcp(false);
}

/// A clock that always shows zero, which is the start of 1970 on a wall clock.
struct Stopped;

impl HostWallClock for Stopped {
    fn resolution(&self) -> Duration {
        Duration::from_nanos(1)
    }

    fn now(&self) -> Duration {
        Duration::ZERO
    }
}

impl HostMonotonicClock for Stopped {
    fn resolution(&self) -> u64 {
        1
    }

    fn now(&self) -> u64 {
        0
    }
}
