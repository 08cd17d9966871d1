//! Classifies the answers to statements and to `_schema`.

use crate::reply::Reply;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementAnswer {
    /// Two other statements are running.
    Busy,
    /// Another change of the table is under way, or the cluster is not ready.
    Later,
    TooFewBackEnds,
    NoDatabase,
    NoTable,
    NoSelect,
    NoAdmin,
    NoLogin,
    BadName,
    /// Doris has read the statement, and refuses it.
    Wrong,
    /// A success, or a failure on the way to Doris's parser.
    Other,
}

/// In lower case. The first entry that matches counts.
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
    ("no available be nodes", StatementAnswer::Later),
    ("available backend num is 0", StatementAnswer::Later),
    ("replication num", StatementAnswer::TooFewBackEnds),
    ("enough backend", StatementAnswer::TooFewBackEnds),
    ("not normal", StatementAnswer::Later),
    ("already exists", StatementAnswer::Later),
    ("timeout", StatementAnswer::Later),
    ("timed out", StatementAnswer::Later),
    ("not master", StatementAnswer::Later),
];

pub(crate) fn statement_answer(reply: &Reply) -> StatementAnswer {
    if matches!(reply, Reply::Entity { code: 0, .. } | Reply::Other { .. }) {
        return StatementAnswer::Other;
    }
    let words = reply.words().to_lowercase();
    // Doris puts names into quotes or brackets.
    let own = Vec::from_iter(
        words
            .split(' ')
            .filter(|word| !word.contains(['\'', '`', '[', ']'])),
    )
    .join(" ");
    match (
        PHRASES.iter().find(|(phrase, _)| own.contains(phrase)),
        reply,
    ) {
        (Some((_, answer)), _) => *answer,
        (None, Reply::Entity { code: 401, .. }) if own.contains("admin") => {
            StatementAnswer::NoAdmin
        }
        (None, Reply::Entity { code: 1, .. }) if own.contains("using password") => {
            StatementAnswer::NoLogin
        }
        (None, _) if own.contains("detailmessage") => StatementAnswer::Wrong,
        (None, _) => StatementAnswer::Other,
    }
}
