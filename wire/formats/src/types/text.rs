//! The spelling of types, in configurations, in `weir:schema` and in files.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use super::{Clock, Count, MAX_DEPTH, MAX_PRECISION, Type};

/// All types, for messages.
pub const NAMES: &str = "boolean, int, long, float, double, decimal(p,s), string, bytes, uuid, \
                         date, time, timestamp, local_timestamp, json, list<T>, map<T> or \
                         struct<name T, …>";
const DECIMAL: &str = "write for example \"decimal(12,2)\", in quotes: the total number of \
                       digits, and how many of them are decimals";
const UNIT: &str = "write a unit such as `timestamp(ms)`: s, ms, us or ns, or days for a date";
const STRUCT: &str =
    "write for example \"struct<city string, zip int>\", in quotes, with each name once";

static WORDS: [(&str, Type); 14] = [
    ("boolean", Type::Boolean),
    ("int", Type::Int),
    ("long", Type::Long),
    ("float", Type::Float),
    ("double", Type::Double),
    ("decimal", Type::AnyDecimal),
    ("string", Type::String),
    ("bytes", Type::Bytes),
    ("uuid", Type::Uuid),
    ("json", Type::Json),
    ("date", Type::time(Clock::Date)),
    ("time", Type::time(Clock::TimeOfDay)),
    ("timestamp", Type::time(Clock::Utc)),
    ("local_timestamp", Type::time(Clock::Local)),
];

/// The error says what to write.
impl FromStr for Type {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut rest = Rest(text);
        let kind = rest.kind(0)?;
        if rest.0.trim().is_empty() {
            Ok(kind)
        } else {
            Err(unknown())
        }
    }
}

fn unknown() -> String {
    format!("write {NAMES}")
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    fn kind(&mut self, depth: usize) -> Result<Type, String> {
        let word = self.word();
        if self.skip('<') {
            let nested = match word {
                _ if depth >= MAX_DEPTH => {
                    return Err(format!(
                        "nest at most {MAX_DEPTH} types, and write json for the rest"
                    ));
                }
                "list" => Type::List(self.kind(depth + 1)?.into()),
                "map" => Type::Map(self.kind(depth + 1)?.into()),
                "struct" => self.fields(depth + 1)?,
                _ => return Err(unknown()),
            };
            return if self.skip('>') {
                Ok(nested)
            } else {
                Err(if word == "struct" {
                    STRUCT.into()
                } else {
                    unknown()
                })
            };
        }
        let (_, plain) = WORDS
            .iter()
            .find(|(name, _)| *name == word)
            .ok_or_else(unknown)?;
        if !self.skip('(') {
            return Ok(plain.clone());
        }
        let (kind, advice) = match (plain, self.word()) {
            (Type::AnyDecimal, digits) => {
                let both = digits
                    .parse()
                    .ok()
                    .filter(|_| self.skip(','))
                    .zip(self.word().parse().ok());
                let fits = |(digits, scale): &(u16, u16)| {
                    (1..=MAX_PRECISION).contains(digits) && scale <= digits
                };
                (
                    both.filter(fits)
                        .map(|(digits, scale)| Type::Decimal(digits, scale)),
                    DECIMAL,
                )
            }
            (Type::Bytes, spelling) => (
                (spelling == "hex").then_some(Type::HexBytes),
                "write `bytes` for base64, or `bytes(hex)`",
            ),
            (Type::Time(Clock::Date, _), "days") => {
                (Some(Type::Time(Clock::Date, Some(Count::Days))), UNIT)
            }
            (Type::Time(clock, _), unit) => (
                unit.parse()
                    .ok()
                    .map(|unit| Type::Time(*clock, Some(Count::Of(unit)))),
                UNIT,
            ),
            _ => return Err(format!("write `{word}` without brackets")),
        };
        Ok(kind.filter(|_| self.skip(')')).ok_or(advice)?)
    }

    fn fields(&mut self, depth: usize) -> Result<Type, String> {
        let mut fields = Vec::new();
        let mut names = BTreeSet::new();
        while fields.is_empty() || self.skip(',') {
            let name = self
                .name()
                .filter(|name| names.insert(name.clone()))
                .ok_or(STRUCT)?;
            self.skip(':');
            fields.push((name, self.kind(depth)?));
        }
        Ok(Type::Struct(fields))
    }

    /// A word, or a JSON string.
    fn name(&mut self) -> Option<String> {
        if let word @ [_, ..] = self.word().as_bytes() {
            return Some(String::from_utf8_lossy(word).into());
        }
        let mut strings = serde_json::Deserializer::from_str(self.0).into_iter();
        let name = strings.next()?.ok()?;
        self.0 = self.0.get(strings.byte_offset()..)?;
        Some(name)
    }

    fn word(&mut self) -> &'a str {
        let text = self.0.trim_start();
        self.0 = text.trim_start_matches(is_in_word);
        text.split_at(text.len() - self.0.len()).0
    }

    fn skip(&mut self, mark: char) -> bool {
        self.0
            .trim_start()
            .strip_prefix(mark)
            .map(|rest| self.0 = rest)
            .is_some()
    }
}

impl fmt::Display for Type {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(digits, scale) => write!(f, "decimal({digits},{scale})"),
            Self::HexBytes => f.write_str("bytes(hex)"),
            Self::Time(clock, Some(count)) => {
                write!(
                    f,
                    "{}({})",
                    Self::time(*clock),
                    if let Count::Of(unit) = count {
                        unit.name()
                    } else {
                        "days"
                    }
                )
            }
            Self::List(item) => write!(f, "list<{item}>"),
            Self::Map(value) => write!(f, "map<{value}>"),
            Self::Struct(fields) => {
                let spell = |(name, kind): &(String, Self)| match !name.is_empty()
                    && name.chars().all(is_in_word)
                {
                    true => format!("{name} {kind}"),
                    false => format!("{} {kind}", serde_json::Value::from(name.as_str())),
                };
                write!(
                    f,
                    "struct<{}>",
                    fields.iter().map(spell).collect::<Vec<_>>().join(", ")
                )
            }
            plain => WORDS
                .iter()
                .filter(|(_, kind)| kind == plain)
                .try_for_each(|(word, _)| f.write_str(word)),
        }
    }
}

impl TryFrom<String> for Type {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Type> for String {
    fn from(kind: Type) -> Self {
        kind.to_string()
    }
}
