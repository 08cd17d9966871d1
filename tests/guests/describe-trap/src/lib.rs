//! A component that traps in describe.

#![allow(clippy::panic, reason = "a test plugin may panic")]

contract::export_describe!(super::describe);

fn describe() -> contract::types::Description {
    panic!("describe was asked to trap")
}
