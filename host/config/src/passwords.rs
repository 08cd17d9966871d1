//! Finds the passwords of a configuration, so that no message shows them. A password is the value
//! of a key, a variable or a file whose name says so, or the password inside a connection string.

use std::collections::BTreeSet;
use std::ops::Range;

use percent_encoding::percent_decode_str;
use weir_records::secrets::{self, is_secret_name};

use crate::node::{StringOrigin, YamlNode, YamlValue};

/// The mappings whose keys are names of record fields. A key such as `token` in them does not hold
/// a password.
const FIELD_MAPS: [&str; 5] = ["columns", "metadata", "rows", "tests", "types"];
/// The minimum length of a password that is hidden everywhere. A shorter one is hidden only inside
/// a connection string, because elsewhere it would match ordinary words, ports and counts.
const MIN_BYTES: usize = 6;

/// Registers all passwords of a file, so that this process hides them in every later message.
pub(crate) fn register(root: &YamlNode) {
    let mut collector = PasswordCollector::default();
    collector.visit("", root);
    // A password that equals a public word is not hidden. With `user: postgres` and
    // `password: postgres`, masking the user's name would reveal the password.
    let is_public = |secret: &str| {
        secret.bytes().all(|byte| byte.is_ascii_alphabetic()) && collector.public.contains(secret)
    };
    for secret in &collector.secrets {
        if !is_public(secret) {
            add(secret);
        }
    }
}

/// Registers one password, so that this process hides it in every later message. Each line is
/// registered separately, because a plugin's log prints a multi-line text line by line.
pub(crate) fn add(secret: &str) {
    for line in secret.lines().map(str::trim) {
        if line.len() >= MIN_BYTES {
            secrets::add("", line, "");
        }
    }
}

/// Finds the keys below `node` whose password is written in the file itself. `key` is the node's
/// own key, and the node's variables must not be expanded yet.
pub(crate) fn literals(key: &str, node: &YamlNode) -> BTreeSet<String> {
    match &node.value {
        _ if holds_no_passwords(key) => BTreeSet::new(),
        YamlValue::Map(entries) => entries
            .iter()
            .flat_map(|entry| literals(&entry.key, &entry.node))
            .collect(),
        YamlValue::List(items) => items.iter().flat_map(|item| literals(key, item)).collect(),
        YamlValue::Text(text) if is_literal(key, &text.text) => [key.to_owned()].into(),
        _ => BTreeSet::new(),
    }
}

/// Converts `node` to JSON, without the passwords that [`literals`] would find. A hash of the
/// result does not help to guess a password.
pub(crate) fn without_literals(key: &str, node: &YamlNode) -> serde_json::Value {
    match &node.value {
        _ if holds_no_passwords(key) => node.to_json(),
        YamlValue::Map(entries) => entries
            .iter()
            .map(|entry| (entry.key.clone(), without_literals(&entry.key, &entry.node)))
            .collect(),
        YamlValue::List(items) => items
            .iter()
            .map(|item| without_literals(key, item))
            .collect(),
        YamlValue::Text(text) if is_literal(key, &text.text) && is_secret_name(key) => {
            serde_json::Value::Null
        }
        YamlValue::Text(text) if is_literal(key, &text.text) => {
            // The rest of a connection string stays, because it names the target.
            let passwords = passwords_in_connection_string(&text.text);
            let is_public = |at: &usize| !passwords.iter().any(|range| range.contains(at));
            let public = text.text.char_indices().filter(|(at, _)| is_public(at));
            String::from_iter(public.map(|(_, letter)| letter)).into()
        }
        _ => node.to_json(),
    }
}

/// Whether the value of `key` consists of field names or of a program.
fn holds_no_passwords(key: &str) -> bool {
    FIELD_MAPS.contains(&key) || ["filter", "map"].contains(&key)
}

/// Whether `text`, the value of `key`, contains a literal password rather than a variable for one.
pub fn is_literal(key: &str, text: &str) -> bool {
    let mut ranges = passwords_in_connection_string(text)
        .into_iter()
        .chain(is_secret_name(key).then_some(0..text.len()));
    ranges.any(|range| {
        text.get(range)
            .is_some_and(|secret| !secret.is_empty() && !secret.replace("$${", "").contains("${"))
    })
}

