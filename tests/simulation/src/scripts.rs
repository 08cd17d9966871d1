//! Plays chosen events against the real pipeline. The ledger, the targets, the state folder and the
//! global monitor are those of the seeded runs, without the nemesis.
//!
//! Unless a test says otherwise, the source is followed, an epoch takes a second, windows take a
//! minute, `wait` is zero and `silence` is a minute. `a 2:10` is a record with the key `a`, two
//! minutes and ten seconds into 1970.

mod chain;
mod changes;
mod counts;
mod deferred;
mod ends;
mod keys;
mod order;
mod output;
mod restarts;
mod rewrite;
mod rig;
mod source;
mod splits;
mod state;
mod time;
mod unsorted;
mod uploads;
