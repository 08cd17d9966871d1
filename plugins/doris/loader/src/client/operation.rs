//! The headers that tell Doris to commit or abort a prepared load.

/// The headers for a commit by transaction id. The caller must know that the id is still that of
/// its own transaction. The reply shows whether and why the transaction ended earlier.
pub(crate) fn commit_headers(transaction_id: i64) -> Vec<(String, String)> {
    headers("commit", "txn_id", &transaction_id.to_string())
}

/// The headers for a commit by label. Like an abort by label, this requires Doris 2.1.
pub(crate) fn commit_by_label_headers(label: &str) -> Vec<(String, String)> {
    headers("commit", "label", label)
}

/// The headers for an abort. It uses the label, because the host knows nothing else about a
/// transaction that was never prepared.
pub(crate) fn abort_headers(label: &str) -> Vec<(String, String)> {
    headers("abort", "label", label)
}

fn headers(operation: &str, key: &str, value: &str) -> Vec<(String, String)> {
    vec![
        (key.into(), value.into()),
        ("txn_operation".into(), operation.into()),
    ]
}
