//! Carries an error's cause to the host. [`Error`] cannot get another field, so the cause follows
//! its `code`, behind a mark.

use super::Cause;
use crate::Error;

/// Unicode reserves this character for the internal use of programs.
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
    /// Tells the host more than the kind. The cause stays, whatever becomes of the message.
    pub fn with_cause(self, cause: Cause) -> Self {
        Self {
            code: join(self.target_code(), Some(cause)),
            ..self
        }
    }

    /// What the last [`Error::with_cause`] has said.
    pub fn known_cause(&self) -> Option<Cause> {
        let number: u8 = self.code.split_once(MARK)?.1.parse().ok()?;
        CAUSES.into_iter().find(|cause| *cause as u8 == number)
    }

    /// The target's own code, or nothing.
    pub fn target_code(&self) -> &str {
        self.code.split(MARK).next().unwrap_or_default()
    }
}

/// A target's code cannot name a cause.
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
