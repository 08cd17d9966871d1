//! Has no code, and no plugin depends on it.
//!
//! Cargo gives a dependency the features that the selected packages ask for. So each selection of
//! plugins would compile the SDK again. Every build also selects this package, which asks for all.
