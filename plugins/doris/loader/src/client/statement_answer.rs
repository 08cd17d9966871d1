//! Classifies Doris's replies to SQL statements and to `_schema`.

use crate::client::reply::DorisReply;

/// The reason why a statement, or a request for `_schema`, has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementAnswer {
    /// The front end is already running two other statements, which is its limit.
    Busy,
    /// Another change of the table is under way, or the cluster is not ready.
    Transient,
    /// The table needs more replicas than the cluster has live back ends.
    TooFewBackEnds,
    NoDatabase,
    NoTable,
    /// The user lacks the SELECT privilege on the table.
    NoSelect,
    /// The cluster requires the ADMIN privilege for statements over HTTP.
    NoAdmin,
    /// The front end could not authenticate the user for its own SQL connection.
    LoginFailed,
    /// Doris does not accept the name of a column.
    BadName,
    /// Doris does not accept the name of the table.
    BadTableName,
    /// Doris has parsed the statement, and refuses it for another reason.
    Wrong,
    /// The statement has succeeded, or the request failed before it reached Doris's SQL parser.
    Other,
}

/// The phrases of failed statements, in lower case. The first entry that matches wins.
const PHRASES: &[(&str, StatementAnswer)] = &[
    ("rejected from sql submitter", StatementAnswer::Busy),
    ("select_priv", StatementAnswer::NoSelect),
    ("(select)", StatementAnswer::NoSelect),
    ("command denied", StatementAnswer::Wrong),
    ("unknown database", StatementAnswer::NoDatabase),
    ("unknown table", StatementAnswer::NoTable),
    ("table not found", StatementAnswer::NoTable),
    ("does not exist", StatementAnswer::NoTable),
    ("incorrect column name", StatementAnswer::BadName),
    ("incorrect table name", StatementAnswer::BadTableName),
    ("no backend available", StatementAnswer::Transient),
    ("no available be nodes", StatementAnswer::Transient),
    ("available backend num is 0", StatementAnswer::Transient),
    ("replication num", StatementAnswer::TooFewBackEnds),
    ("enough backend", StatementAnswer::TooFewBackEnds),
    ("not normal", StatementAnswer::Transient),
    ("already exists", StatementAnswer::Transient),
    ("timeout", StatementAnswer::Transient),
    ("timed out", StatementAnswer::Transient),
    ("not master", StatementAnswer::Transient),
];

pub(crate) fn statement_answer(reply: &DorisReply) -> StatementAnswer {
    if matches!(
        reply,
        DorisReply::Entity { code: 0, .. } | DorisReply::Other { .. }
    ) {
        return StatementAnswer::Other;
    }
    let message = reply.summary().to_lowercase();
    // Ignore the words in quotes or brackets. They are names, which could contain a phrase.
    let own = Vec::from_iter(
        message
            .split(' ')
            .filter(|word| !word.contains(['\'', '`', '[', ']'])),
    )
    .join(" ");
    match (
        PHRASES.iter().find(|(phrase, _)| own.contains(phrase)),
        reply,
    ) {
        (Some((_, answer)), _) => *answer,
        (None, DorisReply::Entity { code: 401, .. }) if own.contains("admin") => {
            StatementAnswer::NoAdmin
        }
        (None, DorisReply::Entity { code: 1, .. }) if own.contains("using password") => {
            StatementAnswer::LoginFailed
        }
        (None, _) if own.contains("detailmessage") => StatementAnswer::Wrong,
        (None, _) => StatementAnswer::Other,
    }
}
