//! The adapter for sinks that were written before contract 0.3. No other code of the host knows
//! these words.
//!
//! It also serves 0.3, because such a sink exports that contract once it is built with a newer SDK.

use weir_records::{Arrival, Cause, Description};

use crate::Grants;

/// A message that begins with a *sign* names its error's cause.
const SIGNS: [(&str, Cause); 6] = [
    ("lock conflict: ", Cause::LockConflict),
    ("epoch too large: ", Cause::EpochTooLarge),
    ("new columns: ", Cause::NewColumns),
    ("answer lost: ", Cause::AnswerLost),
    ("stored nothing: ", Cause::StoredNothing),
    ("partly stored: ", Cause::PartlyStored),
];

/// The cause, and the rest of the message.
pub(crate) fn read_sign(message: &str) -> (Option<Cause>, &str) {
    SIGNS
        .iter()
        .find_map(|(sign, cause)| Some((Some(*cause), message.strip_prefix(sign)?)))
        .unwrap_or((None, message))
}

/// Adds the variables that say what `setup` now says.
pub(crate) fn with_variables(grants: &Grants, arrival: &Arrival) -> Grants {
    let variables = [
        ("WEIR_UNORDERED", arrival.unordered.as_deref()),
        ("WEIR_UPDATES", arrival.updates.then_some("1")),
        ("WEIR_REPLAY", arrival.replay.then_some("1")),
    ];
    let mut grants = grants.clone();
    grants.env.extend(
        variables
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?.to_owned()))),
    );
    grants
}

pub(crate) fn asks_for_gaps(description: &Description) -> bool {
    description.config_schema.get("x-weir-takes-gaps") == Some(&true.into())
}

/// Such a line is logged as an error, and the pipeline goes on.
pub(crate) fn reports_a_loss(log_line: &str) -> bool {
    log_line.starts_with("data loss: ")
}

#[cfg(test)]
mod tests {
    use weir_records::{Call, PluginError, codes};

    use super::*;

    #[test]
    fn the_operator_sees_the_words_of_the_sink() {
        for (sign, _) in SIGNS {
            let said = format!("{sign}stored nothing: 422");
            let (cause, rest) = read_sign(&said);
            assert_eq!(rest, "stored nothing: 422");
            let error = PluginError::new("hook", Call::Send, codes::PLUGIN_BAD_DATA, rest)
                .with_cause(cause);
            assert_eq!(error.to_string(), format!("plugin hook, send: {said}"));
        }
    }

    #[test]
    fn a_variable_is_set_only_if_it_holds() {
        let set = |arrival| {
            with_variables(&Grants::default(), &arrival)
                .env
                .iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            set(Arrival {
                updates: true,
                ..Arrival::default()
            }),
            ["WEIR_UPDATES=1"]
        );
        assert_eq!(
            set(Arrival {
                unordered: Some("why".into()),
                updates: false,
                replay: true
            }),
            ["WEIR_REPLAY=1", "WEIR_UNORDERED=why"]
        );
    }

    #[test]
    fn quoted_words_are_no_sign() {
        for said in [
            "the target says stored nothing: 422",
            "bad value \", invoke: epoch too large: \"",
            "stored nothing",
        ] {
            assert_eq!(read_sign(said), (None, said));
        }
    }
}
