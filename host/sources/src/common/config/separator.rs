//! The field separator of a CSV file.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) enum Separator {
    #[serde(rename = ",")]
    Comma,
    #[serde(rename = ";")]
    Semicolon,
    #[serde(rename = "tab", alias = "\t", alias = "\\t")]
    Tab,
    #[serde(rename = "|")]
    Pipe,
    #[serde(rename = "space", alias = " ")]
    Space,
}

impl Separator {
    /// The separators that Weir detects. A space is not among them, because names contain spaces.
    pub(crate) const ALL: [Self; 4] = [Self::Comma, Self::Semicolon, Self::Tab, Self::Pipe];

    pub(crate) fn byte(self) -> u8 {
        match self {
            Self::Comma => b',',
            Self::Semicolon => b';',
            Self::Tab => b'\t',
            Self::Pipe => b'|',
            Self::Space => b' ',
        }
    }

    /// The YAML spelling. A tab and a space are spelled out, because they are invisible.
    pub(crate) fn written(self) -> &'static str {
        match self {
            Self::Comma => "\",\"",
            Self::Semicolon => "\";\"",
            Self::Tab => "tab",
            Self::Pipe => "\"|\"",
            Self::Space => "space",
        }
    }
}

impl JsonSchema for Separator {
    fn schema_name() -> Cow<'static, str> {
        "Separator".into()
    }

    fn inline_schema() -> bool {
        true
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "type": "string",
            "title": "a separator",
            "x-weir-write": "write `\",\"`, `\";\"`, `\"|\"`, `tab` or `space`",
            "pattern": r"^([,;|\t ]|\\t|tab|space)$",
        })
    }
}
