//! An abort needs proof that the transaction is undecided. The transaction's name is not enough.

use weir_protocol::{AbortPermit, Transaction};

fn abort(_permit: &AbortPermit) {}

fn without(transaction: Transaction) {
    abort(&transaction);
}

fn main() {}
