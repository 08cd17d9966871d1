//! Tests that `make soak` runs at a larger size.

/// The size for CI, or with `WEIR_SOAK=1` that for `make soak`.
pub fn size<T>(quick: T, soak: T) -> T {
    if std::env::var_os("WEIR_SOAK").is_some() {
        soak
    } else {
        quick
    }
}
