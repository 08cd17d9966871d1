//! Reads the files of credentials: keys in the format of `~/.aws/credentials`, and tokens.

use std::collections::BTreeMap;
use std::path::Path;

use super::{Keys, is_header_word};
use crate::{Error, Transport};

pub(super) fn keys(transport: &impl Transport, path: &Path, profile: &str) -> Result<Keys, Error> {
    let text = read(transport, "file", path)?;
    let values = section(&text, profile);
    let value = |name: &str| values.get(name).copied();
    let token = value("aws_session_token").or_else(|| value("aws_security_token"));
    let keys = value("aws_access_key_id")
        .zip(value("aws_secret_access_key"))
        .and_then(|(access, secret)| Keys::new(access, secret, token));
    keys.ok_or_else(|| {
        Error::unavailable(format!(
            "`file` needs a section `[{profile}]` with `aws_access_key_id` and \
             `aws_secret_access_key`. Weir does not use roles, credential programs or SSO \
             settings from that file"
        ))
    })
}

pub(super) fn token(transport: &impl Transport, path: &Path) -> Result<String, Error> {
    let text = read(transport, "token_file", path)?;
    // An agent's token may begin with a word such as `Basic`.
    let token = Some(text.trim()).filter(|token| token.split(' ').all(is_header_word));
    token
        .map(str::to_owned)
        .ok_or_else(|| Error::unavailable("`token_file` must hold one token on one line"))
}

fn read(transport: &impl Transport, key: &str, path: &Path) -> Result<String, Error> {
    // The path is not shown, because a user may have written the secret in its place.
    let text = transport.read_file(path).map_err(|error| {
        let hint = if cfg!(target_family = "wasm") {
            ". A sink reads only the folders in its `grant.folders`"
        } else {
            ""
        };
        let home = if path.iter().any(|level| level == "~") {
            ". Weir does not expand `~`"
        } else {
            ""
        };
        Error::unavailable(format!("cannot read `{key}`: {}{home}{hint}", error.kind()))
    })?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// The values of one section, by their names in lower case. A file in the style of `~/.aws/config`
/// writes `[profile NAME]`.
fn section<'a>(text: &'a str, profile: &str) -> BTreeMap<String, &'a str> {
    let mut values = BTreeMap::new();
    let mut is_inside = false;
    for line in text
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with(['#', ';']))
    {
        if let Some((title, _)) = line.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
            is_inside = title.trim().trim_start_matches("profile ").trim() == profile;
        } else if let Some((name, value)) = line.split_once('=').filter(|_| is_inside) {
            let value = [" #", " ;"].iter().fold(value, |value, comment| {
                value.split(comment).next().unwrap_or_default()
            });
            values.insert(
                name.trim().to_ascii_lowercase(),
                value.trim().trim_matches('"'),
            );
        }
    }
    values
}
