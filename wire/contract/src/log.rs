//! Logging for sinks. The host logs each line that a plugin writes to stderr, and the macros
//! [`info!`](crate::info) and [`warn!`](crate::warn) write such lines.

/// Logs one line. Takes the arguments of `format!`.
#[macro_export]
macro_rules! info {
    ($($argument:tt)+) => { $crate::host::log(false, ::std::format_args!($($argument)+)) };
}

/// Logs one line as a warning, which `weir check --connect` also shows. Takes the arguments of
/// `format!`.
#[macro_export]
macro_rules! warn {
    ($($argument:tt)+) => { $crate::host::log(true, ::std::format_args!($($argument)+)) };
}

/// Warns if the host cannot keep the changes of a key in order. A sink that writes by key calls
/// this once in each writer and probe. `target` names the table, such as `table shop.items`.
pub fn warn_if_unordered(target: &str) {
    if let Some(why) = crate::context::unordered() {
        crate::warn!(
            "{target} keeps the last record of each key, but records arrive in no fixed order, so \
             an older value can win: {why}"
        );
    }
}
