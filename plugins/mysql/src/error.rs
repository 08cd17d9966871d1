//! Classifies the server's errors by SQLSTATE and number. The source is the "Server Error Message
//! Reference" of MySQL.

use weir_sdk::error::Cause;
use weir_sdk::{Error, ErrorKind};

pub(crate) const ACCESS_DENIED: u16 = 1045;
pub(crate) const NO_SUCH_COLUMN: u16 = 1054;
pub(crate) const DUPLICATE_KEY: u16 = 1062;
pub(crate) const NO_SUCH_SESSION: u16 = 1094;
pub(crate) const NO_PRIVILEGE: u16 = 1142;
pub(crate) const NO_SUCH_TABLE: u16 = 1146;
pub(crate) const LOCK_TIMEOUT: u16 = 1205;
pub(crate) const DEADLOCK: u16 = 1213;
pub(crate) const RESTRICTED: u16 = 1227;
pub(crate) const READ_ONLY: u16 = 1290;
pub(crate) const NO_SUCH_ZONE: u16 = 1298;
pub(crate) const UNKNOWN_XID: u16 = 1397;
pub(crate) const XA_ROLLED_BACK: u16 = 1402;
pub(crate) const DUPLICATE_XID: u16 = 1440;
pub(crate) const COUNTER_ENDED: u16 = 1467;
pub(crate) const NEEDS_TLS: u16 = 3159;

/// Errors that a row causes, although their SQLSTATE is generic: a row that is too large, a bad
/// value or character, a row without a partition, a failed check, a cascade that goes too deep, a
/// geometry with another SRID, and a bad value for a functional index.
const OF_A_ROW: [u16; 17] = [
    1118, 1300, 1301, 1366, 1411, 1525, 1526, 1591, 3008, 3548, 3643, 3819, 3854, 3903, 3905, 3906,
    3907,
];
/// Errors that a row causes in MariaDB's JSON functions. MySQL uses these numbers for other errors,
/// whose messages do not mention JSON.
const OF_JSON: std::ops::RangeInclusive<u16> = 4035..=4044;
/// Errors that an operator must fix: a host or a `KILL` that is not allowed, a column without a
/// default, a table without a primary key, and an account that is expired, locked or needs TLS.
const OF_THE_OPERATOR: [u16; 9] = [1130, 1095, 1364, 3750, 1820, 1862, 3118, 4151, NEEDS_TLS];
/// The user has too many connections or queries. A retry can help, although the SQLSTATE is that of
/// a missing privilege.
const OF_A_QUOTA: [u16; 2] = [1203, 1226];

/// A transaction exceeds `max_binlog_cache_size`.
pub(crate) const LOG_CACHE_FULL: u16 = 1197;
/// Errors of the server itself: a full disk, table, memory, cache or log, a damaged table, and a
/// read-only server. They never reject a row, even if only a large row runs into them.
const OF_THE_SERVER: [u16; 20] = [
    3,
    5,
    1021,
    1026,
    1030,
    1034,
    1041,
    1114,
    1194,
    LOG_CACHE_FULL,
    1206,
    READ_ONLY,
    1534,
    1598,
    1705,
    1712,
    1836,
    3019,
    3170,
    3675,
];

pub(crate) struct ServerError {
    pub(crate) number: u16,
    /// The SQLSTATE, which is empty in errors before authentication.
    state: String,
    pub(crate) words: String,
}

impl ServerError {
    /// Parses an error packet, without its first byte.
    pub(crate) fn new(body: &[u8]) -> Self {
        let (number, rest) = body.split_first_chunk().unwrap_or((&[0; 2], &[]));
        let (state, words) = rest
            .strip_prefix(b"#")
            .and_then(|rest| rest.split_at_checked(5))
            .unwrap_or((&[], rest));
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        Self {
            number: u16::from_le_bytes(*number),
            state: text(state),
            words: text(words),
        }
    }

    fn is_in(&self, classes: &[&str]) -> bool {
        classes.iter().any(|class| self.state.starts_with(class))
    }

    /// Whether a row of an INSERT caused the error. The server has then undone only that statement.
    pub(crate) fn blames_a_row(&self) -> bool {
        self.is_in(&["01", "22", "23", "45"])
            || OF_A_ROW.contains(&self.number)
            || OF_JSON.contains(&self.number) && self.words.contains("JSON")
    }

    /// Whether neither the SQLSTATE nor the number shows the error's cause.
    pub(crate) fn is_unknown(&self) -> bool {
        self.state == "HY000"
            && ![&OF_THE_SERVER[..], &OF_THE_OPERATOR, &OF_A_QUOTA]
                .concat()
                .contains(&self.number)
    }

    pub(crate) fn reason(&self) -> String {
        reason(&self.words, &self.number.to_string())
    }
}

/// The reason for a dead letter. It leaves out the row's number, which means nothing to the user.
pub(crate) fn reason(words: &str, number: &str) -> String {
    format!(
        "{} ({number})",
        words.strip_suffix(" at row 1").unwrap_or(words)
    )
}

impl From<ServerError> for Error {
    fn from(error: ServerError) -> Self {
        let is_final = error.blames_a_row()
            || error.is_in(&["28", "42"])
            || OF_THE_OPERATOR.contains(&error.number);
        let kind = if is_final && !OF_A_QUOTA.contains(&error.number) {
            ErrorKind::Refused
        } else {
            ErrorKind::Unavailable
        };
        let converted = Self::new(kind, error.words).with_code(error.number);
        if error.number == LOG_CACHE_FULL {
            converted.with_cause(Cause::EpochTooLarge)
        } else {
            converted
        }
    }
}

/// Whether the server answered with one of these errors.
pub(crate) fn is(error: &Error, numbers: &[u16]) -> bool {
    error
        .target_code()
        .parse()
        .is_ok_and(|number| numbers.contains(&number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trouble_of_the_server_makes_no_dead_letter() {
        let sort = |number: u16, state: &str| {
            let error = ServerError::new(
                &[&number.to_le_bytes()[..], b"#", state.as_bytes(), b"words"].concat(),
            );
            (error.blames_a_row(), Error::from(error).kind)
        };
        for (number, state) in [
            (1114, "HY000"),
            (DEADLOCK, "40001"),
            (LOCK_TIMEOUT, "HY000"),
            (1317, "70100"),
            (1226, "42000"),
        ] {
            assert_eq!(
                sort(number, state),
                (false, ErrorKind::Unavailable),
                "{number}"
            );
        }
        assert_eq!(
            [sort(NO_PRIVILEGE, "42000"), sort(1366, "HY000")],
            [(false, ErrorKind::Refused), (true, ErrorKind::Refused)]
        );
    }
}
