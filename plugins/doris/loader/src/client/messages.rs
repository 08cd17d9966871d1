//! Helpers for errors and log lines: sanitizes text from Doris, and suppresses repeated warnings.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeSet;

/// The most bytes of text from Doris that go into a message. Doris 2.0 returns very long stack
/// traces.
const MAX_QUOTED_BYTES: usize = 2_000;

/// Shortens text from Doris to one bounded line, and removes credentials from URLs. A front end
/// includes them when it reports an unreachable master (FE `RestBaseController.java`,
/// `forwardToMaster`).
pub(crate) fn sanitize(text: &str) -> String {
    let mut line = String::with_capacity(text.len().min(MAX_QUOTED_BYTES));
    for word in text.split_whitespace().map(without_user_info) {
        if line.len() + word.len() > MAX_QUOTED_BYTES {
            line.push_str(" …");
            break;
        }
        if !line.is_empty() {
            line.push(' ');
        }
        line.push_str(&word);
    }
    line
}

/// Logs a warning, unless this plugin instance has already logged the same text.
pub(crate) fn warn_once(warning: String) {
    thread_local!(static GIVEN: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) });
    if GIVEN.with_borrow_mut(|given| given.insert(warning.clone())) {
        weir_sdk::warn!("{warning}");
    }
}

fn without_user_info(word: &str) -> Cow<'_, str> {
    let hidden = || {
        let (scheme, rest) = word.split_once("://")?;
        let end = rest.find(['/', '?', '#', '"']).unwrap_or(rest.len());
        let at = rest.get(..end)?.rfind('@')?;
        Some(format!("{scheme}://…{}", rest.get(at..)?))
    };
    hidden().map_or(Cow::Borrowed(word), Cow::Owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_one_bounded_line() {
        assert_eq!(sanitize("  a\n\tb \r\n c"), "a b c");
        let long = "word ".repeat(10_000);
        assert!(sanitize(&long).len() <= MAX_QUOTED_BYTES + " …".len());
        assert!(sanitize(&long).ends_with('…'));
    }

    #[test]
    fn words_hold_no_credentials() {
        let said = "I/O error on GET request for \"http://root:s3cr%20et@10.0.0.1:8030/api/shop/get_load_state\": Connection refused";
        assert_eq!(
            sanitize(said),
            "I/O error on GET request for \"http://…@10.0.0.1:8030/api/shop/get_load_state\": \
             Connection refused"
        );
        for said in [
            "see http://be:8040/api/_load_error_log?file=a@b",
            "user 'root@10.0.0.1' (using password: YES)",
            "://",
        ] {
            assert_eq!(sanitize(said), said);
        }
    }
}
