//! Error codes. A code names a failure, says who has to act, and says whether a retry can help.
//! Each crate lists its codes with [`codes!`](crate::codes).

use std::fmt;

use serde::{Serialize, Serializer};

/// A kind of failure. `weir explain <code>` describes it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Code {
    /// The code as it is printed, and as `weir explain` takes it.
    pub text: &'static str,
    /// Who has to act.
    pub fault: Fault,
    /// Whether a retry can help without intervention.
    pub retry: Retry,
    /// A one-line description.
    pub meaning: &'static str,
    /// One line of advice. Empty if the advice depends on the message.
    pub remedy: &'static str,
}

/// Who has to act.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    /// The author of the pipeline file or the data, or the operator of Weir.
    User,
    /// The operator of the sink's target.
    Target,
    /// The author of the plugin.
    Plugin,
    /// This machine, or Weir itself.
    Host,
}

/// Whether a retry can succeed without intervention.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Retry {
    /// A later retry can succeed.
    Later,
    /// Retries fail until a person fixes the cause.
    Never,
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.text)
    }
}

impl Serialize for Code {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_str(self.text)
    }
}

/// Makes a constant of each code, and a list of all:
/// `NAME = "text", fault, retry, "meaning", "remedy";`.
#[macro_export]
macro_rules! codes {
    ($($name:ident = $text:literal, $fault:ident, $retry:ident, $meaning:literal $(, $remedy:literal)?;)*) => {
        $(#[doc = $meaning]
        pub const $name: $crate::Code = $crate::Code {
            text: $text,
            fault: $crate::Fault::$fault,
            retry: $crate::Retry::$retry,
            meaning: $meaning,
            remedy: concat!($($remedy)?),
        };)*

        /// Every code in this module.
        pub const ALL: &[$crate::Code] = &[$($name,)*];
    };
}
