//! Carries an error's cause to the host. [`Error`] is a released struct that cannot get another
//! field, so the cause is appended to its `code`, after a separator character.

use super::Cause;
use crate::Error;

/// Separates the target's code from the cause. Unicode reserves this character for the internal use
/// of programs.
const MARK: char = '\u{fdd0}';
const CAUSES: [Cause; 8] = [
    Cause::LockConflict,
    Cause::EpochTooLarge,
    Cause::NewColumns,
    Cause::AnswerLost,
    Cause::StoredNothing,
    Cause::PartlyStored,
    Cause::Unknown,
    Cause::DataLost,
];

impl Error {
    /// Adds a cause, which tells the host more precisely than the kind how to recover. The cause is
    /// kept when the message changes.
    pub fn with_cause(self, cause: Cause) -> Self {
        Self {
            code: join(self.target_code(), Some(cause)),
            ..self
        }
    }

    /// Returns the cause that [`Error::with_cause`] set last, if any.
    pub fn known_cause(&self) -> Option<Cause> {
        let number: u8 = self.code.split_once(MARK)?.1.parse().ok()?;
        CAUSES.into_iter().find(|cause| *cause as u8 == number)
    }

    /// Returns the target's own error code, or an empty string if there is none.
    pub fn target_code(&self) -> &str {
        self.code.split(MARK).next().unwrap_or_default()
    }
}

/// Joins a target's code and a cause. The separator is removed from the code, so that a target
/// cannot fake a cause.
pub(super) fn join(code: &str, cause: Option<Cause>) -> String {
    let code = code.replace(MARK, "");
    cause
        .map(|cause| format!("{code}{MARK}{}", cause as u8))
        .unwrap_or(code)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::{Sign, unavailable};

    #[test]
    fn a_cause_survives_added_context() {
        for cause in CAUSES {
            let error = unavailable("down")
                .with_cause(cause)
                .with_code(503)
                .while_doing("load")
                .with_advice("wait");
            let error = Error {
                message: format!("table t: {}", error.message),
                ..error
            };
            assert_eq!(
                (error.known_cause(), error.target_code(), &*error.message),
                (Some(cause), "503", "table t: load: down; wait")
            );
            assert_eq!(unavailable("").with_code(error.code).known_cause(), None);
        }
    }

    #[test]
    fn a_sign_stays_in_front_and_replaces_a_cause() {
        let error = unavailable("down")
            .with_cause(Cause::AnswerLost)
            .with_sign(Sign::StoredNothing)
            .while_doing("load");
        assert_eq!(
            (error.known_cause(), &*error.message),
            (None, "stored nothing: load: down")
        );
    }
}
