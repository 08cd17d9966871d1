//! How sinks named a cause before contract 0.3: by the first words of the message. The host still
//! reads them.

use crate::Error;

/// Tells the host more about an error than its kind. New code uses [`Cause`](super::Cause).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// A deadlock, or a long wait for a lock. If it repeats, the host goes on with one lane.
    LockConflict,
    /// The host writes the records again, in shorter epochs.
    EpochTooLarge,
    /// This `send` has certainly stored no record. With `bad_data`, the host may split the part.
    StoredNothing,
    /// With `bad_data`: a repeat of this `send` would double some records.
    PartlyStored,
    /// The target must change for this batch's schema. The host settles its transactions, and shows
    /// the schema in each next `begin`.
    NewColumns,
    /// This `send` may have arrived. The host keeps the instance for the repeat.
    AnswerLost,
}

/// In the order of the variants.
const WORDS: [&str; 6] = [
    "lock conflict: ",
    "epoch too large: ",
    "stored nothing: ",
    "partly stored: ",
    "new columns: ",
    "answer lost: ",
];

impl Error {
    /// Begins the message with the sign. Other words before it turn it off, so prefer
    /// [`Error::with_cause`].
    pub fn with_sign(self, sign: Sign) -> Self {
        let words = WORDS.get(sign as usize).unwrap_or(&"");
        Self {
            message: format!("{words}{}", self.message),
            code: self.target_code().to_owned(),
            ..self
        }
    }
}

/// The sign, if there is one, and the rest of the message.
pub(super) fn split(message: &str) -> (&str, &str) {
    WORDS
        .into_iter()
        .find_map(|words| Some((words, message.strip_prefix(words)?)))
        .unwrap_or(("", message))
}
