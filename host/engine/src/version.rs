//! The supported contract versions. The version is read from the export's name, before compilation.

use weir_protocol::Code;
use weir_records::codes;

use crate::kind::Kind;

/// The versions of the sink contract, oldest first. Component types match exactly, so each is an
/// entry of its own.
pub const SUPPORTED: &[&str] = &["0.1.0", "0.2.0", "0.3.0"];

/// The interfaces that a sink may export besides.
pub(crate) const TIMER: &str = "weir:timer/timer@0.1.0";
pub(crate) const JOINT: &str = "weir:sink/joint@0.3.0";
pub(crate) const LOOK: &str = "weir:table/look@0.1.0";
pub(crate) const MIGRATION: &str = "weir:migration/migration@0.1.0";

/// The interface that a deferred sink exports instead, and the versions served.
const SENDER: (&str, &[&str]) = ("weir:deferred/sender", &["0.1.0", "0.2.0"]);

/// The name of a plugin's export. The contract of a deferred sink is `deferred@VERSION`, and any
/// other is a bare version.
pub(crate) fn export(kind: Kind, contract: &str) -> String {
    match contract.strip_prefix("deferred@") {
        Some(version) => format!("{}@{version}", SENDER.0),
        None => format!("{}@{contract}", interface(kind).0),
    }
}

/// The interface with the sink's types that a plugin of this contract imports.
pub(crate) fn types(contract: &str) -> String {
    let version = match contract {
        "deferred@0.1.0" => "0.2.0",
        "deferred@0.2.0" => "0.3.0",
        version => version,
    };
    format!("weir:sink/types@{version}")
}

/// The interface that a plugin exports, and the versions served.
fn interface(kind: Kind) -> (&'static str, &'static [&'static str]) {
    match kind {
        Kind::Sink => ("weir:sink/sink", SUPPORTED),
        Kind::Step => ("weir:step/each", &["0.1.0"]),
    }
}

/// The kind of a component with these exports. It is `preferred` if it exports both interfaces, or
/// neither.
pub(crate) fn kind(exports: &[String], preferred: Kind) -> Kind {
    let has = |name: &str| exports.iter().any(|export| export.starts_with(name));
    let is_exported = |kind: &Kind| has(interface(*kind).0) || *kind == Kind::Sink && has(SENDER.0);
    [preferred, Kind::Sink, Kind::Step]
        .into_iter()
        .find(is_exported)
        .unwrap_or(preferred)
}

/// Finds the contract's version among the names that a component exports.
pub(crate) fn contract<'a>(
    kind: Kind,
    exports: impl Iterator<Item = &'a str>,
) -> Result<&'static str, (Code, String)> {
    let exports: Vec<&str> = exports.collect();
    let has = |name: &str| exports.iter().any(|export| export.starts_with(name));
    if kind == Kind::Sink && has(SENDER.0) && !has(interface(kind).0) {
        return served_version(kind, SENDER, &exports).map(|version| {
            if version == "0.1.0" {
                "deferred@0.1.0"
            } else {
                "deferred@0.2.0"
            }
        });
    }
    served_version(kind, interface(kind), &exports)
}

fn served_version(
    kind: Kind,
    (interface, versions): (&str, &[&'static str]),
    exports: &[&str],
) -> Result<&'static str, (Code, String)> {
    let mut foreign = Vec::new();
    for export in exports {
        let Some(rest) = export.strip_prefix(interface) else {
            continue;
        };
        let version = rest.strip_prefix('@').unwrap_or(rest);
        match versions.iter().find(|served| **served == version) {
            Some(served) => return Ok(served),
            None => foreign.push(version),
        }
    }
    let supported = versions.join(", ");
    match foreign.first() {
        None => Err((
            codes::CONTRACT_MISSING,
            format!(
                "it does not export `{interface}`, so it is not a {kind} plugin; this Weir \
                 supports versions {supported} of that interface"
            ),
        )),
        Some(found) => {
            let found = weir_records::text::clean_line(found, 40);
            let order = match (
                parts(&found),
                versions.last().and_then(|newest| parts(newest)),
            ) {
                (Some(found), Some(newest)) if found > newest => "newer than",
                (Some(_), Some(_)) => "older than",
                _ => "none of",
            };
            Err((
                codes::CONTRACT_VERSION,
                format!(
                    "it was built against version `{found}` of `{interface}`, which is {order} \
                     the versions that this Weir supports: {supported}"
                ),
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

    use super::{Kind, contract, export, kind};

    #[test]
    fn a_sender_is_a_sink_of_its_own_contract() {
        for (sender, name) in [
            ("weir:deferred/sender@0.1.0", "deferred@0.1.0"),
            ("weir:deferred/sender@0.2.0", "deferred@0.2.0"),
        ] {
            assert_eq!(kind(&[sender.to_owned()], Kind::Step), Kind::Sink);
            assert_eq!(contract(Kind::Sink, [sender].into_iter()).ok(), Some(name));
            assert_eq!(export(Kind::Sink, name), sender);
            assert_eq!(
                contract(Kind::Sink, [sender, "weir:sink/sink@0.2.0"].into_iter()).ok(),
                Some("0.2.0")
            );
        }
    }

    #[test]
    fn versions_outside_the_range_are_named() {
        for served in ["0.1.0", "0.2.0", "0.3.0"] {
            assert_eq!(
                contract(
                    Kind::Sink,
                    ["wasi:cli/run@0.2.0", &format!("weir:sink/sink@{served}")].into_iter()
                )
                .ok(),
                Some(served)
            );
        }
        for (export, code, words) in [
            (
                "weir:sink/sink@0.4.0",
                codes::CONTRACT_VERSION,
                "newer than",
            ),
            (
                "weir:deferred/sender@0.3.0",
                codes::CONTRACT_VERSION,
                "newer than",
            ),
            (
                "weir:sink/sink@0.0.9",
                codes::CONTRACT_VERSION,
                "older than",
            ),
            ("weir:sink/sink", codes::CONTRACT_VERSION, "none of"),
            (
                "wasi:cli/run@0.2.0",
                codes::CONTRACT_MISSING,
                "does not export",
            ),
        ] {
            let (found, message) = contract(Kind::Sink, [export].into_iter())
                .err()
                .unwrap_or((codes::ENGINE_START, String::new()));
            assert_eq!(found, code);
            assert!(
                message.contains(words) && message.contains("0.1.0"),
                "{message}"
            );
        }
    }
}
