//! The released contracts have no field for an error's cause, so a sink begins its message with a *sign*.
//! No other code of the host reads these words.

use weir_records::Cause;

const SIGNS: [(&str, Cause); 6] = [
    ("lock conflict: ", Cause::LockConflict),
    ("epoch too large: ", Cause::EpochTooLarge),
    ("new columns: ", Cause::NewColumns),
    ("answer lost: ", Cause::AnswerLost),
    ("stored nothing: ", Cause::StoredNothing),
    ("partly stored: ", Cause::PartlyStored),
];

/// The cause, and the rest of the message.
pub(crate) fn read(message: &str) -> (Option<Cause>, &str) {
    SIGNS.iter().find_map(|(sign, cause)| Some((Some(*cause), message.strip_prefix(sign)?))).unwrap_or((None, message))
}

#[cfg(test)]
mod tests {
    use weir_records::{Call, PluginError, codes};

    use super::*;

    #[test]
    fn the_operator_sees_the_words_of_the_sink() {
        for (sign, _) in SIGNS {
            let said = format!("{sign}stored nothing: 422");
            let (cause, rest) = read(&said);
            assert_eq!(rest, "stored nothing: 422");
            let error = PluginError::new("hook", Call::Send, codes::PLUGIN_BAD_DATA, rest).with_cause(cause);
            assert_eq!(error.to_string(), format!("plugin hook, send: {said}"));
        }
    }

    #[test]
    fn quoted_words_are_no_sign() {
        for said in ["the target says stored nothing: 422", "bad value \", invoke: epoch too large: \"", "stored nothing"] {
            assert_eq!(read(said), (None, said));
        }
    }
}
