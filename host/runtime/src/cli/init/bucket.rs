//! Finds the keys of the `s3` source for `weir init --from s3://…`. Their values come from the
//! URL's query, and from the environment variables that AWS's tools use.

use weir_config::{ProcessVariables, Variables as _};

use super::yaml::{Line, Written};

/// The keys that locate the object store, each with the environment variables that can supply its
/// value.
const OF_STORE: [(&str, [&str; 2]); 2] = [
    ("endpoint", ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]),
    ("region", ["AWS_REGION", "AWS_DEFAULT_REGION"]),
];
/// The keys below `credentials`, each with the environment variable that supplies its value.
const OF_LOGIN: [(&str, &str); 3] = [
    ("access_key", "AWS_ACCESS_KEY_ID"),
    ("secret_key", "AWS_SECRET_ACCESS_KEY"),
    ("session_token", "AWS_SESSION_TOKEN"),
];

/// Splits a URL into the pattern and the query. A `?` begins a query only if `endpoint=` or
/// `region=` follows; any other `?` is a wildcard.
pub(super) fn split(url: &str) -> (&str, &str) {
    let is_query = |query: &str| {
        OF_STORE.iter().any(|(key, _)| {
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
pub(super) fn keys(url: &str) -> Vec<Line> {
    let (url, query) = split(url);
    let mut keys = vec![Line::new("url", url)];
    for (key, variables) in OF_STORE {
        let given = url::form_urlencoded::parse(query.as_bytes())
            .find(|(name, _)| name == key)
            .map(|(_, value)| value.into_owned());
        keys.extend(
            given
                .or_else(|| variables.iter().find_map(|name| variable(name)))
                .map(|value| Line::new(key, value)),
        );
    }
    let set = OF_LOGIN.iter().filter(|(_, name)| variable(name).is_some());
    let mut login = Vec::from_iter(set.map(|(key, name)| Line {
        value: Written::Variable((*name).to_owned()),
        ..Line::new(key, "")
    }));
    if login.is_empty() {
        let usual = || format!("{}/.aws/credentials", variable("HOME").unwrap_or_default());
        login.push(Line::new(
            "file",
            variable("AWS_SHARED_CREDENTIALS_FILE").unwrap_or_else(usual),
        ));
        login.extend(variable("AWS_PROFILE").map(|profile| Line::new("profile", profile)));
    }
    keys.push(Line::block("credentials", login));
    keys
}

fn variable(name: &str) -> Option<String> {
    ProcessVariables.get(name).filter(|value| !value.is_empty())
}