/// Collects the passwords of a tree, and the words that are certainly not secret.
#[derive(Default)]
struct PasswordCollector {
    secrets: BTreeSet<String>,
    /// The keys and values that the file shows openly, such as user names.
    public: BTreeSet<String>,
}

impl PasswordCollector {
    fn visit(&mut self, key: &str, node: &YamlNode) {
        match &node.value {
            YamlValue::Map(entries) => {
                for entry in entries {
                    self.public.insert(entry.key.clone());
                    let inner_key = if FIELD_MAPS.contains(&key) {
                        key
                    } else {
                        &entry.key
                    };
                    self.visit(inner_key, &entry.node);
                }
            }
            YamlValue::List(items) => {
                for item in items {
                    self.visit(key, item);
                }
            }
            YamlValue::Text(text) => {
                let is_secret = is_secret_name(key);
                self.text(&text.text, is_secret);
                for variable in text
                    .substitutions
                    .iter()
                    .filter(|substitutions| substitutions.written.starts_with("${"))
                {
                    let name = variable
                        .written
                        .rsplit(['/', ':'])
                        .next()
                        .unwrap_or_default();
                    self.text(
                        text.text.get(variable.value.clone()).unwrap_or_default(),
                        is_secret || is_secret_name(name),
                    );
                }
                if !is_secret && text.origin == StringOrigin::File {
                    self.public.insert(text.text.clone());
                }
            }
            YamlValue::Null | YamlValue::Bool(_) | YamlValue::Number(_) => {}
        }
    }

    /// Collects the passwords inside a connection string, and the whole text if `is_secret` is set.
    fn text(&mut self, text: &str, is_secret: bool) {
        if is_secret {
            self.secrets.insert(text.to_owned());
        }
        for range in passwords_in_connection_string(text) {
            let (Some(before), Some(password)) = (text.get(..range.start), text.get(range.clone()))
            else {
                continue;
            };
            if before.ends_with(':') {
                secrets::add(":", password, "@");
            } else {
                secrets::add("=", password, "");
            }
            // The words just before a password are public: the scheme, the user, or the name of the
            // parameter.
            self.public.extend(
                before
                    .rsplit([':', '/', '=', ' ', '&', '?', ';'])
                    .take(5)
                    .map(str::to_owned),
            );
            // A URL parser ends the password at these characters, and its error may quote a piece
            // of the password as a host or a path.
            let pieces = password.split(['/', '?', '#', '@', ':']).chain([password]);
            self.secrets.extend(pieces.flat_map(|piece| {
                [
                    piece.to_owned(),
                    percent_decode_str(piece).decode_utf8_lossy().into_owned(),
                ]
            }));
        }
    }
}

/// Masks the passwords and the values of `headers` in the text of a file byte for byte, so that
/// offsets stay valid. The text need not be valid YAML. Variables stay as they are written.
pub(crate) fn masked(file: &str) -> String {
    let mut masked = file.to_owned();
    for range in passwords_in_urls(file)
        .into_iter()
        .chain(url_paths(file))
        .chain(values_after_secret_names(file, ":=", &header_maps(file)))
    {
        let is_variable = |text: &str| text.starts_with("${") && !text.contains(":-");
        if file
            .get(range.clone())
            .is_some_and(|text| !is_variable(text))
        {
            masked.replace_range(range.clone(), &"*".repeat(range.len()));
        }
    }
    masked
}

/// Finds the byte range of each password in a URL, and of each in a parameter such as `password=x`.
fn passwords_in_connection_string(text: &str) -> Vec<Range<usize>> {
    [
        passwords_in_urls(text),
        values_after_secret_names(text, "=", &[]),
    ]
    .concat()
}

