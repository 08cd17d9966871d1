//! Finds failed records in an answer whose status is a success. The bulk API of Elasticsearch
//! begins such an answer with `"errors":true`, and 207 is WebDAV's Multi-Status. Both give each
//! item a status.

use weir_sdk::http::Answer;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Failed {
    /// Every item met an overload, so a repeat doubles nothing.
    AllForNow,
    Some,
}

pub(crate) fn failed(answer: &Answer) -> Option<Failed> {
    let compact = |most| -> String {
        answer
            .body
            .iter()
            .filter(|byte| !byte.is_ascii_whitespace())
            .take(most)
            .copied()
            .map(char::from)
            .collect()
    };
    let has_errors = compact(100).contains(r#""errors":true"#);
    if !has_errors && answer.status != 207 {
        return None;
    }
    let text = compact(usize::MAX);
    let after_names = [r#""status":"#, r#""statusCode":"#, "HTTP/1.1"]
        .into_iter()
        .flat_map(|name| text.split(name).skip(1));
    let statuses: Vec<u16> = after_names
        .filter_map(|rest| rest.trim_start_matches('"').get(..3)?.parse().ok())
        .collect();
    match () {
        () if !statuses.is_empty()
            && !answer.is_cut
            && statuses.iter().all(|status| matches!(status, 429 | 503)) =>
        {
            Some(Failed::AllForNow)
        }
        () if has_errors || statuses.iter().any(|status| *status >= 400) => Some(Failed::Some),
        () => None,
    }
}
