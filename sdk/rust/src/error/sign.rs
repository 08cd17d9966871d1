//! The message prefixes by which sinks named the cause of an error before contract 0.3. The host
//! still reads them.

use crate::Error;

/// An error cause that is sent as a prefix of the message. It tells the host more than the error's
/// kind. New code uses [`Cause`](super::Cause).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sign {
    /// The target reported a deadlock, or a long wait for a lock. If this repeats, the host
    /// continues with one lane.
    LockConflict,
    /// The transaction is too large for the target. The host writes the records again, in shorter
    /// epochs.
    EpochTooLarge,
    /// This `send` has certainly stored no record. With `bad_data`, the host may split the part.
    StoredNothing,
    /// The target stored only some records of this `send`, so a retry would duplicate them. Use
    /// this with `bad_data`.
    PartlyStored,
    /// The target's table must change for this batch's schema. The host settles its open
    /// transactions, and then shows the schema to each following `begin`.
    NewColumns,
    /// The response was lost, so this `send` may have arrived. The host keeps the instance for the
    /// retry.
    AnswerLost,
}

/// The message prefix of each [`Sign`], in the order of the variants.
const WORDS: [&str; 6] = [
    "lock conflict: ",
    "epoch too large: ",
    "stored nothing: ",
    "partly stored: ",
    "new columns: ",
    "answer lost: ",
];

impl Error {
    /// Puts the sign's prefix at the start of the message. The host ignores the prefix if other
    /// text is later put before it, so prefer [`Error::with_cause`].
    pub fn with_sign(self, sign: Sign) -> Self {
        let words = WORDS.get(sign as usize).unwrap_or(&"");
        Self {
            message: format!("{words}{}", self.message),
            code: self.target_code().to_owned(),
            ..self
        }
    }
}

/// Splits a message into its sign's prefix, which may be empty, and the rest.
pub(super) fn split(message: &str) -> (&str, &str) {
    WORDS
        .into_iter()
        .find_map(|words| Some((words, message.strip_prefix(words)?)))
        .unwrap_or(("", message))
}
