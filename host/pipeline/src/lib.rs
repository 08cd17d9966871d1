//! Runs pipelines through their generations and epochs. The crate keeps wasmtime, SQL, files,
//! sockets, YAML and the system's clocks out, so that a simulation can run the shipped code.
//!
//! The crate's folders are *floors*, or layers. The table lists them from the top down, with their
//! modules. Each module uses only those that follow it in the table, and a test checks that.
//!
//! | floor | modules | task |
//! | --- | --- | --- |
//! | `running` | `host` | takes the lease, runs the pipelines, and replaces them in a reload |
//! | | `supervisor` | starts a pipeline's generation, and another after each failure |
//! | | `driver` | runs one generation: fills, decides and commits its epochs |
//! | | `pause` | takes the lease of a paused pipeline, and ends a pause |
//! | | `fix` | stores the rows with which `weir compare --fix` corrects a copy |
//! | | `resync` | prepares a pipeline for a new snapshot of its source's table |
//! | | `moving`, `rewind` | move a pipeline to or from Flink, and rewind it |
//! | `recovery` | `sweep` | aborts the undecided transactions of earlier generations |
//! | | `settling` | retries the commit of a decided transaction, or withdraws it |
//! | | `waiting` | asks an operator about a commit that keeps failing |
//! | | `refused_rows` | makes dead letters of the rows that a target refuses at a commit |
//! | | `repair` | writes the records of a lost or withdrawn transaction again |
//! | | `transaction_reader` | reads the contents of a prepared transaction again |
//! | | `filled` | remembers the tables that have received records |
//! | | `earlier_run` | looks for signs that a new pipeline has run before |
//! | | `reconfigured`, `missing` | compare the configuration with the ledger |
//! | | `routed` | chooses the tables for which a routed pipeline has sinks |
//! | | `configurations` | tells a standby that its configuration has been replaced |
//! | | `restored` | warns if a restored ledger could go unnoticed |
//! | | `unsettled` | words the errors for obligations that cannot be settled |
//! | | `ids` | stops before an id would name two records in an idempotent sink |
//! | `writing` | `window` | aggregates records, closes windows, and writes their state to a store |
//! | | `lane` | reads splits, hands each batch to the sinks, and searches for refused records |
//! | | `deferred` | presents a deferred sink as a transactional one, with spools and parts |
//! | | `dead_letters` | collects and encodes dead letters |
//! | `effects` | `context` | holds what the tasks of one generation share |
//! | | `commit` | makes each attempt of a commit or an abort, and calls the sinks' timers |
//! | | `reread` | reads slices again, and compares them with their first read |
//! | | `attempts` | numbers the extra transactions of repairs and searches |
//! | | `spools` | removes the spools that no commit needs |
//! | | `effect` | makes each call that changes a target or a store, with its fault points |
//! | | `monitor` | checks each action against the invariants before it happens |
//! | | `connections` | reserves an epoch's connections and transactions, if a server has too few |
//! | | `parked` | holds the splits that wait for a table to change |
//! | | `schemas` | chooses the schema that each sink sees |
//! | | `copies` | finds the schemas that are migrations, and renames the fields of older records |
//! | | `router` | finds the table of each record in a routed pipeline |
//! | | `ids` | tracks the ids and the undecided records that idempotent sinks get |
//! | `ports` | `endpoints` | defines the traits for a pipeline's source and sinks |
//! | | `part_limits` | limits the parts of deferred sinks |
//! | | `server`, `transaction_slots` | share a server's connections and open transactions |
//! | | `folder`, `state_store`, `state_name` | define the storage of spools and window files |
//! | | `queue` | reads the records that `weir replay` has put into the ledger |
//! | `status` | `letters` | counts the open dead letters |
//! | | `host_status` | writes the host status to the ledger, for `weir status` |
//! | | `delivered` | derives from the ledger what earlier runs have delivered |
//! | | `progress` | publishes each pipeline's state and counters |
//! | | `owed`, `budget` | report open obligations, and how soon they expire |
//! | `base` | `checkpoint` | carries the operator's request for a checkpoint |
//! | | `schema_history` | stores a copy's schemas, and the reasons why it may differ |
//! | | `questions` | records the questions for an operator, and reads their answers |
//! | | `ask` | retries a call of the ledger |
//! | | `stop`, `codes` | say why a pipeline stops |
//! | | `lease`, `shutdown` | say whether the host may continue |
//! | | `epoch_limit` | shortens epochs after one was too large, and lets them grow again |
//! | | `settings`, `letter_limits` | hold the validated configuration |
//! | | `slice`, `target_names` | build and read the ledger's facts |
//! | | `growing_map` | lets a running generation get further sinks |
//! | | `contact` | measures how long a ledger or a source has not responded |
//! | | `clock`, `observed`, `faults` | let tests control time, wake-ups and crashes |
//! | | `mutex` | is a lock that a panic does not poison |

#![warn(clippy::indexing_slicing, clippy::string_slice, clippy::unreachable)]

mod running;
pub use running::{fix, host, moving, pause, resync, rewind};

mod recovery;
pub use recovery::{configurations, earlier_run, filled, ids, missing, reconfigured, routed};

mod writing;
pub use writing::{dead_letters, deferred, window};

mod effects;
pub use effects::{effect, schemas};

mod ports;
pub use ports::{endpoints, queue, server};

mod status;
pub use status::{budget, delivered, host_status, owed, progress};

mod base;
pub use base::{
    checkpoint, clock, codes, faults, lease, letter_limits, questions, schema_history, settings,
    shutdown, stop, target_names,
};

pub use endpoints::{Endpoints, Sink};
pub use settings::Settings;
