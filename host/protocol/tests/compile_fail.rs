//! A commit or an abort must not compile without a permit, or with a used one. `TRYBUILD=overwrite`
//! regenerates the expected compiler output.

#![allow(missing_docs, reason = "a test")]

#[test]
fn a_right_cannot_be_forged_copied_or_used_twice() {
    trybuild::TestCases::new().compile_fail("tests/compile_fail/*.rs");
}
