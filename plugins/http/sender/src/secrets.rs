//! Hides the config's secrets in the target's answers, which often quote the request.
//!
//! A server may quote a piece of a secret, or escape its punctuation. So the words of a secret are
//! hidden too.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::BASE64;

use crate::head::DEFAULTS;
use crate::url::{Url, decode};

const MASK: &str = "***";
/// A shorter text is hidden only where it stands alone.
const SHORT: usize = 4;
/// A word of the URL with this many letters may be a token. Shorter ones name tables and the like.
const TOKEN_LETTERS: usize = 8;

/// In lower case.
pub(crate) struct Secrets(BTreeSet<String>);

impl Secrets {
    pub(crate) fn new(url: &Url, headers: &BTreeMap<String, String>) -> Self {
        let is_public = |name: &str| {
            [DEFAULTS, ["x-clickhouse-user", "x-clickhouse-database"]]
                .concat()
                .contains(&name.to_ascii_lowercase().as_str())
        };
        let mut values: Vec<String> = headers
            .iter()
            .filter(|(name, _)| !is_public(name))
            .map(|(_, value)| value.trim().into())
            .collect();
        // The server decodes a login, and may quote its parts.
        let basic = values
            .iter()
            .filter_map(|value| BASE64.decode(value.strip_prefix("Basic ")?.as_bytes()).ok());
        for login in basic.chain(url.login.clone()).collect::<Vec<_>>() {
            values.push(BASE64.encode(&login));
            values.extend(
                String::from_utf8_lossy(&login)
                    .splitn(2, ':')
                    .map(str::to_owned),
            );
        }

        let written = url
            .parameters()
            .filter(|(name, value)| !crate::clickhouse::is_public(name, value))
            .map(|(name, value)| if value.is_empty() { name } else { value })
            .chain([url.path.as_str()]);
        let places: Vec<String> = written
            .filter(|text| text.len() >= SHORT)
            .flat_map(|text| [text.to_owned(), decode(text)])
            .collect();
        let may_be_token = |word: &&str| {
            word.len() >= TOKEN_LETTERS || word.bytes().any(|byte| byte.is_ascii_digit())
        };
        let of_values = values
            .iter()
            .flat_map(|value| words(value).chain([value.as_str()]));
        let of_places = places
            .iter()
            .flat_map(|place| words(place).filter(may_be_token).chain([place.as_str()]));
        Self(
            of_values
                .chain(of_places)
                .filter(|secret| !secret.is_empty())
                .map(str::to_ascii_lowercase)
                .collect(),
        )
    }

    /// The same, with one more.
    pub(crate) fn with(&self, secret: &str) -> Self {
        Self(
            words(secret)
                .chain([secret])
                .filter(|word| !word.is_empty())
                .map(str::to_ascii_lowercase)
                .chain(self.0.clone())
                .collect(),
        )
    }

    /// The text with one mask for each run of secrets.
    pub(crate) fn hide(&self, text: &str) -> String {
        let lower = text.to_ascii_lowercase();
        let is_letter = |at: usize| {
            lower
                .as_bytes()
                .get(at)
                .is_some_and(u8::is_ascii_alphanumeric)
        };
        let mut is_secret = vec![false; text.len()];
        for (at, found) in self
            .0
            .iter()
            .flat_map(|secret| lower.match_indices(secret.as_str()))
        {
            let end = at + found.len();
            if found.len() >= SHORT || !(is_letter(at.wrapping_sub(1)) || is_letter(end)) {
                is_secret.get_mut(at..end).unwrap_or_default().fill(true);
            }
        }
        let is_hidden = |at: usize| is_secret.get(at) == Some(&true);
        let mut shown = String::new();
        for (at, letter) in text.char_indices() {
            if !is_hidden(at) {
                shown.push(letter);
            } else if !is_hidden(at.wrapping_sub(1)) {
                shown.push_str(MASK);
            }
        }
        shown
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    let is_scheme = |word: &str| {
        ["basic", "bearer", "token"]
            .iter()
            .any(|scheme| scheme.eq_ignore_ascii_case(word))
    };
    let parts = text
        .split_whitespace()
        .chain(text.split(|letter: char| !letter.is_ascii_alphanumeric()));
    parts.filter(move |word| word.len() >= SHORT && !is_scheme(word))
}
