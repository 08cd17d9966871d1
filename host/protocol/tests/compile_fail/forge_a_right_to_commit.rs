//! Other crates cannot implement `RightToCommit`: the trait is sealed.

use weir_protocol::{RightToCommit, Transaction};

#[derive(Debug)]
struct Forged(Transaction);

impl RightToCommit for Forged {
    type AfterFailure = Self;

    fn transaction(&self) -> &Transaction {
        &self.0
    }

    fn format(&self) -> &str {
        ""
    }

    fn handle(&self) -> &[u8] {
        &[]
    }

    fn after_failure(self) -> Self {
        self
    }
}

fn main() {}
