//! The passwords that this process must never show.
//!
//! A plugin or a target may quote any value of the configuration, in any message. So the reader of
//! the configuration [adds](add) each password that it finds, and all text passes [`hide`] on its
//! way out. The list is global, as the log is. A password stays in it after a reload has replaced
//! it.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{PoisonError, RwLock};

/// What a message shows in place of a password.
const MASK: &str = "***";
/// The last words of names that hold a password.
const ENDINGS: [&str; 8] = [
    "password",
    "passwd",
    "passphrase",
    "secret",
    "token",
    "authorization",
    "apikey",
    "credentials",
];

/// Each password with its context, in lower case, and where the password lies in that text.
static SECRETS: RwLock<BTreeMap<String, Range<usize>>> = RwLock::new(BTreeMap::new());

/// Whether a key, a variable or a file with this name holds a password.
pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let words: Vec<&str> = name
        .split(|letter: char| !letter.is_ascii_alphabetic())
        .filter(|word| !word.is_empty())
        .collect();
    match words.as_slice() {
        // `PWD` alone is the working directory.
        [.., "pass" | "pw"]
        | [.., _, "pwd"]
        | [.., "api" | "access" | "private" | "secret", "key"] => true,
        [.., "file" | "path" | "dir" | "url" | "name"] | [] => false,
        [first @ .., last] => {
            first.contains(&"password") || ENDINGS.iter().any(|ending| last.ends_with(ending))
        }
    }
}

/// From now on, hides `secret` wherever it stands between `before` and `after`. Letter case does
/// not matter, because host names are shown in lower case.
pub fn add(before: &str, secret: &str, after: &str) {
    let json = serde_json::Value::from(secret).to_string();
    let json = json.get(1..json.len() - 1).unwrap_or_default();
    let html = secret
        .replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('>', "&gt;")
        .replace('"', "&quot;");
    let forms = [secret, json, &html]
        .into_iter()
        .filter(|form| !form.is_empty());
    let entries = forms.map(|form| {
        (
            [before, form, after].concat().to_ascii_lowercase(),
            before.len()..before.len() + form.len(),
        )
    });
    SECRETS
        .write()
        .unwrap_or_else(PoisonError::into_inner)
        .extend(entries);
}

/// The text with `***` for each password.
pub fn hide(text: &str) -> Cow<'_, str> {
    masked(text, find(text))
}

fn find(text: &str) -> Vec<Range<usize>> {
    let lower = text.to_ascii_lowercase();
    let mut places = Vec::new();
    for (wanted, secret) in SECRETS
        .read()
        .unwrap_or_else(PoisonError::into_inner)
        .iter()
    {
        let found = lower
            .match_indices(wanted)
            .filter(|(at, _)| !is_part_of_a_word(lower.as_bytes(), *at, wanted));
        places.extend(found.map(|(at, _)| at + secret.start..at + secret.end));
    }
    places
}

/// A target's name as it may be stored. Unlike [`hide`], it also masks passwords that it knows only
/// by their place, so an earlier password gives the same name.
pub fn hide_in_name(name: &str) -> String {
    let in_url = |(at, mark): (usize, &str)| {
        let start = at + mark.len();
        let (login, _) = name
            .get(start..)?
            .split(['/', ' '])
            .next()?
            .rsplit_once('@')?;
        Some(start + login.find(':')? + 1..start + login.len())
    };
    let in_parameter = |(at, _): (usize, &str)| {
        let key = name.get(..at)?.rsplit(['?', '&', ';', ' ', '/']).next()?;
        let value = name.get(at + 1..)?.split(['&', ';', ' ']).next()?;
        (is_secret_name(key) || key.eq_ignore_ascii_case("pwd"))
            .then(|| at + 1..at + 1 + value.len())
    };
    // A scheme such as `postgres` equals a password only by chance.
    let (scheme, rest) = name.split_at(
        name.find(|letter: char| !letter.is_ascii_alphabetic())
            .filter(|at| Some(*at) == name.find("://"))
            .unwrap_or(0),
    );
    let known = find(rest)
        .into_iter()
        .map(|place| scheme.len() + place.start..scheme.len() + place.end);
    let by_place = name
        .match_indices("://")
        .filter_map(in_url)
        .chain(name.match_indices('=').filter_map(in_parameter));
    masked(name, known.chain(by_place).collect()).into_owned()
}

fn masked(text: &str, mut places: Vec<Range<usize>>) -> Cow<'_, str> {
    if places.is_empty() {
        return text.into();
    }
    places.sort_by_key(|place| place.start);
    let mut hidden = String::new();
    let mut done = 0;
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
    let before = text
        .get(..at)
        .filter(|before| !before.ends_with(b"[0m") && !before.ends_with(b"\\n"));
    let neighbours = [before.and_then(<[u8]>::last), text.get(at + found.len())];
    let continues = |is: fn(&u8) -> bool| {
        found.as_bytes().iter().all(is) && neighbours.into_iter().flatten().any(is)
    };
    continues(u8::is_ascii_alphabetic) || continues(u8::is_ascii_digit)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_say_what_is_secret() {
        for name in [
            "password",
            "PGPASSWORD",
            "DB_PASSWORD_2",
            "DB_PASSWORD_PROD",
            "client_secret",
            "Authorization",
            "DB_PW",
            "x-api-key",
        ] {
            assert!(is_secret_name(name), "{name}");
        }
        for name in [
            "key",
            "PWD",
            "token_file",
            "token_url",
            "PASSWORD_FILE",
            "SECRETS_DIR",
            "bypass",
            "user",
            "",
        ] {
            assert!(!is_secret_name(name), "{name}");
        }
    }

    #[test]
    fn a_name_loses_its_passwords_and_keeps_all_that_tells_targets_apart() {
        ["postgres", "T0k/en&1"]
            .into_iter()
            .for_each(|secret| add("", secret, ""));
        for (name, stored) in [
            (
                "postgres://shop:postgres@db:5432/a",
                "postgres://shop:***@db:5432/a",
            ),
            ("list at redis://:a@b@db/0", "list at redis://:***@db/0"),
            (
                "https://db/?user=a&password=x&table=b",
                "https://db/?user=a&password=***&table=b",
            ),
            ("Server=db;Pwd=x;Database=a", "Server=db;Pwd=***;Database=a"),
            (
                "https://db/hooks/T0k/en&1?token=T0k/en&1",
                "https://db/hooks/***?token=***",
            ),
        ] {
            assert_eq!([hide_in_name(name), hide_in_name(stored)], [stored; 2]);
        }
        for name in [
            "https://db:8080/users/a@b",
            "orders:v1@cluster",
            "s3://lake/key=a",
            "ssh://git@host:22",
        ] {
            assert_eq!(hide_in_name(name), name);
        }
    }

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
            (
                "120261999 rows of user 20261999",
                "120261999 rows of user ***",
            ),
            ("q7 at db://me:Q7@host", "q7 at db://me:***@host"),
        ] {
            assert_eq!(hide(text), shown);
        }
    }
}
