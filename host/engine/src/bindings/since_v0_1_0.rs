//! Version 0.1.0 of the contract.

super::guest::guest! { "../../wit/sink/since-v0.1.0", profile(from) {} }
