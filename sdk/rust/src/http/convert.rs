//! Lets `?` turn a failed HTTP request into the contract's error.

use crate::Error;
use crate::error::{refused, unavailable};

/// A missing grant and a request that cannot be sent are `refused`. The rest is `unavailable`.
impl From<crate::http::TransportError> for Error {
    fn from(error: crate::http::TransportError) -> Self {
        use crate::http::TransportError::{
            Broken, EarlyAnswer, Malformed, NotGranted, TimedOut, Unreachable,
        };
        match error {
            NotGranted { .. } | Malformed { .. } => refused(error),
            Unreachable { .. } | Broken { .. } | EarlyAnswer { .. } | TimedOut { .. } => {
                unavailable(error)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ErrorKind::{Refused, Unavailable};

    #[test]
    fn only_a_request_that_cannot_leave_needs_the_operator() {
        use crate::http::TransportError::{NotGranted, TimedOut};
        let errors = [
            NotGranted {
                authority: "a:1".into(),
            },
            TimedOut {
                authority: "a:1".into(),
                after_ms: 1,
            },
        ];
        assert_eq!(
            errors.map(|error| Error::from(error).kind),
            [Refused, Unavailable]
        );
    }
}
