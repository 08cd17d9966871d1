//! Recognises a plugin's contract by the names of its exports, before compilation.

use std::fmt;

use weir_protocol::Code;
use weir_records::codes;

use crate::kind::Kind;

/// The interface with the types of both contracts for sinks.
pub(crate) const TYPES: &str = "weir:sink/types@0.3.0";

/// The optional interfaces that a sink may export.
pub(crate) const TIMER: &str = "weir:timer/timer@0.1.0";
pub(crate) const JOINT: &str = "weir:sink/joint@0.3.0";
pub(crate) const LOOK: &str = "weir:table/look@0.2.0";
pub(crate) const TABLE_TARGET: &str = "weir:table/target@0.2.0";
pub(crate) const MIGRATION: &str = "weir:table/copy@0.2.0";

/// The main interface of a plugin. The host supports one version of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Contract {
    /// `weir:sink/sink`
    Sink,
    /// `weir:deferred/sender`
    Deferred,
    /// `weir:step/each`
    Step,
}

impl Contract {
    /// The name of the exported interface, with its version.
    pub fn export(self) -> &'static str {
        match self {
            Self::Sink => "weir:sink/sink@0.3.0",
            Self::Deferred => "weir:deferred/sender@0.2.0",
            Self::Step => "weir:step/each@0.1.0",
        }
    }

    pub(crate) fn kind(self) -> Kind {
        match self {
            Self::Sink | Self::Deferred => Kind::Sink,
            Self::Step => Kind::Step,
        }
    }

    /// Finds the contract of which these exports have any version. A plugin that exports both
    /// kinds, or neither, is of the `preferred` kind.
    pub(crate) fn of(exports: &[String], preferred: Kind) -> Self {
        let candidates = match preferred {
            Kind::Sink => [Self::Sink, Self::Deferred, Self::Step],
            Kind::Step => [Self::Step, Self::Sink, Self::Deferred],
        };
        let [first, ..] = candidates;
        candidates
            .into_iter()
            .find(|contract| contract.exported_version(exports).is_some())
            .unwrap_or(first)
    }

    /// Fails unless the exports include the supported version of this contract.
    pub(crate) fn require(self, exports: &[String]) -> Result<(), (Code, String)> {
        if exports.iter().any(|export| export == self.export()) {
            return Ok(());
        }
        let (interface, supported) = self.interface_and_version();
        let Some(found) = self.exported_version(exports) else {
            let message = format!(
                "it does not export `{interface}`, so it is not a {} plugin; this Weir supports \
                 version {supported} of that interface",
                self.kind()
            );
            return Err((codes::CONTRACT_MISSING, message));
        };
        let found = weir_records::text::clean_line(found, 40);
        let order = match (numbers(&found), numbers(supported)) {
            (Some(found), Some(supported)) if found > supported => "newer than",
            (Some(_), Some(_)) => "older than",
            _ => "not",
        };
        let message = format!(
            "it was built against version `{found}` of `{interface}`, which is {order} the \
             version that this Weir supports: {supported}"
        );
        Err((codes::CONTRACT_VERSION, message))
    }

    fn interface_and_version(self) -> (&'static str, &'static str) {
        self.export().split_once('@').unwrap_or_default()
    }

    fn exported_version(self, exports: &[String]) -> Option<&str> {
        let (interface, _) = self.interface_and_version();
        let suffix = exports.iter().find_map(|it| it.strip_prefix(interface))?;
        Some(suffix.trim_start_matches('@'))
    }
}

/// Shows the version, as `weir plugins` does.
impl fmt::Display for Contract {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, version) = self.interface_and_version();
        match self {
            Self::Deferred => write!(f, "deferred@{version}"),
            Self::Sink | Self::Step => f.write_str(version),
        }
    }
}

impl serde::Serialize for Contract {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

fn numbers(version: &str) -> Option<(u32, u32, u32)> {
    let mut numbers = version.split('.').map(|part| part.parse().ok());
    Some((numbers.next()??, numbers.next()??, numbers.next()??))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn a_sender_is_a_sink_of_its_own_contract() {
        let [sender, sink] = [Contract::Deferred, Contract::Sink].map(|it| it.export().to_owned());
        let contract = Contract::of(std::slice::from_ref(&sender), Kind::Step);
        assert_eq!(contract.kind(), Kind::Sink);
        assert_eq!(contract.to_string(), "deferred@0.2.0");
        assert_eq!(Contract::of(&[sender, sink], Kind::Sink), Contract::Sink);
    }

    #[test]
    fn an_unsupported_version_is_named() {
        let check = |export: &str| {
            let exports = ["wasi:cli/run@0.2.0".to_owned(), export.to_owned()];
            Contract::of(&exports, Kind::Sink).require(&exports)
        };
        check("weir:sink/sink@0.3.0").unwrap();
        for (export, words, supported) in [
            ("weir:sink/sink@0.4.0", "newer than", "0.3.0"),
            ("weir:deferred/sender@0.3.0", "newer than", "0.2.0"),
            ("weir:sink/sink@0.1.0", "older than", "0.3.0"),
            ("weir:sink/sink@0.2.0", "older than", "0.3.0"),
            ("weir:deferred/sender@0.1.0", "older than", "0.2.0"),
            ("weir:sink/sink", "is not", "0.3.0"),
        ] {
            let (code, message) = check(export).unwrap_err();
            assert_eq!(code, codes::CONTRACT_VERSION);
            assert!(message.contains(words), "{message}");
            assert!(message.ends_with(supported), "{message}");
        }
        let (code, message) = check("other").unwrap_err();
        assert_eq!(code, codes::CONTRACT_MISSING);
        assert!(message.contains("does not export"), "{message}");
    }
}
