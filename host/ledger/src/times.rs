//! When the ledger's facts were written, for display. The protocol never depends on a wall clock,
//! so the times are kept apart from the facts.

#[cfg(feature = "sql")]
mod read;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde::Serialize;
use weir_protocol::{Epoch, Generation, Label};

#[cfg(feature = "sql")]
pub(crate) use read::read;

/// When something was written, by the wall clock of the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Written {
    /// The time.
    pub at: SystemTime,
    /// The time since then, by the same clock. Zero if the clock was set back to before the write.
    pub age: Duration,
}

/// When one pipeline's facts were written. Lists only the times that the ledger has kept.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// Each decision that is kept. Its transactions were prepared shortly before.
    pub decided: BTreeMap<Epoch, Written>,
    /// Each replacement, by its own label.
    pub replaced: BTreeMap<Label, Written>,
    /// The newest generation and those that owe a sweep.
    pub raised: BTreeMap<Generation, Written>,
}

impl Serialize for Written {
    /// Writes both fields in milliseconds. `at` counts from 1970 UTC.
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        use serde::ser::SerializeStruct;
        let milliseconds = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let mut written = to.serialize_struct("Written", 2)?;
        written.serialize_field(
            "at_ms",
            &milliseconds(self.at.duration_since(UNIX_EPOCH).unwrap_or_default()),
        )?;
        written.serialize_field("age_ms", &milliseconds(self.age))?;
        written.end()
    }
}
