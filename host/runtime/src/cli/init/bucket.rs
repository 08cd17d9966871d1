//! Finds the keys of the `s3` source for `weir init --from s3://…`. Their values come from the
//! URL's query, and from the environment variables that AWS's tools use.

use weir_config::{ProcessVariables, Variables as _};

use super::yaml::{YamlEntry, YamlValue};

/// The keys that locate the object store, each with the environment variables that can supply its
/// value.
const STORE_KEYS: [(&str, [&str; 2]); 2] = [
    ("endpoint", ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]),
    ("region", ["AWS_REGION", "AWS_DEFAULT_REGION"]),
];
/// The keys below `credentials`, each with the environment variable that supplies its value.
const CREDENTIAL_KEYS: [(&str, &str); 3] = [
    ("access_key", "AWS_ACCESS_KEY_ID"),
    ("secret_key", "AWS_SECRET_ACCESS_KEY"),
    ("session_token", "AWS_SESSION_TOKEN"),
];

/// Splits a URL into the pattern and the query. A `?` begins a query only if `endpoint=` or
/// `region=` follows; any other `?` is a wildcard.
pub(super) fn split(url: &str) -> (&str, &str) {
    let is_query = |query: &str| {
        STORE_KEYS.iter().any(|(key, _)| {
            query
                .split_once('=')
                .is_some_and(|(first, _)| first == *key)
        })
    };
    url.rsplit_once('?')
        .filter(|(_, query)| is_query(query))
        .unwrap_or((url, ""))
}

/// The keys of the `s3` source for `url`. Credentials are written as references to variables or to
/// a file, never as values.
pub(super) fn keys(url: &str) -> Vec<YamlEntry> {
    let (url, query) = split(url);
    let mut keys = vec![YamlEntry::new("url", url)];
    for (key, variables) in STORE_KEYS {
        let given = url::form_urlencoded::parse(query.as_bytes())
            .find(|(name, _)| name == key)
            .map(|(_, value)| value.into_owned());
        keys.extend(
            given
                .or_else(|| variables.iter().find_map(|name| variable(name)))
                .map(|value| YamlEntry::new(key, value)),
        );
    }
    let set = CREDENTIAL_KEYS
        .iter()
        .filter(|(_, name)| variable(name).is_some());
    let mut credentials = Vec::from_iter(set.map(|(key, name)| YamlEntry {
        value: YamlValue::Variable((*name).to_owned()),
        ..YamlEntry::new(key, "")
    }));
    if credentials.is_empty() {
        let usual = || format!("{}/.aws/credentials", variable("HOME").unwrap_or_default());
        credentials.push(YamlEntry::new(
            "file",
            variable("AWS_SHARED_CREDENTIALS_FILE").unwrap_or_else(usual),
        ));
        credentials
            .extend(variable("AWS_PROFILE").map(|profile| YamlEntry::new("profile", profile)));
    }
    keys.push(YamlEntry::block("credentials", credentials));
    keys
}

fn variable(name: &str) -> Option<String> {
    ProcessVariables.get(name).filter(|value| !value.is_empty())
}
