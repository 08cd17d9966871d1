//! The passwords that this process must never show.
//!
//! A plugin or a target may quote any value of the configuration, in any message. So the reader of the
//! configuration [adds](add) each password that it finds, and all text passes [`hide`] on its way out.
//! The list is global, as the log is. A password stays in it after a reload has replaced it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{PoisonError, RwLock};

/// What a message shows in place of a password.
const MASK: &str = "***";

/// Each password with its context, in lower case, and where the password lies in that text.
static SECRETS: RwLock<BTreeMap<String, Range<usize>>> = RwLock::new(BTreeMap::new());

/// From now on, hides `secret` wherever it stands between `before` and `after`. Letter case does not
/// matter, because host names are shown in lower case.
pub fn add(before: &str, secret: &str, after: &str) {
    let json = serde_json::Value::from(secret).to_string();
    let json = json.get(1..json.len() - 1).unwrap_or_default();
    let html = secret.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;");
    let forms = [secret, json, &html].into_iter().filter(|form| !form.is_empty());
    let entries = forms.map(|form| ([before, form, after].concat().to_ascii_lowercase(), before.len()..before.len() + form.len()));
    SECRETS.write().unwrap_or_else(PoisonError::into_inner).extend(entries);
}

/// The text with `***` for each password.
pub fn hide(text: &str) -> Cow<'_, str> {
    let lower = text.to_ascii_lowercase();
    let mut places = Vec::new();
    for (wanted, secret) in SECRETS.read().unwrap_or_else(PoisonError::into_inner).iter() {
        let found = lower.match_indices(wanted).filter(|(at, _)| !is_part_of_a_word(lower.as_bytes(), *at, wanted));
        places.extend(found.map(|(at, _)| at + secret.start..at + secret.end));
    }
    if places.is_empty() {
        return text.into();
    }
    places.sort_by_key(|place| place.start);
    let (mut hidden, mut done) = (String::new(), 0);
    for place in places {
        // Passwords that overlap share one mask.
        if let Some(between) = text.get(done..place.start) {
            hidden.extend([between, MASK]);
        }
        done = done.max(place.end);
    }
    (hidden + text.get(done..).unwrap_or_default()).into()
}

/// A mask inside a longer word or number would damage it, and let a reader guess the password.
fn is_part_of_a_word(text: &[u8], at: usize, found: &str) -> bool {
    // In a log, the end of a colour and an escaped line feed end in a letter.
    let before = text.get(..at).filter(|before| !before.ends_with(b"[0m") && !before.ends_with(b"\\n"));
    let neighbours = [before.and_then(<[u8]>::last), text.get(at + found.len())];
    let continues = |is: fn(&u8) -> bool| found.as_bytes().iter().all(is) && neighbours.into_iter().flatten().any(is);
    continues(u8::is_ascii_alphabetic) || continues(u8::is_ascii_digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_hidden_in_any_case_and_when_it_is_escaped() {
        for secret in ["Tr0ub\"ä&dor", "dor-99x", "marmot", "20261999"] {
            add("", secret, "");
        }
        add(":", "q7", "@");
        add("", "", "");
        for (text, shown) in [
            ("no user Tr0ub\"ä&dor, xtr0ub\"ä&dorx", "no user ***, x***x"),
            (r#"{"error":"Tr0ub\"ä&dor"}"#, r#"{"error":"***"}"#),
            ("<td>Tr0ub&quot;ä&amp;dor</td>", "<td>***</td>"),
            ("<Tr0ub\"ä&dor-99x>", "<***>"),
            ("marmots of marmot:5432", "marmots of ***:5432"),
            ("user=\x1b[0mmarmot", "user=\x1b[0m***"),
            ("120261999 rows of user 20261999", "120261999 rows of user ***"),
            ("q7 at db://me:Q7@host", "q7 at db://me:***@host"),
        ] {
            assert_eq!(hide(text), shown);
        }
    }
}
