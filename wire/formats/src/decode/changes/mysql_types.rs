//! The column types that Canal's field `mysqlType` names, and the conversion of Canal's values.
//! Canal writes every value as a string.

use super::Rules;
use crate::decode::{Bytes, describe, scalar};
use crate::json;
use crate::short::append;
use crate::types::{Clock, Type};

/// The digits of the largest unsigned 64-bit integer.
const UNSIGNED_LONG: Type = Type::Decimal(20, 0);

/// The type of one column in MySQL.
#[derive(Clone, Debug)]
pub(super) struct MysqlType {
    pub(super) kind: Type,
    labels: Labels,
    /// The length of a `BINARY` value, whose zeros at the end the binary log leaves out.
    padded_bytes: usize,
    /// Whether the type is an `ENUM` or a `SET` whose declaration lacks the labels.
    pub(super) lacks_labels: bool,
    rules: Rules,
}

/// The labels of an `ENUM` or a `SET`, for which the binary log has only numbers.
#[derive(Clone, Debug)]
enum Labels {
    None,
    /// A value is the position of its label, counted from 1.
    Enum(Vec<String>),
    /// A value has one bit for each of its labels.
    Set(Vec<String>),
}

impl MysqlType {
    /// Parses a declaration such as `decimal(10,2) unsigned`. An unknown type is text.
    pub(super) fn parse(declared: &str, rules: Rules) -> Self {
        let name_end = declared.find(['(', ' ']).unwrap_or(declared.len());
        let (name, rest) = declared.split_at(name_end);
        let (arguments, modifiers) = rest
            .strip_prefix('(')
            .and_then(|rest| rest.rsplit_once(')'))
            .unwrap_or(("", rest));
        let is_unsigned = modifiers.to_ascii_lowercase().contains("unsigned");
        let mut numbers = arguments.split(',').map(|it| it.trim().parse::<i64>().ok());
        let length = numbers.next().flatten();
        let scale = numbers.next().flatten();
        let name = name.to_ascii_lowercase();
        let is_unsigned = is_unsigned || name == "serial";
        let name = if rules < Rules::Third {
            &name
        } else {
            usual_name(&name)
        };
        let kind = match name {
            "int" | "integer" if is_unsigned => Type::Long,
            "tinyint" | "smallint" | "mediumint" | "int" | "integer" | "year" => Type::Int,
            "bigint" if is_unsigned => UNSIGNED_LONG,
            "bit" if length.is_none_or(|bits| bits >= 64) => UNSIGNED_LONG,
            "bigint" | "bit" => Type::Long,
            "float" => Type::Float,
            "double" | "real" => Type::Double,
            "decimal" | "numeric" if length.is_none() => Type::AnyDecimal,
            "decimal" | "numeric" => describe::decimal(length, scale.unwrap_or(0)),
            "date" => Type::time(Clock::Date),
            "time" => Type::time(Clock::TimeOfDay),
            // Canal writes a `TIMESTAMP` in the zone of its own process, which it does not name.
            "datetime" | "timestamp" => Type::time(Clock::Local),
            "json" => Type::Json,
            "binary" | "varbinary" | "tinyblob" | "blob" | "mediumblob" | "longblob"
            | "geometry" | "point" | "linestring" | "polygon" | "multipoint"
            | "multilinestring" | "multipolygon" | "geometrycollection" | "geomcollection" => {
                Type::Bytes
            }
            _ => Type::String,
        };
        let labels = match name {
            _ if arguments.is_empty() => Labels::None,
            "enum" => Labels::Enum(parse_labels(arguments)),
            "set" => Labels::Set(parse_labels(arguments)),
            _ => Labels::None,
        };
        let is_padded = name == "binary" && rules >= Rules::Third;
        let bytes = length.and_then(|it| u8::try_from(it).ok()).unwrap_or(1);
        Self {
            kind,
            labels,
            padded_bytes: if is_padded { bytes.into() } else { 0 },
            lacks_labels: arguments.is_empty() && matches!(name, "enum" | "set"),
            rules,
        }
    }

    /// Appends a value of this type, given as the JSON that Canal has written. A value that does
    /// not fit the type stays as it is, so that the sink can reject it.
    pub(super) fn write(&self, written: &str, out: &mut Vec<u8>) {
        let text = match (&self.kind, &self.labels) {
            (Type::String | Type::Decimal(..), Labels::None) => None,
            (Type::Json, _) if scalar::write_quoted_document(written, out).is_some() => return,
            _ => json::value(written),
        };
        let Some(crate::Value::Text(text)) = text else {
            return append(out, written.as_bytes());
        };
        if let Some(labels) = self.labels.of(&text) {
            return json::write_text(&labels, out);
        }
        match self.kind {
            Type::Int | Type::Long | Type::Float | Type::Double if is_number(&text) => {
                append(out, text.as_bytes());
            }
            // The year 0 is written as 0000, and `ZEROFILL` also adds zeros.
            Type::Int | Type::Long
                if self.rules >= Rules::Third
                    && let Ok(number) = text.parse::<u64>() =>
            {
                out.extend_from_slice(number.to_string().as_bytes());
            }
            Type::Time(Clock::Local, _) => {
                let start = out.len();
                json::write_text(&text, out);
                if let Some(space) = out.iter_mut().skip(start).find(|byte| **byte == b' ') {
                    *space = b'T';
                }
            }
            Type::Bytes => {
                // Canal decodes bytes as ISO 8859-1. Only real text has other characters.
                let bytes: Result<Vec<u8>, _> = text.chars().map(u8::try_from).collect();
                let mut bytes = bytes.unwrap_or_else(|_| text.as_bytes().to_vec());
                bytes.resize(bytes.len().max(self.padded_bytes), 0);
                Bytes::Base64.write(&bytes, out);
            }
            _ => append(out, written.as_bytes()),
        }
    }
}

impl Labels {
    /// The labels that a number stands for, as MySQL shows them.
    fn of(&self, text: &str) -> Option<String> {
        match self {
            Self::None => None,
            // MySQL stores 0 for an invalid value, and shows it as empty text.
            Self::Enum(labels) => match text.parse::<usize>().ok()?.checked_sub(1) {
                Some(index) => labels.get(index).cloned(),
                None => Some(String::new()),
            },
            Self::Set(labels) => {
                let bits = text.parse::<i128>().ok()?;
                let members = (0..64).zip(labels).filter(|(bit, _)| bits >> bit & 1 == 1);
                Some(Vec::from_iter(members.map(|(_, label)| label.as_str())).join(","))
            }
        }
    }
}

/// Canal repeats a type as its statement has spelled it, and MySQL has several names for most.
fn usual_name(name: &str) -> &str {
    match name {
        "bool" | "boolean" | "int1" | "int2" | "int3" | "middleint" => "mediumint",
        "int4" => "int",
        "int8" | "serial" => "bigint",
        "dec" | "fixed" => "decimal",
        "float4" => "float",
        "float8" => "double",
        other => other,
    }
}

/// Parses a list such as `'a','it''s'`.
fn parse_labels(list: &str) -> Vec<String> {
    let mut labels = Vec::new();
    let mut letters = list.chars().peekable();
    while letters.any(|letter| letter == '\'') {
        let mut label = String::new();
        while let Some(letter) = letters.next() {
            if letter == '\'' && letters.next_if_eq(&'\'').is_none() {
                break;
            }
            label.push(letter);
        }
        labels.push(label);
    }
    labels
}

fn is_number(text: &str) -> bool {
    text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
        && json::quick::is_value(text.as_bytes())
}
