//! The exactly-once protocol. This crate keeps async, I/O, clocks, wasmtime and SQL out of it.
//!
//! A pipeline's records are cut into *epochs*. In an epoch every lane writes to one *transaction*
//! at each sink, under a *label* that is never reused. At the barrier each sink *prepares* its
//! transaction, so that the data is durable but still invisible. One durable *decision* then names
//! every prepared handle, and the source positions after the epoch. The epoch is invisible before
//! the decision, and certain to become visible after it. The host retries each handle's commit
//! until it is *confirmed*. Every start raises the *generation* and reads these facts. It commits
//! the unconfirmed handles, aborts the undecided transactions of earlier generations (the *sweep
//! debt*), and resumes at the decided positions. There is no separate path after a crash.
//!
//! Modules in reading order: [`ids`] (names and labels), [`facts`] (durable values), [`window`]
//! (those of a window), [`past`] (earlier configurations), [`permit`] (rights to commit and abort),
//! [`delivery`] (rights of the weaker deliveries), [`pieces`] (rewriting a transaction in smaller
//! ones), [`notes`] (small durable facts beside the decisions), [`rewrite`] and [`record_ids`]
//! (decisions that depend on notes), [`question`] (decisions that an operator makes), [`requested`]
//! (rights of a worker), `older` (detecting a restored ledger), [`state`] (state derived from
//! facts), [`decide`] (the next step), [`invariants`] (a monitor for EO-1 to EO-10), [`error`], and
//! [`code`] (error codes).
//!
//! This crate must never panic or miss a case. So extra lints forbid indexing, arithmetic that can
//! overflow, ignored results, and wildcard match arms on enums.

#![warn(
    clippy::arithmetic_side_effects,
    clippy::indexing_slicing,
    clippy::let_underscore_must_use,
    clippy::string_slice,
    clippy::unreachable,
    clippy::wildcard_enum_match_arm
)]

mod contents;

pub mod code;
pub mod decide;
pub mod delivery;
pub mod error;
pub mod facts;
pub mod ids;
pub mod invariants;
pub mod notes;
mod older;
pub mod past;
pub mod permit;
pub mod pieces;
pub mod question;
pub mod record_ids;
pub mod requested;
pub mod rewrite;
pub mod routed;
pub mod state;
#[cfg(test)]
mod tests;
pub mod window;

pub use code::{Code, CodeDefinition, Fault, Retry};
pub use delivery::{
    AtLeastOnce, AtMostOnce, CommittedFirst, OncePermit, Rights, UndecidedPermit, Withheld,
};
pub use error::ProtocolError;
pub use facts::*;
pub use ids::*;
pub use past::Past;
pub use permit::{AbortPermit, CommitPermit, Durable, RightToCommit};
pub use state::PipelineState;
