//! Error codes. A code names a failure, says who has to act, and says whether a retry can help.
//! Each crate lists its codes with [`codes!`](crate::codes).

use std::fmt;

use serde::{Serialize, Serializer};

/// A kind of failure. `weir explain <code>` describes it.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Code(pub &'static CodeDefinition);

/// All that is known about a code. A [`Code`] only refers to it, so that errors stay small.
#[derive(PartialEq, Eq, Hash, Debug)]
pub struct CodeDefinition {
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
    /// The causes of the failure, as Markdown with a space before each line. Without a `remedy`, it
    /// includes the paragraph "What to do". Its links are relative to `docs/errors`.
    pub explanation: &'static str,
}

const ADVICE_HEADING: &str = "**What to do:**";

impl Code {
    /// The causes of the failure and the advice, as Markdown. The `remedy` follows the first
    /// paragraph of the `explanation`.
    pub fn described(self) -> String {
        let text = self.explanation.trim().replace("\n ", "\n");
        let remedy = format!("{ADVICE_HEADING} {}", self.remedy);
        let mut paragraphs = Vec::from_iter(text.split("\n\n"));
        if !self.remedy.is_empty() {
            paragraphs.insert(1, &remedy);
        }
        paragraphs.join("\n\n")
    }

    /// The paragraph "What to do", without these words.
    pub fn advice(self) -> Option<String> {
        let text = self.described();
        let mut paragraphs = text.split("\n\n");
        let advice = paragraphs.find_map(|paragraph| paragraph.strip_prefix(ADVICE_HEADING))?;
        Some(advice.trim().to_owned())
    }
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

impl std::ops::Deref for Code {
    type Target = CodeDefinition;

    fn deref(&self) -> &CodeDefinition {
        self.0
    }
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
/// `NAME = "text", fault, retry, "meaning", "remedy";`. The doc comment before each code is its
/// explanation, which `weir explain` prints and `make bless` copies into the manual.
#[macro_export]
macro_rules! codes {
    ($($(#[doc = $line:literal])+ $name:ident = $text:literal, $fault:ident, $retry:ident, $meaning:literal $(, $remedy:literal)?;)*) => {
        $(#[doc = $meaning]
        pub const $name: $crate::Code = $crate::Code(&$crate::CodeDefinition {
            text: $text,
            fault: $crate::Fault::$fault,
            retry: $crate::Retry::$retry,
            meaning: $meaning,
            remedy: concat!($($remedy)?),
            explanation: concat!($($line, "\n"),+),
        });)*

        /// Every code in this module.
        pub const ALL: &[$crate::Code] = &[$($name,)*];
    };
}