/// Finds the byte range of the password in each `scheme://user:password@host`, and in each
/// `user:password@host` without a scheme. People forget to percent-encode a password, so the range
/// extends to the last `@`.
fn passwords_in_urls(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut from = 0;
    while let Some(at) = text
        .get(from..)
        .and_then(|rest| rest.find('@'))
        .map(|at| from + at)
    {
        let (before, after) = text.split_at(at);
        let word = before.rfind(['"', '\n', ' ']).map_or(0, |mark| mark + 1);
        let scheme = before.rfind("://").filter(|start| {
            before
                .get(*start..)
                .is_some_and(|url| url_length(url) == url.len())
        });
        let start = scheme.map_or(word, |start| start + "://".len());
        let rest = after
            .get(..url_length(after))
            .unwrap_or_default()
            .split("://")
            .next()
            .unwrap_or_default();
        let end = at
            + rest
                .split(['?', ' '])
                .next()
                .and_then(|host| host.rfind('@'))
                .unwrap_or_default();
        // If the URL starts before `from`, this `@` is in its query, and its password is known.
        if start >= from
            && let Some(colon) = text.get(start..end).and_then(|login| login.find(':'))
        {
            ranges.push(start + colon + 1..end);
        }
        from = end + 1;
    }
    ranges
}

/// Finds the byte range of the path and the query in each HTTP URL under a key `url`. The URL of a
/// webhook is often its secret.
fn url_paths(file: &str) -> impl Iterator<Item = Range<usize>> {
    file.match_indices("url").filter_map(|(at, key)| {
        let value = file
            .get(at + key.len()..)?
            .trim_start_matches(['"', '\''])
            .strip_prefix(':')?
            .trim_start_matches([' ', '\r', '\n', '"', '\'', '>', '|', '-']);
        let rest = value
            .strip_prefix("https://")
            .or_else(|| value.strip_prefix("http://"))?;
        let start = file.len() - rest.len();
        let url = rest
            .get(..url_length(rest))?
            .trim_end_matches([' ', '}', '\'']);
        Some(start + url.find(['/', '?'])? + 1..start + url.len())
    })
}

/// The length of the URL at the start of `text`, up to the YAML syntax that ends a value.
fn url_length(text: &str) -> usize {
    ["\"", "\n", ", ", " #"]
        .iter()
        .filter_map(|end| text.find(end))
        .min()
        .unwrap_or(text.len())
}

/// Finds the byte range of the mapping after each key `headers`. The mapping ends at its closing
/// brace, or else with the last line that is indented further than the key.
fn header_maps(file: &str) -> Vec<Range<usize>> {
    let map = |(at, key): (usize, &str)| {
        let before = file.get(..at)?;
        if before.ends_with('_') {
            return None;
        }
        let start = at + key.len();
        let rest = file.get(start..)?;
        let length = if rest.trim_start().starts_with('{') {
            let mut depth = 0;
            let closes = |character: char| {
                depth += i32::from(character == '{') - i32::from(character == '}');
                character == '}' && depth == 0
            };
            rest.find(closes).unwrap_or(rest.len())
        } else {
            let column = before.rsplit('\n').next()?.len();
            let is_inside = |line: &str| {
                line.trim().is_empty() || line.len() - line.trim_start().len() > column
            };
            let lines = rest
                .split_inclusive('\n')
                .enumerate()
                .take_while(|(index, line)| *index == 0 || is_inside(line));
            lines.map(|(_, line)| line.len()).sum()
        };
        Some(start..start + length)
    };
    file.match_indices("headers:").filter_map(map).collect()
}

