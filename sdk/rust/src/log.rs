//! The host logs each line of stderr.

/// Logs one line. Takes the arguments of `format!`.
#[macro_export]
macro_rules! info {
    ($($argument:tt)+) => { ::std::eprintln!($($argument)+) };
}

/// Logs one line as a warning, which `weir check --connect` shows too.
#[macro_export]
macro_rules! warn {
    ($($argument:tt)+) => { ::std::eprintln!("warning: {}", ::std::format_args!($($argument)+)) };
}
