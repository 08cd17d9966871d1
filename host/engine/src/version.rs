//! The supported contract versions. The version is read from the export's name, before compilation.

use weir_protocol::Code;
use weir_records::codes;
/// The interface that a plugin exports, without its version.
pub(crate) const INTERFACE: &str = "weir:sink/sink";

/// The versions served, oldest first. Component types match exactly, so each is an entry of its
/// own.
pub const SUPPORTED: &[&str] = &["0.1.0", "0.2.0"];

/// Finds the contract's version among the names that a component exports.
pub(crate) fn contract<'a>(exports: impl Iterator<Item = &'a str>) -> Result<&'static str, (Code, String)> {
    let mut foreign = Vec::new();
    for export in exports {
        let Some(rest) = export.strip_prefix(INTERFACE) else { continue };
        let version = rest.strip_prefix('@').unwrap_or(rest);
        match SUPPORTED.iter().find(|served| **served == version) {
            Some(served) => return Ok(served),
            None => foreign.push(version),
        }
    }
    let supported = SUPPORTED.join(", ");
    match foreign.first() {
        None => Err((
            codes::CONTRACT_MISSING,
            format!(
                "it does not export `{INTERFACE}`, so it is not a sink plugin; this host serves versions {supported} of that interface"
            ),
        )),
        Some(found) => {
            let found = weir_records::text::clean_line(found, 40);
            let order = match (parts(&found), SUPPORTED.last().and_then(|newest| parts(newest))) {
                (Some(found), Some(newest)) if found > newest => "newer than",
                (Some(_), Some(_)) => "older than",
                _ => "none of",
            };
            Err((
                codes::CONTRACT_VERSION,
                format!("it was built against version `{found}` of `{INTERFACE}`, which is {order} what this host serves: {supported}"),
            ))
        }
    }
}

fn parts(version: &str) -> Option<(u32, u32, u32)> {
    let mut numbers = version.split('.').map(|part| part.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

#[cfg(test)]
mod tests {
    use weir_records::codes;

    use super::contract;

    #[test]
    fn versions_outside_the_range_are_named() {
        for served in ["0.1.0", "0.2.0"] {
            assert_eq!(contract(["wasi:cli/run@0.2.0", &format!("weir:sink/sink@{served}")].into_iter()).ok(), Some(served));
        }
        for (export, code, words) in [
            ("weir:sink/sink@0.3.0", codes::CONTRACT_VERSION, "newer than"),
            ("weir:sink/sink@0.0.9", codes::CONTRACT_VERSION, "older than"),
            ("weir:sink/sink", codes::CONTRACT_VERSION, "none of"),
            ("wasi:cli/run@0.2.0", codes::CONTRACT_MISSING, "does not export"),
        ] {
            let (found, message) = contract([export].into_iter()).err().unwrap_or((codes::ENGINE_START, String::new()));
            assert_eq!(found, code);
            assert!(message.contains(words) && message.contains("0.1.0"), "{message}");
        }
    }
}