/// Finds the byte range of each value that follows a secret name and one of the separators in
/// `marks`, as in `password=x` or `token: "x"`. Inside the ranges of `secret_maps`, every key
/// counts as a secret name.
fn values_after_secret_names(
    text: &str,
    marks: &str,
    secret_maps: &[Range<usize>],
) -> Vec<Range<usize>> {
    let value = |(at, mark): (usize, &str)| {
        let name = text.get(..at)?.trim_end_matches([' ', '"', '\'']);
        let name = name
            .rsplit(|character: char| {
                !character.is_ascii_alphanumeric() && !"_-.".contains(character)
            })
            .next()?;
        let is_in_map =
            text.get(at..)?.starts_with(": ") && secret_maps.iter().any(|map| map.contains(&at));
        if !is_in_map && !is_secret_name(name) && !["pwd", "user"].contains(&name) {
            return None;
        }
        let rest = text.get(at + 1..)?.lines().next()?;
        let value = rest.trim_start();
        let start = at + 1 + rest.len() - value.len();
        let (start, length) = match value.chars().next()? {
            quote @ ('"' | '\'') => (
                start + 1,
                value.get(1..)?.find(quote).unwrap_or(value.len() - 1),
            ),
            '{' | '[' | '=' => return None,
            _ if mark == "=" => (
                start,
                value
                    .find(['&', ';', ' ', '"', '\''])
                    .unwrap_or(value.len()),
            ),
            _ => (
                start,
                [", ", " }", " #"]
                    .iter()
                    .filter_map(|end| value.find(end))
                    .min()
                    .unwrap_or(value.len()),
            ),
        };
        // The value of `user` can be `name:password`, as in curl. Only the password is secret.
        let user = if name == "user" {
            text.get(start..start + length)
                .filter(|login| !login.contains("${"))?
                .find(':')?
                + 1
        } else {
            0
        };
        Some(start + user..start + length)
    };
    text.match_indices(|character| marks.contains(character))
        .filter_map(value)
        .collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::collections::BTreeMap;
    use std::path::Path;

    use super::*;
    use crate::Draft;

    #[test]
    fn an_excerpt_of_the_file_shows_no_password() {
        for (line, shown) in [
            (
                "{ user: a, password: hünter 2, port: x }",
                "{ user: a, password: *********, port: x }",
            ),
            (
                "password: \"a, b\" # old\ntoken: 'open\nuser: a",
                "password: \"****\" # old\ntoken: '****\nuser: a",
            ),
            ("user: root:abc", "user: root:***"),
            (
                "{ headers: { A: '${file:a}', B: 'a b', C: abc }, d: e }",
                "{ headers: { A: '${file:a}', B: '***', C: *** }, d: e }",
            ),
            (
                " headers:\n  A: abc\n\n  B: d\n body: lines",
                " headers:\n  A: ***\n\n  B: *\n body: lines",
            ),
            (
                "host: db://me:a/b@c@db/x?to=a@b",
                "host: db://me:*****@db/x?to=a@b",
            ),
            (
                "[me:abc@k1:9092, 'x://me:a b@k2']",
                "[me:***@k1:9092, 'x://me:***@k2']",
            ),
            (
                "url: \"host=db password=abc port=1\"",
                "url: \"host=db password=*** port=1\"",
            ),
        ] {
            assert_eq!(masked(line), shown);
        }
        for line in [
            "password: \"${PW}\"",
            "ledger: db://me:${PW}@db",
            "{ fe: [\"http://fe:8030\"], user: me@corp }",
            "token: { file: a }",
        ] {
            assert_eq!(masked(line), line);
        }
    }

    #[test]
    fn a_password_is_hidden_in_whichever_key_it_stands() {
        let variables = [
            ("DB_PASSWORD", "in-user-1"),
            ("A", "db://me:in%2Furl-2@db/x"),
            ("B", "in-key-3"),
            ("TABLE", "orders-4"),
        ];
        let variables: BTreeMap<_, _> = variables
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into();
        let file = "a: { user: '${DB_PASSWORD}', host: '${A}', password: '${B}', table: \
                    '${TABLE}' }\nb: { brokers: ['me:first-5/second-5@k:1', 'me:z6@k:2'], jaas: \
                    'login user=\"me\" password=\"in-jaas-7\";' }\nc: { user: badger, password: \
                    badger, columns: { token: session_id } }";
        Draft::from_text(
            Path::new("weir.yaml"),
            "/".into(),
            file.to_owned(),
            &variables,
        )
        .unwrap();
        for secret in [
            "in-user-1",
            "in%2furl-2",
            "in/url-2",
            "in-key-3",
            "first-5",
            "second-5",
            "in-jaas-7",
        ] {
            assert_eq!(secrets::hide(&format!("no `{secret}`")), "no `***`");
        }
        assert_eq!(
            secrets::hide("me:z6@k:2, table orders-4, user badger, session_id"),
            "me:***@k:2, table orders-4, user badger, session_id"
        );
    }
}
