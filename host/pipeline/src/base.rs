//! The lowest floor: errors, time, settings, and the lease.

pub(crate) mod ask;
pub mod checkpoint;
pub mod clock;
pub mod codes;
pub(crate) mod contact;
pub mod faults;
pub mod lease;
pub mod letter_limits;

pub(crate) mod epoch_limit;
pub(crate) mod growing_map;
pub(crate) mod mutex;
pub(crate) mod observed;
pub mod questions;
pub mod schema_history;
pub mod settings;
pub mod shutdown;
pub(crate) mod slice;
pub mod stop;
pub mod target_names;
