//! Crashes the test binary at a fault point. The points are in the ledger and pipeline crates.

/// The environment variable that selects where the process crashes. `POINT:PASS` crashes when the
/// fault point is reached for the PASS-th time, and `POINT` alone at the first time.
pub const CRASH_AT: &str = "WEIR_CRASH_AT";

/// Makes the process abort, without cleanup, at the point that [`CRASH_AT`] names.
pub fn install() -> Result<(), String> {
    use std::sync::atomic::{AtomicU64, Ordering};

    let Ok(wanted) = std::env::var(CRASH_AT) else {
        return Ok(());
    };
    let (point, pass) = wanted.split_once(':').unwrap_or((&wanted, "1"));
    let pass: u64 = pass
        .parse()
        .map_err(|error| format!("{CRASH_AT}={wanted}: {error}"))?;
    let passed = AtomicU64::new(0);
    fail::cfg_callback(point, move || {
        if passed.fetch_add(1, Ordering::SeqCst) + 1 == pass {
            std::process::abort();
        }
    })
}
