//! Lets `?` turn the errors of files and networks into the contract's errors.

use std::io;
use std::time::Duration;

use crate::Error;
use crate::error::{refused, unavailable};

impl Error {
    /// Tells the host how long to wait before it retries, for example from a `Retry-After` header.
    pub fn with_retry_after(self, wait: Duration) -> Self {
        Self {
            retry_after_ms: wait.as_millis().try_into().unwrap_or(u32::MAX),
            ..self
        }
    }
}

/// A missing permission becomes `refused`. Any other failure may be temporary, so it becomes
/// `unavailable`.
impl From<io::Error> for Error {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::PermissionDenied | io::ErrorKind::ReadOnlyFilesystem => refused(error),
            _ => unavailable(error),
        }
    }
}

/// A missing grant and a request that cannot be sent are `refused`. The rest is `unavailable`.
#[cfg(feature = "http")]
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
    fn only_a_missing_permission_needs_the_operator() {
        let kinds = [
            io::ErrorKind::PermissionDenied,
            io::ErrorKind::ConnectionReset,
            io::ErrorKind::StorageFull,
        ];
        assert_eq!(
            kinds.map(|kind| Error::from(io::Error::from(kind)).kind),
            [Refused, Unavailable, Unavailable]
        );
    }

    #[cfg(feature = "http")]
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

    #[test]
    fn a_wait_that_is_too_long_becomes_the_longest() {
        let waits = [Duration::from_secs(2), Duration::MAX];
        assert_eq!(
            waits.map(|wait| unavailable("busy").with_retry_after(wait).retry_after_ms),
            [2000, u32::MAX]
        );
    }
}
