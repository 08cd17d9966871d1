//! Checks the key `sha256`, which pins a sink or a step to one exact plugin file.

use weir_protocol::Hash;

use crate::codes;
use crate::draft::{Draft, under};
use crate::node::PathSegment;

/// Parses a SHA-256 digest as registries and checksum tools print it, with or without `sha256:`.
pub fn parse(text: &str) -> Result<Hash, &'static str> {
    text.trim()
        .trim_start_matches("sha256:")
        .to_ascii_lowercase()
        .try_into()
        .map_err(|_| "a SHA-256 has 64 hexadecimal digits")
}

/// Compares the `sha256` of the sink or step at `at` with `found`, the digest of the plugin's file.
/// Reports an error and returns `None` if the key is invalid or pins another file.
pub(crate) fn check(
    draft: &mut Draft,
    at: &[PathSegment],
    plugin: &str,
    found: Hash,
) -> Option<()> {
    let Some(text) = draft.value_or::<Option<String>>(at, "sha256", None)? else {
        return Some(());
    };
    let at = under(at, "sha256");
    match parse(&text) {
        Ok(pinned) if pinned == found => Some(()),
        Ok(pinned) => {
            let message = format!("plugin {plugin} is not the pinned file: its SHA-256 is {found}");
            let help = format!(
                "run `weir plugins add SOURCE --replace --sha256 {pinned}`; or, if you trust this \
                 file, write its SHA-256 here"
            );
            draft.refuse(&at, codes::PLUGIN_DIGEST, message, &help)
        }
        Err(message) => draft.refuse_value(
            &at,
            message,
            &format!("copy it from `weir plugins inspect {plugin}`"),
        ),
    }
}
