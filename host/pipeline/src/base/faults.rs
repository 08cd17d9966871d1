//! Named fault points, where a test can stop the process. They need the feature `faults`, which
//! only the crash tests' binary `weir-faults` enables and configures.

/// Passes the fault point with this name, where a crash test may stop the process.
#[cfg_attr(
    not(feature = "faults"),
    expect(unused_variables, reason = "the macro is empty then")
)]
pub(crate) fn point(name: &'static str) {
    fail::fail_point!(name);
}
